"""The lock that a procedure sets on the hosts while it changes them, as others see it."""

from __future__ import annotations

from dataclasses import dataclass, replace

from etcdtui.model.write_keys import WriteKey
from etcdtui.text import age, clean

REFRESH = 30.0  # seconds between two refreshes by the lock's owner
QUIET = 2 * REFRESH  # seconds without a refresh after which its owner counts as not working
# seconds without a refresh after which others may break it: a connection may fail for that long
STALE = 300.0


@dataclass(frozen=True, slots=True)
class Lock:
    """A lock as it was read. ``age`` and ``silent``: seconds since it was set and last refreshed, by its
    host's clock. ``run`` is empty for an unreadable lock."""

    run: str
    who: str  # user@machine
    title: str
    cluster: str
    age: float
    silent: float
    broke: str = ""  # why its owner broke the previous lock
    over: str = ""  # why its owner is known to have ended, if it is
    way_on: WriteKey | None = None  # what continues or undoes its ended run, if anything does

    @property
    def stale(self) -> bool:
        """Whether others may break it."""
        return self.silent > STALE

    def later(self, seconds: float) -> Lock:
        """The same lock ``seconds`` after it was read."""
        return replace(self, age=self.age + seconds, silent=self.silent + seconds)

    @property
    def sentence(self) -> str:
        """Owner, task, start, and whether it is still active."""
        if not self.run:
            return f"An unreadable lock has been there for {age(self.age)}."
        who, what = clean(self.who), f"“{clean(self.title)}” on {clean(self.cluster)}"
        broke = f" The lock before it was broken: {clean(self.broke)}." if self.broke else ""
        if not self.over and self.silent <= QUIET:
            return f"{who} is running {what}, for {age(self.age)}.{broke}"
        seen = f"{who} began {what} {age(self.age)} ago; last sign of life {age(self.silent)} ago."
        ended = f" It is not running any more: {clean(self.over)}." if self.over else ""
        return f"{seen}{ended}{broke}"
