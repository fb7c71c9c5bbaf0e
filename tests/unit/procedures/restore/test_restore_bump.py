"""A revision bump is requested only if both the restore script and the etcd version support it."""

from __future__ import annotations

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
from etcdtui.text import format_number
from tests.support.records import rebuild_from_record
from tests.support.restore.etcd_alone import made as newest
from tests.support.restore.etcd_alone import seen
from tests.support.restore.plan import looked, lost, placed, plan, report, step_of
from tests.views import NOW, gone, status
from tests.waiting import GIVE_UP

ASKED = ("sudo", "-n", "env", "ETCD_ETCDCTL_RESTORE_ENABLE_BUMP=true", "/usr/local/bin/cluster-restore.sh")
OLD = host_files.load_release_script(LAB_RELEASES["4.10"], "cluster-restore.sh")


def running(*told: str) -> ClusterView:
    """Return a view without quorum, in which the members last reported these versions, or none."""
    endpoints = []
    for number in (1, 2, 3):
        problem = gone(number).status.problem
        said = Reading(status(number, version=told[number - 1]), NOW - 90, problem) if told else None
        endpoints.append(replace(gone(number), status=said or Reading(None, None, problem)))
    return replace(lost(), endpoints=tuple(endpoints))


def made(*told: str, manifest: str = "", **changes: object) -> Procedure:
    backup = placed()
    assert backup.manifest is not None
    backup = replace(backup, manifest=replace(backup.manifest, etcd_version=manifest))
    reports = {n: report(n, **changes) for n in (1, 2, 3)}
    return plan(looked(backup, view=running(*told), reports=reports))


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
def test_which_etcd_can_raise_the_revision(version: str, can: bool | None, since: str) -> None:
    assert (
        etcd_versions.supports_revision_bump(version),
        etcd_versions.format_min_bump_version(version),
    ) == (can, since)


def test_where_script_and_etcd_can_it_is_asked_for_with_the_words_of_its_header() -> None:
    told = made("3.5.14", "3.5.14", "3.5.14")
    run = step_of(told, "restore")
    folder = told.decision.restore_directory
    assert run.argv == (*ASKED, folder)
    assert any("is asked to raise the revision, which etcd 3.5.14 supports" in said for said in told.reasons)


@pytest.mark.parametrize(
    ("told", "manifest", "said"),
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
def test_where_etcd_cannot_or_nobody_knows_it_is_not_and_the_plan_says_why(
    told: tuple[str, ...], manifest: str, said: str
) -> None:
    found = made(*told, manifest=manifest)
    run = step_of(found, "restore")
    assert run.argv == ("sudo", "-n", "/usr/local/bin/cluster-restore.sh", run.argv[-1])
    (reason,) = [one for one in found.reasons if "raise the revision" in one]
    assert said in reason and reason.endswith("Afterwards, restart the clients that watch the API.")


def test_the_backup_alone_may_tell_which_etcd_it_is() -> None:
    assert step_of(made(manifest="3.5.14"), "restore").argv[:5] == ASKED


def test_a_script_that_never_raises_it_and_one_that_always_does_are_not_asked() -> None:
    never = made("3.5.14", "3.5.14", "3.5.14", script=OLD)
    assert "env" not in step_of(never, "restore").argv
    assert any("does not raise the revision. Afterwards, restart" in said for said in never.reasons)
    assert "env" not in step_of(newest(), "restore").argv
    assert any("raises the revision by itself, so API clients" in said for said in newest().reasons)
    assert (
        "cannot raise" in revision_bump.decide_revision_bump(RevisionBump.ALWAYS, "m1", "3.5.1", 1000, 900)[1]
    )


@pytest.mark.parametrize("bump", [RevisionBump.ALWAYS, RevisionBump.ON_REQUEST])
def test_a_backup_of_before_a_raise_is_not_raised_above_what_was_seen_since(bump: RevisionBump) -> None:
    for highest_revision, above in ((1_000_000_799, True), (1_000_000_800, False), (1_000_004_711, False)):
        asked, said = revision_bump.decide_revision_bump(
            bump, "m1", "3.5.14", 1_000_000_800, highest_revision
        )
        assert ("will relist" in said) is above and asked is (above and bump is RevisionBump.ON_REQUEST)
        assert above or f"does not raise the revision above {format_number(highest_revision)}" in said


@pytest.mark.parametrize(
    ("file", "index", "raised"),
    [
        (None, None, 1_000_000_000),
        ('{"clusterId":7,"raftIndex":{"https://127.0.0.1:2379":5000},"maxRaftIndex":5000}', 5000, 6000),
        ("half of a fi", 0, 0),
    ],
)
def test_the_pod_raises_it_by_what_lies_on_the_host(
    tmp_path: Path, file: str | None, index: int | None, raised: int
) -> None:
    (tmp_path / "var/lib/etcd").mkdir(parents=True)
    if file is not None:
        (tmp_path / "var/lib/etcd/revision.json").write_text(file)
    argv = build_report_script(Layout(root=str(tmp_path), sudo=()), "m1", "")
    done = subprocess.run(argv, capture_output=True, text=True, check=True, timeout=GIVE_UP)
    assert parse_report(done.stdout).raft_index == index
    assert revision_bump.compute_bump_amount(RevisionBump.ALWAYS, index) == raised
    assert revision_bump.compute_bump_amount(RevisionBump.ON_REQUEST, index) == 1_000_000_000


def test_after_an_earlier_restore_the_pod_does_not_reach_what_was_seen() -> None:
    """The earlier restore bumped the revision, and the raft index has restarted since."""
    (said,) = [one for one in plan(seen(raft_index=5)).reasons if "raise the revision" in one]
    assert "does not raise the revision above" in said


def test_it_is_recorded_and_a_record_of_before_goes_on_as_it_began() -> None:
    told = made("3.5.14", "3.5.14", "3.5.14")
    again = rebuild_from_record(told)
    assert [(s.key, s.argv, s.explanation) for s in again.steps] == [
        (s.key, s.argv, s.explanation) for s in told.steps
    ]
    older = rebuild_from_record(told, without=("bump", "raising")).decision
    assert revision_bump.build_restore_command(older) == (*ASKED[:2], ASKED[-1], older.restore_directory)


def test_a_script_that_changed_since_the_plan_is_not_asked_for_what_it_does_not_know() -> None:
    told = made("3.5.14", "3.5.14", "3.5.14").decision
    assert revision_bump.is_bump_still_supported(told, report(1))
    assert not revision_bump.is_bump_still_supported(told, report(1, script=OLD))
    assert revision_bump.is_bump_still_supported(replace(told, bump=False), report(1, script=OLD))


def test_the_script_is_started_with_the_variable(tmp_path: Path) -> None:
    told = made("3.5.14", "3.5.14", "3.5.14").decision
    script = tmp_path / "cluster-restore.sh"
    script.write_text('#!/bin/sh\necho "$ETCD_ETCDCTL_RESTORE_ENABLE_BUMP $1 $$"\n')
    script.chmod(0o700)
    layout = replace(told.recovery.layout, sudo=(), restore_script=str(script))
    argv = revision_bump.build_restore_command(replace(told, recovery=replace(told.recovery, layout=layout)))
    with subprocess.Popen(argv, stdout=subprocess.PIPE, text=True) as process:
        out, _ = process.communicate(timeout=GIVE_UP)
    # env execs the script, so the recorded process is the script itself.
    assert out.split() == ["true", told.restore_directory, str(process.pid)]


@pytest.mark.parametrize(("value", "asked"), [("true", True), ("1", True), ("", False), (None, False)])
def test_the_lab_understands_it_as_the_real_script_does(
    value: str | None, asked: bool, tmp_path: Path
) -> None:
    place = create_layout(tmp_path, node_count=1, identity="abc123", user="core", etcd_version="3.5.16")
    (tmp_path / "pod.yaml").write_text(
        yaml_file.format_yaml(manifests.build_restore_pod(place, place.nodes[0], 7))
    )
    text = host_files.load_release_script(LAB_RELEASES["4.16"], "cluster-restore.sh")
    part = text[text.index("asked=false") : text.index('mv "${ASSET_DIR}/etcd-pod.yaml"')]
    env = {"PATH": os.environ["PATH"], "RESTORE_ETCD_POD_YAML": "pod.yaml", "ASSET_DIR": "."}
    if value is not None:
        env["ETCD_ETCDCTL_RESTORE_ENABLE_BUMP"] = value
    subprocess.run(["bash", "-ec", part], cwd=tmp_path, env=env, check=True)
    pod = (tmp_path / "etcd-pod.yaml").read_text()
    assert f'export ETCD_ETCDCTL_RESTORE_ENABLE_BUMP="{"true" if asked else "false"}"' in pod
