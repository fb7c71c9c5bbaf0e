"""The lab's runaway controller."""

from etcdtui.lab import runaway
from etcdtui.model.diagnosis.slowness.client_rules import FLOOD_WRITES_PER_SECOND


def test_runaway_has_enough_workers_for_a_flood_when_each_write_takes_200_ms():
    assert runaway.WORKER_COUNT / max(0.2, runaway.WRITE_INTERVAL) > FLOOD_WRITES_PER_SECOND
