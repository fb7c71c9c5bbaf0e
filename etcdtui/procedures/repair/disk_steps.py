"""Frees a full disk: deletes etcdtui's superseded data, and lists other large directories."""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from dataclasses import replace

from etcdtui.model.cluster.disk_room import room_of
from etcdtui.model.cluster.health import judge
from etcdtui.model.cluster.probe import Probe
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.diagnosis.report import examine
from etcdtui.openshift.host.disk_usage import DiskUsage, Usage, parse_usage, remove, usage_script
from etcdtui.procedures.engine.changes import Change
from etcdtui.procedures.engine.deferred import deferred, precheck
from etcdtui.procedures.engine.procedure import (
    ClusterAccess,
    Gate,
    Goal,
    HostCommand,
    Labelled,
    ManualTask,
    Step,
    StepContext,
)
from etcdtui.procedures.host_query import look
from etcdtui.procedures.repair import member_checks as checks
from etcdtui.procedures.repair.member_decision import RepairDecision
from etcdtui.procedures.states import GateKind
from etcdtui.refusals import Refusal
from etcdtui.text import clean, counted, size

ASK = 40.0  # seconds
SHOWN = 5
REMIND = 600.0  # seconds between reminders while a step waits


def decide(world: ClusterAccess, probe: Probe, decided: RepairDecision) -> RepairDecision:
    """Add what can be deleted, and the other large directories, to the decision.

    Raises Unreachable and its subclasses.
    """
    lines = look(world, decided.host, usage_script(decided.layout), timeout=ASK)
    usage = parse_usage(lines) if lines is not None else DiskUsage()
    ours = superseded(world.view(), decided.host, usage.old)
    rest = [one for one in usage.folders if not any(_within(mine, one) for mine in ours)]
    argv = remove(decided.layout, tuple(one.path for one in ours)) if ours else ()
    return replace(decided, argv=argv, ours=ours, largest=tuple(rest[:SHOWN]))


def _within(one: Usage, folder: Usage) -> bool:
    return one.path == folder.path or folder.path.startswith(f"{one.path}/")


def superseded(view: ClusterView, host: str, old: Sequence[Usage]) -> tuple[Usage, ...]:
    """Return the data on the host that is safe to delete, largest first.

    That is the data of replaced members, if the cluster has quorum without them, and backups that have a
    verified copy off the cluster.
    """
    found = list(old) if judge(view).quorum.present else []
    for backup in view.known_backups:
        if backup.off_cluster:
            copies = [copy for copy in backup.copies if copy.place.is_host and copy.set.host == host]
            found += [Usage(f"{f.directory}/{f.name}", f.size) for copy in copies for f in copy.set.files]
    return tuple(sorted(found, key=lambda one: -one.size))


def steps(decided: RepairDecision) -> tuple[Step, ...]:
    if decided.ours:
        return _remove(decided, decided.ours), _room(decided, decided.largest)
    return (_room(decided, decided.largest),)


def _labelled_usages(usages: Sequence[Usage]) -> Labelled:
    shown = tuple((size(one.size), clean(one.path)) for one in usages[:SHOWN])
    more = len(usages) - SHOWN
    return (*shown, ("", f"and {counted(more, 'more')}")) if more > 0 else shown


def _remove(decided: RepairDecision, ours: Sequence[Usage]) -> Step:
    total = size(sum(one.size for one in ours))
    return Step(
        key="remove",
        title=f"Delete {total} of superseded data",
        why="Deletes the data of members that have since been replaced, and backups that have a verified "
        "copy off the cluster. This cannot be undone.",
        action=HostCommand(decided.argv),
        host=decided.host,
        gate=Gate(
            GateKind.CONFIRM,
            prompt=f"Delete {total} on {decided.host}?",
            facts=_labelled_usages(ours),
            command=shlex.join(decided.argv),
            action="Delete",
        ),
        needs_screen=True,
        prechecks=(checks.still(decided), _still_superseded(decided, ours)),
        already_done=_has_room(decided),
        cancel="The run stops. Files that were already deleted are gone; the rest are kept.",
        changes=(Change("superseded data was deleted", host=decided.host),),
    )


@precheck(Refusal.STATE_CHANGED)
def _still_superseded(world: StepContext, decided: RepairDecision, ours: Sequence[Usage]) -> CheckResult:
    """Check that the data is still safe to delete: every copy off the cluster must still exist."""
    replaced = f"{decided.layout.at(decided.layout.data)}-replaced-"
    old = [one for one in ours if one.path.startswith(replaced)]
    allowed = {one.path for one in superseded(world.look_at_places(ASK), decided.host, old)}
    lost = [one.path for one in ours if one.path not in allowed]
    if lost:
        return CheckResult(
            False,
            f"{clean(lost[0])} is needed after all: its off-cluster copy was not found. Make a new plan.",
            code=Refusal.NO_BACKUP,
        )
    return CheckResult(True, "All of it is superseded.")


def _room(decided: RepairDecision, largest: Sequence[Usage]) -> Step:
    named = ", ".join(f"{clean(one.path)} {size(one.size)}" for one in largest) or "see: sudo du -xh /var"
    return Step(
        key="room",
        title=f"Free space on {decided.host}",
        why=f"Largest directories: {named}. Delete what you can, but leave {decided.layout.data}/member "
        "alone. The run continues as soon as there is enough space.",
        action=ManualTask(),
        host=decided.host,
        already_done=_has_room(decided),
        verify=Goal(_has_room(decided), REMIND),
        cancel="The run stops waiting. Nothing on the disk is changed.",
    )


@deferred
def _has_room(world: StepContext, decided: RepairDecision) -> CheckResult:
    probe = world.examine(decided.member, lambda seen: None)
    disk = probe.own.disk if probe.own else None
    if disk is None:
        return CheckResult(False, f"The disk of {decided.host} could not be read.")
    view = world.view()
    row = judge(view).member(decided.member)
    room = room_of(view, row.host, disk) if row is not None and row.host is not None else None
    # etcd's log may report a full disk before df does, for example with a filesystem quota.
    full = disk.full or examine(view, decided.member, probe).cause is Cause.DISK_FULL
    if full or (decided.cause is Cause.DISK_FILLS and room is not None and room.short):
        return CheckResult(False, f"{size(disk.free)} of {size(disk.total)} is free on {clean(disk.path)}.")
    return CheckResult(True, f"{size(disk.free)} is free on {decided.host}.")
