"""Runs blocking calls in daemon threads, so that they never delay the program's exit.

An executor is not used, because Python waits for its threads on exit, even if they are stuck on a broken
connection. The result of a call arrives as one message.
"""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, TypeVar

from textual.message import Message
from textual.message_pump import MessagePump

from etcdtui.errors import EtcdTuiError

T = TypeVar("T")


@dataclass
class CallEnded(Message):
    """A background call has finished. The app runs ``callback`` on the event loop, even behind a dialog."""

    then: Callable[[], None]


def in_background(
    pump: MessagePump,
    call: Callable[[], T],
    done: Callable[[T], None],
    failed: Callable[[EtcdTuiError], None],
    *,
    name: str,
) -> None:
    """Run ``call`` in a thread, then ``on_success`` or ``on_error`` on the event loop.

    Any exception other than EtcdTuiError is reported as a bug.
    """

    def work() -> None:
        try:
            result = call()
        except EtcdTuiError as exc:
            error = exc
            pump.post_message(CallEnded(lambda: failed(error)))
        except Exception as exc:
            logging.getLogger(__name__).exception("background call %s", name)
            defect = EtcdTuiError(f"Internal error in etcdtui ({name}): {type(exc).__name__}: {exc}")
            pump.post_message(CallEnded(lambda: failed(defect)))
        else:
            pump.post_message(CallEnded(lambda: done(result)))

    threading.Thread(target=work, name=f"etcdtui-ui-{name}", daemon=True).start()


def close_within(close: Callable[[], Any], seconds: float) -> None:
    """Run ``close``, which may hang, and wait at most ``timeout`` seconds for it."""
    thread = threading.Thread(target=close, name="etcdtui-ui-close", daemon=True)
    thread.start()
    thread.join(seconds)
