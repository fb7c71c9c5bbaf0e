"""Helpers that plan and run the undo of a restore in the sandbox."""

from __future__ import annotations

import subprocess
from collections.abc import Sequence
from pathlib import Path

from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.reader import JournalEntry, RunRecord
from etcdtui.procedures.restore import undo_plan
from etcdtui.procedures.restore.decision import STATIC_PODS
from tests.support.records import make_record, serialize_decision
from tests.support.restore.sandbox import RestoreSandbox, SandboxHost

OLD = "of before the restore"


def make_stopped_run(
    sandbox: RestoreSandbox,
    started_steps: Sequence[str],
    finished_steps: Sequence[str] | None = None,
    *,
    abandoned: bool = True,
) -> RunRecord:
    """Return the record of a restore that stopped after these steps."""
    entries = [JournalEntry("r", 1.0, "command", step) for step in started_steps]
    entries += [
        JournalEntry("r", 2.0, "ended", step)
        for step in (started_steps if finished_steps is None else finished_steps)
    ]
    entries.append(JournalEntry("r", 3.0, "finished", "", {"ending": "stopped", "sentence": "Stopped."}))
    if abandoned:
        entries.append(JournalEntry("r", 4.0, "abandoned", "", {"reason": "Put back."}))
    return make_record("restore", serialize_decision(sandbox.decision), entries)


def make_undo_plan(sandbox: RestoreSandbox, started_steps: Sequence[str]) -> Procedure:
    return undo_plan.plan_undo(
        make_stopped_run(sandbox, started_steps), procedure_id="undo-1", stamp="20260921-160000"
    )


def run_plan_commands(sandbox: RestoreSandbox, plan: Procedure) -> None:
    """Run and verify each command as the engine does, skipping those that are already done."""
    for step in plan.steps:
        if not step.argv:
            continue
        assert step.already_done is not None and step.goal is not None
        if step.already_done(sandbox.context).allowed:
            continue
        for check in step.prechecks:
            assert check(sandbox.context).allowed, (step.key, check(sandbox.context).reason)
        subprocess.run(step.argv, check=True, capture_output=True)
        assert step.goal.check(sandbox.context).allowed, step.key


def assert_original_state(host: SandboxHost) -> None:
    assert host.path("/var/lib/etcd/member/old").read_text() == OLD
    for pod in STATIC_PODS:
        assert host.path(f"/etc/kubernetes/manifests/{pod}-pod.yaml").read_text() == pod


def mark_original_data(sandbox: RestoreSandbox) -> None:
    for host in (sandbox.recovery_host, sandbox.other_host):
        host.path("/var/lib/etcd/member/old").write_text(OLD)


def simulate_restore_script(sandbox: RestoreSandbox) -> None:
    """Leave the hosts as cluster-restore.sh and the rollouts after it would."""
    recovery_host = sandbox.recovery_host
    for pod in STATIC_PODS[1:]:
        stopped = Path(sandbox.decision.moved_manifests, f"{pod}-pod.yaml")
        stopped.parent.mkdir(parents=True, exist_ok=True)
        recovery_host.path(f"/etc/kubernetes/manifests/{pod}-pod.yaml").rename(stopped)
    Path(sandbox.decision.moved_data).mkdir()
    recovery_host.path("/var/lib/etcd/member").rename(Path(sandbox.decision.moved_data, "member"))
    for host in (recovery_host, sandbox.other_host):
        host.path("/var/lib/etcd/member/new").write_text("restored")
        for pod in STATIC_PODS:
            host.path(f"/etc/kubernetes/manifests/{pod}-pod.yaml").write_text(f"new {pod}")
