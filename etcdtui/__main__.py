"""Entry point of ``etcdtui`` and ``python -m etcdtui``."""

from __future__ import annotations

import signal


def start() -> int:
    """Run the command line and return the exit code."""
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
