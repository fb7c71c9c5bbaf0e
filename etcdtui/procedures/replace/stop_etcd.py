"""Steps that stop the failed etcd on a reachable host, and move its manifest and data away. Both are kept."""

from __future__ import annotations

from etcdtui.model.cluster.hostnames import same_machine
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.engine.changes import Change
from etcdtui.procedures.engine.deferred import deferred, precheck
from etcdtui.procedures.engine.procedure import Gate, Goal, HostCommand, Step, StepContext
from etcdtui.procedures.host_query import is_machine, look, unknown
from etcdtui.procedures.move_aside import check_rename, move, stays_within
from etcdtui.procedures.replace import checks
from etcdtui.procedures.replace.decision import ReplaceDecision
from etcdtui.procedures.states import GateKind
from etcdtui.refusals import Refusal
from etcdtui.shell import script

STOPPED_WITHIN = 90.0  # seconds for the kubelet to end the containers

_STATE = script("replace/etcd_state")


def find_alias(view: ClusterView, host: str, node: str) -> str:
    """Return the host name that ``host`` reports, if the API says that it is ``node``.

    Not every cluster names its nodes after their host names.
    """
    facts = next((h.facts.value for h in view.hosts if h.name == host and same_machine(h.node, node)), None)
    return facts.hostname if facts else ""


@deferred
def _right_host(world: StepContext, decided: ReplaceDecision) -> CheckResult:
    host, node = decided.host, decided.target.name
    alias = find_alias(world.view(), host, node) if decided.hostname is None else decided.hostname
    return is_machine(host, node, alias)(world)


def stop_steps(decided: ReplaceDecision) -> tuple[Step, ...]:
    """Build the steps that move away first the manifest, so that the kubelet stops etcd, and then the data.

    The data is moved only once nothing writes to it.
    """
    host, sudo = decided.host, decided.layout.sudo
    within = "" if decided.beside else f" {stays_within(host, decided.layout)}"
    right_host = _right_host(decided)
    before = (checks.same_member(decided), checks.dead(decided), right_host)
    return (
        Step(
            key="stop",
            title=f"Stop etcd on {host}",
            why="Its manifest is moved away and kept, so that the kubelet does not start it again.",
            phase="Stop etcd, keep its data",
            changes=(
                Change(
                    "the manifest of etcd",
                    f"sudo mv {decided.manifest_aside} {decided.manifest}",
                    host,
                    kept=decided.manifest_aside,
                ),
            ),
            action=HostCommand(move(sudo, decided.manifest, decided.manifest_aside)),
            host=host,
            gate=Gate(
                GateKind.CONFIRM,
                prompt=f"Stop etcd on {host}? Its data is kept.",
                command=f"mv {decided.manifest} {decided.manifest_aside}",
                action="Stop etcd",
            ),
            prechecks=(*before, checks.may_go(decided)),
            already_done=_stopped(decided),
            verify=Goal(_stopped(decided), STOPPED_WITHIN),
            skippable=False,
        ),
        Step(
            key="aside",
            title="Move its old data away",
            why=f"A new member must start with an empty directory. The old data is kept.{within}",
            phase="Stop etcd, keep its data",
            changes=(
                Change(
                    "the data of etcd",
                    f"sudo mv -T {decided.data_aside} {decided.data}",
                    host,
                    kept=decided.data_aside,
                ),
            ),
            action=HostCommand((*sudo, "mv", "-n", "-T", "--", decided.data, decided.data_aside)),
            host=host,
            prechecks=(right_host, _stopped(decided), _one_mount(decided)),
            already_done=_put_aside(decided),
            verify=Goal(_put_aside(decided)),
            skippable=False,
        ),
    )


def state_of(decided: ReplaceDecision, world: StepContext) -> frozenset[str] | None:
    """Return keywords for the files and containers that are on the host now, or None if that is unknown.

    Raises Unreachable and its subclasses.
    """
    paths = (decided.manifest, decided.manifest_aside, decided.data, decided.data_aside)
    argv = (*decided.layout.sudo, "sh", "-c", _STATE, "etcdtui-state", *paths)
    words = look(world, decided.host, argv, timeout=checks.ASK)
    return None if words is None else frozenset(words)


@precheck(Refusal.MEMBER_ALIVE)
def _stopped(world: StepContext, decided: ReplaceDecision) -> CheckResult:
    """Check that the manifest has been moved away and that no container is running."""
    state = state_of(decided, world)
    if state is None:
        return CheckResult(False, unknown(decided.host))
    if "manifest" in state:
        return CheckResult(
            False,
            f"{decided.manifest} is still on {decided.host}, so the kubelet will start etcd. Move it away.",
        )
    if "no-runtime" in state:
        return CheckResult(
            False,
            f"crictl on {decided.host} cannot tell whether etcd is still running. "
            "Start CRI-O there: sudo systemctl start crio",
        )
    if "running" in state:
        return CheckResult(False, f"etcd's container on {decided.host} is still running.")
    kept = "" if "manifest-kept" in state else " There was no manifest to move."
    return CheckResult(True, f"etcd on {decided.host} is stopped and has no running container.{kept}")


@precheck(Refusal.OWN_MOUNT)
def _one_mount(world: StepContext, decided: ReplaceDecision) -> CheckResult:
    state = state_of(decided, world)
    apart = None if state is None else {"data", "apart"} <= state
    return check_rename(decided.host, decided.data, decided.data_aside, apart=apart)


@deferred
def _put_aside(world: StepContext, decided: ReplaceDecision) -> CheckResult:
    state = state_of(decided, world)
    if state is None:
        return CheckResult(False, unknown(decided.host))
    if "data" in state:
        if "data-kept" in state:
            return CheckResult(
                False,
                f"Both {decided.data_aside} and {decided.data} exist, so etcd was started again on "
                f"{decided.host}. Move the second directory elsewhere, then try again.",
            )
        return CheckResult(False, f"{decided.data} is still on {decided.host}.")
    if "data-kept" in state:
        return CheckResult(True, f"The old data is kept as {decided.data_aside} on {decided.host}.")
    return CheckResult(True, f"There is no etcd data on {decided.host}.")
