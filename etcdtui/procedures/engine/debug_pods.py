"""Steps that open debug pods on hosts that can only be reached through the API.

They run before the other steps of a procedure. The pods are deleted when the procedure ends.
"""

from __future__ import annotations

import time
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.cluster.reach import Reach
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.openshift.debug_pod import typed
from etcdtui.procedures.engine.changes import Change
from etcdtui.procedures.engine.deferred import deferred_work
from etcdtui.procedures.engine.procedure import LocalWork, Procedure, Reporter, Step, StepContext

REACH = "reach"  # recorded by a step that opened a pod
LOOK = 15.0  # seconds to wait for the host's state


def opening(procedure: Procedure, view: ClusterView, hosts: Collection[str] | None = None) -> Procedure:
    """Return ``procedure`` with a leading step for each of ``hosts`` that currently needs a debug pod.

    By default these are the hosts on which its steps run. A procedure that takes locks also covers every
    other reachable host, because a second user could otherwise lock those.
    """
    if hosts is None:
        hosts = {step.host for step in procedure.steps} | (reached(view) if procedure.locks else frozenset())
    nodes = {host.name: node_for(host) for host in view.hosts if host.name in hosts}
    return add_debug_pods(procedure, {host: node for host, node in nodes.items() if node})


def node_for(host: HostView) -> str:
    """Return the node on which a debug pod for ``host`` would run, or "" if SSH reaches the host."""
    return "" if host.reach is Reach.SSH else host.node or host.name


def opened(world: StepContext, host: str) -> bool:
    """Return whether this run has opened a debug pod on ``host``."""
    return world.fact(f"open {host}", REACH) is not None


def reached(view: ClusterView) -> frozenset[str]:
    return frozenset(host.name for host in view.hosts if host.link.problem is None and host.link.at)


def add_debug_pods(procedure: Procedure, nodes: Mapping[str, str]) -> Procedure:
    """Return ``procedure`` with a leading debug pod step for each entry of ``nodes`` (host name to node
    name).
    """
    steps = (*(step(host, node) for host, node in nodes.items()), *procedure.steps)
    return replace(procedure, steps=steps, debug_pods=nodes)


def step(host: str, node: str) -> Step:
    """Make the step that opens a debug pod on ``host``, whose node is called ``node``."""
    return Step(
        key=f"open {host}",
        title=f"Start a debug pod on {host}",
        why=f"{host} is reachable only through the API. A privileged pod, like the one this command creates, "
        "gives access to the host's files. It uses the image of the etcd pod there. It is removed at the "
        "end, and exits by itself if etcdtui dies.",
        action=LocalWork(_opened(host), argv=typed(node), transient=True),
        host=host,
        cancel="Nothing else runs, and the pod is removed.",
        skippable=False,
        changes=(Change("a debug pod runs there until the run ends", host=host),),
    )


@deferred_work
def _opened(world: StepContext, report: Reporter, host: str) -> CheckResult:
    reach = world.open_host(host)
    end = time.monotonic() + LOOK
    while not _seen(world.view().hosts, host) and time.monotonic() < end:
        world.look_again(1.0)
    how = "a debug pod" if reach is Reach.DEBUG_POD else "SSH"
    return CheckResult(True, f"Commands run on {host} through {how}.", {REACH: reach.value})


def _seen(hosts: Sequence[HostView], name: str) -> bool:
    facts = next((host.facts for host in hosts if host.name == name), None)
    return facts is not None and facts.problem is None and facts.value is not None and facts.value.whole
