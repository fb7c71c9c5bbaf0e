"""Run IDs, which are unique and readable in a list."""

from __future__ import annotations

import secrets
import time


def named(kind: str, now: float) -> str:
    """Make an ID from the kind, the time and a few random characters."""
    return f"{kind}-{dated(now)}-{secrets.token_hex(2)}"


def dated(now: float) -> str:
    """Format a time, on the local clock, for use in a name."""
    return time.strftime("%Y%m%d-%H%M%S", time.localtime(now))
