"""Plans a quorum restore, in which one member continues alone with its own data, without a backup.

It uses the host's own quorum-restore.sh, which was added in OpenShift 4.18.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import ClassVar

from etcdtui.errors import NotAllowed
from etcdtui.model.advice.restore import advise
from etcdtui.model.advice.risks import Acceptance
from etcdtui.model.advice.surviving_data import Survivor, best, rank
from etcdtui.model.cluster.health import Level, judge
from etcdtui.model.revision_bump import in_revisions
from etcdtui.model.write_keys import WriteKey
from etcdtui.openshift.restore_scripts import restores_quorum
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.engine.run_ids import dated
from etcdtui.procedures.move_aside import data_leaves
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.restore import choose
from etcdtui.procedures.restore.choose import Candidate
from etcdtui.procedures.restore.decision import QUORUM, QuorumDecision
from etcdtui.procedures.restore.earlier_runs import refuse_second
from etcdtui.procedures.restore.plan import (
    LayoutOf,
    make_warning,
    master_of,
    refuse_restoring,
    refuse_unlisted,
    refuse_unnamed,
)
from etcdtui.procedures.restore.step_order import quorum_steps, restoring
from etcdtui.procedures.restore.survey import Survey
from etcdtui.refusals import Refusal
from etcdtui.text import grouped, listed

KIND = QUORUM
BEFORE = "A quorum restore needs OpenShift 4.18 or later."


@dataclass(frozen=True, slots=True)
class QuorumRequest:
    """A request to restore from the surviving data on ``host`` (default: the newest), without a backup."""

    looked: Survey
    host: str | None = None
    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        """Plan the restore. Raises NotAllowed, for example if there is quorum or no quorum-restore.sh."""
        refuse_second(context.runs())
        return plan(
            self.looked,
            context.cluster.layout_of,
            procedure_id=context.new_id(KIND),
            stamp=dated(context.now),
            host=self.host,
        )


def plan(
    looked: Survey, layout_of: LayoutOf, *, procedure_id: str, stamp: str, host: str | None = None
) -> Procedure:
    """Plan the quorum restore on ``host``, by default on the one with the newest data. ``stamp`` is part of
    the names of moved files. Changes nothing. Raises NotAllowed."""
    view = looked.view
    refuse_restoring(view, looked.pacemaker)
    health = judge(view)
    if health.level is Level.UNKNOWN:
        raise NotAllowed(
            f"It is unknown whether {view.name} has quorum: {health.sentence} A quorum restore would "
            "break it.",
            "Restore access to the unreachable control plane nodes, or power them off.",
            code=Refusal.STALE_DATA,
        )
    if health.level is not Level.NO_QUORUM:
        raise NotAllowed(
            f"{view.name} has quorum, so a quorum restore would not help. {health.sentence}",
            f"Replace a failed member ({WriteKey.REPLACE}). Restore a backup only to undo a deletion.",
            code=Refusal.NOTHING_TO_DO,
        )
    first, reasons = _recovery(looked, host)
    survivor, host_report = first.survivor, first.report
    assert survivor is not None and survivor.position is not None
    refuse_unnamed(looked)
    refuse_unlisted(looked, first.host)
    lost, accept = _lost(looked, survivor)
    positions = [s.position.revision for s in looked.survivors if s.usable and s.position]
    decided = QuorumDecision(
        cluster=view.name,
        stamp=stamp,
        recovery=master_of(looked, first.host, layout_of),
        others=tuple(
            master_of(looked, h, layout_of, disables=True) for h in view.hosts if h.name != first.host.name
        ),
        waiting_pods=first.script.does.containers,
        moved_manifests=first.script.stopped,
        moved_data=first.script.kept,
        lost=lost,
        data_size=host_report.data_size or 0,
        highest_revision=max([e.status.value.revision for e in view.endpoints if e.status.value] + positions),
        accept=accept,
        api=view.api_configured,
        guard=len(view.hosts) > 1,
        etcd_only=True,
        revision=survivor.position.revision,
        beside=tuple(h.name for h in view.hosts if data_leaves(view, h.name)),
    )
    advice = advise(view, looked.survivors, view.known_backups, looked.quorum_hosts)
    warning = make_warning(looked, decided, advice)
    return replace(build(procedure_id, view.name, decided, reasons), warning=warning)


# -- decisions


def _recovery(looked: Survey, wanted: str | None) -> tuple[Candidate, tuple[str, ...]]:
    """Return the recovery host and the reasons for choosing it. Raises NotAllowed."""
    view = looked.view
    good: list[Candidate] = []
    bad: list[str] = []
    for host in choose.hosts_called(view, wanted):
        result = choose.assess(looked, host, (0, 0))
        if isinstance(result, Candidate):
            why = _unfit(result)
            if not why:
                good.append(result)
                continue
            result = why
        bad.append(f"{host.name}: {result}")
    if not good:
        raise NotAllowed(
            f"No host can run a quorum restore now. {'; '.join(bad)}.",
            f"{BEFORE} Start a stopped member to regain quorum, or restore a backup.",
            code=Refusal.NO_HOST,
        )
    newest = best(c.survivor for c in good if c.survivor)
    first = next(c for c in good if c.survivor is newest)
    assert newest is not None and newest.position is not None
    reason = (
        f"It runs on {first.host.name}, whose data is at revision {grouped(newest.position.revision)}.",
        *(f"Not possible on {one}." for one in bad),
    )
    return first, reason


def _unfit(candidate: Candidate) -> str:
    if candidate.script.does.stops_all or not restores_quorum(candidate.report):
        return "it lacks quorum-restore.sh or its pod manifest"
    if candidate.survivor is not None and candidate.survivor.cannot_start:
        return "etcd cannot start with its data"
    survivor = candidate.survivor
    if survivor is None or not survivor.usable:
        trouble = survivor.trouble.rstrip(".") if survivor else ""
        return f"it has no usable data from this cluster{': ' + trouble if trouble else ''}"
    return ""


def _lost(looked: Survey, survivor: Survivor) -> tuple[str, tuple[Acceptance, ...]]:
    """Describe the data that only other members have, or may have, and return the risks to accept."""
    losses: list[str] = []
    accept: list[Acceptance] = []
    newest = best(looked.survivors)
    assert survivor.position is not None
    if newest is not None and newest.position is not None:
        lost = newest.position.revision - survivor.position.revision
        if lost > 0:
            sentence = f"{newest.name} has {in_revisions(lost)} that {survivor.name} lacks."
            losses.append(f"{in_revisions(lost)} of {newest.name}")
            accept.append(
                Acceptance("newer", "Accept the loss of newer data", sentence, f"lose {lost} revisions")
            )
    unknown = [s.name for s in rank(looked.survivors) if s.position is None and not (s.foreign or s.absent)]
    if unknown:
        sentence = f"The data of {listed(unknown)} cannot be read, and may be newer."
        losses.append(f"what only {listed(unknown)} may have")
        accept.append(
            Acceptance(
                "unknown", "Accept the loss of unreadable data", sentence, f"go on without {listed(unknown)}"
            )
        )
    return " and ".join(losses) or f"nothing: {survivor.name} has the newest data", tuple(accept)


def build(
    procedure_id: str, cluster: str, decided: QuorumDecision, reasons: tuple[str, ...] = ()
) -> Procedure:
    recovery = decided.recovery.host
    title = f"Restore the quorum of {decided.named} on {recovery}"
    basis = ("Data", f"from {recovery}, revision {grouped(decided.revision)}")
    return restoring(KIND, procedure_id, decided, title, basis, quorum_steps(decided), reasons)
