"""The lock that a procedure holds on the hosts while it changes them, as other users see it."""

from __future__ import annotations

from dataclasses import dataclass, replace

from etcdtui.model.write_keys import WriteKey
from etcdtui.text import age, clean

REFRESH = 30.0  # seconds between refreshes by the lock's owner
QUIET = 2 * REFRESH  # After this long without a refresh, the owner is considered inactive.
# After this long without a refresh, others may break the lock. A connection can be down for that long.
STALE = 300.0


@dataclass(frozen=True, slots=True)
class Lock:
    """A lock as it was read from a host.

    ``age`` and ``seconds_since_refresh`` are in seconds, measured by that host's clock. ``run`` is empty if
    the lock is unreadable.
    """

    run: str
    who: str  # user@machine
    title: str
    cluster: str
    age: float
    silent: float
    broke: str = ""  # why its owner broke the previous lock
    over: str = ""  # how the owner is known to have stopped, if it has
    # The action that resumes or undoes the stopped run, if there is one.
    way_on: WriteKey | None = None

    @property
    def stale(self) -> bool:
        """Whether others may break the lock."""
        return self.silent > STALE

    def later(self, seconds: float) -> Lock:
        """Return the lock as it would be ``seconds`` after it was read."""
        return replace(self, age=self.age + seconds, silent=self.silent + seconds)

    @property
    def sentence(self) -> str:
        """A description of who holds the lock, for what, since when, and whether they are still active."""
        if not self.run:
            return f"An unreadable lock has been in place for {age(self.age)}."
        who, what = clean(self.who), f"“{clean(self.title)}” on {clean(self.cluster)}"
        broke = f" The previous lock was broken: {clean(self.broke)}." if self.broke else ""
        if not self.over and self.silent <= QUIET:
            return f"{who} is running {what}, started {age(self.age)} ago.{broke}"
        seen = f"{who} started {what} {age(self.age)} ago and was last active {age(self.silent)} ago."
        ended = f" It is no longer running: {clean(self.over)}." if self.over else ""
        return f"{seen}{ended}{broke}"
