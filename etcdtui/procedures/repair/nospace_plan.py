"""Plan against the alarm NOSPACE: backup, compaction, defragmentation, then disarm and test. Disarmed first,
the alarm would return with the next write.

No debug pod can be made under this alarm. A host that only the API reaches runs etcdctl in etcd's own pod,
and can neither take the backup nor be locked.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, ClassVar

from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.etcd.commands import alarm_disarm, compact, get_at, put
from etcdtui.etcd.commands import delete as delete_key
from etcdtui.model.advice.defragmentation import NOSPACE, defects, may_defragment
from etcdtui.model.advice.risks import describe_defect, list_disturbances
from etcdtui.model.cluster.backup_inventory import last_proven
from etcdtui.model.cluster.health import MemberHealth, judge
from etcdtui.model.cluster.reach import Reach
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.hints import ReadKey, name_page
from etcdtui.procedures.accept_steps import ask_to_accept, summarise
from etcdtui.procedures.backup import plan as backup
from etcdtui.procedures.backup.decision import BackupDecision
from etcdtui.procedures.engine.changes import Change
from etcdtui.procedures.engine.debug_pods import reached
from etcdtui.procedures.engine.procedure import (
    ClusterAccess,
    Gate,
    Goal,
    HostCommand,
    HostJob,
    Labelled,
    LocalWork,
    Procedure,
    Step,
)
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.repair import defragment_steps as defragment
from etcdtui.procedures.repair import nospace_checks as checks
from etcdtui.procedures.repair.backup_first import backup_first
from etcdtui.procedures.repair.nospace_gain import add_gain, build_measuring, predict_gain
from etcdtui.procedures.repair.refusals import refuse_everywhere
from etcdtui.procedures.replace.backup_steps import describe_reused_backup
from etcdtui.procedures.states import GateKind
from etcdtui.refusals import Refusal
from etcdtui.text import age, grouped, listed, size

if TYPE_CHECKING:
    from etcdtui.monitoring import Cluster

KIND = "nospace"
TEST_KEY = "etcdtui/test-write"
TOO_LITTLE = "This frees too little. First delete what is not needed, then plan it again."
NO_POD = "it needs SSH, because no debug pod can be made under this alarm"


@dataclass(frozen=True, slots=True)
class SpaceDecision:
    """The commands of a plan and their host; ``revision`` is the newest that every member has."""

    host: str
    directory: str
    revision: int
    compact: tuple[str, ...]
    compacted: tuple[str, ...]  # a read that is refused after the compaction
    disarm: tuple[str, ...]
    put: tuple[str, ...]
    delete: tuple[str, ...]
    defect: str = ""  # known defect of this etcd version that makes a defragmentation risk data
    locks: bool = True  # False: SSH reaches no host
    turns: tuple[defragment.Turn, ...] = ()
    backup: BackupDecision | None = None  # offered first
    gain: Labelled = ()  # as predicted, followed by what to delete if it is too little
    measures: bool = False  # planning had no time for it
    reused_backup: str = ""  # describes a fresh one that makes ``backup`` unnecessary


@dataclass(frozen=True, slots=True)
class NospaceRequest:
    """Clear the alarm NOSPACE."""

    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        return plan(context.view, context.cluster, procedure_id=context.new_id(KIND), now=context.now)


def plan(view: ClusterView, world: Cluster, *, procedure_id: str, now: float) -> Procedure:
    """Raises NotAllowed if the alarm is not raised, or a member is unhealthy."""
    refuse_everywhere(view, f"the alarm {NOSPACE} stays")
    health = judge(view)
    rows = [row for row in health.members if row.current and row.status]
    alarms = {alarm for row in rows if row.status for alarm in row.status.alarms}
    if NOSPACE not in alarms:
        raise NotAllowed(f"The alarm {NOSPACE} is not raised in {view.name}.", code=Refusal.NOTHING_TO_DO)
    if alarms != {NOSPACE}:
        raise NotAllowed(
            f"{listed(sorted(alarms))} are raised together, and etcd disarms all alarms at once.",
            f"Compare the members' data ({ReadKey.HASHES}), then clear the alarm CORRUPT first: "
            f"{name_page('replace')}",
            code=Refusal.ALARM,
        )
    voters = [row for row in health.members if not row.member.learner]
    verdict = may_defragment(view, voters[0].member.id, out_of_space=True, leads=True)
    if not verdict.allowed:
        raise NotAllowed(verdict.reason, code=verdict.code)
    try:
        decided = _decide(view, world, rows)
        turns = defragment.turns_of(view, world, [row.member.id for row in voters])
    except EtcdTuiError as exc:
        raise NotAllowed(f"No host can run etcdctl: {exc.message}", exc.hint, code=Refusal.NO_HOST) from exc
    decided = replace(decided, turns=turns, reused_backup=describe_reused_backup(view))
    reasons = [f"Revisions below {grouped(decided.revision)} go; every key keeps its present value."]
    try:
        decided = replace(decided, backup=_plan_backup(view, world, procedure_id, now).decided)
    except NotAllowed as exc:
        reasons += [f"No backup can be taken first: {exc.message}", _tell_last_backup(view)]
    predicted = predict_gain(world, view)
    decided = replace(decided, gain=predicted.gain, measures=predicted.postponed)
    reasons += [predicted.trouble] if predicted.trouble else []
    made = build(procedure_id, view.name, decided, tuple(reasons))
    if frozen := list_disturbances(view):  # no progress can be stored, so they wait for this repair
        return replace(made, summary=(*made.summary, ("Caution", frozen[0].sentence)))
    return made


def _find_ssh_hosts(view: ClusterView) -> tuple[HostView, ...]:
    return tuple(host for host in view.hosts if host.reach is Reach.SSH and host.name in reached(view))


def _plan_backup(view: ClusterView, world: ClusterAccess, procedure_id: str, now: float) -> Procedure:
    """Raises NotAllowed."""
    over_ssh = replace(view, hosts=_find_ssh_hosts(view))
    if not over_ssh.hosts:
        raise NotAllowed(f"{NO_POD}.", code=Refusal.NEEDS_SSH)
    return backup.plan(over_ssh, world.layout_of, world.backup_locations, procedure_id=procedure_id, now=now)


def _tell_last_backup(view: ClusterView) -> str:
    last = last_proven(view, off_cluster=True)
    if last is None or last.taken is None:
        return "No recent verified backup is known off the cluster."
    return f"The last verified backup off the cluster is {age(view.now - last.taken)} old."


def _decide(view: ClusterView, world: ClusterAccess, rows: list[MemberHealth]) -> SpaceDecision:
    host, access = world.etcdctl()
    layout = world.layout_of(host)
    urls = [row.endpoint.url for row in rows if row.endpoint]
    revision = min(row.status.revision for row in rows if row.status)
    return SpaceDecision(
        host=host,
        directory=layout.at(layout.jobs),
        revision=revision,
        compact=compact(access, revision, urls),
        compacted=get_at(access, revision - 1, urls),
        disarm=alarm_disarm(access, urls),
        put=put(access, TEST_KEY, "written after the alarm NOSPACE", urls),
        delete=delete_key(access, TEST_KEY, urls),
        defect=" ".join(defects(judge(view))),
        locks=bool(_find_ssh_hosts(view)),
    )


def build(
    procedure_id: str, cluster: str, decided: SpaceDecision, reasons: tuple[str, ...] = ()
) -> Procedure:
    turns = decided.turns
    lacking = _list_lacking(decided)
    risks = (describe_defect(cluster, decided.defect),) if decided.defect else ()
    largest = max((turn.file for turn in turns), default=0)
    steps = (
        *((build_measuring(largest),) if decided.measures else ()),
        *backup_first(procedure_id, cluster, decided.backup),
        *_compact(decided, turns, lacking),
        *(replace(ask_to_accept(risk), key="risk") for risk in risks),  # its key in released records
        *defragment.steps(turns, out_of_space=True),
        _disarm(decided),
        _write(decided),
        defragment.summary_step(turns),
    )
    summary = (
        *decided.gain,
        ("Alarm", f"{NOSPACE}: nothing can be written"),
        ("Database", f"{size(largest)} on {listed([turn.name for turn in turns])}"),
        *(lacking or (("Backup", decided.reused_backup or "taken first"),)),
        *summarise(risks),
    )
    title = f"End the alarm {NOSPACE} in {cluster}"
    return Procedure(
        KIND,
        procedure_id,
        cluster,
        title,
        decided,
        steps,
        reasons,
        summary,
        lockless=not decided.locks,
        warning=TOO_LITTLE if len(decided.gain) > 1 else "",
        changed=lambda _, history: defragment.tell_progress(turns, history),
    )


def _list_lacking(decided: SpaceDecision) -> Labelled:
    """The safeguards that this run does without."""
    if not decided.locks:
        return (
            ("Backup", f"none: {NO_POD}"),
            ("Lock", "none is taken or seen: make sure that no other operator is at work"),
        )
    return () if decided.backup else (("Backup", "none can be taken now"),)


def _compact(
    decided: SpaceDecision, turns: tuple[defragment.Turn, ...], lacking: Labelled
) -> tuple[Step, ...]:
    revision = grouped(decided.revision)
    gate = Gate(
        GateKind.CONFIRM,
        prompt=f"Compact to revision {revision}?",
        facts=(
            ("Keys", "keep their present values"),
            ("Older values", "cannot be read any more"),
            *lacking,
        ),
        command=f"etcdctl compaction --physical {decided.revision}",
        action="Compact",
    )
    job = Step(
        key="compact",
        title="Compact old revisions",
        why="Kubernetes compacts every five minutes, by a write that the alarm refuses. This is the newest "
        "revision that every member has: watches that are up to date notice nothing.",
        action=HostJob(
            decided.compact,
            directory=decided.directory,
            explain=checks.explain(decided.host, "Whether it was compacted is not known"),
        ),
        host=decided.host,
        gate=replace(gate, facts=(*decided.gain, *gate.facts)),
        ask=add_gain(gate, decided.gain) if decided.measures else None,
        prechecks=(
            defragment.may_begin([turn.member for turn in turns], out_of_space=True, leads=True),
            checks.only_nospace,
        ),
        already_done=checks.compacted(decided.host, decided.compacted, decided.revision),
        verify=Goal(checks.Settled(decided.revision), 600.0),
        cancel="etcdctl is ended; etcd finishes the compaction all the same. No key is lost.",
        skippable=False,
        estimate=30.0,
        changes=(Change(f"keys keep no values of before revision {revision}"),),
    )
    # A compaction that is found done, as after a lost connection, may still be freeing pages.
    wait = Step(
        key="compacted",
        title="Wait until the pages are free",
        why="A defragmentation returns only the pages that are free by then.",
        verify=job.verify,
        skippable=False,
        added_later=True,
    )
    return defragment.adapt_to_pod(job), wait


def _disarm(decided: SpaceDecision) -> Step:
    return Step(
        key="disarm",
        title=f"Disarm the alarm {NOSPACE}",
        why="Every member has room below its quota, as just read. From here on the cluster takes writes.",
        action=HostCommand(
            decided.disarm, explain=checks.explain(decided.host, "The alarm was not disarmed")
        ),
        host=decided.host,
        ask=checks.ask_if_tight,
        prechecks=(checks.only_nospace, checks.below_quota),
        already_done=checks.no_alarm,
        verify=Goal(checks.no_alarm),
        cancel="Stops. The alarm stays, and nothing can be written.",
        skippable=False,
        changes=(Change("the alarm was disarmed"),),
    )


def _write(decided: SpaceDecision) -> Step:
    return Step(
        key="write",
        title="Write and delete a test key",
        why=f"Only a write proves that writes go through. The key {TEST_KEY} is none of Kubernetes'.",
        action=LocalWork(
            checks.write_and_delete(decided.host, decided.put, decided.delete), argv=decided.put
        ),
        host=decided.host,
        cancel=f"Stops. The key {TEST_KEY} may stay; it disturbs nobody.",
        skippable=False,
        changes=(),
    )
