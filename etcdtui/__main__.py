"""Entry point of ``etcdtui`` and ``python -m etcdtui``."""

import atexit
import os
import signal
import sys
from contextlib import suppress

# After a frame, Textual waits one to two periods before it draws again, which is up to 33 ms by default.
MAX_FRAMES_PER_SECOND = 240


def start() -> int:
    """Run the command line and return the exit code."""
    os.environ.setdefault("TEXTUAL_FPS", str(MAX_FRAMES_PER_SECOND))  # read when Textual is imported
    exit_codes: list[int] = []
    atexit.register(_exit_at_once, exit_codes)  # first, so that it runs after the libraries' handlers
    # Otherwise Ctrl-C during an import would print a traceback.
    has_default_handler = signal.getsignal(signal.SIGINT) is signal.default_int_handler
    if has_default_handler:
        signal.signal(signal.SIGINT, signal.SIG_DFL)
    from etcdtui.cli.main import main

    if has_default_handler:
        signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        exit_codes.append(main())
    except SystemExit as request:  # from argparse, or from a signal's handler while threads are polling
        exit_codes.append(int(request.code or 0))
    return exit_codes[0]


def _exit_at_once(exit_codes: list[int]) -> None:
    """Skip Python's own teardown. It freezes the polling threads, and hangs if one of them is importing."""
    if exit_codes:
        for stream in (sys.stdout, sys.stderr):
            with suppress(OSError, ValueError):
                stream.flush()
        os._exit(exit_codes[0])


if __name__ == "__main__":
    raise SystemExit(start())
