"""Move old data out of etcd's data directory, which must be empty for a restore. Nothing is deleted."""

import shlex
from collections.abc import Callable
from dataclasses import dataclass
from typing import ClassVar

from etcdtui.errors import NotAllowed, NothingToDo
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.access_advice import advise_on_connection
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import Unknown, describe_unknown, list_unknown
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.conditions import refuse_as_unknown
from etcdtui.procedures.engine.debug_pods import add_debug_pod_steps
from etcdtui.procedures.engine.deferred import deferred, precheck
from etcdtui.procedures.engine.procedure import (
    Condition,
    Gate,
    Goal,
    HostCommand,
    Procedure,
    Step,
    StepContext,
)
from etcdtui.procedures.host_query import check_host_identity, describe_unreadable_host, query_host_state
from etcdtui.procedures.move_aside import describe_mounted_data
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.states import GateKind
from etcdtui.shell import load_script
from etcdtui.text import format_count, join_with_and, sanitize

KIND = "leftovers"
QUERY_TIMEOUT = 20.0  # seconds for one request to a host
REFRESH_TIMEOUT = 5.0  # seconds to wait for the hosts to be polled again

_MOVE_SCRIPT = load_script("restore/move")
_STATE_SCRIPT = load_script("restore/leftovers")


@dataclass(frozen=True, slots=True)
class HostLeftovers:
    """The entries in etcd's data directory on one host that do not belong to etcd."""

    host: str
    layout: Layout
    names: tuple[str, ...]
    hostname: str = ""  # of the machine on which they were found, or empty if unknown

    @property
    def data_directory(self) -> str:
        return self.layout.resolve(self.layout.data)

    @property
    def moves(self) -> tuple[tuple[str, str], ...]:
        """Pairs of source and destination."""
        return tuple(
            (f"{self.data_directory}/{name}", self.layout.build_old_data_path(_choose_target_name(name)))
            for name in self.names
        )


def _choose_target_name(name: str) -> str:
    """Return the name that an entry gets when it is moved.

    Data that etcdtui moved earlier gets the standard name, by which the undo of a restore finds it. Other
    names get a prefix, because etcd-backup is the directory that cluster-restore.sh uses.
    """
    moved_by_etcdtui = name.startswith(("member-replaced-", "member-restore-"))
    return name.removeprefix("member-") if moved_by_etcdtui else f"leftover-{name.lstrip('.')}"


@dataclass(frozen=True, slots=True)
class LeftoversDecision:
    hosts: tuple[HostLeftovers, ...]


@dataclass(frozen=True, slots=True)
class LeftoversRequest:
    """A request to move old data out of etcd's data directory."""

    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        procedure = plan_leftover_move(
            context.view, context.cluster.get_layout, procedure_id=context.make_run_id(KIND)
        )
        return add_debug_pod_steps(procedure, context.view)


def plan_leftover_move(
    view: ClusterView, get_layout: Callable[[str], Layout], *, procedure_id: str
) -> Procedure:
    """Plan the move on every host that has old data.

    Raises NotAllowed if there is no such data, or none that can be renamed.
    """
    observed = {host.name: view.observe_host(host) for host in view.hosts}
    facts_by_host = {name: facts for name, facts in observed.items() if not isinstance(facts, Unknown)}
    with_leftovers = {name: facts for name, facts in facts_by_host.items() if facts.leftover_files}
    if not with_leftovers:
        if not facts_by_host:
            raise NotAllowed(
                "No host has answered, so it is unknown whether there is old data.",
                advise_on_connection(view),
                code=Refusal.STALE_DATA,
            )
        unread = describe_unknown(list_unknown(*observed.values()))
        unread_note = f" Could not check {unread}." if unread else ""
        host_names = join_with_and(sorted(facts_by_host))
        raise NothingToDo(f"No old data was found in etcd's directory on {host_names}.{unread_note}")
    movable = tuple(
        HostLeftovers(name, get_layout(name), facts.leftover_files, facts.hostname)
        for name, facts in with_leftovers.items()
        if not facts.data_is_mount_point
    )
    mount_warnings = [
        describe_mounted_data(name, get_layout(name))
        for name, facts in with_leftovers.items()
        if facts.data_is_mount_point
    ]
    if not movable:
        raise NotAllowed(
            " ".join(mount_warnings),
            "Delete the data that you no longer need on the host.",
            code=Refusal.OWN_MOUNT,
        )
    return build(procedure_id, view.name, LeftoversDecision(movable), tuple(mount_warnings))


def build(
    procedure_id: str, cluster: str, decision: LeftoversDecision, reasons: tuple[str, ...] = ()
) -> Procedure:
    host_names = join_with_and([leftovers.host for leftovers in decision.hosts])
    title = f"Move old data out of etcd's directory on {host_names}"
    steps = tuple(map(_make_move_step, decision.hosts))
    conditions = tuple(
        Condition("same host", _check_same_host(leftovers), frozenset({step.key}))
        for leftovers, step in zip(decision.hosts, steps, strict=True)
    )
    return Procedure(KIND, procedure_id, cluster, title, decision, steps, reasons, conditions=conditions)


@deferred
def _check_same_host(context: StepContext, leftovers: HostLeftovers) -> CheckResult:
    if not leftovers.hostname:
        return CheckResult(True, f"The plan has no host name to compare with that of {leftovers.host}.")
    return check_host_identity(leftovers.host, leftovers.hostname, "")(context)


def _make_move_step(leftovers: HostLeftovers) -> Step:
    host, directory = leftovers.host, sanitize(leftovers.data_directory)
    targets = join_with_and([sanitize(target) for _, target in leftovers.moves])
    paths = [path for move in leftovers.moves for path in move]  # source, target, source, target, …
    return Step(
        key=f"move {host}",
        title=f"Move old data on {host}",
        explanation=f"cluster-restore.sh stops etcd, then fails if {directory} contains anything else. "
        f"The old data is renamed to {targets}, not deleted. etcd keeps running.",
        action=HostCommand((*leftovers.layout.sudo, "sh", "-c", _MOVE_SCRIPT, "etcdtui-leftovers", *paths)),
        host=host,
        gate=Gate(
            GateKind.CONFIRM,
            prompt=f"Move {format_count(len(leftovers.moves), 'entry', 'entries')} out of "
            f"{directory} on {host}?",
        ),
        prechecks=(_check_same_mount(leftovers),),
        already_done=_check_leftovers_moved(leftovers),
        goal=Goal(_check_leftovers_moved(leftovers), needs_pod=False),
        cancel_note="Anything already moved keeps its new name.",
        changes=tuple(_make_move_change(leftovers, source, target) for source, target in leftovers.moves),
    )


def _make_move_change(leftovers: HostLeftovers, source: str, target: str) -> StepChange:
    undo = shlex.join((*leftovers.layout.sudo, "mv", "-n", "-T", "--", target, source))
    return StepChange(sanitize(source), undo=undo, host=leftovers.host, moved_to=sanitize(target))


def _query_state(leftovers: HostLeftovers, context: StepContext) -> tuple[str, ...] | None:
    """Return the words that the host reports about the old data, or None if its answer is incomplete.

    "left" means that some is still in the data directory, and "apart" that a move would cross mounts.
    """
    sources = (source for source, _ in leftovers.moves)
    argv = (
        *leftovers.layout.sudo,
        "sh",
        "-c",
        _STATE_SCRIPT,
        "etcdtui-leftovers-state",
        leftovers.data_directory,
        *sources,
    )
    return query_host_state(context, leftovers.host, argv, timeout=QUERY_TIMEOUT)


@precheck(Refusal.OWN_MOUNT)
def _check_same_mount(context: StepContext, leftovers: HostLeftovers) -> CheckResult:
    state = _query_state(leftovers, context)
    if state is None:
        return refuse_as_unknown(describe_unreadable_host(leftovers.host))
    if "apart" in state:  # a plan that was made through etcd's pod cannot know this
        return CheckResult(False, describe_mounted_data(leftovers.host, leftovers.layout))
    return CheckResult(
        True, f"The old data in {leftovers.data_directory} on {leftovers.host} can be renamed."
    )


@deferred
def _check_leftovers_moved(context: StepContext, leftovers: HostLeftovers) -> CheckResult:
    state = _query_state(leftovers, context)
    if state is None:
        return CheckResult(False, describe_unreadable_host(leftovers.host))
    if "left" in state:
        return CheckResult(False, f"Old data is still in {leftovers.data_directory} on {leftovers.host}.")
    context.refresh_view(REFRESH_TIMEOUT)  # so that the finding disappears
    return CheckResult(True, f"{leftovers.data_directory} on {leftovers.host} contains only etcd's own data.")
