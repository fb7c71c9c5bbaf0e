"""The scripts that diagnose a host take turns."""

import threading
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from unittest.mock import Mock

import pytest

from etcdtui.errors import TimedOut, Unreachable
from etcdtui.monitoring.hosts.probe_queue import ProbeKind, ProbeQueue
from tests.support.waiting import WAIT_TIMEOUT, poll_until


def test_waiting_callers_share_a_new_read_and_the_deciding_one_goes_first():
    queue, released, reads = ProbeQueue(), threading.Event(), []

    def read(kind):
        reads.append(kind)
        assert released.wait(WAIT_TIMEOUT)
        return len(reads)

    calls = []
    with ThreadPoolExecutor(4) as pool:
        for kind in (ProbeKind.MEMBER, ProbeKind.EVIDENCE, ProbeKind.MEMBER, ProbeKind.MEMBER):
            calls.append(pool.submit(queue.run, kind, partial(read, kind), WAIT_TIMEOUT))
            poll_until(lambda: reads and len(queue._waiting) == len(calls) - 1)
        released.set()
    assert [call.result() for call in calls] == [1, 3, 2, 2]


def test_queue_is_usable_after_a_timeout_and_after_a_failed_read():
    queue, late_read = ProbeQueue(), Mock()
    with pytest.raises(TimedOut):
        queue.run(ProbeKind.EVIDENCE, lambda: queue.run(ProbeKind.MEMBER, late_read, 0), 0)
    with pytest.raises(Unreachable):
        queue.run(ProbeKind.MEMBER, Mock(side_effect=Unreachable("It is off.")), 0)
    assert queue.run(ProbeKind.EVIDENCE, lambda: 1, 0) == 1 and not late_read.called
