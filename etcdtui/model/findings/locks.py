"""Rules about the locks of running procedures, and the locks that interrupted procedures left behind."""

from __future__ import annotations

from collections.abc import Iterator

from etcdtui import text
from etcdtui.guidance.hints import HintStyle
from etcdtui.guidance.next_step import NextStep, NextStepKind, make_manual_step
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.lock import LOCK_INACTIVE_SECONDS, LOCK_OVERDUE_SECONDS, LOCK_STALE_SECONDS, Lock
from etcdtui.model.cluster.nodes import join_nodes
from etcdtui.model.cluster.shared_run import find_shared_run
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Rule, Severity
from etcdtui.model.sources.evidence_rows import EvidenceRow, make_rows


def check_locks(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report each lock once, however many hosts have it."""
    locks_by_run: dict[str, tuple[Lock, list[str]]] = {}
    for host in view.hosts:
        host_lock = host.facts.value.lock if host.facts.value else None
        if host_lock is None:
            continue
        name = text.sanitize(host.name)
        if host.link.problem is not None:
            if health.all_voters_healthy and all(host is not node.host for node in join_nodes(view)):
                continue  # it has left the control plane
            ago = text.format_duration(host.facts.age(view.now))
            yield Finding(
                FindingCode.LOCK_UNCONFIRMED,
                f"lock-{host.name}-{host_lock.run}",
                Severity.ADVICE,
                f"{name} had a lock when it was last reached, {ago} ago.",
                make_rows("Lock", host_lock.description),
                make_manual_step(f"Wait until {name} responds; the lock may be gone by then."),
                host.name,
            )
            continue
        host_lock = host_lock.advance_by(host.facts.age(view.now) or 0.0)
        # The most recently refreshed copy of the lock is current.
        freshest, host_names = locks_by_run.get(host_lock.run, (host_lock, []))
        locks_by_run[host_lock.run] = (
            min(freshest, host_lock, key=lambda lock: lock.seconds_since_refresh),
            [*host_names, name],
        )
    for run, (lock, host_names) in locks_by_run.items():
        is_abandoned = lock.is_interrupted
        yield Finding(
            FindingCode.LOCK_LEFT if is_abandoned else FindingCode.LOCK_HELD,
            f"lock-{run}",
            Severity.WARNING if is_abandoned or lock.is_overdue else Severity.ADVICE,
            _summarize_lock(lock),
            (
                EvidenceRow("Lock", lock.description),
                *make_rows("Step", lock.progress.step),
                EvidenceRow("Held on", text.join_with_and(host_names)),
                EvidenceRow(
                    "Note", "While it is held, other procedures that change the cluster are refused."
                ),
            ),
            _choose_step(view, lock),
        )


def _choose_step(view: ClusterView, lock: Lock) -> NextStep:
    if (shared := find_shared_run(view)) and shared.run == lock.run:
        return make_run_step(view, lock)
    advice = _advise_on_lock(lock, view.read_only, view.hints)
    if not lock.is_interrupted:
        if lock.is_overdue:
            return make_manual_step(advice, changes_nothing=True)
        message = f"{advice} Do not reboot other nodes."
        return NextStep(NextStepKind.WAIT, message, wait_seconds=LOCK_OVERDUE_SECONDS)
    if lock.recovery_key is None:
        return make_manual_step(advice, is_due=False)
    kind = NextStepKind.UNDO if lock.recovery_key is WriteKey.UNDO_RESTORE else NextStepKind.RESUME
    return NextStep(kind, advice, command=view.hints.format_command(lock.recovery_key))


def make_run_step(view: ClusterView, lock: Lock) -> NextStep:
    """Say where a restore or a replacement is, what must not be touched, and how it goes on."""
    position = f" at “{lock.progress.step}”" if lock.progress.step else ""
    advice = _advise_on_lock(lock, view.read_only, view.hints)
    resume = view.hints.format_write_key(WriteKey.RESUME, view.read_only)
    if lock.is_interrupted:
        if lock.recovery_key is None:
            advice = f"Unless its owner continues, take it over ({resume})."
        message = f"The {lock.noun} was interrupted{position}. {lock.caution} {advice}"
        command = view.hints.format_command(WriteKey.RESUME)
        return NextStep(NextStepKind.RESUME, message, command=command, problem=FindingCode.LOCK_LEFT)
    state = f"is{position or ' running'}"
    if lock.seconds_since_refresh > LOCK_INACTIVE_SECONDS and lock.progress.can_be_taken_over:
        remaining = text.format_duration(LOCK_STALE_SECONDS - lock.seconds_since_refresh)
        state, advice = (
            f"has gone silent{position}",
            f"Ask its owner, or take it over in {remaining} ({resume}).",
        )
    message = f"The {lock.noun} {state}. {lock.caution} {advice}"
    if lock.is_overdue:
        return NextStep(NextStepKind.MANUAL, message, problem=FindingCode.LOCK_HELD, changes_nothing=True)
    return NextStep(
        NextStepKind.WAIT, message, problem=FindingCode.LOCK_HELD, wait_seconds=LOCK_OVERDUE_SECONDS
    )


def _summarize_lock(lock: Lock) -> str:
    if not lock.run:
        return f"An unreadable lock has been on the cluster for {text.format_duration(lock.age)}."
    owner, title = text.sanitize(lock.owner, 60), text.sanitize(lock.title, 60)
    if lock.is_interrupted:
        return f"Interrupted: “{title}” by {owner}, {text.format_duration(lock.seconds_since_refresh)} ago."
    return f"Running: “{title}” by {owner}, for {text.format_duration(lock.age)}."


def _advise_on_lock(lock: Lock, read_only: bool, hints: HintStyle) -> str:
    """Return the next step for a lock, depending on whether its run is active, interrupted or resumable."""
    if lock.recovery_key is WriteKey.UNDO_RESTORE:
        return (
            f"Undo it ({hints.format_write_key(lock.recovery_key, read_only)}), or restore again, "
            "which takes over the lock."
        )
    if lock.recovery_key is not None:
        resume = hints.format_write_key(lock.recovery_key, read_only)
        abandon = hints.format_write_key(WriteKey.ABANDON, read_only)
        if resume == abandon:
            return f"Continue or abandon it ({resume})."
        return f"Continue it ({resume}), or abandon it ({abandon})."
    if lock.end_reason:
        return "No action needed: your next procedure takes over the lock."
    if lock.is_stale:
        return "Contact its owner. Your next procedure will offer to break the lock."
    if lock.seconds_since_refresh > LOCK_INACTIVE_SECONDS:
        return (
            "Contact its owner. The lock can be broken after "
            f"{text.format_duration(LOCK_STALE_SECONDS)} of inactivity."
        )
    if lock.is_overdue:
        owner = text.sanitize(lock.owner, 60)
        return f"Ask {owner} to continue or stop the run, which may be waiting for an answer."
    return "Wait until it has finished."


RULES: tuple[Rule, ...] = (check_locks,)
