"""Move old data out of etcd's data directory, which must be empty for a restore. Nothing is deleted."""

from __future__ import annotations

import shlex
from collections.abc import Callable
from dataclasses import dataclass
from typing import ClassVar

from etcdtui.errors import NotAllowed, NothingToDo
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.cluster.view import ClusterView
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.engine.changes import Change
from etcdtui.procedures.engine.debug_pods import opening
from etcdtui.procedures.engine.deferred import deferred, precheck
from etcdtui.procedures.engine.procedure import Gate, Goal, HostCommand, Procedure, Step, StepContext
from etcdtui.procedures.host_query import look, unknown
from etcdtui.procedures.move_aside import check_rename, stays_within
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.states import GateKind
from etcdtui.refusals import Refusal
from etcdtui.shell import script
from etcdtui.text import clean, counted, listed

KIND = "leftovers"
ASK = 20.0  # seconds for one request to a host
AGAIN = 5.0  # seconds to wait for the hosts to be polled again

_MOVE = script("restore/move")
_STATE = script("restore/leftovers")


@dataclass(frozen=True, slots=True)
class Leftovers:
    """The entries in etcd's data directory on one host that do not belong to etcd."""

    host: str
    layout: Layout
    names: tuple[str, ...]

    @property
    def folder(self) -> str:
        return self.layout.at(self.layout.data)

    @property
    def moves(self) -> tuple[tuple[str, str], ...]:
        """Pairs of source and destination."""
        return tuple((f"{self.folder}/{name}", self.layout.old_data(_called(name))) for name in self.names)


def _called(name: str) -> str:
    """Return the name that an entry gets when it is moved.

    Data that etcdtui moved earlier gets the standard name, by which the undo of a restore finds it. Other
    names get a prefix, because etcd-backup is the directory that cluster-restore.sh uses.
    """
    ours = name.startswith(("member-replaced-", "member-restore-"))
    return name.removeprefix("member-") if ours else f"leftover-{name.lstrip('.')}"


@dataclass(frozen=True, slots=True)
class LeftoversDecision:
    hosts: tuple[Leftovers, ...]


@dataclass(frozen=True, slots=True)
class LeftoversRequest:
    """A request to move old data out of etcd's data directory."""

    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        made = plan(context.view, context.cluster.layout_of, procedure_id=context.new_id(KIND))
        return opening(made, context.view)


def plan(view: ClusterView, layout_of: Callable[[str], Layout], *, procedure_id: str) -> Procedure:
    """Plan the move on every host that has old data.

    Raises NotAllowed if there is no such data, or none that can be renamed.
    """
    facts_by_host = {host.name: host.facts.value for host in view.hosts if host.facts.value is not None}
    having = {name: facts for name, facts in facts_by_host.items() if facts.leftovers}
    if not having:
        looked = f"on {listed(sorted(facts_by_host))}" if facts_by_host else "yet: no host has answered"
        raise NothingToDo(f"No old data was found in etcd's directory {looked}.")
    decided = tuple(
        Leftovers(name, layout_of(name), facts.leftovers)
        for name, facts in having.items()
        if not facts.data_mounted
    )
    mounted = [stays_within(name, layout_of(name)) for name, facts in having.items() if facts.data_mounted]
    if not decided:
        raise NotAllowed(
            " ".join(mounted), "Delete the data that you no longer need on the host.", code=Refusal.OWN_MOUNT
        )
    return build(procedure_id, view.name, LeftoversDecision(decided), tuple(mounted))


def build(
    procedure_id: str, cluster: str, decided: LeftoversDecision, reasons: tuple[str, ...] = ()
) -> Procedure:
    title = f"Move old data out of etcd's directory on {listed([one.host for one in decided.hosts])}"
    steps = tuple(map(_step, decided.hosts))
    return Procedure(KIND, procedure_id, cluster, title, decided, steps, reasons)


def _step(decided: Leftovers) -> Step:
    host, folder = decided.host, clean(decided.folder)
    targets = listed([clean(target) for _, target in decided.moves])
    words = [path for move in decided.moves for path in move]
    return Step(
        key=f"move {host}",
        title=f"Move old data on {host}",
        why=f"cluster-restore.sh stops etcd, then fails if {folder} contains anything else. The old data is "
        f"renamed to {targets}, not deleted. etcd keeps running.",
        action=HostCommand((*decided.layout.sudo, "sh", "-c", _MOVE, "etcdtui-leftovers", *words)),
        host=host,
        gate=Gate(
            GateKind.CONFIRM,
            prompt=f"Move {counted(len(decided.moves), 'entry', 'entries')} out of {folder} on {host}?",
        ),
        prechecks=(_one_mount(decided),),
        already_done=_moved(decided),
        verify=Goal(_moved(decided)),
        cancel="Anything already moved keeps its new name.",
        changes=tuple(_change(decided, source, target) for source, target in decided.moves),
    )


def _change(decided: Leftovers, source: str, target: str) -> Change:
    undo = shlex.join((*decided.layout.sudo, "mv", "-n", "-T", "--", target, source))
    return Change(clean(source), undo, decided.host, clean(target))


def _state(decided: Leftovers, world: StepContext) -> tuple[str, ...] | None:
    sources = (source for source, _ in decided.moves)
    argv = (*decided.layout.sudo, "sh", "-c", _STATE, "etcdtui-leftovers-state", decided.folder, *sources)
    return look(world, decided.host, argv, timeout=ASK)


@precheck(Refusal.OWN_MOUNT)
def _one_mount(world: StepContext, decided: Leftovers) -> CheckResult:
    state = _state(decided, world)
    apart = None if state is None else "apart" in state
    return check_rename(decided.host, decided.folder, f"{decided.folder}-…", apart=apart)


@deferred
def _moved(world: StepContext, decided: Leftovers) -> CheckResult:
    state = _state(decided, world)
    if state is None:
        return CheckResult(False, unknown(decided.host))
    if "left" in state:
        return CheckResult(False, f"Old data is still in {decided.folder} on {decided.host}.")
    world.look_again(AGAIN)  # so that the finding disappears
    return CheckResult(True, f"{decided.folder} on {decided.host} contains only etcd's own data.")
