"""Surveys, plans and hosts of OpenShift 4.18 and later, where a restore stops only etcd."""

from dataclasses import replace
from typing import Any

import pytest

from etcdtui.lab import host_files
from etcdtui.lab.releases import LAB_RELEASES
from etcdtui.procedures.engine.procedure import (
    Procedure,
)
from etcdtui.procedures.restore.plan import build
from etcdtui.procedures.restore.surveying.survey import Survey
from tests.support.restore.builders import (
    make_backup_copy,
    make_host_report,
    make_restore_plan,
    make_restore_survey,
    make_survivors,
)
from tests.support.restore.sandbox import RestoreSandbox

NEWEST = LAB_RELEASES["newest"]
SCRIPT = host_files.load_release_script(NEWEST, NEWEST.scripts["cluster-restore.sh"])
RELATED_FILES = frozenset({"disable-etcd.sh", "quorum-restore.sh", "quorum-restore-pod.yaml"})


def make_etcd_only_survey(*, related_files: frozenset[str] = RELATED_FILES, **changes: Any) -> Survey:
    reports = {
        n: make_host_report(n, script=SCRIPT, related_files=related_files, **changes) for n in (1, 2, 3)
    }
    return make_restore_survey(
        make_backup_copy(), reports=reports, surviving=make_survivors(900, 900, 900, running=frozenset({3}))
    )


def make_etcd_only_plan() -> Procedure:
    return make_restore_plan(make_etcd_only_survey())


def rebuild_as_released(plan: Procedure) -> Procedure:
    """Up to 0.5.0, OpenShift's scripts moved some of the manifests."""
    directory = plan.decision.moved_manifests if plan.decision.etcd_only else ""
    others = tuple(replace(node, disabled=directory) for node in plan.decision.others)
    return build(plan.id, plan.cluster, replace(plan.decision, others=others, stops_all_pods_first=False))


@pytest.fixture
def etcd_only_sandbox(sandbox: RestoreSandbox) -> RestoreSandbox:
    sandbox.decision = replace(sandbox.decision, etcd_only=True, waiting_pods=("etcd", "etcdctl", "etcd-rev"))
    return sandbox
