"""Replacement of a failed member's machine, through the Machine API or by the user."""

from __future__ import annotations

import shlex
from dataclasses import replace

from etcdtui.errors import NotFound
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.cluster.view import FRESH_API, ClusterView
from etcdtui.openshift import oc_command as oc
from etcdtui.openshift.machines import MACHINES, as_yaml, path
from etcdtui.procedures.engine.changes import Change
from etcdtui.procedures.engine.deferred import deferred, precheck
from etcdtui.procedures.engine.patience import patiently
from etcdtui.procedures.engine.procedure import (
    Check,
    Gate,
    Goal,
    KubernetesApi,
    LocalWork,
    ManualTask,
    Reporter,
    Step,
    StepContext,
)
from etcdtui.procedures.replace import csr_steps, node_steps
from etcdtui.procedures.replace.checks import advise_abandoning, only_watched, removed
from etcdtui.procedures.replace.decision import MachineReplacement, ReplaceDecision
from etcdtui.procedures.replace.operator_steps import MEMBER, delete_exactly, uid_of, unless
from etcdtui.procedures.states import GateKind
from etcdtui.refusals import Refusal
from etcdtui.text import clean

BUILD = 1800.0  # seconds for a machine to be created and to boot
JOIN = 600.0


def steps(decided: ReplaceDecision) -> tuple[Step, ...]:
    """Build the steps that delete the machine, create a new one and wait for its node.

    There are no steps if the machine stays.
    """
    how = decided.platform.rebuild
    if how is MachineReplacement.STAYS:
        return ()
    made: list[Step] = []
    if how in {MachineReplacement.MACHINE, MachineReplacement.MACHINE_SET} and decided.platform.machine:
        made.append(_delete(decided))
    if how is MachineReplacement.MACHINE:
        made += [_show(decided), _create(decided)]
    if not decided.platform.operator:
        return (*made, _comes(decided))
    joining = (
        _comes(decided),
        csr_steps.step(decided, "csr client", "Approve the host's client certificate"),
        _registers(decided),
        csr_steps.step(decided, "csr serving", "Approve the host's serving certificate"),
        _joined(decided),
        *(node_steps.build_late_deletion(decided) if how is MachineReplacement.BY_HAND else ()),
    )
    phase = "Rebuild the host, let it join" if how is MachineReplacement.BY_HAND else "Let the new host join"
    return (*made, *(replace(step, phase=phase) for step in joining))


def late_requests(decided: ReplaceDecision) -> tuple[Step, ...]:
    """Build a second approval step, because a kubelet may be Ready before it requests its serving
    certificate.
    """
    if not decided.gets_new_node:
        return ()
    return (replace(csr_steps.step(decided, "csr late", "Approve late certificate requests"), phase=MEMBER),)


def _delete(decided: ReplaceDecision) -> Step:
    name, uid = decided.platform.machine, decided.platform.machine_uid
    then = (
        "The control plane machine set creates a new one."
        if decided.platform.rebuild is MachineReplacement.MACHINE_SET
        else "The next step creates a new one."
    )

    def going(world: StepContext) -> CheckResult:
        return _going(world.objects(), name, uid)

    still_its = _still_its_machine(decided)

    def work(world: StepContext, report: Reporter) -> CheckResult:
        api = patiently(report, lambda: world.objects())
        if not patiently(report, lambda: _going(api, name, uid)).allowed:
            # The API may have been down for a long time, and the member may have returned in the meantime.
            fit = patiently(report, lambda: still_its(world))
            if not fit.allowed:
                return fit
            delete_exactly(api, path(name), uid, report)
        return patiently(report, lambda: _going(api, name, uid))

    gate = Gate(
        GateKind.PHRASE,
        name,
        f"Delete the machine {name}? Its host and disk will be lost.",
        facts=(("Member", decided.name), ("Then", then)),
        action="Delete",
    )
    return Step(
        key="machine old",
        title=f"Delete the machine {name}",
        why=f"{decided.name} ran on it. Its host and disk are deleted with it. {then}",
        action=LocalWork(work, argv=oc.command("delete", path(name))),
        gate=gate,
        ask=unless(going, gate),
        prechecks=(removed(decided), still_its),
        already_done=going,
        cancel="A deletion that has started continues.",
        changes=(Change(f"the machine {name} is deleted, with its host and disk", "cannot be undone"),),
    )


def _going(api: KubernetesApi, name: str, uid: str) -> CheckResult:
    try:
        meta = api.get(path(name)).get("metadata")
    except NotFound:
        return CheckResult(True, f"The machine {name} is gone.")
    meta = meta if isinstance(meta, dict) else {}
    if meta.get("uid") != uid:
        return CheckResult(True, f"The old machine {name} is gone; a new one has its name.")
    if meta.get("deletionTimestamp"):
        return CheckResult(True, f"The machine {name} is being deleted.")
    return CheckResult(False, f"The machine {name} still exists.")


@precheck(Refusal.STATE_CHANGED)
def _still_its_machine(world: StepContext, decided: ReplaceDecision) -> CheckResult:
    """Check that the host has not returned, and that the machine still belongs to the node."""
    name = decided.platform.machine
    api = world.objects()
    going = _going(api, name, decided.platform.machine_uid)
    if going.allowed:
        return going
    machine = api.get(path(name))
    status = machine.get("status")
    ref = status.get("nodeRef") if isinstance(status, dict) else None
    node = str(ref.get("name") or "") if isinstance(ref, dict) else ""
    if node and node != decided.target.name:
        return CheckResult(
            False,
            f"The machine {name} now belongs to {node}, not to {decided.name}. {advise_abandoning()}",
            code=Refusal.OTHER_HOST,
        )
    listing = world.view().members.value
    if listing and any(m.name == decided.target.name for m in listing.members):
        return CheckResult(
            False,
            f"{decided.name} is a member again, so its machine will not be deleted. {advise_abandoning()}",
            code=Refusal.NOTHING_TO_DO,
        )
    return CheckResult(True, f"{name} is the machine of {decided.name}.")


def _show(decided: ReplaceDecision) -> Step:
    def work(world: StepContext, report: Reporter) -> CheckResult:
        for line in as_yaml(decided.platform.successor).splitlines():
            report.say(line)
        return CheckResult(True, "The output shows the new machine.")

    return Step(
        key="machine shown",
        title="Show the new machine",
        why=f"It is a copy of {decided.platform.machine} with a new name.",
        action=LocalWork(work),
        phase="Create the new machine",
        changes=(),
    )


def _create(decided: ReplaceDecision) -> Step:
    body = decided.platform.successor
    name = str(body["metadata"]["name"])

    def there(world: StepContext) -> CheckResult:
        if uid_of(world.objects(), path(name)):
            return CheckResult(True, f"The machine {name} exists.")
        return CheckResult(False, f"There is no machine {name} yet.")

    def work(world: StepContext, report: Reporter) -> CheckResult:
        api = patiently(report, lambda: world.objects())

        def make() -> None:
            if not there(world).allowed:
                report.before_change()
                api.create(MACHINES, body)

        patiently(report, make)
        return patiently(report, lambda: there(world))

    gate = Gate(
        GateKind.CONFIRM,
        prompt=f"Create the machine {name}?",
        facts=(("Copy of", f"{decided.platform.machine} (press d to see it in full)"),),
        action="Create",
    )
    return Step(
        key="machine new",
        title=f"Create the machine {name}",
        why=f"It is a copy of {decided.platform.machine} with a new name.",
        action=LocalWork(work, argv=oc.command("create", MACHINES, body)),
        phase="Create the new machine",
        gate=gate,
        ask=unless(there, gate),
        already_done=there,
        cancel="A machine that has been requested is still created.",
        changes=(Change(f"the machine {name} is created", shlex.join(oc.command("delete", path(name)))),),
    )


def _comes(decided: ReplaceDecision) -> Step:
    how = decided.platform.rebuild
    by_hand = how is MachineReplacement.BY_HAND
    if by_hand:
        title = "Rebuild the host"
        explanation = _instructions(decided)
    else:
        title = "Wait for the new host"
        explanation = "It boots and asks to join the cluster, which takes minutes."
    return Step(
        key="host",
        title=title,
        why=explanation,
        action=ManualTask() if by_hand else LocalWork(only_watched),
        verify=Goal(_asks_or_ready(decided), BUILD),
        changes=(),
    )


def _registers(decided: ReplaceDecision) -> Step:
    why = "Its kubelet registers the node, then asks for a second certificate."
    return _awaited("registers", "Wait for the new node", why, _asks_or_ready(decided))


def _joined(decided: ReplaceDecision) -> Step:
    why = "etcd starts only on a Ready node."
    return _awaited("node", "Wait until the node is Ready", why, _node_ready(decided))


def _awaited(key: str, title: str, why: str, verify: Check) -> Step:
    """Build a step that changes nothing and waits until ``verify`` passes."""
    return Step(
        key=key,
        title=title,
        why=why,
        action=LocalWork(only_watched),
        verify=Goal(verify, JOIN),
        changes=(),
    )


def _instructions(decided: ReplaceDecision) -> str:
    node = decided.target.name
    if not decided.platform.operator:
        return (
            f"Install a new host in place of {node}, the same way as the old one. Give it the same name "
            f"and address, and leave {decided.layout.at(decided.layout.data)} empty."
        )
    return (
        f"Boot a new host with empty disks and the control plane's Ignition config, the way {node} was built "
        "(BMC, PXE or ISO). Power the old host off first: it must not start again with its old disk."
    )


@deferred
def _asks_or_ready(world: StepContext, decided: ReplaceDecision) -> CheckResult:
    """Check that a certificate request is pending or that the node is Ready."""
    ready = node_state(decided, world.view())
    if ready.allowed or not decided.platform.operator:
        return ready
    asks = csr_steps.waits(decided)(world)
    return asks if asks.allowed else ready


@deferred
def _node_ready(world: StepContext, decided: ReplaceDecision) -> CheckResult:
    view = world.view()
    state = node_state(decided, view)
    facts = view.api.current(view.now, FRESH_API)
    if not state.allowed or facts is None or decided.platform.node_uid is None:
        return state
    # The old host may have registered its node again before it was powered off.
    other_names = [node.name for node in facts.nodes if node.name != decided.target.name]
    obstacle = node_steps.describe_dead_nodes(view, other_names)
    return CheckResult(False, f"{state.reason} {obstacle}") if obstacle else state


def node_state(decided: ReplaceDecision, view: ClusterView) -> CheckResult:
    """Check that there is a Ready control plane node that does not belong to a remaining member."""
    if not decided.platform.operator:
        host = next((h for h in view.hosts if h.name == decided.host), None)
        if host is not None and host.link.problem is None and host.link.at is not None:
            return CheckResult(True, f"{decided.host} answers {host.reach.by}.")
        return CheckResult(False, f"{decided.host or decided.name} does not answer yet.")
    facts = view.api.current(view.now, FRESH_API)
    if facts is None:
        return CheckResult(False, "The API does not answer; waiting for it.")
    taken = {m.name for m in decided.remaining}
    new = [n for n in facts.nodes if n.name not in taken]
    # Members replaced earlier in the same procedure have new nodes, too.
    ready = [n.name for n in new if n.ready][len(decided.before) :]
    if ready:
        return CheckResult(True, f"The node {ready[-1]} is Ready.")
    late = next((n for n in sorted(new, key=lambda n: n.name == decided.target.name) if not n.ready), None)
    if late is not None:
        why = f" ({clean(late.reason, 80)})" if late.reason else ""
        advice = _advise_on_unready_node(decided, late.name)
        return CheckResult(False, f"The node {late.name} is not Ready yet{why}.{advice}")
    if decided.platform.rebuild is MachineReplacement.BY_HAND:
        return CheckResult(
            False,
            "There is no new node yet. If the new host was already running when the old node was deleted, "
            "restart its kubelet.",
        )
    return CheckResult(False, "There is no new node yet.")


def _advise_on_unready_node(decision: ReplaceDecision, name: str) -> str:
    if decision.platform.rebuild is not MachineReplacement.BY_HAND or name != decision.target.name:
        return ""
    return (
        " A node object that is older than its rebuilt host never becomes Ready. In that case delete it, "
        f"then restart the host's kubelet: oc delete node {name}"
    )
