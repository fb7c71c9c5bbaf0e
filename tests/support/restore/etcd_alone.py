"""Surveys, plans and hosts of OpenShift 4.18 and later, where a restore stops only etcd."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from etcdtui.lab import host_files
from etcdtui.lab.releases import LAB_RELEASES
from etcdtui.procedures.engine.procedure import (
    Procedure,
)
from etcdtui.procedures.restore.survey import Survey
from tests.support.restore.plan import (
    looked,
    placed,
    plan,
    report,
    survivors,
)
from tests.support.restore.steps import Host, Place

NEWEST = LAB_RELEASES["newest"]
SCRIPT = host_files.load_release_script(NEWEST, NEWEST.scripts["cluster-restore.sh"])
BESIDE = frozenset({"disable-etcd.sh", "quorum-restore.sh", "quorum-restore-pod.yaml"})


def seen(*, beside: frozenset[str] = BESIDE, **changes: Any) -> Survey:
    reports = {n: report(n, script=SCRIPT, related_files=beside, **changes) for n in (1, 2, 3)}
    return looked(placed(), reports=reports, found=survivors(900, 900, 900, running=frozenset({3})))


def made() -> Procedure:
    return plan(seen())


@pytest.fixture
def newest(place: Place, monkeypatch: pytest.MonkeyPatch) -> Place:
    """The two hosts, with the scripts that a lab of the newest release has."""
    monkeypatch.setenv("LAB_SUDO", "yes")
    for host in (place.one, place.two):
        scripts = {"/usr/local/bin/disable-etcd.sh": "disable-etcd.sh"}
        folder = "/etc/kubernetes/static-pod-resources/etcd-certs/configmaps/etcd-scripts"
        for path, name in {**scripts, f"{folder}/etcd-common-tools": "etcd-common-tools"}.items():
            host.at(path).write_text(
                host_files.load_release_script(NEWEST, name).replace("@ROOT@", str(host.root))
            )
            host.at(path).chmod(0o755)
        host.at(f"{folder}/etcd.env").write_text('export ETCDCTL_API="3"\n')
    other = replace(place.other, disabled=stopped_by(place.two))
    place.decided = replace(
        place.decided, others=(other,), etcd_only=True, waiting_pods=("etcd", "etcdctl", "etcd-rev")
    )
    return place


def stopped_by(host: Host) -> str:
    return str(host.root / "home/core/assets/manifests-stopped")
