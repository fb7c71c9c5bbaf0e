"""Take, refresh, release, take over or break the lock on a host that keeps a second operator out.

A lock belongs to a run, identified by its id, so a run that is resumed in another process recognises its own
lock.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum

from etcdtui.errors import CommandFailed, ConfigError, UnexpectedOutput
from etcdtui.model.cluster.lock import STALE, Lock
from etcdtui.openshift.host import lock_state
from etcdtui.openshift.paths import Layout
from etcdtui.remote.command_wrapping import split_sudo
from etcdtui.remote.jobs import failure
from etcdtui.remote.runner import Completed, Runner
from etcdtui.shell import script
from etcdtui.text import clean

_MARK = "etcdtui-lock 1 "


class LockResult(StrEnum):
    """The state of a lock after a request."""

    TAKEN = "taken"  # newly taken by this run
    MINE = "mine"  # already held by this run; refreshed
    HELD = "held"  # held by another run
    GONE = "gone"  # there is no lock


@dataclass(frozen=True, slots=True)
class Claim:
    """A claim on a lock: the run, its operator (user@machine), and its title."""

    run: str
    who: str
    title: str
    cluster: str

    def __post_init__(self) -> None:
        if not lock_state.RUN.match(self.run):
            raise ConfigError(f"{self.run!r} is not a valid run name.")


@dataclass(frozen=True, slots=True)
class LockReply:
    """The result of a lock request, and the lock that exists afterwards."""

    word: LockResult
    lock: Lock | None = None


def take(runner: Runner, layout: Layout, claim: Claim, timeout: float) -> LockReply:
    """Try to take the lock. The result is TAKEN, MINE or HELD.

    Like every function here, this raises CommandFailed if the script fails, and the errors of ``Runner.run``.
    """
    rest = lock_state.rest(claim.who, claim.title, claim.cluster)
    return _ask(runner, layout, script("locks/take"), (claim.run, rest), timeout)


def refresh(runner: Runner, layout: Layout, run: str, timeout: float) -> LockReply:
    """Refresh the lock of ``run``. The result is MINE, HELD or GONE."""
    return _ask(runner, layout, script("locks/refresh"), (run,), timeout)


def lift(runner: Runner, layout: Layout, run: str, timeout: float) -> LockReply:
    """Release the lock of ``run``. The result is GONE, or HELD if another run has it, whose lock stays."""
    return _ask(runner, layout, script("locks/lift"), (run,), timeout)


def take_over(runner: Runner, layout: Layout, claim: Claim, theirs: str, timeout: float) -> LockReply:
    """Replace the lock of the finished ``other_run`` without ever leaving it free.

    The result is TAKEN, MINE or HELD.
    """
    return _replace(runner, layout, claim, theirs, "", timeout, "")


def break_stale(
    runner: Runner,
    layout: Layout,
    claim: Claim,
    theirs: str,
    reason: str,
    timeout: float,
    stale: float = STALE,
) -> LockReply:
    """Replace the lock of ``other_run`` if it still exists and is still stale.

    The new lock records ``reason``. The result is TAKEN, MINE or HELD.
    """
    return _replace(runner, layout, claim, theirs, reason, timeout, str(int(stale)))


def _replace(
    runner: Runner, layout: Layout, claim: Claim, theirs: str, reason: str, timeout: float, stale: str
) -> LockReply:
    if theirs and not lock_state.RUN.match(theirs):
        raise ConfigError(f"{theirs!r} is not a valid run name.")
    rest = lock_state.rest(claim.who, claim.title, claim.cluster, reason)
    return _ask(runner, layout, script("locks/break"), (claim.run, rest, theirs, stale), timeout)


def _ask(
    runner: Runner, layout: Layout, script: str, arguments: tuple[str, ...], timeout: float
) -> LockReply:
    # With a trailing slash the host would follow a symbolic link instead of checking it.
    directory = layout.at(layout.jobs).rstrip("/")
    # Use sudo only in the form that jobs recognise, because both must access the directory as the same user.
    sudo, _ = split_sudo(layout.sudo)
    done = runner.run((*sudo, "sh", "-c", script, "etcdtui-lock", directory, *arguments), timeout=timeout)
    if not done.ok:
        raise _failed(runner, directory, done)
    _, marked, line = done.out().partition(_MARK)
    word, _, stamped = line.partition(" ")
    try:
        return LockReply(LockResult(word), lock_state.parse_lock(stamped))
    except ValueError as exc:
        shown = clean(done.out().strip(), 80) if not marked else clean(word, 80)
        raise UnexpectedOutput(f"{runner.host} returned an unreadable lock status: {shown!r}.") from exc


def _failed(runner: Runner, directory: str, done: Completed) -> CommandFailed:
    why, hint = failure(done, directory)
    return CommandFailed(
        f"{runner.host} cannot be locked: {why}.",
        hint,
        argv=done.argv[:1],
        status=done.status,
        said=done.err().strip(),
    )
