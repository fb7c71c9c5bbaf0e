"""Choose the timeout of a first attempt. While an etcd member is frozen, every third API request hangs."""

from dataclasses import dataclass

MIN_SHORT_TIMEOUT = 1.5  # seconds


@dataclass(slots=True)
class RequestTimeEstimate:
    """How long one kind of request takes. It is an estimate, so threads may overwrite each other's values."""

    typical_seconds: float = 0.0  # of the slower recent requests
    short_attempts_failed: bool = False  # every short attempt of the last request failed

    @property
    def short_timeout(self) -> float:
        """The seconds after which an attempt is assumed to hang."""
        return max(MIN_SHORT_TIMEOUT, 2 * self.typical_seconds)

    def record(self, seconds: float) -> None:
        """Record the duration of an attempt that got a response."""
        # The estimate rises at once, but falls by at most 10% per request.
        self.typical_seconds = max(seconds, 0.9 * self.typical_seconds)
        self.short_attempts_failed = False
