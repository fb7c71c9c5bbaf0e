"""The last steps of a restore: a new backup, and the report."""

from __future__ import annotations

import time
from collections.abc import Iterator
from dataclasses import replace

from etcdtui.config.user import state_directory
from etcdtui.errors import EtcdTuiError
from etcdtui.model.cluster.health import judge
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.backup.choose_host import RESERVE
from etcdtui.procedures.backup.decision import BackupDecision
from etcdtui.procedures.engine.changes import Change
from etcdtui.procedures.engine.deferred import deferred_work
from etcdtui.procedures.engine.procedure import LocalWork, Reporter, Step, StepContext
from etcdtui.procedures.journal import report_files
from etcdtui.procedures.replace import backup_steps
from etcdtui.procedures.restore.decision import RestoreDecision
from etcdtui.procedures.restore.steps.final_checks import report_remaining, what_is_left
from etcdtui.procedures.restore.steps.rollout import REFRESH_TIMEOUT
from etcdtui.procedures.restore.steps.run_script import READ_RATE, UPLOAD_RATE
from etcdtui.procedures.restore.steps.stale_watches import lost_by_now, past_of
from etcdtui.text import clean, grouped, listed

OWNERS = (
    "Databases and queues whose operators keep state in the API: does that state match their volumes?",
    "Volumes and claims created or deleted since the backup: is any storage orphaned or missing?",
    "Deployments, routes, secrets and config maps changed since the backup: reapply them from your source.",
    "Users, role bindings and tokens created or revoked since the backup: repeat any revocations.",
    "Nodes and machines added or removed since the backup: join them again, or delete them again.",
    "Jobs and cron jobs that ran since the backup: they may run again.",
)
"""Checks that only the owners of applications can make."""


def report_steps(procedure_id: str, decided: RestoreDecision) -> tuple[Step, ...]:
    # While a host is off, the rollout of the etcd operator never ends, and cluster-backup.sh refuses.
    taken = () if decided.off else _backup(procedure_id, decided)
    return (*taken, _report(decided))


def _backup(procedure_id: str, decided: RestoreDecision) -> tuple[Step, ...]:
    """Return the optional steps of a new backup.

    They keep their usual keys, except for "prove", which the restore itself uses.
    """
    recovery, expected = decided.recovery, decided.backup.snapshot.size
    made = BackupDecision(
        host=recovery.host,
        layout=recovery.layout,
        need=2 * expected + RESERVE,
        expected=expected,
        in_use=0,
        newest=decided.newest,
        stores=decided.stores,
    )
    prompt = "Take a backup now? Older ones are from before the restore."
    steps = backup_steps.taken(procedure_id, decided.cluster, made, prompt, done=None)
    return tuple(_declared(step, decided) for step in steps)


def _declared(step: Step, decided: RestoreDecision) -> Step:
    """Return the backup step with the changes and the time estimate that apply in a restore."""
    recovery, upload = decided.recovery, decided.size / UPLOAD_RATE
    match step.key:
        case "take":
            folder = recovery.layout.at(recovery.layout.backups)
            made = Change(f"a new backup is in {folder}", host=recovery.host)
            return replace(step, estimate=20.0 + upload, changes=(made,))
        case "bring":
            return replace(step, estimate=5.0 + upload, changes=())
        case "prove":  # The step that verifies the restored backup already has this key.
            return replace(step, key="prove anew", estimate=5.0 + decided.size / READ_RATE, changes=())
        case "verify" | "manifest":
            return replace(step, estimate=5.0, changes=())
    return replace(step, estimate=5.0 + upload, changes=())


def _report(decided: RestoreDecision) -> Step:
    return Step(
        key="report",
        title="Write the report",
        why="It lists what was restored, what was lost, and what application owners must check.",
        action=LocalWork(_told(decided)),
        skippable=False,
        estimate=5.0,
        changes=(),
    )


@deferred_work
def _told(world: StepContext, report: Reporter, decided: RestoreDecision) -> CheckResult:
    view = world.look_again(REFRESH_TIMEOUT)
    lines = list(_lines(decided, view, world))
    for line in lines:
        report.say(line)
    try:
        folder = state_directory() / "reports"
        path = report_files.keep(folder, f"restore-{decided.cluster}", "\n".join(lines) + "\n", world.now())
        kept = f"The report is in {path}."
    except EtcdTuiError as exc:
        kept = f"The report could not be saved: {exc.message}"
    owners = f"Have application owners check what was written after the backup. {kept}"
    said = f"{decided.cluster} is restored to {decided.backup.when}. {judge(view).sentence}"
    return CheckResult(True, said, report_remaining(decided, view, owners))


def _clock(at: float) -> str:
    """Format a time with its zone, because the report is also read in other places."""
    return time.strftime("%Y-%m-%d %H:%M:%S %z", time.localtime(at))


def _lines(decided: RestoreDecision, view: ClusterView, world: StepContext) -> Iterator[str]:
    backup, recovery = decided.backup, decided.recovery
    yield f"# {clean(decided.cluster)} was restored to {backup.when}"
    yield ""
    yield f"- written {_clock(world.now())}"
    yield f"- from the backup {backup.stamp}, taken {_clock(backup.taken)}"
    yield f"- with revision {grouped(backup.revision)} and {backup.live_keys} keys"
    yield f"- on {recovery.host}, using its own cluster-restore.sh"
    yield f"- lost: {lost_by_now(decided, world)}"
    for ack in decided.accept:
        yield f"- accepted by typing “{ack.phrase}”: {clean(ack.sentence, 1000)}"
    past = past_of(decided, world)
    if not past.behind:  # otherwise it is listed among the remaining tasks
        yield f"- {past.sentence}: {past.because}."
    yield f"- {judge(view).sentence}"
    members = view.members.value
    if members is not None:
        yield f"- members: {listed([f'{m.label} ({m.hex_id})' for m in members.members])}"
    yield ""
    yield "## What is kept"
    yield ""
    if decided.fresh.host:
        yield f"- {decided.fresh.host}: {decided.fresh_folder}, the backup taken before the restore"
    yield f"- {recovery.host}: {decided.safety_copy}, a copy of its old data"
    yield f"- {recovery.host}: {decided.moved_data} and {decided.moved_manifests}, what the script moved away"
    for master in decided.reached:
        yield f"- {master.host}: {decided.data_aside(master)}, its old data"
    yield ""
    yield "## What is left to do"
    yield ""
    for sentence in what_is_left(decided, world):
        yield f"- {sentence}"
    yield ""
    yield "## What application owners must check"
    yield ""
    for sentence in OWNERS:
        yield f"- [ ] {sentence}"
