"""Takes a fresh backup of the current state before anything is stopped, if a member still responds.

It uses the host's own script, which does not need quorum. If no backup is possible, the restore continues,
because the data itself is kept on every host. If a planned backup has to be skipped, the user confirms that.
"""

from __future__ import annotations

from collections.abc import Callable

from etcdtui.errors import EtcdTuiError
from etcdtui.etcd import stderr_causes as causes
from etcdtui.model.advice.surviving_data import best
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.procedures.backup import verify_on_host as proof
from etcdtui.procedures.engine.changes import Change
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.history import StepHistory
from etcdtui.procedures.engine.procedure import Gate, Goal, HostJob, ProgressFiles, Step, StepContext
from etcdtui.procedures.restore.decision import FreshBackup, Master, RestoreDecision
from etcdtui.procedures.restore.host_state import right_host
from etcdtui.procedures.restore.survey import Survey, report
from etcdtui.procedures.states import GateKind
from etcdtui.shell import script
from etcdtui.text import clean, size

KEY, WITHOUT = "fresh", "without"
LONGEST = 900  # seconds; a snapshot from a hung member would never finish
LOOK = 10.0  # seconds for querying every source again
RESERVE = 64 << 20  # free space required beyond the snapshot

_TAKE = script("restore/take_backup")


def fresh_backup(looked: Survey) -> FreshBackup:
    """Choose the reachable, running member with the newest data. The result has no host if there is none."""
    view = looked.view
    reached = {h.name for h in view.hosts if h.link.problem is None and h.link.at is not None}
    living = [s for s in looked.survivors if s.running and s.host in reached]
    newest = best(living)
    if newest is None:
        return FreshBackup(
            why="No etcd member responds, so no snapshot can be taken. The data on the disks is kept."
        )
    return FreshBackup(newest.host, newest.size)


def fresh_steps(decided: RestoreDecision) -> tuple[Step, ...]:
    step = _fresh(decided)
    return (step, _without()) if isinstance(step.action, HostJob) else (step,)


def _fresh(decided: RestoreDecision) -> Step:
    title = "Back up the current state"
    fresh, master = decided.fresh, _master(decided)
    if master is None:
        why = "It may be needed if the restore fails."
        result = CheckResult(True, fresh.why or "No etcd member responds.")
        return Step(key=KEY, title=title, why=why, skip_if=lambda world: result)
    folder, layout = decided.fresh_folder, master.layout
    script = layout.at(layout.backup_script)
    words = ("timeout", "-k", "10", str(LONGEST), "sh", "-c", _TAKE, "etcdtui-fresh", script, folder)
    return Step(
        key=KEY,
        title=title,
        why=f"It may be needed if the restore fails ({size(fresh.size)}).",
        action=HostJob(
            (*layout.sudo, *words),
            directory=layout.at(layout.jobs),
            measure=ProgressFiles(folder, "snapshot_"),
            expected=fresh.size or None,
            explain=_explain(master),
        ),
        host=master.host,
        prechecks=(right_host(master),),
        skip_if=_cannot(decided, master),
        verify=Goal(taken(decided, master), 10.0),
        cancel=f"The script stops. What it left in {folder} is not a usable backup.",
        estimate=10.0 + fresh.size / (50 << 20),
        changes=(Change(f"a fresh backup is in {folder}", host=master.host),),
        changed=lambda past: (_left(master, folder, past),),
    )


def _left(master: Master, folder: str, past: StepHistory) -> Change:
    part = "" if past.succeeded else ", possibly incomplete,"
    return Change(f"a fresh backup{part} is in {folder}", host=master.host)


def _without() -> Step:
    """Return the step that asks for confirmation if the planned backup was impossible.

    This way, the user reads why before the cluster goes down.
    """

    def tried(world: StepContext) -> CheckResult:
        passed = world.fact(KEY, "not_needed") is True
        return CheckResult(
            not passed, "none was tried." if passed else "it was taken, or skipped with a reason."
        )

    def ask(world: StepContext) -> Gate:
        return Gate(GateKind.CONFIRM, prompt=f"{world.sentence_of(KEY)} Continue without a fresh backup?")

    return Step(
        key=WITHOUT,
        title="Continue without a fresh backup",
        why="You are asked only if none could be taken.",
        gate=Gate(GateKind.CONFIRM, prompt="You are asked only if none could be taken."),
        ask=ask,
        skip_if=tried,
        skippable=False,
    )


def _master(decided: RestoreDecision) -> Master | None:
    masters = (decided.recovery, *decided.reached)
    return next((m for m in masters if m.host == decided.fresh.host), None)


@deferred
def _cannot(world: StepContext, decided: RestoreDecision, master: Master) -> CheckResult:
    """Pass, with the reason, if no backup is possible now. The step is then skipped."""
    kept = "No fresh backup is taken; the data on every host is kept."
    view = world.look_again(LOOK)
    endpoint = next((e for e in view.endpoints if e.url == master.client_url), None)
    if endpoint is None or endpoint.status.current(view.now, endpoint.fresh) is None:
        return CheckResult(True, f"etcd on {master.host} has stopped responding. {kept}")
    host = next((h for h in view.hosts if h.name == master.host), None)
    try:
        host_report = report(world, host) if host is not None else None
    except EtcdTuiError as exc:
        return CheckResult(True, f"{master.host} cannot be checked: {exc.message} {kept}")
    free = host_report.disks.get("folder", (0, ""))[0] if host_report is not None else 0
    need = decided.fresh.size + RESERVE
    if master == decided.recovery:
        # The restore itself has priority.
        need += decided.backup.size + decided.data_size + decided.backup.snapshot.size
    if free < need:
        folder = decided.fresh_folder
        return CheckResult(True, f"{folder} needs {size(need)}, but only {size(free)} is free. {kept}")
    return CheckResult(False, f"{master.host} is responding, and has enough space for a fresh backup.")


@deferred
def taken(world: StepContext, decided: RestoreDecision, master: Master) -> CheckResult:
    """Check that both files exist, and that the snapshot matches its checksum."""
    runner, sudo, folder = world.runner(master.host), master.layout.sudo, decided.fresh_folder
    sets = proof.list_folder(runner, sudo, folder).sets
    if not sets:
        return CheckResult(False, f"{folder} on {master.host} holds no backup.")
    made = sets[0]  # an earlier attempt may have left files
    bad = proof.complaint(made, 0)
    if bad:
        return CheckResult(False, bad)
    verification = proof.prove(runner, sudo, made)
    if verification.checksum is False or verification.broken or not verification.entries:
        return CheckResult(False, f"The fresh backup in {folder} on {master.host} is damaged.")
    held = made.snapshot.size if made.snapshot else 0
    fits = "checksum verified" if verification.checksum else "checksum could not be computed there"
    return CheckResult(True, f"A fresh backup of {master.host} is in {folder}: {size(held)}, {fits}.")


def _explain(master: Master) -> Callable[[int, str], str]:
    def words(status: int, said: str) -> str:
        begin = f"No fresh backup could be taken on {master.host}: "
        end = " Nothing has been stopped. Try again, or skip it: the data on every host is kept."
        if status == 124:
            return f"{begin}it did not finish within {LONGEST // 60} min.{end}"
        why = clean(causes.last_words(said), 200) or "the script printed nothing"
        return f"{begin}{why} (exit code {status}).{end}"

    return words
