"""A host that is lost with its disk, and an empty one that takes its name and address."""

import threading
from concurrent.futures import ThreadPoolExecutor

from etcdtui.procedures.engine.session import Intervals
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import StepState
from tests.live.replacement_runs import plan_replacement_once_down
from tests.rig import etcd_operator, nodes
from tests.rig.administrator import PrintedRun
from tests.rig.driving import PROCEDURE_TIMEOUT, kubectl
from tests.rig.layout import API, NODES
from tests.rig.openshift import CONTROL_PLANE_LABEL, RESOURCE, try_request
from tests.support.waiting import poll_until

*SURVIVORS, LOST = NODES  # the first node has the only controller manager


def wait_for(condition):
    """Wait long enough for an outage to end, so that it is measured and does not end in a timeout."""
    return poll_until(condition, timeout=PROCEDURE_TIMEOUT, interval=1)


def read_lost_node():
    return try_request(f"{API}/api/v1/nodes/{LOST.name}")


def lose_host():
    """Return once Kubernetes and the operator have noticed."""

    def is_node_silent():
        conditions = read_lost_node().get("status", {}).get("conditions", ())
        return any((c["type"], c["status"]) == ("Ready", "Unknown") for c in conditions)

    nodes.power_off(LOST)
    nodes.insert_empty_disk(LOST)
    wait_for(is_node_silent)
    wait_for(lambda: "2 of 3 members are available" in str(try_request(RESOURCE)))


def boot_empty_host():
    """Return once it has a Node with the role, which only OpenShift's kubelet can set itself."""
    nodes.power_on(LOST)
    wait_for(read_lost_node)
    wait_for(lambda: kubectl("label", "--overwrite", "node", LOST.name, CONTROL_PLANE_LABEL, check=False))


def wait_until_settled():
    """Return the time since which three members have voted, without a rollout or a fault."""
    return etcd_operator.wait_until_steady(etcd_operator.is_settled, PROCEDURE_TIMEOUT)


def plan_replacement(monitor):
    return plan_replacement_once_down(monitor, Operations(monitor.cluster, monitor.state), LOST.name)


def run_replacement(monitor, plan, wait_for_delivery):
    """Answer every question at once. The new host boots when ``wait_for_delivery`` returns."""
    needs_host = threading.Event()
    hooks = {("host", StepState.WAITING): needs_host.set}
    run = PrintedRun(monitor, plan, Journal(monitor.state / "journal"), hooks, Intervals())
    with ThreadPoolExecutor() as pool:
        completion = pool.submit(run.complete)
        try:
            wait_for(lambda: needs_host.is_set() or completion.done())
            if not completion.done():
                wait_for_delivery()
                boot_empty_host()
            completion.result(timeout=2 * PROCEDURE_TIMEOUT)
        finally:
            if not completion.done():
                run.engine.leave()
    return run
