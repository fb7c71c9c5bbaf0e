"""Waits in the background for a linearizable read that missed its deadline, to record its real latency."""

import logging
import threading
import time
from collections.abc import Callable

from etcdtui.errors import EtcdTuiError
from etcdtui.etcd import gateway_api
from etcdtui.remote.etcd_pipe import GatewayPipe

LATE_READ_TIMEOUT = 9.0  # seconds; etcd itself gives up on a read after about 7

log = logging.getLogger(__name__)


class LateRead:
    """Takes over a pipe whose last response is late, and eventually closes it.

    If the read succeeds, ``on_response`` is called from another thread with this object and the latency in
    seconds, and must call ``finish``. A read that is refused or never answered is dropped, since the next
    poll tries again.
    """

    def __init__(self, pipe: GatewayPipe, on_response: Callable[[LateRead, float], None]) -> None:
        self._pipe, self._on_response = pipe, on_response
        self._finished = threading.Event()
        self.started_at = time.monotonic()
        threading.Thread(
            target=self._wait_for_response, name=f"late read {pipe.endpoint}", daemon=True
        ).start()

    @property
    def is_finished(self) -> bool:
        return self._finished.is_set()

    def finish(self) -> bool:
        """End the wait because the response has arrived.

        Return False if the wait had already ended, in which case the response no longer counts.
        """
        was_waiting = not self.is_finished
        self._finished.set()
        return was_waiting

    def close(self) -> None:
        """Stop waiting. Safe to call from any thread, and more than once."""
        self._finished.set()
        self._pipe.close()

    def _wait_for_response(self) -> None:
        try:
            for reply in self._pipe.receive_responses(LATE_READ_TIMEOUT):
                gateway_api.check_read_response(reply.response)
                self._on_response(self, reply.seconds)
        except EtcdTuiError:
            pass
        except Exception:  # our own bugs must not show up as a traceback on the screen
            log.exception("late read %s", self._pipe.endpoint)
        finally:
            self.close()
