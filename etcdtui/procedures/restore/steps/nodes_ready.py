"""The steps after the kubelets restart: approve certificate requests and wait until the nodes are Ready."""

from __future__ import annotations

from dataclasses import replace

from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.openshift.api_objects import NODES, parse_nodes
from etcdtui.procedures.engine.changes import Change
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.history import StepHistory
from etcdtui.procedures.engine.procedure import Check, Gate, Goal, Step, StepContext
from etcdtui.procedures.node_csrs.approve import Approving, Until
from etcdtui.procedures.node_csrs.plan import approving
from etcdtui.procedures.restore.decision import RestoreTargets
from etcdtui.procedures.states import GateKind
from etcdtui.text import age, clean, listed

SHOWN = 3
READY_WITHIN = 600.0  # seconds
USUAL = 300.0

_WHY = "Only requests from known nodes are offered, and each is shown before it is approved."
_MORE = "A node may request another certificate later."
_NOT_READY = (
    "Check the requests that are not offered: oc get csr, oc describe csr NAME. If a node stays NotReady "
    "with all requests approved, move the PEM files out of /var/lib/kubelet/pki on that node and restart "
    "its kubelet."
)
_USUALLY = f"It usually takes up to {age(USUAL)}."


def node_steps(decided: RestoreTargets) -> tuple[Step, ...]:
    """Return the steps that get the nodes Ready.

    A node requests its client certificate first, and then its serving certificate.
    """
    if not decided.api:
        why = (
            "No kubeconfig is configured. Run oc get nodes and oc get csr, then oc adm certificate approve "
            f"NAME for each request from your nodes. {_NOT_READY}"
        )
        gate = Gate(GateKind.CONFIRM, prompt="Are all nodes Ready, and is no request pending?")
        return (Step(key="nodes", title="Approve the nodes' certificates", why=why, gate=gate),)
    requests = approving()
    return (
        Step(
            key="asking",
            title="Wait for the control plane nodes",
            why="A kubelet may need a new certificate after the restore.",
            verify=Goal(
                _ready_or_asking(decided, requests),
                READY_WITHIN,
                usual_seconds=USUAL,
                alternatives=f"Keep waiting, or skip this and check with oc. {_NOT_READY}",
            ),
            estimate=60.0,
        ),
        _approved(requests.step("approve client", "Approve client certificates of nodes", _WHY)),
        _approved(
            requests.step(
                "nodes",
                "Wait until these nodes are Ready",
                _MORE,
                Until(_ready(decided, requests), READY_WITHIN, f"{_USUALLY} Try again. {_NOT_READY}"),
            ),
            estimate=300.0,
        ),
        _approved(requests.step("approve serving", "Approve serving certificates of nodes", _MORE)),
    )


def _approved(step: Step, estimate: float = 10.0) -> Step:
    def changed(past: StepHistory) -> tuple[Change, ...]:
        found = clean(past.sentence).rstrip(".") or "see its step"
        return (Change(f"certificate requests may have been approved: {found}"),)

    declared = (Change("certificate requests of known nodes are approved"),)
    return replace(step, estimate=estimate, changes=declared, changed=changed)


def late_requests(decided: RestoreTargets) -> tuple[Step, ...]:
    """Return one more approval step.

    A Ready kubelet may still request its serving certificate, and a worker may do so much later.
    """
    if not decided.api:
        return ()
    return (_approved(approving().step("approve late", "Approve late certificate requests", _MORE)),)


def _away(decided: RestoreTargets, world: StepContext) -> list[str]:
    names = {m.node for m in (decided.recovery, *decided.reached)}
    found = {n.name: n for n in parse_nodes(world.objects().get_list(NODES))}
    return sorted(name for name in names if name not in found or not found[name].ready)


def _pending(world: StepContext, requests: Approving) -> str:
    waiting = requests.pending(world.objects())
    return "".join(f" {r.sentence(world.now())}" for r in waiting[:SHOWN])


def _ready_or_asking(decided: RestoreTargets, requests: Approving) -> Check:
    ready = _ready(decided, requests)

    def check(world: StepContext) -> CheckResult:
        asking = requests.approvable(world.objects())
        if asking:
            return CheckResult(True, " ".join(r.sentence(world.now()) for r in asking[:SHOWN]))
        return ready(world)

    return check


@deferred
def _ready(world: StepContext, decided: RestoreTargets, requests: Approving) -> CheckResult:
    away = _away(decided, world)
    pending = _pending(world, requests)
    if away:
        return CheckResult(False, f"Not Ready: {listed(away)}.{pending}")
    names = sorted(m.node for m in (decided.recovery, *decided.reached))
    verb = "are" if len(names) > 1 else "is"
    return CheckResult(True, f"{listed(names)} {verb} Ready.{pending or ' No requests are pending.'}")
