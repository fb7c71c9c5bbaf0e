"""Says which backup may be lost with a replaced host, in the plan and in its questions."""

from collections.abc import Iterable
from dataclasses import dataclass, replace

from etcdtui.model.backups.locations import Location, LocationKind
from etcdtui.model.cluster.storage.backup_inventory import (
    describe_outdating_event,
    find_latest_verified_backup,
    list_own_backups,
)
from etcdtui.model.cluster.storage.unlisted_locations import find_unlisted_locations
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.backup.needed_copies import find_needed_copies
from etcdtui.procedures.engine.effects import Effect
from etcdtui.procedures.engine.procedure import Gate, Step, StepContext
from etcdtui.procedures.replace.decision import ReplaceDecision, Replacement
from etcdtui.procedures.states import GateKind
from etcdtui.text import join_with_and, sanitize

_DISCARDS_HOST = Effect.DELETES_MACHINE | Effect.CHANGES_OLD_SERVER


@dataclass(frozen=True, slots=True)
class BackupRisk:
    """``clause`` follows the label "Backup". With ``requires_backup``, a new one cannot be declined."""

    clause: str
    requires_backup: bool = True
    is_listed: bool = True  # the backup is known to exist


def list_backup_risks(view: ClusterView, *hosts: str) -> list[BackupRisk]:
    """Return what is lost with these hosts, or may be. It may block, as ``find_needed_copies`` does."""
    # A host may be matched to its node after the planning.
    locations = [Location(LocationKind.HOST, view.resolve_host_name(host)) for host in hosts]
    copies = [copy for backup in view.known_backups for copy in backup.copies if copy.location in locations]
    if needed := [entry for entry in find_needed_copies(view, copies) if not entry.run]:
        newest = needed[0]
        labels = (entry.copy.location.label for entry in needed if entry.backup is newest.backup)
        names = join_with_and(list(dict.fromkeys(labels)))
        # The run's own forced backup must not change these words, or the user would be asked again.
        rivals = (backup for backup in list_own_backups(view) if backup is newest.backup or not backup.dirty)
        is_newest = newest.backup is next(rivals, None)
        subject = f"{'the newest' if is_newest else 'a needed one'}, {newest.backup.stamp},"
        if not newest.unread_locations:
            return [BackupRisk(f"{subject} is only on {names}")]
        others = join_with_and([sanitize(location.label) for location in newest.unread_locations])
        return [BackupRisk(f"{subject} is on {names}; not checked: {others}")]
    newest_copy = find_latest_verified_backup(view, off_cluster=True, allow_forced=True)
    if newest_copy and not describe_outdating_event(view, newest_copy):
        return []
    searched = [host.name for host in view.hosts if host.facts.value and host.facts.value.has_host_access]
    return [
        BackupRisk(
            f"{sanitize(location.name)} could not be searched, and may have the only one",
            requires_backup=location.name not in searched,
            is_listed=False,
        )
        for location in locations
        if location in find_unlisted_locations(view)
    ]


def accept_backup_risks(risks: Iterable[BackupRisk]) -> dict[str, bool]:
    """Return the ``accepts`` with which a question is asked again if it would name a new risk."""
    return {f"backup: {risk.clause}": True for risk in risks}


def list_discarded_hosts(members: Iterable[ReplaceDecision]) -> list[str]:
    """Leave out the hosts on which only etcd's data is renewed, because their backups stay."""
    return [member.host for member in members if member.gets_new_node or not member.stops_etcd]


def add_backup_risks(step: Step, replacement: Replacement) -> Step:
    """Make a question that gives up a host name the backup that goes with it."""
    hosts = [member.host for member in replacement.members if member.target in step.subjects]
    if not step.effects & _DISCARDS_HOST or (step.gate.kind is GateKind.NONE and not step.make_gate):
        return step

    def make_gate(context: StepContext) -> Gate:
        gate = step.make_gate(context) if step.make_gate else step.gate
        if gate.kind is GateKind.NONE:
            return gate
        risks = list_backup_risks(context.view(), *hosts)
        facts = (*gate.facts, *(("Backup", risk.clause) for risk in risks))
        accepts = {**gate.accepts, **accept_backup_risks(risks)} if gate.accepts else {}
        return replace(gate, facts=facts, accepts=accepts)

    return replace(step, make_gate=make_gate)
