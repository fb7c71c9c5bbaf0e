"""Plans the repair of the NOSPACE alarm: back up, compact, defragment, then disarm the alarm and test a
write.

If the alarm were disarmed first, it would return with the next write. Members that are down are left out,
because their replacement needs writes. A member with ample space is not defragmented. If all have it, only
the alarm and the test write remain.

Debug pods cannot be created while this alarm is raised. A host that is reachable only through the API runs
etcdctl in the etcd pod, and can neither take the backup nor be locked.

A rollout or an update causes only a warning, because it cannot finish while etcd is rejecting writes.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, ClassVar

from etcdtui.advice_text import Advice
from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.etcd.commands import (
    make_alarm_disarm_command,
    make_compact_command,
    make_delete_command,
    make_get_at_revision_command,
    make_put_command,
)
from etcdtui.guidance.current_hints import format_help_command, format_key
from etcdtui.guidance.hints import ReadKey
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.health import MemberHealth
from etcdtui.model.cluster.operators.open_items import find_restore_pods
from etcdtui.model.cluster.storage.backup_inventory import find_latest_current_backup
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.obstacles.obstacle import Action, ObstacleKind
from etcdtui.model.planning.defragmentation import NOSPACE, check_defragmentation, describe_known_defects
from etcdtui.model.planning.outage import OUTAGE_LABEL, describe_outage
from etcdtui.model.planning.risks import (
    AcceptableRisk,
    list_risks,
    make_version_defect_risk,
)
from etcdtui.model.sources.unknown import get_seen
from etcdtui.procedures.accept_steps import make_accept_risk_step, summarise_risks
from etcdtui.procedures.backup import backup_plan
from etcdtui.procedures.backup.decision import BackupDecision
from etcdtui.procedures.backup.host_selection import is_rollout_known
from etcdtui.procedures.backup.recent_backup import make_optional_backup_conditions
from etcdtui.procedures.cluster_checks import check_members_listed
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.debug_pods import list_reachable_hosts
from etcdtui.procedures.engine.procedure import (
    ClusterAccess,
    Condition,
    Gate,
    Goal,
    HostCommand,
    HostJob,
    LabelledLines,
    LocalWork,
    Procedure,
    Step,
)
from etcdtui.procedures.obstacle_checks import (
    Intent,
    make_renewable_risk_condition,
    name_missing_probes,
    probe_members,
)
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.repair import defragment_steps, nospace_checks
from etcdtui.procedures.repair.backup_first import make_pre_repair_backup_steps
from etcdtui.procedures.repair.nospace_checks import TEST_KEY, TEST_VALUE
from etcdtui.procedures.repair.nospace_gain import (
    add_gain_to_gate,
    is_gain_too_small,
    make_measure_step,
    predict_gain,
)
from etcdtui.procedures.repair.refusals import refuse_if_externally_managed
from etcdtui.procedures.replace.steps.backup_steps import (
    describe_reused_backup,
    has_backup_from_offer,
)
from etcdtui.procedures.states import GateKind
from etcdtui.text import format_duration, format_number, format_size, join_with_and

if TYPE_CHECKING:
    from etcdtui.monitoring import Cluster

KIND = "nospace"
_INTENT = Intent(Action.CLEAR_NOSPACE)
INSUFFICIENT_GAIN_WARNING = "This will not free enough space. Delete what you do not need, then plan again."
NEEDS_SSH_REASON = "it needs SSH, because this alarm prevents creating a debug pod"
BACKUP_OFFER_SUMMARY = "offered first"  # in the summary of a plan
FORCED_OFFER_SUMMARY = f"{BACKUP_OFFER_SUMMARY}; forced, so it is marked as possibly dirty"
_NO_LOCK_ROW = ("Lock", "none: make sure that nobody else is working on the cluster")
COMPACTION_TIMEOUT = 600.0  # seconds for the members to finish freeing pages


@dataclass(frozen=True, slots=True)
class NospaceDecision:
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
    turns: tuple[defragment_steps.DefragmentTarget, ...] = ()
    backup: BackupDecision | None = None  # offered first
    gain: LabelledLines = ()  # the prediction, followed by what to delete or what is largest
    measures: bool = False  # a step measures the gain, because planning ran out of time
    reused_backup: str = ""  # describes a recent backup that makes ``backup`` unnecessary
    accept: tuple[AcceptableRisk, ...] = ()
    left_out: tuple[tuple[int, str], ...] = ()  # the ID and name of each detached member
    is_backup_waived: bool = False
    with_space: tuple[int, ...] = ()  # the IDs of the members in ``turns`` that need no defragmentation

    @property
    def due_turns(self) -> tuple[defragment_steps.DefragmentTarget, ...]:
        return tuple(target for target in self.turns if target.member not in self.with_space)

    @property
    def left_out_ids(self) -> frozenset[int]:
        return frozenset(member_id for member_id, _ in self.left_out)


@dataclass(frozen=True, slots=True)
class NospaceRequest:
    """A request to clear the NOSPACE alarm."""

    takes_backup: bool = True
    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        member_ids = [row.member.id for row in assess_cluster(context.view).health.members]
        return plan_nospace_repair(
            probe_members(context.cluster, member_ids, context.view),
            context.cluster,
            procedure_id=context.make_run_id(KIND),
            now=context.now,
            takes_backup=self.takes_backup,
        )


def plan_nospace_repair(
    view: ClusterView, cluster: Cluster, *, procedure_id: str, now: float, takes_backup: bool = True
) -> Procedure:
    """Plan to clear the NOSPACE alarm. Raises NotAllowed if it is not raised, or cannot be cleared now."""
    refuse_if_externally_managed(view, f"the {NOSPACE} alarm cannot be cleared")
    health = assess_cluster(view).health
    responding_members = [
        member_health for member_health in health.members if member_health.is_current and member_health.status
    ]
    alarms = {
        alarm
        for member_health in responding_members
        if member_health.status
        for alarm in member_health.status.alarms
    }
    if NOSPACE not in alarms:
        raise NotAllowed(f"The {NOSPACE} alarm is not raised in {view.name}.", code=Refusal.NOTHING_TO_DO)
    if alarms != {NOSPACE}:
        raise NotAllowed(
            f"{join_with_and(sorted(alarms))} are raised together, and etcd disarms all alarms at once.",
            Advice(
                f"Compare the members' data ({format_key(ReadKey.HASHES)}), then clear the CORRUPT alarm "
                "first:",
                format_help_command("replace"),
            ),
            code=Refusal.ALARM,
        )
    voters = [member_health for member_health in health.members if not member_health.member.learner]
    verdict = check_defragmentation(view, None, out_of_space=True)
    if not verdict.allowed:
        problems = assess_cluster(view).problems
        earlier_step = next((p.step for p in problems if p.cause is Cause.QUOTA and p.must_wait), None)
        raise NotAllowed(verdict.reason, code=verdict.code, next_step=earlier_step)
    try:
        decision = _decide_commands(view, cluster, [row for row in responding_members if row.is_voting])
        targets = defragment_steps.list_defragment_targets(
            view, cluster, [member_health.member.id for member_health in voters]
        )
    except EtcdTuiError as exc:
        raise NotAllowed(f"No host can run etcdctl: {exc.message}", exc.hint, code=Refusal.NO_HOST) from exc
    decision = replace(
        decision,
        turns=targets,
        left_out=tuple((row.member.id, row.member.label) for row in health.members if row.is_detached),
        with_space=tuple(row.member.id for row in responding_members if row.is_far_below_quota),
    )
    if not decision.due_turns:
        return build(procedure_id, view.name, decision)
    obstacles = _INTENT.list_obstacles(view)
    decision = replace(
        decision,
        reused_backup=describe_reused_backup(view),
        accept=list_risks(obstacles),
        is_backup_waived=not takes_backup,
    )
    reasons = [
        f"Revisions below {format_number(decision.revision)} are discarded. "
        "Every key keeps its current value."
    ]
    try:
        if takes_backup:
            decision = replace(
                decision, backup=_plan_backup(view, cluster, procedure_id, now).get_decision(BackupDecision)
            )
    except NotAllowed as exc:
        reasons += [f"No backup can be taken first: {exc.message}", _describe_last_backup(view)]
    prediction = predict_gain(cluster, view, cluster.runtime.monotonic)
    decision = replace(decision, gain=prediction.gain, measures=prediction.postponed)
    if prediction.error:
        reasons.append(prediction.error)
    procedure = name_missing_probes(build(procedure_id, view.name, decision, tuple(reasons)), obstacles)
    if caution := next((o.sentence for o in obstacles if o.kind is ObstacleKind.WARNING), ""):
        return replace(procedure, summary=(*procedure.summary, ("Caution", caution)))
    return procedure


def _find_ssh_hosts(view: ClusterView) -> tuple[HostView, ...]:
    return tuple(
        host
        for host in view.hosts
        if host.access_method is AccessMethod.SSH and host.name in list_reachable_hosts(view)
    )


def _plan_backup(view: ClusterView, cluster: ClusterAccess, procedure_id: str, now: float) -> Procedure:
    """Plan a backup on the hosts that are reachable over SSH. Raises NotAllowed."""
    over_ssh = replace(view, hosts=_find_ssh_hosts(view))
    if not over_ssh.hosts:
        raise NotAllowed(f"{NEEDS_SSH_REASON}.", code=Refusal.NEEDS_SSH)
    # The API, a rollout and a restore may all be waiting for this repair, so the backup cannot wait for them.
    is_changing = bool(get_seen(view.platform.progressing_operators, ()) or find_restore_pods(view))
    return backup_plan.plan_backup(
        over_ssh,
        cluster.get_layout,
        cluster.backup_locations,
        procedure_id=procedure_id,
        now=now,
        force=is_changing or not is_rollout_known(view),
    )


def _describe_last_backup(view: ClusterView) -> str:
    last = find_latest_current_backup(view, off_cluster=True)
    if last is None or last.taken_at is None:
        return "There is no known recent, verified backup off the cluster."
    return f"The last verified backup off the cluster is {format_duration(view.now - last.taken_at)} old."


def _decide_commands(
    view: ClusterView, cluster: ClusterAccess, members: list[MemberHealth]
) -> NospaceDecision:
    """Return a decision with the etcdctl commands of the repair, and the host that runs them."""
    host, access = cluster.find_etcdctl()
    layout = cluster.get_layout(host)
    urls = [member_health.endpoint.url for member_health in members if member_health.endpoint]
    revision = min(member_health.status.revision for member_health in members if member_health.status)
    return NospaceDecision(
        host=host,
        directory=layout.resolve(layout.jobs),
        revision=revision,
        compact=make_compact_command(access, revision, urls),
        compacted=make_get_at_revision_command(access, revision - 1, urls),
        disarm=make_alarm_disarm_command(access, urls),
        put=make_put_command(access, TEST_KEY, TEST_VALUE, urls),
        delete=make_delete_command(access, TEST_KEY, urls),
        defect=" ".join(describe_known_defects(assess_cluster(view).health, view.hints)),
        locks=bool(_find_ssh_hosts(view)),
    )


def build(
    procedure_id: str, cluster: str, decision: NospaceDecision, reasons: tuple[str, ...] = ()
) -> Procedure:
    if decision.with_space and not decision.due_turns:
        return _build_disarming(procedure_id, cluster, decision)
    targets = decision.due_turns
    missing_safeguards = _list_missing_safeguards(decision)
    risks = (make_version_defect_risk(cluster, decision.defect),) if decision.defect else ()
    largest_database_bytes = max((target.file for target in targets), default=0)
    measure_steps = (make_measure_step(largest_database_bytes),) if decision.measures else ()
    steps = (
        *measure_steps,
        *map(make_accept_risk_step, decision.accept),
        *make_pre_repair_backup_steps(procedure_id, cluster, decision.backup),
        *_make_compaction_steps(decision, targets, missing_safeguards),
        *(replace(make_accept_risk_step(risk), key="risk") for risk in risks),
        *defragment_steps.make_defragment_steps(targets, out_of_space=True),
        _make_disarm_step(decision),
        _make_test_write_step(decision),
        defragment_steps.make_final_check_step(targets, decision.left_out_ids),
    )
    offer = FORCED_OFFER_SUMMARY if decision.backup and decision.backup.forced else BACKUP_OFFER_SUMMARY
    safeguard_rows = missing_safeguards or (("Backup", decision.reused_backup or offer),)
    summary = (
        *decision.gain,
        *_summarise_left_out(decision),
        *_summarise_state(decision),
        *safeguard_rows,
        *summarise_risks((*decision.accept, *risks)),
    )
    return Procedure(
        KIND,
        procedure_id,
        cluster,
        _format_title(cluster),
        decision,
        steps,
        reasons,
        summary,
        outage=defragment_steps.estimate_outage(decision.due_turns),
        conditions=_make_conditions(decision, steps),
        lockless=not decision.locks,
        warning=INSUFFICIENT_GAIN_WARNING if is_gain_too_small(decision.gain) else "",
        describe_changes=lambda _, history: defragment_steps.describe_progress(targets, history),
    )


def _build_disarming(procedure_id: str, cluster: str, decision: NospaceDecision) -> Procedure:
    """No data is rewritten and no member pauses, so this needs no backup and has no risk to accept."""
    steps = (
        _make_disarm_step(decision),
        _make_test_write_step(decision),
        defragment_steps.make_final_check_step(decision.turns, decision.left_out_ids),
    )
    check_members = check_members_listed({target.member: target.name for target in decision.turns})
    return Procedure(
        KIND,
        procedure_id,
        cluster,
        _format_title(cluster),
        decision,
        steps,
        summary=(
            *_summarise_left_out(decision),
            *_summarise_state(decision),
            *(() if decision.locks else (_NO_LOCK_ROW,)),
        ),
        conditions=(
            Condition("same members", check_members, frozenset({"disarm", "write"})),
            Condition("only NOSPACE", nospace_checks.check_only_nospace_raised, frozenset({"disarm"})),
        ),
        lockless=not decision.locks,
    )


def _format_title(cluster: str) -> str:
    return f"Clear the {NOSPACE} alarm on {cluster}"


def _summarise_state(decision: NospaceDecision) -> LabelledLines:
    rows = (
        ("Alarm", f"{NOSPACE}: nothing can be written"),
        ("Database", ", ".join(f"{format_size(target.file)} on {target.name}" for target in decision.turns)),
    )
    names = join_with_and([target.name for target in decision.turns if target.member in decision.with_space])
    return (*rows, ("Not needed", f"defragmenting {names}, where space is ample")) if names else rows


def _make_conditions(decision: NospaceDecision, steps: tuple[Step, ...]) -> tuple[Condition, ...]:
    rewriting_keys = frozenset({"compact", *(target.key for target in decision.due_turns)})
    return (
        *make_optional_backup_conditions(rewriting_keys, has_backup_from_offer, allow_forced=True),
        make_renewable_risk_condition(
            _INTENT, decision.accept, frozenset(target.key for target in decision.due_turns)
        ),
        *defragment_steps.make_member_conditions(
            decision.due_turns, steps, "compact", out_of_space=True, left_out=decision.left_out_ids
        ),
        # In between, another alarm makes a member unhealthy, and a defragmentation is useful without any.
        Condition("only NOSPACE", nospace_checks.check_only_nospace_raised, frozenset({"compact", "disarm"})),
    )


def _summarise_left_out(decision: NospaceDecision) -> LabelledLines:
    if not decision.left_out:
        return ()
    names = join_with_and([name for _, name in decision.left_out])
    return (("Left out", f"{names}; the alarm may return with its old database"),)


def _list_missing_safeguards(decision: NospaceDecision) -> LabelledLines:
    """Return a summary row for each safeguard that this run has to do without."""
    if not decision.locks:
        return (
            ("Backup", f"none: {NEEDS_SSH_REASON}"),
            _NO_LOCK_ROW,
        )
    if decision.is_backup_waived:
        return (("Backup", "none, as you asked"),)
    return () if decision.backup else (("Backup", "none can be taken now"),)


def _make_compaction_steps(
    decision: NospaceDecision,
    targets: tuple[defragment_steps.DefragmentTarget, ...],
    missing_safeguards: LabelledLines,
) -> tuple[Step, ...]:
    """Return the step that compacts, and the step that waits until the members have freed their pages."""
    revision, outage = format_number(decision.revision), defragment_steps.estimate_outage(decision.due_turns)
    gate = Gate(
        GateKind.CONFIRM,
        prompt=f"Compact to revision {revision}?",
        facts=(
            ("Keys", "keep their current values"),
            ("Older values", "can no longer be read"),
            *([(OUTAGE_LABEL, describe_outage(outage))] if outage else ()),
            *_summarise_left_out(decision),
            *missing_safeguards,
        ),
        command=f"etcdctl compaction --physical {decision.revision}",
        action="Compact",
    )
    compact_step = Step(
        key="compact",
        title="Compact old revisions",
        explanation="Kubernetes compacts every five minutes, but that needs a write, which the alarm "
        "blocks. This is the newest revision that every member has, so up-to-date watches are not affected.",
        action=HostJob(
            decision.compact,
            directory=decision.directory,
            explain=nospace_checks.make_failure_explainer(
                decision.host, "It is unknown whether the compaction ran"
            ),
        ),
        host=decision.host,
        gate=replace(gate, facts=(*decision.gain, *gate.facts)),
        make_gate=add_gain_to_gate(gate, decision.gain) if decision.measures else None,
        already_done=nospace_checks.check_compacted(decision.host, decision.compacted, decision.revision),
        goal=Goal(
            nospace_checks.CompactionSettledCheck(decision.revision, decision.left_out_ids),
            COMPACTION_TIMEOUT,
            needs_pod=False,
        ),
        cancel_note="etcdctl is stopped, but etcd still finishes the compaction. No key is lost.",
        skippable=False,
        estimate=30.0,
        changes=(
            StepChange(
                f"values older than revision {revision} were discarded",
                planned=f"values older than revision {revision} are discarded",
            ),
        ),
    )
    # A compaction that appears to be done, for example after a lost connection, may still be freeing pages.
    wait_step = Step(
        key="compacted",
        title="Wait until the pages are free",
        explanation="Defragmenting reclaims only the pages that are already free.",
        goal=compact_step.goal,
        skippable=False,
    )
    return defragment_steps.adapt_job_step_to_pod(compact_step), wait_step


def _make_disarm_step(decision: NospaceDecision) -> Step:
    return Step(
        key="disarm",
        title=f"Disarm the {NOSPACE} alarm",
        explanation="Every running member was just found to be below its quota. After this, "
        "the cluster accepts writes.",
        action=HostCommand(
            decision.disarm,
            explain=nospace_checks.make_failure_explainer(decision.host, "The alarm was not disarmed"),
        ),
        host=decision.host,
        make_gate=nospace_checks.make_near_quota_gate,
        prechecks=(nospace_checks.check_below_quota(decision.left_out_ids),),
        already_done=nospace_checks.check_no_alarms,
        goal=Goal(nospace_checks.check_no_alarms, needs_pod=False),
        cancel_note="The run stops. The alarm stays raised, and nothing can be written.",
        skippable=False,
        changes=(StepChange("the alarm was disarmed", planned="the alarm is disarmed"),),
    )


def _make_test_write_step(decision: NospaceDecision) -> Step:
    return Step(
        key="write",
        title="Write and delete a test key",
        explanation=f"Only a write shows that writes succeed. Kubernetes does not use the key {TEST_KEY}.",
        action=LocalWork(
            nospace_checks.write_and_delete_test_key(decision.host, decision.put, decision.delete),
            argv=decision.put,
        ),
        host=decision.host,
        cancel_note=f"The run stops. The key {TEST_KEY} may be left behind, which is harmless.",
        skippable=False,
        changes=(),
    )
