"""Choose the timeout of a first attempt. While an etcd member is frozen, every third API request hangs."""

from __future__ import annotations

from dataclasses import dataclass

BRIEF = 1.5  # seconds


@dataclass(slots=True)
class Pace:
    """How long one kind of request takes. It is an estimate, so threads may overwrite each other's values."""

    usual: float = 0.0  # of the slower recent requests
    outrun: bool = False  # every short attempt of the last request failed

    @property
    def brief(self) -> float:
        """The seconds after which an attempt is assumed to hang."""
        return max(BRIEF, 2 * self.usual)

    def record(self, seconds: float) -> None:
        """Record the duration of an attempt that got a response."""
        self.usual, self.outrun = max(seconds, 0.9 * self.usual), False
