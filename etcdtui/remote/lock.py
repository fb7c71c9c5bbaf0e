"""Take, refresh, release, borrow, take over or break the lock on a host that keeps a second operator out.

A lock belongs to a run, identified by its id, so a run that is resumed in another process recognises its own
lock.

Beside it, lock.run has the run's decision and progress, without credentials and in at most 260 KiB, and is
removed with the lock. A takeover leaves lock.lost.ID, which keeps the first machine out. On a full disk, an
existing lock is confirmed or overwritten in place, but has no lock.run, and a finished run leaves no record.
"""

from dataclasses import dataclass, replace
from enum import StrEnum

from etcdtui.errors import CommandFailed, ConfigError, UnexpectedOutput
from etcdtui.model.cluster.lock import LOCK_STALE_SECONDS, Lock
from etcdtui.openshift.host import lock_state
from etcdtui.openshift.paths import Layout
from etcdtui.remote.background_jobs import describe_script_failure
from etcdtui.remote.command_wrapping import split_sudo_prefix
from etcdtui.remote.runner import CommandResult, Runner
from etcdtui.shell import load_script
from etcdtui.text import sanitize

_RESPONSE_MARKER = b"etcdtui-lock 1 "


class LockResult(StrEnum):
    """The state of a lock after a request."""

    TAKEN = "taken"  # newly taken by this run
    MINE = "mine"  # already held by this run; refreshed
    HELD = "held"  # held by another run
    GONE = "gone"  # there is no lock
    LOST = "lost"  # this run was taken over; the reply has the lock that its successor took


@dataclass(frozen=True, slots=True)
class LockClaim:
    """A claim on a lock: the run, its operator (user@machine), and its title."""

    run: str
    operator: str
    title: str
    cluster: str

    def __post_init__(self) -> None:
        if not lock_state.RUN_ID_PATTERN.match(self.run):
            raise ConfigError(f"{self.run!r} is not a valid run name.")


@dataclass(frozen=True, slots=True)
class LockReply:
    """The result of a lock request, and the lock that exists afterwards."""

    result: LockResult
    lock: Lock | None = None
    record: bytes = b""  # only from ``read_lock``


def acquire_lock(
    runner: Runner, layout: Layout, claim: LockClaim, timeout: float, shared: bytes = b""
) -> LockReply:
    """Try to take the lock, and store ``shared`` beside it. The result is TAKEN, MINE, HELD or LOST.

    Like every function here, this raises CommandFailed if the script fails, and the errors of ``Runner.run``.
    """
    lock_fields = lock_state.format_lock_json_tail(claim.operator, claim.title, claim.cluster)
    return _run_lock_script(
        runner, layout, load_script("locks/take"), (claim.run, lock_fields, str(len(shared))), timeout, shared
    )


def refresh_lock(runner: Runner, layout: Layout, run: str, timeout: float, shared: bytes = b"") -> LockReply:
    """Refresh the lock of ``run``. The result is MINE, HELD, GONE or LOST."""
    return _run_lock_script(
        runner, layout, load_script("locks/refresh"), (run, str(len(shared))), timeout, shared
    )


def read_lock(runner: Runner, layout: Layout, run: str, timeout: float) -> LockReply:
    """Work like ``refresh_lock``, but change nothing, and return the shared record of ``run`` too."""
    limit = lock_state.MAX_PROGRESS_BYTES + lock_state.MAX_RECORD_BYTES
    return _run_lock_script(runner, layout, load_script("locks/read"), (run, str(limit)), timeout)


def inherit_lock(
    runner: Runner,
    layout: Layout,
    claim: LockClaim,
    other_run: str,
    timeout: float,
    shared: bytes,
    mark: str = "",
) -> LockReply:
    """Replace the stale lock of ``other_run``, and keep that run from ever locking this host again.

    It need not be stale while it has ``mark``, from ``format_state_mark``. The result is TAKEN, HELD or GONE.
    """
    lock_fields = lock_state.format_lock_json_tail(claim.operator, claim.title, claim.cluster)
    arguments = (
        claim.run,
        lock_fields,
        other_run,
        str(int(LOCK_STALE_SECONDS)),
        str(len(shared)),
        "heir",
        mark,
    )
    return _run_lock_script(runner, layout, load_script("locks/break"), arguments, timeout, shared)


def borrow_lock(
    runner: Runner, layout: Layout, claim: LockClaim, other_run: str, timeout: float
) -> LockReply:
    """Replace the lock of ``other_run`` until this one is released. The result is TAKEN, MINE or HELD.

    The caller must then check in the reply that the paused run is still idle. That run publishes its state
    before it confirms its lock, so at least one of the two notices the other.
    """
    lock_fields = lock_state.format_lock_json_tail(
        claim.operator, claim.title, claim.cluster, paused_run=other_run
    )
    arguments = (claim.run, lock_fields, other_run, "", "", "borrow")
    return _run_lock_script(runner, layout, load_script("locks/break"), arguments, timeout)


def release_lock(runner: Runner, layout: Layout, run: str, timeout: float) -> LockReply:
    """Release the lock of ``run``. The result is GONE, or HELD if another run has it, whose lock stays."""
    return _run_lock_script(runner, layout, load_script("locks/release"), (run,), timeout)


def take_over_lock(
    runner: Runner, layout: Layout, claim: LockClaim, other_run: str, timeout: float
) -> LockReply:
    """Replace the lock of the finished ``other_run`` without ever leaving it free.

    The result is TAKEN, MINE or HELD.
    """
    return _replace_lock(runner, layout, claim, other_run, reason="", timeout=timeout, stale_seconds="")


def break_stale_lock(
    runner: Runner,
    layout: Layout,
    claim: LockClaim,
    other_run: str,
    reason: str,
    timeout: float,
    stale_seconds: float = LOCK_STALE_SECONDS,
    mark: str = "",
) -> LockReply:
    """Replace the lock of ``other_run`` if it still exists and is still stale, or still has ``mark``.

    The new lock records ``reason``. The result is TAKEN, MINE or HELD.
    """
    return _replace_lock(runner, layout, claim, other_run, reason, timeout, str(int(stale_seconds)), mark)


def _replace_lock(
    runner: Runner,
    layout: Layout,
    claim: LockClaim,
    other_run: str,
    reason: str,
    timeout: float,
    stale_seconds: str,
    mark: str = "",
) -> LockReply:
    """Replace the lock of ``other_run``. If ``stale_seconds`` is empty, the lock need not be stale."""
    if other_run and not lock_state.RUN_ID_PATTERN.match(other_run):
        raise ConfigError(f"{other_run!r} is not a valid run name.")
    lock_fields = lock_state.format_lock_json_tail(claim.operator, claim.title, claim.cluster, reason)
    return _run_lock_script(
        runner,
        layout,
        load_script("locks/break"),
        (claim.run, lock_fields, other_run, stale_seconds, "", "", mark),
        timeout,
    )


def _run_lock_script(
    runner: Runner,
    layout: Layout,
    script: str,
    arguments: tuple[str, ...],
    timeout: float,
    stdin: bytes = b"",
) -> LockReply:
    """Run a lock script on the host and parse its reply. Raises CommandFailed or UnexpectedOutput."""
    # With a trailing slash the host would follow a symbolic link instead of checking it.
    directory = layout.resolve(layout.jobs).rstrip("/")
    # Use sudo only in the form that jobs recognise, because both must access the directory as the same user.
    sudo, _ = split_sudo_prefix(layout.sudo)
    result = runner.run(
        (*sudo, "sh", "-c", script, "etcdtui-lock", directory, *arguments), timeout=timeout, stdin=stdin
    )
    if not result.ok:
        raise _make_lock_error(runner, directory, result)
    _, marker, response = result.stdout.partition(_RESPONSE_MARKER)
    line, _, shared = response.partition(b"\n")
    outcome, _, lock_text = line.decode("utf-8", "replace").partition(" ")
    try:
        reply = LockReply(LockResult(outcome), lock_state.parse_lock(lock_text), shared.partition(b"\n")[2])
    except ValueError as exc:
        unreadable_text = outcome if marker else result.stdout_text().strip()
        excerpt = sanitize(unreadable_text, 80)
        raise UnexpectedOutput(f"{runner.host} returned an unreadable lock status: {excerpt!r}.") from exc
    # The lock is printed last, so it shows a run that got in while the script was storing the progress.
    if reply.result is LockResult.MINE and reply.lock and reply.lock.run not in ("", arguments[0]):
        return replace(reply, result=LockResult.HELD)
    return reply


def _make_lock_error(runner: Runner, directory: str, result: CommandResult) -> CommandFailed:
    reason, hint = describe_script_failure(result, directory)
    return CommandFailed(
        f"{runner.host} cannot be locked: {reason}.",
        hint,
        argv=result.argv[:1],
        status=result.status,
        stderr=result.stderr_text().strip(),
    )
