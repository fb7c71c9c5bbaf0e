"""The time for a first attempt: while a member of etcd is frozen, every third request to the API hangs."""

from __future__ import annotations

from dataclasses import dataclass

BRIEF = 1.5  # seconds


@dataclass(slots=True)
class Pace:
    """What requests of one kind take. Threads may overwrite each other's values: it is an estimate."""

    usual: float = 0.0  # seconds that the slower ones of the last requests took
    outrun: bool = False  # the last request failed in all of its brief attempts

    @property
    def brief(self) -> float:
        """Seconds after which an attempt is taken to hang."""
        return max(BRIEF, 2 * self.usual)

    def record(self, seconds: float) -> None:
        """Take note of an attempt that was answered."""
        self.usual, self.outrun = max(seconds, 0.9 * self.usual), False
