"""Plans a restore from a backup, using the host's own cluster-restore.sh."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import ClassVar

from etcdtui.errors import NotAllowed
from etcdtui.model.advice.restore import Advice, advise, needs_ssh
from etcdtui.model.advice.surviving_data import best, counts_on
from etcdtui.model.backups.host_files import join
from etcdtui.model.cluster.topology import PACEMAKER, keeper
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.openshift import releases
from etcdtui.openshift.paths import Layout
from etcdtui.openshift.restore_scripts import HostReport, disabled
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.engine.run_ids import dated
from etcdtui.procedures.move_aside import data_leaves
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.restore import choose, revision_bump
from etcdtui.procedures.restore.acceptance import to_accept
from etcdtui.procedures.restore.decision import Master, RestoreDecision, RestoreTargets
from etcdtui.procedures.restore.earlier_runs import refuse_second
from etcdtui.procedures.restore.foreign_pods import warn_about_foreign_pods
from etcdtui.procedures.restore.step_order import restore_steps, restoring
from etcdtui.procedures.restore.steps.safety_backup import fresh_backup
from etcdtui.procedures.restore.survey import Survey, client_url_of, node_of
from etcdtui.refusals import Refusal
from etcdtui.text import grouped, listed

KIND = "restore"
LayoutOf = Callable[[str], Layout]


@dataclass(frozen=True, slots=True)
class RestoreRequest:
    """A request to restore the backup with the stamp ``backup`` on ``host``.

    The defaults are the newest verified backup and the best host.
    """

    looked: Survey
    backup: str | None = None
    host: str | None = None
    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        refuse_second(context.runs())
        return plan(
            self.looked,
            context.cluster.layout_of,
            procedure_id=context.new_id(KIND),
            stamp=dated(context.now),
            backup=self.backup,
            host=self.host,
            stores=[store.name for store in context.cluster.backup_locations.stores],
        )


def plan(
    looked: Survey,
    layout_of: LayoutOf,
    *,
    procedure_id: str,
    stamp: str,
    backup: str | None = None,
    host: str | None = None,
    stores: Sequence[str] = (),
) -> Procedure:
    """Plan the restore of the backup with the time stamp ``backup`` on ``host``.

    The defaults are the newest verified backup and the best host. ``stamp`` becomes part of the names of
    moved files. The backup taken at the end is uploaded to ``stores``. Changes nothing. Raises NotAllowed.
    """
    view = looked.view
    refuse_restoring(view, looked.pacemaker)
    chosen_backup = choose.backup_of(view, backup)
    # Refuse an unsuitable backup before hosts are considered; the copy to use depends on the host.
    choose.chosen(view, chosen_backup, "")
    first, reasons = choose.recovery_host(looked, chosen_backup, host)
    taken = choose.as_read(view, chosen_backup, choose.chosen(view, chosen_backup, first.host.name))
    lost, seen = choose.what_is_lost(chosen_backup, looked)
    version = view.openshift.version or taken.version
    refuse_unnamed(looked)
    refuse_unlisted(looked, first.host)
    alone = not first.script.does.stops_all
    etcd = revision_bump.etcd_version_of(
        view, chosen_backup.manifest.etcd_version if chosen_backup.manifest else ""
    )
    amount = revision_bump.amount(first.script.does.bump, first.report.raft_index)
    bump, raising = revision_bump.raising(
        first.script.does.bump, first.host.name, etcd, taken.revision + amount, seen
    )
    decided = RestoreDecision(
        cluster=view.name,
        stamp=stamp,
        recovery=master_of(looked, first.host, layout_of),
        others=tuple(
            master_of(looked, h, layout_of, disables=alone) for h in view.hosts if h.name != first.host.name
        ),
        backup=taken,
        waiting_pods=first.script.does.containers,
        moved_manifests=first.script.stopped,
        moved_data=first.script.kept,
        lost=lost,
        data_size=first.report.data_size or 0,
        highest_revision=seen,
        accept=to_accept(view, chosen_backup, taken, looked.survivors),
        api=view.api_configured,
        guard=len(view.hosts) > 1 and releases.recognise(version).guard is not False,
        etcd_only=alone,
        fresh=fresh_backup(looked),
        newest=_newest(first.host, layout_of(first.host.name)),
        stores=tuple(stores),
        bump=bump,
        raising=raising,
        ovn=releases.ovn(version, first.script.does.way) or "",
        counted=counts_on(chosen_backup, best(looked.survivors)),
        beside=tuple(h.name for h in view.hosts if data_leaves(view, h.name)),
    )
    advice = advise(view, looked.survivors, (chosen_backup,), looked.quorum_hosts)
    warning = make_warning(looked, decided, advice)
    return replace(build(procedure_id, view.name, decided, (*reasons, raising)), warning=warning)


def make_warning(survey: Survey, decision: RestoreTargets, advice: Advice) -> str:
    """Return the reasons against a restore. Unrelated pods come first, because only the plan shows them."""
    return f"{warn_about_foreign_pods(survey, decision)} {not_needed(advice)}".strip()


def not_needed(advice: Advice) -> str:
    """Return why a restore is not recommended and what to do instead, or "" if it is needed."""
    if advice.recommends_restore:
        return ""
    return " ".join((advice.reason, *(f"{way.title}." for way in advice.ways[:1])))


def refuse_kept(view: ClusterView, pacemaker: bool) -> None:
    """Raise NotAllowed if another controller manages etcd and would work against a restore."""
    other = PACEMAKER if pacemaker else keeper(view)
    if other is not None:
        raise NotAllowed(
            f"Cannot restore {view.name}: {other.why}.", other.hint, code=Refusal.MANAGED_ELSEWHERE
        )


def master_of(looked: Survey, host: HostView, layout_of: LayoutOf, *, disables: bool = False) -> Master:
    """Return the host as it is recorded in a plan.

    With ``use_disable_script``, etcd is stopped by the host's disable-etcd.sh, if it has one.
    """
    view = looked.view
    host_report = looked.reports.get(host.name, "")
    reached = host.link.problem is None and host.link.at is not None
    return Master(
        host.name,
        node_of(view, host),
        layout_of(host.name),
        client_url_of(view, host),
        reached,
        disabled(host_report) if disables and isinstance(host_report, HostReport) else "",
    )


def _newest(host: HostView, layout: Layout) -> str:
    files = host.facts.value.backups if host.facts.value else ()
    folder = layout.at(layout.backups)
    return max((s.stamp for s in join(f for f in files if f.directory == folder)), default="")


def refuse_restoring(view: ClusterView, pacemaker: bool) -> None:
    """Raise NotAllowed if no restore of any kind can be planned."""
    refuse_kept(view, pacemaker)
    said = needs_ssh(view)
    if said:  # a host would become unreachable once its API server stops
        raise NotAllowed(
            said,
            "Make “ssh core@HOST” work for every control plane host, or plan the restore on a machine where "
            "it does. You can copy a local backup there, since it is just two files.",
            code=Refusal.NEEDS_SSH,
        )


def refuse_unnamed(looked: Survey) -> None:
    """Raise NotAllowed if the host of any member is unknown."""
    unnamed = [s.name for s in looked.survivors if not s.host]
    if unnamed:
        raise NotAllowed(
            f"The host of {listed(unnamed)} is unknown, so any etcd running there could not be stopped.",
            "List every control plane host in clusters.toml, including those that are gone.",
            code=Refusal.NO_HOST,
        )


def refuse_unlisted(looked: Survey, host: HostView) -> None:
    """Raise NotAllowed if the client URL of the recovery host's etcd is unknown."""
    if not client_url_of(looked.view, host):
        raise NotAllowed(
            f"The client URL of etcd on {host.name} is unknown, because it is in no member list.",
            f"In clusters.toml, give {host.name} the name or address of its member, or choose another host.",
            code=Refusal.NO_HOST,
        )


def build(
    procedure_id: str, cluster: str, decided: RestoreDecision, reasons: tuple[str, ...] = ()
) -> Procedure:
    recovery, backup = decided.recovery.host, decided.backup
    title = f"Restore {decided.named} from the backup of {backup.when} on {recovery}"
    basis = ("Backup", f"{backup.when}, verified, revision {grouped(backup.revision)}")
    steps = restore_steps(procedure_id, decided)
    return restoring(KIND, procedure_id, decided, title, basis, steps, reasons)
