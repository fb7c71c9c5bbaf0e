"""One moment of a simulated cluster, for code that runs in real threads and real time."""

from functools import cache
from pathlib import Path

from tests.sim.cluster import NODE_3, SimulatedCluster
from tests.sim.faults import inject
from tests.sim.program import Etcdtui
from tests.support.procedures.fakes import FakeContext


class StillCluster(FakeContext):
    """masternode3 has had a fault of ``MEMBER_FAULTS`` for some minutes. Only that member can be probed."""

    def __init__(self, fault):
        view, self._probes = _observe(fault)
        super().__init__(view)

    def probe_member(self, member_id, on_progress):
        return self._probes.get(member_id) or super().probe_member(member_id, on_progress)


@cache
def _observe(fault):
    cluster = SimulatedCluster()
    try:
        etcdtui = Etcdtui(cluster, Path("/nowhere"))
        inject(cluster, fault, NODE_3)
        etcdtui.wait(60)
        probe = etcdtui.monitor.probe_member(0xA3, None)
        return etcdtui.monitor.view(), {0xA3: probe}
    finally:
        cluster.scheduler.close()
