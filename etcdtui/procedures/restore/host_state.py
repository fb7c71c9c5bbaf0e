"""Files and containers on a control plane host during a restore, read again before each step."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from etcdtui.errors import EtcdTuiError, Unreachable
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.problems import Fault, Problem
from etcdtui.openshift.containers import RunningContainer, parse_containers
from etcdtui.openshift.host.printed_values import by_word
from etcdtui.procedures.engine.deferred import precheck
from etcdtui.procedures.engine.procedure import Check, StepContext
from etcdtui.procedures.host_query import is_machine, look, unknown
from etcdtui.procedures.move_aside import check_rename
from etcdtui.procedures.restore.decision import PODS, Master, RestoreTargets
from etcdtui.refusals import Refusal
from etcdtui.shell import script
from etcdtui.text import clean, listed

ASK = 20.0  # seconds for one request to a host
NO_MANIFEST = "there was no manifest to be moved."
ANSWERS = frozenset({Fault.TLS, Fault.DROPPED, Fault.NO_LEADER, Fault.NO_QUORUM_READ, Fault.ODD})
"""Faults which show that something is listening: it accepted the connection, or sent data."""
ELSEWHERE = frozenset({Fault.NOT_ASKED, Fault.NO_TOOLS, Fault.LOGIN, Fault.RIGHTS})
"""Faults of the querying host, not of the queried one."""

_STATE = script("restore/host_state")


@dataclass(frozen=True, slots=True)
class HostState:
    """The files and containers on one host.

    ``manifests`` and ``moved_manifests`` are the paths that exist. ``running_containers`` names the static
    pods' running containers, and ``crictl_lines`` is crictl's output about them.
    """

    data: bool
    data_aside: bool
    safe: bool
    kept: bool  # the script's destination for old data is occupied
    strays: tuple[str, ...]
    manifests: frozenset[str]
    aside: frozenset[str]
    running: tuple[str, ...]
    runtime: bool
    seen: tuple[str, ...] = ()
    # The data is not on the same filesystem as its destination, so moving it would copy it.
    apart: bool = False
    installer_running: bool = False  # the etcd operator's installer, which writes etcd's manifest
    containers: tuple[RunningContainer, ...] = ()  # of all pods


def state_of(decided: RestoreTargets, master: Master, world: StepContext) -> HostState:
    """Query the host for its state.

    Raises Unreachable and its subclasses, including when the response is incomplete.
    """
    layout = master.layout
    pairs = [word for p in PODS for word in (master.manifest(p), decided.manifest_aside(master, p))]
    if master == decided.recovery:  # pods stopped by its script
        pairs += [word for p in decided.pods[1:] for word in ("", decided.stopped_manifest(p))]
    if master.disabled_manifest:
        pairs += ["", master.disabled_manifest]
    argv = (
        *(*layout.sudo, "sh", "-c", _STATE, "etcdtui-restore-state"),
        *(
            layout.at(layout.data),
            decided.data_aside(master),
            decided.safety_copy,
            decided.moved_data,
        ),
        *(*pairs, "--", *decided.waiting_pods),
    )
    lines = look(world, master.host, argv, timeout=ASK)
    if lines is None:
        raise Unreachable(unknown(master.host))
    sections = by_word(lines)
    return HostState(
        data="data" in sections,
        data_aside="data-aside" in sections,
        safe="safe" in sections,
        kept="kept" in sections,
        strays=tuple(sections.get("stray", [])),
        manifests=frozenset(sections.get("manifest", [])),
        aside=frozenset(sections.get("aside", [])),
        running=tuple(sections.get("running", [])),
        runtime="no-runtime" not in sections,
        seen=tuple(sections.get("seen", [])),
        apart="apart" in sections,
        installer_running="installer" in sections,
        containers=parse_containers(sections.get("container", [])),
    )


def containers_of(decided: RestoreTargets, pod: str) -> tuple[str, ...]:
    """List the pod's containers to wait for, the same ones as in the host's own script."""
    if pod == "etcd":
        return tuple(name for name in decided.waiting_pods if name.startswith("etcd"))
    return tuple(name for name in decided.waiting_pods if name == pod)


def in_crictl(state: HostState, names: Sequence[str]) -> str:
    """Return crictl's lines about these containers, in parentheses, or "" if there are none."""
    lines = [" ".join(line.split()) for line in state.seen if set(line.split()) & set(names)]
    return f" (crictl: {clean('; '.join(lines), 300)})" if lines else ""


def right_host(master: Master) -> Check:
    return is_machine(master.host, master.node, master.host)


@precheck(Refusal.CLUSTER_RUNS)
def pod_stopped(world: StepContext, decided: RestoreTargets, master: Master, pod: str) -> CheckResult:
    """Check that the pod's manifest has been moved away and that none of its containers is running."""
    return _stopped(decided, master, pod, state_of(decided, master, world))


def _stopped(decided: RestoreTargets, master: Master, pod: str, state: HostState) -> CheckResult:
    if master.manifest(pod) in state.manifests:
        aside = decided.manifest_aside(master, pod)
        again = ""
        if aside in state.aside:
            again = f", and so is {aside}: someone put it back. Move it out again"
        return CheckResult(False, f"{master.manifest(pod)} is still on {master.host}{again}.")
    if not state.runtime:
        return CheckResult(
            False,
            f"crictl on {master.host} is not responding. Run: sudo systemctl start crio",
            code=Refusal.STALE_DATA,
        )
    still = [name for name in containers_of(decided, pod) if name in state.running]
    if still:
        verb = "is" if len(still) == 1 else "are"
        message = f"{listed(still)} {verb} still running on {master.host}{in_crictl(state, still)}."
        return CheckResult(False, message)
    kept = decided.manifest_aside(master, pod)
    if pod == "etcd" and kept not in state.aside and master.disabled_manifest in state.aside:
        kept = master.disabled_manifest
    there = kept in state.aside
    where = f"its manifest is {kept}." if there else NO_MANIFEST
    return CheckResult(
        True, f"{pod} on {master.host} is stopped; {where}", {"paths": [kept] if there else []}
    )


@precheck(Refusal.CLUSTER_RUNS)
def all_stopped(world: StepContext, decided: RestoreTargets) -> CheckResult:
    """Check that the old cluster is stopped, and its data moved away, on all other reachable hosts."""
    for master in decided.reached:
        state = state_of(decided, master, world)  # one query, so that all facts are from the same moment
        stopped = [_stopped(decided, master, pod, state) for pod in decided.pods]
        for verdict in (*stopped, _set_aside(decided, master, state)):
            if not verdict.allowed:
                return verdict
    names = listed([m.host for m in decided.reached])
    return CheckResult(
        True, f"etcd is no longer running on {names}." if names else "There are no other hosts."
    )


@precheck(Refusal.OWN_MOUNT)
def one_mount(world: StepContext, decided: RestoreTargets, master: Master) -> CheckResult:
    state = state_of(decided, master, world)
    kept = decided.data_aside(master)
    return check_rename(master.host, master.data, kept, apart=state.data and state.apart)


def data_is_away(decided: RestoreTargets, master: Master) -> Check:
    """Return a check that the data is at its new location, or that there is no data."""
    return lambda world: _set_aside(decided, master, state_of(decided, master, world))


def _set_aside(decided: RestoreTargets, master: Master, state: HostState) -> CheckResult:
    kept = decided.data_aside(master)
    if state.data and state.data_aside:
        return CheckResult(
            False,
            f"Both {kept} and {master.data} exist, so etcd was started again on {master.host}. "
            "Stop it there, move the new data directory elsewhere, then try again.",
        )
    if state.data:
        return CheckResult(False, f"{master.data} is still on {master.host}.")
    if state.data_aside:
        return CheckResult(True, f"The data of {master.host} is kept as {kept}.", {"paths": [kept]})
    return CheckResult(True, f"There is no etcd data on {master.host}.", {"no_data": True})


@precheck(Refusal.CLUSTER_RUNS)
def silent(world: StepContext, decided: RestoreTargets, master: Master) -> CheckResult:
    """Check that a host that should be off does not respond over SSH.

    As far as it can be checked, its etcd must not respond either.
    """
    try:
        world.runner(master.host).run(("true",), timeout=ASK)
    except Unreachable:
        pass
    except EtcdTuiError as exc:
        return CheckResult(
            False, f"{master.host} is not off; it responded: {exc.message} Stop its etcd, then plan again."
        )
    else:
        return CheckResult(False, f"{master.host} responds over SSH again. Plan again to include it.")
    view = world.view()
    endpoint = next((e for e in view.endpoints if e.url == master.client_url), None)
    if endpoint is not None and endpoint.status.current(view.now, endpoint.fresh) is not None:
        return CheckResult(
            False,
            f"etcd on {master.host} is responding, so the host is not off. Power it off first, or it will "
            "form a second cluster.",
        )
    problem = endpoint.status.problem if endpoint is not None else None
    if problem is None or _of_the_asker(problem):
        return CheckResult(
            True,
            f"{master.host} does not respond over SSH. Its etcd could not be checked, so only you can "
            "confirm that it is off.",
        )
    if problem.fault in ANSWERS:
        return CheckResult(
            False,
            f"Something is responding at the client URL of {master.host}: {problem.message.rstrip('.')}. "
            "Power the host off first, or it will form a second cluster.",
        )
    if problem.fault is Fault.REFUSED:
        return CheckResult(
            True,
            f"{master.host} does not respond over SSH, and refuses connections to etcd. Only you can confirm "
            "that it is off.",
        )
    return CheckResult(True, f"Nothing on {master.host} responds.")


def _of_the_asker(problem: Problem) -> bool:
    return problem.fault in ELSEWHERE or problem.of_asker
