"""Waits in the background for a linearizable read that missed its deadline, to record its real latency."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable

from etcdtui.errors import EtcdTuiError
from etcdtui.etcd import gateway_api as gateway
from etcdtui.remote.etcd_pipe import GatewayPipe

QUORUM_GIVES_UP = 9.0  # seconds; etcd itself gives up on a read after about 7

log = logging.getLogger(__name__)


class LateRead:
    """Takes over a pipe whose last response is late, and eventually closes it.

    If the read succeeds, ``on_response`` is called from another thread with this object and the latency in
    seconds, and must call ``finish``. A read that is refused or never answered is dropped, since the next
    poll tries again.
    """

    def __init__(self, pipe: GatewayPipe, told: Callable[[LateRead, float], None]) -> None:
        self._pipe, self._told = pipe, told
        self._over = threading.Event()
        threading.Thread(target=self._wait, name=f"late read {pipe.endpoint}", daemon=True).start()

    @property
    def over(self) -> bool:
        return self._over.is_set()

    def end(self) -> bool:
        """End the wait because the response has arrived.

        Return False if the wait had already ended, in which case the response no longer counts.
        """
        counts = not self.over
        self._over.set()
        return counts

    def close(self) -> None:
        """Stop waiting. Safe to call from any thread, and more than once."""
        self._over.set()
        self._pipe.close()

    def _wait(self) -> None:
        try:
            for answer in self._pipe.more(QUORUM_GIVES_UP):
                gateway.check_read(answer.response)
                self._told(self, answer.seconds)
        except EtcdTuiError:
            pass
        except Exception:  # our own bugs must not show up as a traceback on the screen
            log.exception("late read %s", self._pipe.endpoint)
        finally:
            self.close()
