"""The result of locking the hosts, and whether it is enough for a step."""

from dataclasses import dataclass, field

from etcdtui.advice_text import Advice
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import format_cli_command
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.lock import Lock
from etcdtui.procedures.engine.conditions import refuse_as_unknown
from etcdtui.procedures.engine.procedure import Procedure, Step


@dataclass(frozen=True, slots=True)
class LockAttempt:
    """The result of trying to lock all hosts.

    ``other_lock`` is another run's lock on ``host``. ``failures`` gives the reason for each host that could
    not be locked. ``newly_locked`` is true if any host was not locked by this run before.
    """

    host: str = ""
    other_lock: Lock | None = None
    failures: dict[str, str] = field(default_factory=dict)
    hint: str = ""  # what to do about a failure
    newly_locked: bool = False
    is_confirmed: bool = False  # whether any host answered that this run has its lock
    unreachable_hosts: frozenset[str] = frozenset()
    # No other run's lock is in the way there, but none can be written.
    full_hosts: frozenset[str] = frozenset()


def judge_attempt(attempt: LockAttempt, procedure: Procedure, step: Step) -> CheckResult:
    """Decide whether the locks suffice. Only those that were confirmed just now count."""
    if step.is_protective:
        return CheckResult(True, "")
    # Only another such procedure could run beside it. The next attempt takes the lock if there is space.
    may_run_unlocked = procedure.works_on_full_disks and attempt.full_hosts
    if not (attempt.is_confirmed or may_run_unlocked):
        reasons = " ".join(attempt.failures.values()) or "No hosts are known."
        hint = attempt.hint
        if attempt.full_hosts:
            command = format_cli_command("fix", min(attempt.full_hosts))
            hint = Advice(hint, "If etcd shares that disk, repair it:", command)
        message: str = Advice(f"No host could be locked against other runs. {reasons}", hint)
        if attempt.unreachable_hosts:
            return refuse_as_unknown(message, Refusal.LOCKED)
        return CheckResult(False, message, code=Refusal.LOCKED)
    if step.host in attempt.unreachable_hosts:
        message = f"The lock on {step.host} could not be confirmed. {attempt.failures[step.host]}"
        advice = "Try again when it is back, or abandon this run and plan again."
        return refuse_as_unknown(Advice(message, advice), Refusal.LOCKED)
    return CheckResult(True, "")
