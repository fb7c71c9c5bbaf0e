"""Run IDs, which are unique and readable in a list."""

import time

from etcdtui.runtime import Runtime


def make_run_id(kind: str, now: float, runtime: Runtime) -> str:
    """Make an ID from the kind, the time and a few random characters."""
    return f"{kind}-{format_name_timestamp(now)}-{runtime.make_token(2)}"


def format_name_timestamp(now: float) -> str:
    """Format a time, on the local clock, for use in a name."""
    return time.strftime("%Y%m%d-%H%M%S", time.localtime(now))
