"""How commands react to the signals that ask them to end."""

import signal
import sys
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager

_TERMINATION_SIGNALS = (signal.SIGTERM, signal.SIGHUP)


@contextmanager
def catch_signals(
    on_signal: Callable[[int], object], signals: Sequence[int] = (signal.SIGINT, *_TERMINATION_SIGNALS)
) -> Iterator[None]:
    """Call ``on_signal`` instead of ending. Under nohup, SIGHUP stays ignored."""

    def handle(number: int, frame: object) -> None:
        if number == signal.SIGHUP:  # both the terminal and its shell may send one
            signal.signal(number, lambda *_: None)
        on_signal(number)

    with ExitStack() as cleanup:
        if threading.current_thread() is threading.main_thread():
            for number in signals:
                if number != signal.SIGHUP or signal.getsignal(number) is not signal.SIG_IGN:
                    cleanup.callback(signal.signal, number, signal.signal(number, handle))
        yield


def unwind_on_termination() -> AbstractContextManager[None]:
    """Make SIGTERM and SIGHUP raise an exception, as Ctrl-C does, so that the command cleans up."""
    return catch_signals(lambda number: sys.exit(128 + number), _TERMINATION_SIGNALS)
