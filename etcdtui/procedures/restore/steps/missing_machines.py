"""Restored data lacks the Machine of a host that was built later, and the etcd operator ignores such a host.

The run does not create that Machine, because a platform that cannot adopt the host would build another.
"""

from urllib.parse import urlsplit

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.cluster.platform import MachineFacts
from etcdtui.model.cluster.platform_facts import VersionFacts
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.planning.risks import AcceptableRisk
from etcdtui.model.sources.unknown import get_seen
from etcdtui.openshift.machine_api import NAMESPACE
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import OBSTACLES_FACT, Goal, Step, StepContext
from etcdtui.procedures.restore.decision import ControlPlaneNode, RestoreTargets
from etcdtui.text import join_with_and, sanitize

MACHINE_TIMEOUT = 600.0  # seconds


def list_machine_risks(view: ClusterView, written_at: float) -> tuple[AcceptableRisk, ...]:
    """Without any older Machine, none runs after the restore, and the operator needs none."""
    machines = [machine for machine in get_seen(view.last_platform.machines, ()) if machine.is_usable]
    newer = [sanitize(machine.name) for machine in machines if machine.created_at > written_at]
    if not newer or len(newer) == len(machines) or not _are_machines_required(view):
        return ()
    sentence = Advice(
        f"The data is older than {join_with_and(newer)}. You will have to create each of these Machines "
        "again before its host can get a member. Save them now:",
        ShellCommand(f"oc get machines -n {NAMESPACE} {' '.join(newer)} -o yaml > machines.yaml"),
    )
    return (AcceptableRisk("machines", "Accept the loss of Machines", sentence, "lose new machines"),)


def make_machines_steps(decision: RestoreTargets) -> tuple[Step, ...]:
    step = Step(
        key="machines",
        title="Check the hosts' Machines",
        explanation="Where Machines are used, the operator adds no member on a host without one.",
        goal=Goal(_check_machines_exist(decision), MACHINE_TIMEOUT, needs_pod=False),
        estimate=1.0,
    )
    return (step,) if decision.reachable_others else ()


def _are_machines_required(view: ClusterView) -> bool:
    return not view.openshift.version or VersionFacts(view.openshift.version).release >= (4, 11)


@deferred
def _check_machines_exist(context: StepContext, decision: RestoreTargets) -> CheckResult:
    view = context.view()
    machines = get_seen(view.platform.machines, ())
    is_used = _are_machines_required(view) and any(m.is_usable and not m.provisioning for m in machines)
    hosts = [n.host for n in decision.reachable_others if not any(_is_of(m, n) for m in machines)]
    if not (is_used and hosts):
        return CheckResult(True, "No host is known to lack a Machine.")
    message = Advice(
        f"The restored data has no Machine for {join_with_and(hosts)}. Create it again, with its former "
        "name and without its status. See “A new node without a Machine” in",
        view.hints.format_help_command("replace"),
    )
    return CheckResult(False, message, {OBSTACLES_FACT: [f"machine {host}" for host in hosts]})


def _is_of(machine: MachineFacts, node: ControlPlaneNode) -> bool:
    has_address = urlsplit(node.client_url).hostname in machine.addresses
    return has_address or (machine.is_usable and machine.node == node.node)
