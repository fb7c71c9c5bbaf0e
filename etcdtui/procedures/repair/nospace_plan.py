"""Plans the repair of the NOSPACE alarm: back up, compact, defragment, then disarm the alarm and test a
write.

If the alarm were disarmed first, it would return with the next write.

Debug pods cannot be created while this alarm is raised. A host that is reachable only through the API runs
etcdctl in the etcd pod, and can neither take the backup nor be locked.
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
TOO_LITTLE = "This will not free enough space. Delete what you do not need, then plan again."
NO_POD = "it needs SSH, because this alarm prevents creating a debug pod"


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
    locks: bool = True  # False if no host is reachable over SSH
    turns: tuple[defragment.Turn, ...] = ()
    backup: BackupDecision | None = None  # offered first
    gain: Labelled = ()  # the prediction, followed by what to delete if it is too little
    measures: bool = False  # a step measures the gain, because planning ran out of time
    reused_backup: str = ""  # describes a recent backup that makes ``backup`` unnecessary


@dataclass(frozen=True, slots=True)
class NospaceRequest:
    """A request to clear the NOSPACE alarm."""

    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        return plan(context.view, context.cluster, procedure_id=context.new_id(KIND), now=context.now)


def plan(view: ClusterView, world: Cluster, *, procedure_id: str, now: float) -> Procedure:
    """Plan to clear the NOSPACE alarm. Raises NotAllowed if it is not raised, or if a member is unhealthy."""
    refuse_everywhere(view, f"the {NOSPACE} alarm cannot be cleared")
    health = judge(view)
    rows = [row for row in health.members if row.current and row.status]
    alarms = {alarm for row in rows if row.status for alarm in row.status.alarms}
    if NOSPACE not in alarms:
        raise NotAllowed(f"The {NOSPACE} alarm is not raised in {view.name}.", code=Refusal.NOTHING_TO_DO)
    if alarms != {NOSPACE}:
        raise NotAllowed(
            f"{listed(sorted(alarms))} are raised together, and etcd disarms all alarms at once.",
            f"Compare the members' data ({ReadKey.HASHES}), then clear the CORRUPT alarm first: "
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
    reasons = [
        f"Revisions below {grouped(decided.revision)} are discarded. Every key keeps its current value."
    ]
    try:
        decided = replace(decided, backup=_plan_backup(view, world, procedure_id, now).decided)
    except NotAllowed as exc:
        reasons += [f"No backup can be taken first: {exc.message}", _tell_last_backup(view)]
    predicted = predict_gain(world, view)
    decided = replace(decided, gain=predicted.gain, measures=predicted.postponed)
    if predicted.trouble:
        reasons.append(predicted.trouble)
    made = build(procedure_id, view.name, decided, tuple(reasons))
    # These operations cannot store their progress, so they are waiting for this repair.
    if frozen := list_disturbances(view):
        return replace(made, summary=(*made.summary, ("Caution", frozen[0].sentence)))
    return made


def _find_ssh_hosts(view: ClusterView) -> tuple[HostView, ...]:
    return tuple(host for host in view.hosts if host.reach is Reach.SSH and host.name in reached(view))


def _plan_backup(view: ClusterView, world: ClusterAccess, procedure_id: str, now: float) -> Procedure:
    """Plan a backup on the hosts that are reachable over SSH. Raises NotAllowed."""
    over_ssh = replace(view, hosts=_find_ssh_hosts(view))
    if not over_ssh.hosts:
        raise NotAllowed(f"{NO_POD}.", code=Refusal.NEEDS_SSH)
    return backup.plan(over_ssh, world.layout_of, world.backup_locations, procedure_id=procedure_id, now=now)


def _tell_last_backup(view: ClusterView) -> str:
    last = last_proven(view, off_cluster=True)
    if last is None or last.taken is None:
        return "There is no known recent, verified backup off the cluster."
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
        # Released versions recorded this step under the key "risk".
        *(replace(ask_to_accept(risk), key="risk") for risk in risks),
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
    title = f"Clear the {NOSPACE} alarm on {cluster}"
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
    """Return a summary row for each safeguard that this run has to do without."""
    if not decided.locks:
        return (
            ("Backup", f"none: {NO_POD}"),
            ("Lock", "none: make sure that nobody else is working on the cluster"),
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
            ("Keys", "keep their current values"),
            ("Older values", "can no longer be read"),
            *lacking,
        ),
        command=f"etcdctl compaction --physical {decided.revision}",
        action="Compact",
    )
    job = Step(
        key="compact",
        title="Compact old revisions",
        why="Kubernetes compacts every five minutes, but that needs a write, which the alarm blocks. This is "
        "the newest revision that every member has, so up-to-date watches are not affected.",
        action=HostJob(
            decided.compact,
            directory=decided.directory,
            explain=checks.explain(decided.host, "It is unknown whether the compaction ran"),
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
        cancel="etcdctl is stopped, but etcd still finishes the compaction. No key is lost.",
        skippable=False,
        estimate=30.0,
        changes=(Change(f"values older than revision {revision} were discarded"),),
    )
    # A compaction that appears to be done, for example after a lost connection, may still be freeing pages.
    wait = Step(
        key="compacted",
        title="Wait until the pages are free",
        why="Defragmenting reclaims only the pages that are already free.",
        verify=job.verify,
        skippable=False,
        added_later=True,
    )
    return defragment.adapt_to_pod(job), wait


def _disarm(decided: SpaceDecision) -> Step:
    return Step(
        key="disarm",
        title=f"Disarm the {NOSPACE} alarm",
        why="Every member was just found to be below its quota. After this, the cluster accepts writes.",
        action=HostCommand(
            decided.disarm, explain=checks.explain(decided.host, "The alarm was not disarmed")
        ),
        host=decided.host,
        ask=checks.ask_if_tight,
        prechecks=(checks.only_nospace, checks.below_quota),
        already_done=checks.no_alarm,
        verify=Goal(checks.no_alarm),
        cancel="The run stops. The alarm stays raised, and nothing can be written.",
        skippable=False,
        changes=(Change("the alarm was disarmed"),),
    )


def _write(decided: SpaceDecision) -> Step:
    return Step(
        key="write",
        title="Write and delete a test key",
        why=f"Only a write shows that writes succeed. Kubernetes does not use the key {TEST_KEY}.",
        action=LocalWork(
            checks.write_and_delete(decided.host, decided.put, decided.delete), argv=decided.put
        ),
        host=decided.host,
        cancel=f"The run stops. The key {TEST_KEY} may be left behind, which is harmless.",
        skippable=False,
        changes=(),
    )
