"""The restore of OpenShift 4.18 and later, which stops only etcd."""

from __future__ import annotations

import subprocess
from pathlib import Path

from etcdtui.procedures.engine.procedure import (
    HostCommand,
    HostJob,
    Step,
)
from etcdtui.procedures.restore.decision import RestoreDecision
from etcdtui.procedures.restore.host_state import check_other_hosts_stopped
from etcdtui.procedures.restore.script_output import parse_script_progress
from etcdtui.procedures.restore.steps import etcd_only
from tests.support.records import rebuild_from_record
from tests.support.restore.etcd_alone import BESIDE, SCRIPT, made, newest, seen, stopped_by
from tests.support.restore.plan import (
    keys,
    looked,
    placed,
    plan,
    report,
    step_of,
    survivors,
)
from tests.support.restore.steps import Place, place

__all__ = ["newest", "place"]

NODES = ("masternode1", "masternode2", "masternode3")


def decided() -> RestoreDecision:
    return made().decision


# -- the plan


def test_etcd_alone_is_stopped_by_the_hosts_own_script() -> None:
    steps = [key for key in keys(made()) if not key.startswith("accept")]
    assert steps[:5] == ["check", "prove", "deliver", "fresh", "without"]
    assert steps[5:] == [
        *("no rollout", "begin"),
        *("stop etcd masternode1", "aside masternode1", "stop etcd masternode2", "aside masternode2"),
        *("stop etcd masternode3", "safe", "restore", "etcd", "keys", "api"),
        *("asking", "approve client", "nodes", "approve serving"),
        *("guard off", "redeploy etcd", "members", "guard on", "stable"),
        *("approve late", "whole", "write", "past", "watchers"),
        *("take", "verify", "bring", "prove anew", "manifest", "report"),
    ]
    stop = step_of(made(), "stop etcd masternode1")
    assert isinstance(stop.action, HostJob) and stop.argv == ("sudo", "-n", "/usr/local/bin/disable-etcd.sh")
    assert "/home/core/assets/manifests-stopped/etcd-pod.yaml" in stop.cancel_note
    assert not stop.skippable and not step_of(made(), "aside masternode1").skippable


def test_where_the_script_is_missing_its_manifest_is_moved_by_us() -> None:
    stop = plan(seen(beside=frozenset())).get_step("stop etcd masternode1")
    assert isinstance(stop.action, HostCommand) and "mv -n" in " ".join(stop.argv)


def test_one_host_that_is_updated_already_does_not_change_the_way_of_the_recovery_host() -> None:
    reports = {
        n: report(n, **({"script": SCRIPT, "related_files": BESIDE} if n == 1 else {})) for n in (1, 2, 3)
    }
    found = survivors(900, 900, 900, running=frozenset({3}))
    told = plan(looked(placed(), reports=reports, found=found), host="masternode3").decision
    assert not told.etcd_only and not any(m.disabled for m in told.others)
    assert not decided().recovery.disabled and all(m.disabled for m in decided().others)


def test_it_is_made_again_from_its_record_step_by_step() -> None:
    first = made()
    again = rebuild_from_record(first)
    assert [(s.key, s.host, s.argv, s.gate) for s in again.steps] == [
        (s.key, s.host, s.argv, s.gate) for s in first.steps
    ]
    assert again.decision == first.decision


def test_every_step_has_an_estimate_and_the_patch_is_shown() -> None:
    assert all(step.duration > 0 for step in made().steps)
    assert "forceRedeploymentReason" in " ".join(step_of(made(), "redeploy etcd").argv)


# -- what the scripts print and do


def test_the_box_is_understood() -> None:
    before = "...stopping etcd-pod.yaml\nWaiting for container etcd to stop\n..complete\n"
    moved = f"{before}Moving etcd data-dir /var/lib/etcd/member to /var/lib/etcd-backup\n"
    told = parse_script_progress(
        f"{moved}starting restore-etcd static pod\n##\n#  SNAPSHOT RESTORE COMPLETED  #\n##\n"
    )
    assert told.completed and told.restore_pod_started and not told.error
    assert "reports that the restore is complete" in told.message
    full = parse_script_progress(
        f"{moved}folder /var/lib/etcd is not empty, please review and remove all files in it\n"
    )
    assert "contains other files" in full.error and full.old_data_moved and not full.completed


def stop_of(place: Place) -> Step:
    return next(s for s in etcd_only.make_stop_etcd_steps(place.decided) if s.key == "stop etcd masternode2")


def test_the_real_script_stops_etcd_and_leaves_the_rest(newest: Place) -> None:
    stop = stop_of(newest)
    assert stop.goal is not None
    assert not stop.goal.check(newest.context).allowed
    newest.runs()
    said = subprocess.run(stop.argv, capture_output=True, text=True, check=True).stdout
    assert (
        parse_script_progress(said).moved_manifests == ("etcd",)
        and "etcd-rev" in parse_script_progress(said).stopped_containers
    )
    assert Path(stopped_by(newest.two), "etcd-pod.yaml").read_text() == "etcd"
    assert newest.two.at("/etc/kubernetes/manifests/kube-apiserver-pod.yaml").exists()
    found = stop.goal.check(newest.context)
    assert found.allowed and f"its manifest is {stopped_by(newest.two)}/etcd-pod.yaml" in found.reason
    subprocess.run(stop.argv, capture_output=True, check=True)  # running it twice is harmless
    newest.runs("etcd-rev")
    assert "etcd-rev is still running" in stop.goal.check(newest.context).reason
    newest.runs()
    newest.do("aside masternode2")
    assert check_other_hosts_stopped(newest.decided)(newest.context).allowed


def test_the_revision_stays_where_the_script_takes_it_from(newest: Place) -> None:
    newest.runs()
    newest.do("stop etcd masternode1")
    newest.one.at("/var/lib/etcd/revision.json").write_text('{"maxRaftIndex": 900}')
    newest.one.at("/var/lib/etcd/member-removed-archive-1/db").write_text("old")
    for _ in range(2):
        newest.do("safe")
        assert newest.is_so("safe")[0], newest.is_so("safe")
    data = newest.one.at("/var/lib/etcd/member").parent
    assert {p.name for p in data.iterdir()} == {"member", "revision.json"}
    assert Path(newest.decided.safety_copy, "revision.json").read_text() == '{"maxRaftIndex": 900}'
