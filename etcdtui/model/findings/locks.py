"""Rules about the locks of running and interrupted procedures, and about nodes reserved for a reboot."""

from collections.abc import Iterator
from dataclasses import replace

from etcdtui import text
from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.guidance.hints import HintStyle, cite_hint
from etcdtui.guidance.next_step import NextStep, NextStepKind, make_manual_step
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.lock import (
    LOCK_INACTIVE_SECONDS,
    LOCK_OVERDUE_SECONDS,
    LOCK_STALE_SECONDS,
    Lock,
    RunState,
)
from etcdtui.model.cluster.nodes import join_nodes
from etcdtui.model.cluster.probes.container_exits import describe_exit
from etcdtui.model.cluster.run_access import (
    add_later_step,
    describe_resuming,
    find_access_step,
    make_abandon_step,
    make_step_instead_of_resuming,
)
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Rule, Severity
from etcdtui.model.obstacles.reservation_rules import (
    list_open_reservations,
    list_reservations,
    report_reservation,
)
from etcdtui.model.obstacles.shared_run import FailedRestorePod, SharedRun, find_shared_run
from etcdtui.model.sources.evidence_rows import EvidenceRow, make_rows

_VERB_BY_STATE = {RunState.STOPPED: "was stopped", RunState.FAILED: "failed"}
_NOTE = "While it is held, other procedures that change the cluster are refused."
_SHARED_NOTE = "A repair can run while it waits. Other procedures that change the cluster are refused."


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
        host_lock = view.backdate_lock(host_lock.advance_by(host.facts.age(view.now) or 0.0))
        # The most recently refreshed copy of the lock is current.
        for lock in filter(None, (host_lock, host_lock.paused)):
            freshest, host_names = locks_by_run.get(lock.run, (lock, []))
            freshest = min(freshest, lock, key=lambda lock: lock.seconds_since_refresh)
            locks_by_run[lock.run] = freshest, [*host_names, name]
    shared = find_shared_run(view)
    for run, (freshest, host_names) in locks_by_run.items():
        lock = shared.lock if shared and shared.lock.run == run else freshest
        needs_attention = lock.is_interrupted or lock.is_overdue or _is_answer_overdue(lock)
        yield Finding(
            FindingCode.LOCK_LEFT if lock.is_interrupted else FindingCode.LOCK_HELD,
            lock.finding_key,
            Severity.WARNING if needs_attention else Severity.ADVICE,
            _summarize_lock(lock),
            (
                EvidenceRow("Lock", lock.description),
                *make_rows("Step", lock.progress.step),
                *_make_state_rows(lock),
                EvidenceRow("Held on", text.join_with_and(host_names)),
                EvidenceRow("Note", _SHARED_NOTE if shared and lock is shared.lock else _NOTE),
            ),
            make_run_step(shared) if shared and lock is shared.lock else _choose_step(view, lock),
        )


def _make_state_rows(lock: Lock) -> Iterator[EvidenceRow]:
    progress = lock.progress
    if progress.state is not RunState.UNKNOWN:
        label = "Last state" if lock.is_interrupted else "State"
        yield EvidenceRow(label, f"{progress.state}, for {text.format_short_duration(lock.state_age)}")
    if lock.is_restore or lock.is_replacement:
        nodes = progress.changed_nodes
        yield EvidenceRow("Changed", "unknown" if nodes is None else text.join_with_and(nodes) or "nothing")


def _is_answer_overdue(lock: Lock) -> bool:
    """A manual step can take hours, as when a server is installed."""
    if lock.progress.state is RunState.MANUAL:
        return lock.state_age > LOCK_OVERDUE_SECONDS
    return lock.is_unanswered


def _choose_step(view: ClusterView, lock: Lock) -> NextStep:
    advice = _advise_on_lock(lock, view.read_only, view.hints)
    if not lock.is_unattended:
        if lock.is_overdue:
            return make_manual_step(advice, changes_nothing=True)
        message = Advice(advice, "Do not reboot other nodes.")
        return NextStep(NextStepKind.WAIT, message, wait_seconds=LOCK_OVERDUE_SECONDS)
    if lock.recovery_key is None:
        return make_manual_step(advice, is_due=False)
    if step := _find_step_instead_of_resuming(view, lock):
        return step
    if access_step := _find_step_before_recovery(view, lock):
        return access_step
    kind = NextStepKind.UNDO if lock.recovery_key is WriteKey.UNDO_RESTORE else NextStepKind.RESUME
    return NextStep(kind, advice, command=view.hints.format_command(lock.recovery_key))


def _find_step_instead_of_resuming(view: ClusterView, lock: Lock, caution: str = "") -> NextStep | None:
    if lock.key_instead_of_resuming is None:
        return None
    step = make_step_instead_of_resuming(view.hints, view.read_only, lock.noun, lock.key_instead_of_resuming)
    reason = f"This version of etcdtui cannot resume the interrupted {lock.noun}."
    return replace(step, message=Advice(reason, caution, step.message), problem=FindingCode.LOCK_LEFT)


def _find_step_before_recovery(view: ClusterView, lock: Lock) -> NextStep | None:
    """Neither resuming nor undoing works while a host that the run needs is out of reach."""
    key = lock.recovery_key
    step = find_access_step(view, lock.needs, lock.noun) if lock.needs else None
    if step is None or key is None:
        return None
    action = "Then undo the restore" if key is WriteKey.UNDO_RESTORE else describe_resuming(lock.noun)
    later = cite_hint(action, view.hints.format_write_key(key, view.read_only))
    step = replace(step, problem=FindingCode.LOCK_LEFT)
    fallback = make_abandon_step(view.hints, view.read_only, lock.noun)
    return add_later_step(step, later, replace(fallback, problem=FindingCode.LOCK_LEFT))


def make_run_step(run: SharedRun) -> NextStep:
    """Say where a restore or a replacement is, what must not be touched, and how it goes on."""
    lock, view = run.lock, run.view
    position = f" at “{lock.progress.step}”" if lock.progress.step else ""
    resume = view.hints.format_write_key(WriteKey.RESUME, view.read_only)
    advice, key = _advise_on_lock(lock, view.read_only, view.hints), WriteKey.RESUME
    caution = "It has changed nothing." if run.has_changed_nothing and not run.caution else run.caution
    has_quorum = assess_cluster_health(view).quorum.has_majority
    if step := _find_step_instead_of_resuming(view, lock, caution):
        return step
    if run.failed_restore_pod and not lock.is_abandoned:
        return _make_failed_pod_step(run, run.failed_restore_pod, resume)
    offers_both_ways = lock.is_abandoned and lock.recovery_key is WriteKey.UNDO_RESTORE and has_quorum
    if not (offers_both_ways or run.can_close) and (step := _find_step_before_recovery(view, lock)):
        return replace(step, message=Advice(step.message, caution))
    if offers_both_ways:
        # Only the hosts' files show whether an undo is still safe, so name the dialog that has both ways out.
        state, key = f"was abandoned{position}, and etcd has quorum", WriteKey.ABANDON
        dialog = view.hints.format_write_key(key, view.read_only)
        advice = cite_hint("Undo it, or abandon it for good if that is refused", dialog)
    elif lock.is_abandoned and lock.recovery_key is not None:
        state, key = f"was abandoned{position}", lock.recovery_key
    elif lock.is_abandoned:
        state, advice = (
            f"was abandoned{position}",
            cite_hint("Unless its owner undoes it, take it over and undo it", resume),
        )
    elif lock.is_interrupted:
        state = f"{_VERB_BY_STATE.get(lock.progress.state, 'was interrupted')}{position}"
        if lock.recovery_key is None:
            advice = cite_hint("Unless its owner continues, take it over", resume)
            if all(host.access_method is not AccessMethod.SSH for host in view.hosts):
                advice = Advice(advice, "For that, connect with --ssh core@NODE.")
    elif _is_answer_overdue(lock):
        state = f"has waited {text.format_duration(lock.state_age)} for its user{position}"
        advice = cite_hint("Continue it where it is running, or take it over", resume)
    else:
        return _make_active_run_step(run, position, resume)
    return NextStep(
        NextStepKind.UNDO if key is WriteKey.UNDO_RESTORE else NextStepKind.RESUME,
        Advice(f"The {lock.noun} {state}.", caution, advice),
        command=view.hints.format_command(key),
        problem=FindingCode.LOCK_LEFT if lock.is_interrupted else FindingCode.LOCK_HELD,
    )


def _make_failed_pod_step(run: SharedRun, pod: FailedRestorePod, resume: str) -> NextStep:
    """Neither waiting nor resuming alone helps, so the step is to remove the cause, or else to undo."""
    lock, view, name = run.lock, run.view, pod.node.name
    problem = FindingCode.LOCK_LEFT if lock.is_interrupted else FindingCode.LOCK_HELD
    undo = view.hints.format_write_key(WriteKey.UNDO_RESTORE, view.read_only)
    if lock.recovery_key is not None:
        key, undo_advice = WriteKey.UNDO_RESTORE, cite_hint("Undo the restore", undo)
    else:
        key = WriteKey.RESUME
        undo_advice = cite_hint(
            "Have its owner stop and undo the restore, or take it over to do that", resume
        )
    undo_step = NextStep(
        NextStepKind.UNDO if key is WriteKey.UNDO_RESTORE else NextStepKind.RESUME,
        undo_advice,
        command=view.hints.format_command(key),
        problem=problem,
    )
    failure = f"The restore pod on {name} {describe_exit(pod.run)}"
    if not pod.can_start_again:
        return replace(
            undo_step, message=Advice(failure, "That pod cannot start a second time.", undo_advice)
        )
    host, command = pod.node.host.name if pod.node.host else name, f"sudo crictl logs {pod.run.id[:13]}"
    message = Advice(
        failure,
        "It has been started again. If etcd does not answer soon, fix what that log names:"
        if pod.is_starting_again
        else "Fix what its log names, and the kubelet starts it again:",
        ShellCommand(command, host),
        cite_hint("Then continue the restore", resume) if lock.is_interrupted else "",
        "If it cannot be fixed, the restore has to be undone.",
        undo_advice,
    )
    return NextStep(
        NextStepKind.MANUAL,
        message,
        node=name,
        command=command,
        host=host,
        problem=problem,
        fallback=undo_step,
    )


def _make_active_run_step(run: SharedRun, position: str, resume: str) -> NextStep:
    lock = run.lock
    state, advice = f"is{position or ' running'}", _advise_on_lock(lock, run.view.read_only, run.view.hints)
    if lock.is_unanswered:
        advice = f"Wait for its owner, or take it over ({resume})."
    elif lock.seconds_since_refresh > LOCK_INACTIVE_SECONDS and lock.progress.can_be_taken_over:
        remaining = text.format_duration(LOCK_STALE_SECONDS - lock.idle_seconds)
        state, advice = (
            f"has gone silent{position}",
            f"Ask its owner, or take it over in {remaining} ({resume}).",
        )
    message = Advice(f"The {lock.noun} {state}.", run.caution, advice)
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
    if lock.is_unanswered:
        return f"Waiting: “{title}” by {owner}, for {text.format_duration(lock.state_age)}."
    return f"Running: “{title}” by {owner}, for {text.format_duration(lock.age)}."


def _advise_on_lock(lock: Lock, read_only: bool, hints: HintStyle) -> str:
    """Return the next step for a lock, depending on whether its run is active, interrupted or resumable."""
    if lock.recovery_key is WriteKey.UNDO_RESTORE:
        return cite_hint(
            "Undo it",
            hints.format_write_key(lock.recovery_key, read_only),
            ", or restore again, which takes over the lock.",
        )
    if lock.recovery_key is not None:
        resume = hints.format_write_key(lock.recovery_key, read_only)
        abandon = hints.format_write_key(WriteKey.ABANDON, read_only)
        if resume == abandon:
            return cite_hint("Continue or abandon it", resume)
        return Advice(cite_hint("Continue it", resume), cite_hint("Or abandon it", abandon))
    if lock.end_reason:
        return "No action needed: your next procedure takes over the lock."
    if lock.may_be_broken:
        return "Contact its owner. Your next procedure will offer to break the lock."
    if lock.is_stopped or lock.seconds_since_refresh > LOCK_INACTIVE_SECONDS:
        return (
            "Contact its owner. The lock can be broken after "
            f"{text.format_duration(LOCK_STALE_SECONDS)} of inactivity."
        )
    if lock.is_overdue:
        owner = text.sanitize(lock.owner, 60)
        return f"Ask {owner} to continue or stop the run, which may be waiting for an answer."
    return "Wait until it has finished."


def check_reservations(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """A reservation is routine work, so it is only advice, and adds no next step."""
    open_reservations = list_open_reservations(view)
    for reservation in list_reservations(view):
        if reservation.is_rolling:
            summary = f"A rolling run by {reservation.owner} has reached {reservation.node}."
            release = view.hints.format_cli_command("maintenance", reservation.node, "--release")
            hint: str = Advice("Reboot no other node. If that run is over, release its node:", release)
        elif reservation in open_reservations:
            obstacle = report_reservation(view, reservation)
            summary, hint = obstacle.sentence, obstacle.hint
        else:
            continue
        key = f"reservation-{reservation.run}-{reservation.node}"
        step = make_manual_step(hint, is_due=False)
        yield Finding(FindingCode.NODE_RESERVED, key, Severity.ADVICE, text.sanitize(summary), step=step)


RULES: tuple[Rule, ...] = (check_locks, check_reservations)
