"""Runs blocking calls in daemon threads, so that they never delay the program's exit.

An executor is not used, because Python waits for its threads on exit, even if they are stuck on a broken
connection. The result of a call arrives as one message.
"""

import logging
import threading
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from textual.message import Message
from textual.message_pump import MessagePump

from etcdtui.errors import EtcdTuiError


@dataclass
class CallFinished(Message):
    """A background call has finished. The app runs ``callback`` on the event loop, even behind a dialog."""

    callback: Callable[[], None]


def run_in_background[T](
    pump: MessagePump,
    call: Callable[[], T],
    on_success: Callable[[T], None],
    on_error: Callable[[EtcdTuiError], None],
    *,
    name: str,
) -> None:
    """Run ``call`` in a thread, then ``on_success`` or ``on_error`` on the event loop.

    Any exception other than EtcdTuiError is reported as a bug.
    """

    def run_and_post_result() -> None:
        try:
            result = call()
        except EtcdTuiError as exc:
            error = exc
            pump.post_message(CallFinished(lambda: on_error(error)))
        except Exception as exc:
            logging.getLogger(__name__).exception("background call %s", name)
            internal_error = EtcdTuiError(f"Internal error in etcdtui ({name}): {type(exc).__name__}: {exc}")
            pump.post_message(CallFinished(lambda: on_error(internal_error)))
        else:
            pump.post_message(CallFinished(lambda: on_success(result)))

    threading.Thread(target=run_and_post_result, name=f"etcdtui-ui-{name}", daemon=True).start()


def close_with_timeout(close: Callable[[], Any], timeout: float) -> None:
    """Run ``close``, which may hang, and wait at most ``timeout`` seconds for it."""
    thread = threading.Thread(target=close, name="etcdtui-ui-close", daemon=True)
    thread.start()
    thread.join(timeout)
