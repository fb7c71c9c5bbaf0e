"""The lock that a procedure holds on the hosts while it changes them, as other users see it."""

from dataclasses import dataclass, replace
from enum import StrEnum

from etcdtui.guidance.write_keys import WriteKey
from etcdtui.text import format_duration, sanitize

LOCK_REFRESH_INTERVAL = 30.0  # seconds between refreshes by the lock's owner
# After this long without a refresh, the owner is considered inactive.
LOCK_INACTIVE_SECONDS = 2 * LOCK_REFRESH_INTERVAL
# After this long without a refresh, others may break the lock. A connection can be down for that long.
LOCK_STALE_SECONDS = 300.0
# On bare metal, a run may take 90 minutes to inspect and install a server. Several rollouts follow.
LOCK_OVERDUE_SECONDS = 3 * 3600.0
# After a pause this long, what the user confirmed may no longer be what they want.
LONG_PAUSE_SECONDS = 3600.0
MAX_VOTERS = 9


def get_first_run_id(run_id: str) -> str:
    """Return the ID under which a run started. Each takeover gives it a new suffix."""
    return run_id.partition("_")[0]


def make_successor_id(run_id: str, token: str) -> str:
    return f"{get_first_run_id(run_id)}_{token}"


class RunState(StrEnum):
    """What a run was doing when it last wrote to its lock. The values are stored on the hosts."""

    UNKNOWN = "unknown"  # the lock has no state, or one that cannot be read
    PREPARING = "preparing"
    CHANGING = "changing"
    WAITING = "waiting"  # for the cluster
    MANUAL = "manual"  # for its user to do something, such as to provide a server
    ASKING = "asking"
    STOPPED = "stopped"
    FAILED = "failed"
    ABANDONED = "abandoned"  # in order to be undone


@dataclass(frozen=True, slots=True)
class RunProgress:
    """What a run tells other users. It is empty if the host has none, as with a full disk."""

    step: str = ""  # its title
    keep_off: tuple[str, ...] = ()  # nodes
    voters: int = 0  # that it aims at; nothing else records a deleted node of a control plane that has grown
    nodes: tuple[str, ...] = ()  # those that have its lock until it ends
    can_be_taken_over: bool = False
    state: RunState = RunState.UNKNOWN
    state_since: int = 0  # epoch seconds by its owner's clock, so it only tells one question from the next
    state_seconds: float = 0.0  # from then until the lock's last refresh
    changed_nodes: tuple[str, ...] | None = None  # None if unknown


@dataclass(frozen=True, slots=True)
class RunNeeds:
    """What an unfinished run must reach in order to go on."""

    hosts: tuple[str, ...] = ()
    stores: tuple[str, ...] = ()
    has_debug_pods: bool = False  # or uses etcd's own pods; otherwise, it was planned for SSH


@dataclass(frozen=True, slots=True)
class Lock:
    """A lock as it was read from a host.

    ``age`` and ``seconds_since_refresh`` are in seconds, measured by that host's clock. ``run`` is empty if
    the lock is unreadable.
    """

    run: str
    owner: str  # user@machine
    title: str
    cluster: str
    age: float
    seconds_since_refresh: float
    break_reason: str = ""  # why its owner broke the previous lock
    end_reason: str = ""  # how the owner is known to have stopped, if it has
    # The action that resumes or undoes the stopped run, if there is one.
    recovery_key: WriteKey | None = None
    progress: RunProgress = RunProgress()
    paused: Lock | None = None  # the run from which this repair has borrowed the lock
    needs: RunNeeds | None = None  # for ``recovery_key``
    key_instead_of_resuming: WriteKey | None = None  # if the run is open, but this version cannot resume it

    @property
    def finding_key(self) -> str:
        return f"lock-{self.run}"

    @property
    def is_restore(self) -> bool:
        """Whether it is a restore or an undo. A run's ID starts with its kind."""
        return self.run.startswith(("restore-", "quorum-restore-"))

    @property
    def is_undo(self) -> bool:
        return self.run.startswith("restore-undone-")

    @property
    def is_replacement(self) -> bool:
        return self.run.startswith("replace-")

    @property
    def noun(self) -> str:
        if self.is_restore:
            return "undo" if self.is_undo else "restore"
        return "replacement" if self.is_replacement else "procedure"

    @property
    def main(self) -> Lock:
        """The lock as it is without any repair that has borrowed it."""
        return self.paused or self

    @property
    def state_age(self) -> float:
        return self.progress.state_seconds + self.seconds_since_refresh

    @property
    def is_stopped(self) -> bool:
        return self.progress.state in (RunState.STOPPED, RunState.FAILED)

    @property
    def is_abandoned(self) -> bool:
        return self.progress.state is RunState.ABANDONED

    @property
    def is_interrupted(self) -> bool:
        return self.is_stale or self.is_stopped or self.is_abandoned or bool(self.end_reason)

    @property
    def awaits_user(self) -> bool:
        return self.progress.state in (RunState.ASKING, RunState.MANUAL)

    @property
    def is_unanswered(self) -> bool:
        return self.awaits_user and self.state_age > LOCK_STALE_SECONDS

    @property
    def is_unattended(self) -> bool:
        return self.is_interrupted or self.is_unanswered

    @property
    def is_idle(self) -> bool:
        """Whether its run must confirm the lock before it changes anything more. A job may still run."""
        return self.is_interrupted or self.awaits_user or self.progress.state is RunState.WAITING

    @property
    def idle_seconds(self) -> float:
        return self.state_age if self.awaits_user else self.seconds_since_refresh

    @property
    def may_be_broken(self) -> bool:
        return self.is_stale or self.is_unanswered

    @property
    def may_be_taken_over(self) -> bool:
        return self.may_be_broken or self.is_stopped

    @property
    def is_stale(self) -> bool:
        return self.seconds_since_refresh > LOCK_STALE_SECONDS

    @property
    def is_overdue(self) -> bool:
        return self.age > LOCK_OVERDUE_SECONDS

    def advance_by(self, seconds: float) -> Lock:
        """Return the lock as it would be ``seconds`` after it was read."""
        return replace(
            self,
            age=self.age + seconds,
            seconds_since_refresh=self.seconds_since_refresh + seconds,
            paused=self.paused and self.paused.advance_by(seconds),
        )

    @property
    def description(self) -> str:
        """A description of who holds the lock, for what, since when, and whether they are still active."""
        if not self.run:
            return f"An unreadable lock has been in place for {format_duration(self.age)}."
        owner = sanitize(self.owner)
        task = f"“{sanitize(self.title)}” on {sanitize(self.cluster)}"
        break_note = (
            f" The previous lock was broken: {sanitize(self.break_reason)}." if self.break_reason else ""
        )
        is_successor = get_first_run_id(self.run) != self.run  # its lock dates from the takeover
        if not self.is_interrupted and self.seconds_since_refresh <= LOCK_INACTIVE_SECONDS:
            waited = (
                f" It has waited {format_duration(self.state_age)} for its user." if self.awaits_user else ""
            )
            start = f"{'taken over' if is_successor else 'started'} {format_duration(self.age)} ago"
            return f"{owner} is running {task}, {start}.{waited}{break_note}"
        history = (
            f"{owner} {'took over' if is_successor else 'started'} {task} {format_duration(self.age)} ago "
            f"and was last active {format_duration(self.seconds_since_refresh)} ago."
        )
        end_note = f" It is no longer running: {sanitize(self.end_reason)}." if self.end_reason else ""
        return f"{history}{end_note}{break_note}"
