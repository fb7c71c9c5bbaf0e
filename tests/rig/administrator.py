"""A user who runs procedures on the rig from a machine on which etcdtui has never run."""

import time
from contextlib import contextmanager

from etcdtui.monitoring import Cluster
from etcdtui.procedures.engine.events import Notice, StepChanged
from etcdtui.procedures.engine.session import Intervals
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending, StepState
from tests.live.lab_monitor import LabMonitor
from tests.live.replacement_runs import AutoAnsweredRun
from tests.rig.layout import NODES


class PrintedRun(AutoAnsweredRun):
    def _emit(self, event):
        if isinstance(event, StepChanged):
            print(time.strftime("%X"), event.step, event.state.value, event.message, flush=True)
        elif isinstance(event, Notice):
            print(time.strftime("%X"), "notice", event.message, flush=True)
        super()._emit(event)

    @property
    def questions(self):
        """The text of everything that the user was asked to confirm."""
        gates = (event.gate for event in self.events if isinstance(event, StepChanged) and event.gate)
        return " ".join(text for gate in gates for text in (gate.prompt, *(fact for _, fact in gate.facts)))


class Administrator:
    def __init__(self, monitor):
        self.monitor = monitor
        self.operations = Operations(monitor.cluster, monitor.state)

    def run(self, request, last_step=""):
        """Run a plan, none of whose steps may fail."""
        plan = self.operations.plan(request)
        hooks = {(last_step, StepState.DONE): lambda: run.engine.leave()}
        run = PrintedRun(self.monitor, plan, Journal(self.monitor.state / "journal"), hooks, Intervals())
        finished = run.run()
        assert finished.ending is (Ending.STOPPED if last_step else Ending.DONE), finished.message
        assert not [e for e in run.events if isinstance(e, StepChanged) and e.state is StepState.FAILED]
        return run


@contextmanager
def log_in(config, state):
    """Trust the keys of the hosts as they are found, and wait until all of them have been read."""
    cluster = Cluster(config, state)
    cluster.start()
    cluster.start_diagnosing()

    def has_read_all_hosts(observed):
        for key in cluster.unknown_host_keys():
            cluster.trust(key)
        return sum(bool(host.facts.value) for host in observed.view.hosts) == len(NODES)

    try:
        monitor = LabMonitor(None, cluster, state)
        monitor.wait_until(has_read_all_hosts)
        yield Administrator(monitor)
    finally:
        cluster.close()
