"""An SSH login that is in progress."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class PendingLogin:
    host: str
    waiting_for: str
    allowance: float  # seconds by which timeouts are extended for it

    def describe(self) -> str:
        return f"Logging in to {self.host}: waiting for {self.waiting_for}."
