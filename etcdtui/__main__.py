"""Entry point of ``etcdtui`` and ``python -m etcdtui``."""

from __future__ import annotations

import os
import signal

# After a frame, Textual waits one to two periods before it draws again, which is up to 33 ms by default.
MAX_FRAMES_PER_SECOND = 240


def start() -> int:
    """Run the command line and return the exit code."""
    os.environ.setdefault("TEXTUAL_FPS", str(MAX_FRAMES_PER_SECOND))  # read when Textual is imported
    # Otherwise Ctrl-C during an import would print a traceback.
    has_default_handler = signal.getsignal(signal.SIGINT) is signal.default_int_handler
    if has_default_handler:
        signal.signal(signal.SIGINT, signal.SIG_DFL)
    from etcdtui.cli.main import main

    if has_default_handler:
        signal.signal(signal.SIGINT, signal.default_int_handler)
    return main()


if __name__ == "__main__":
    raise SystemExit(start())
