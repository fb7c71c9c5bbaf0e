"""Blocking calls in daemon threads, so that they never delay the end of the program.

The program would wait for an executor's threads, even those stuck in a dead connection.
The result arrives as one message.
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
    """A background call ended: run ``then`` on the event loop, even behind a dialog."""

    then: Callable[[], None]


def in_background(
    pump: MessagePump,
    call: Callable[[], T],
    done: Callable[[T], None],
    failed: Callable[[EtcdTuiError], None],
    *,
    name: str,
) -> None:
    """Run ``call`` in a thread, then ``done`` or ``failed`` on the event loop. An exception other than
    EtcdTuiError is reported as a defect."""

    def work() -> None:
        try:
            result = call()
        except EtcdTuiError as exc:
            error = exc
            pump.post_message(CallEnded(lambda: failed(error)))
        except Exception as exc:
            logging.getLogger(__name__).exception("background call %s", name)
            defect = EtcdTuiError(f"Defect in etcdtui ({name}): {type(exc).__name__}: {exc}")
            pump.post_message(CallEnded(lambda: failed(defect)))
        else:
            pump.post_message(CallEnded(lambda: done(result)))

    threading.Thread(target=work, name=f"etcdtui-ui-{name}", daemon=True).start()


def close_within(close: Callable[[], Any], seconds: float) -> None:
    """Run ``close``, which may hang, and wait at most ``seconds``."""
    thread = threading.Thread(target=close, name="etcdtui-ui-close", daemon=True)
    thread.start()
    thread.join(seconds)
