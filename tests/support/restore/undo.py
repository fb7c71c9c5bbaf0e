"""Helpers that plan and run the undo of a restore in the sandbox."""

from __future__ import annotations

import subprocess
from collections.abc import Sequence
from pathlib import Path

from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.reader import JournalEntry, RunRecord
from etcdtui.procedures.restore import undo_plan
from etcdtui.procedures.restore.decision import STATIC_PODS
from tests.support.records import make_record, store
from tests.support.restore.steps import Host, Place

OLD = "of before the restore"


def run_of(
    place: Place, done: Sequence[str], ended: Sequence[str] | None = None, *, abandoned: bool = True
) -> RunRecord:
    """Return the record of a restore that stopped after these steps."""
    entries = [JournalEntry("r", 1.0, "command", step) for step in done]
    entries += [JournalEntry("r", 2.0, "ended", step) for step in (done if ended is None else ended)]
    entries.append(JournalEntry("r", 3.0, "finished", "", {"ending": "stopped", "sentence": "Stopped."}))
    if abandoned:
        entries.append(JournalEntry("r", 4.0, "abandoned", "", {"reason": "Put back."}))
    return make_record("restore", store(place.decided), entries)


def undo(place: Place, done: Sequence[str]) -> Procedure:
    return undo_plan.plan_undo(run_of(place, done), procedure_id="undo-1", stamp="20260921-160000")


def carry_out(place: Place, made: Procedure) -> None:
    """Run and verify each command as the engine does, skipping those that are already done."""
    for step in made.steps:
        if not step.argv:
            continue
        assert step.already_done is not None and step.goal is not None
        if step.already_done(place.context).allowed:
            continue
        for check in step.prechecks:
            assert check(place.context).allowed, (step.key, check(place.context).reason)
        subprocess.run(step.argv, check=True, capture_output=True)
        assert step.goal.check(place.context).allowed, step.key


def old_again(host: Host) -> None:
    assert host.at("/var/lib/etcd/member/old").read_text() == OLD
    for pod in STATIC_PODS:
        assert host.at(f"/etc/kubernetes/manifests/{pod}-pod.yaml").read_text() == pod


def mark(place: Place) -> None:
    for host in (place.one, place.two):
        host.at("/var/lib/etcd/member/old").write_text(OLD)


def script_ran(place: Place) -> None:
    """Leave the hosts as cluster-restore.sh and the rollouts after it would."""
    one = place.one
    for pod in STATIC_PODS[1:]:
        stopped = Path(place.decided.moved_manifests, f"{pod}-pod.yaml")
        stopped.parent.mkdir(parents=True, exist_ok=True)
        one.at(f"/etc/kubernetes/manifests/{pod}-pod.yaml").rename(stopped)
    Path(place.decided.moved_data).mkdir()
    one.at("/var/lib/etcd/member").rename(Path(place.decided.moved_data, "member"))
    for host in (one, place.two):
        host.at("/var/lib/etcd/member/new").write_text("restored")
        for pod in STATIC_PODS:
            host.at(f"/etc/kubernetes/manifests/{pod}-pod.yaml").write_text(f"new {pod}")
