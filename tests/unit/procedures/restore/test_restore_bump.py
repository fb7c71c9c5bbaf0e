"""A revision bump is requested only if both the restore script and the etcd version support it."""

import os
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.lab import host_files, yaml_file
from etcdtui.lab.hosts import manifests
from etcdtui.lab.paths import create_layout
from etcdtui.lab.releases import LAB_RELEASES
from etcdtui.model.cluster import etcd_versions
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.readings import Reading
from etcdtui.openshift.paths import Layout
from etcdtui.openshift.releases import RevisionBump
from etcdtui.openshift.restore_scripts import build_report_script, parse_report
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.restore import revision_bump
from tests.support.clusters.views import NOW, make_down_endpoint, make_member_status
from tests.support.records import rebuild_from_record
from tests.support.restore.builders import (
    get_plan_step,
    make_backup_copy,
    make_host_report,
    make_restore_plan,
    make_restore_survey,
    make_view_without_quorum,
)
from tests.support.restore.etcd_only_release import make_etcd_only_plan
from tests.support.waiting import WAIT_TIMEOUT

BUMP_COMMAND = (
    "sudo",
    "-n",
    "env",
    "ETCD_ETCDCTL_RESTORE_ENABLE_BUMP=true",
    "/usr/local/bin/cluster-restore.sh",
)
OLD_SCRIPT = host_files.load_release_script(LAB_RELEASES["4.10"], "cluster-restore.sh")


def make_view_with_versions(*versions: str) -> ClusterView:
    """Return a view without quorum, in which the members last reported these versions, or none."""
    endpoints = []
    for number in (1, 2, 3):
        problem = make_down_endpoint(number).status.problem
        last_status = (
            Reading(make_member_status(number, version=versions[number - 1]), NOW - 90, problem)
            if versions
            else None
        )
        endpoints.append(
            replace(make_down_endpoint(number), status=last_status or Reading(None, None, problem))
        )
    return replace(make_view_without_quorum(), endpoints=tuple(endpoints))


def plan_with_versions(*versions: str, manifest: str = "", **changes: object) -> Procedure:
    backup = make_backup_copy()
    assert backup.manifest is not None
    backup = replace(backup, manifest=replace(backup.manifest, etcd_version=manifest))
    reports = {n: make_host_report(n, **changes) for n in (1, 2, 3)}
    return make_restore_plan(
        make_restore_survey(backup, view=make_view_with_versions(*versions), reports=reports)
    )


@pytest.mark.parametrize(
    ("version", "can", "since"),
    [
        ("3.4.26", False, "3.4.27"),
        ("3.4.27", True, "3.4.27"),
        ("3.5.9", False, "3.5.10"),
        ("3.5.10", True, "3.5.10"),
        ("3.5.14-rhel", True, "3.5.10"),
        ("3.6.0", True, "3.6.0"),
        ("3.7.1", True, "3.6.0"),
        ("3.3.25", False, "3.4.27"),
        ("new", None, "3.4.27"),
    ],
)
def test_revision_bump_support_depends_on_the_etcd_version(
    version: str, can: bool | None, since: str
) -> None:
    assert (
        etcd_versions.supports_revision_bump(version),
        etcd_versions.format_min_bump_version(version),
    ) == (can, since)


def test_bump_is_requested_when_the_script_and_etcd_support_it() -> None:
    restore_plan = plan_with_versions("3.5.14", "3.5.14", "3.5.14")
    run = get_plan_step(restore_plan, "restore")
    directory = restore_plan.decision.restore_directory
    assert run.argv == (*BUMP_COMMAND, directory)
    assert any("etcd 3.5.14 supports raising the revision" in message for message in restore_plan.reasons)


@pytest.mark.parametrize(
    ("versions", "manifest", "expected"),
    [
        (("3.5.1", "3.5.1", "3.5.1"), "", "etcd 3.5.1 has no --bump-revision (added in 3.5.10)"),
        # In the middle of an upgrade
        (("3.5.14", "3.5.14", "3.5.9"), "3.5.14", "etcd 3.5.9 has no"),
        (("3.5.14", "3.5.14", "3.5.14"), "3.5.6", "etcd 3.5.6 has no"),
        ((), "3.4.3", "etcd 3.4.3 has no --bump-revision (added in 3.4.27)"),
        ((), "", "its etcd version is unknown"),
        (("3.5.14", "3.5.14", "strange"), "", "its etcd version is unknown"),
    ],
)
def test_plan_explains_why_no_bump_is_requested_for_an_old_or_unknown_etcd(
    versions: tuple[str, ...], manifest: str, expected: str
) -> None:
    restore_plan = plan_with_versions(*versions, manifest=manifest)
    run = get_plan_step(restore_plan, "restore")
    assert run.argv == ("sudo", "-n", "/usr/local/bin/cluster-restore.sh", run.argv[-1])
    (reason,) = [candidate for candidate in restore_plan.reasons if "raise the revision" in candidate]
    assert expected in reason and ", restart the " in reason
    assert ("Clients" in dict(restore_plan.summary)) == ("unknown" not in expected)


def test_etcd_version_can_come_from_the_backup_manifest_alone() -> None:
    assert get_plan_step(plan_with_versions(manifest="3.5.14"), "restore").argv[:5] == BUMP_COMMAND


def test_bump_is_not_requested_from_scripts_that_never_or_always_bump() -> None:
    never = plan_with_versions("3.5.14", "3.5.14", "3.5.14", script=OLD_SCRIPT)
    assert "env" not in get_plan_step(never, "restore").argv
    assert any(
        "does not raise the revision. Unless the host's etcdutl" in message for message in never.reasons
    )
    assert "env" not in get_plan_step(make_etcd_only_plan(), "restore").argv
    assert any(
        "raises the revision by itself, so API clients" in message
        for message in make_etcd_only_plan().reasons
    )
    assert "cannot raise" in revision_bump.decide_revision_bump(RevisionBump.ALWAYS, "m1", "3.5.1")[1]


@pytest.mark.parametrize(
    ("file", "index", "amount"),
    [
        (None, None, 1_000_000_000),
        ('{"clusterId":7,"raftIndex":{"https://127.0.0.1:2379":5000},"maxRaftIndex":5000}', 5000, 6000),
        ("half of a fi", 0, 0),
    ],
)
def test_bump_amount_of_the_restore_pod_depends_on_the_hosts_revision_file(
    tmp_path: Path, file: str | None, index: int | None, amount: int
) -> None:
    (tmp_path / "var/lib/etcd").mkdir(parents=True)
    if file is not None:
        (tmp_path / "var/lib/etcd/revision.json").write_text(file)
    argv = build_report_script(Layout(root=str(tmp_path), sudo=()), "m1", "")
    result = subprocess.run(argv, capture_output=True, text=True, check=True, timeout=WAIT_TIMEOUT)
    assert parse_report(result.stdout).raft_index == index
    assert revision_bump.compute_script_bump(make_etcd_only_plan().decision, index) == amount
    assert (
        revision_bump.compute_script_bump(plan_with_versions(manifest="3.5.14").decision, index)
        == 1_000_000_000
    )


def test_resumed_restore_keeps_its_bump() -> None:
    restore_plan = plan_with_versions("3.5.14", "3.5.14", "3.5.14")
    again = rebuild_from_record(restore_plan)
    assert again.get_step("restore").argv[: len(BUMP_COMMAND)] == BUMP_COMMAND


def test_bump_is_not_supported_if_the_script_was_replaced_after_planning() -> None:
    decision = plan_with_versions("3.5.14", "3.5.14", "3.5.14").decision
    assert revision_bump.is_bump_still_supported(decision, make_host_report(1))
    assert not revision_bump.is_bump_still_supported(decision, make_host_report(1, script=OLD_SCRIPT))
    assert revision_bump.is_bump_still_supported(
        replace(decision, bump=False), make_host_report(1, script=OLD_SCRIPT)
    )


def test_script_is_started_with_the_bump_variable(tmp_path: Path) -> None:
    decision = plan_with_versions("3.5.14", "3.5.14", "3.5.14").decision
    script = tmp_path / "cluster-restore.sh"
    script.write_text('#!/bin/sh\necho "$ETCD_ETCDCTL_RESTORE_ENABLE_BUMP $1 $$"\n')
    script.chmod(0o700)
    layout = replace(decision.recovery.layout, sudo=(), restore_script=str(script))
    argv = revision_bump.build_restore_command(
        replace(decision, recovery=replace(decision.recovery, layout=layout))
    )
    with subprocess.Popen(argv, stdout=subprocess.PIPE, text=True) as process:
        out, _ = process.communicate(timeout=WAIT_TIMEOUT)
    # env execs the script, so the recorded process is the script itself.
    assert out.split() == ["true", decision.restore_directory, str(process.pid)]


@pytest.mark.parametrize(("value", "enabled"), [("true", True), ("1", True), ("", False), (None, False)])
def test_lab_script_reads_the_bump_variable_like_the_real_script(
    value: str | None, enabled: bool, tmp_path: Path
) -> None:
    layout = create_layout(tmp_path, node_count=1, identity="abc123", user="core", etcd_version="3.5.16")
    (tmp_path / "pod.yaml").write_text(
        yaml_file.format_yaml(manifests.build_restore_pod(layout, layout.nodes[0], 7))
    )
    text = host_files.load_release_script(LAB_RELEASES["4.16"], "cluster-restore.sh")
    part = text[text.index("asked=false") : text.index('mv "${ASSET_DIR}/etcd-pod.yaml"')]
    env = {"PATH": os.environ["PATH"], "RESTORE_ETCD_POD_YAML": "pod.yaml", "ASSET_DIR": "."}
    if value is not None:
        env["ETCD_ETCDCTL_RESTORE_ENABLE_BUMP"] = value
    subprocess.run(["bash", "-ec", part], cwd=tmp_path, env=env, check=True)
    pod = (tmp_path / "etcd-pod.yaml").read_text()
    assert f'export ETCD_ETCDCTL_RESTORE_ENABLE_BUMP="{"true" if enabled else "false"}"' in pod
