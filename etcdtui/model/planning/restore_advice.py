"""Decides whether a restore is needed, what the alternatives are, and what each backup would lose. Pure."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from typing import Final

from etcdtui.advice_text import Advice
from etcdtui.guidance.hints import HintStyle
from etcdtui.guidance.next_step import NextStep, NextStepKind
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.backups.locations import Backup
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.health import ClusterHealth, HealthLevel, MemberHealth, describe_member_state
from etcdtui.model.cluster.member_state import MemberState
from etcdtui.model.cluster.operators.operator_presence import find_lack_of_operator
from etcdtui.model.cluster.storage.backup_inventory import (
    describe_searched_directories,
    describe_searched_stores,
)
from etcdtui.model.cluster.storage.surviving_data import (
    BackupGap,
    Survivor,
    describe_survivor,
    find_newest_survivor,
    is_backup_ahead,
    rank_survivors,
)
from etcdtui.model.cluster.storage.unlisted_locations import qualify_missing_backup
from etcdtui.model.cluster.surplus_member import is_surplus_member
from etcdtui.model.cluster.topology import find_external_manager
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause, RepairKind
from etcdtui.model.planning.backup_proposal import find_proposed_backup
from etcdtui.model.planning.data_inventory import DataInventory
from etcdtui.model.planning.full_disks import add_disk_contents
from etcdtui.model.problems.quorum_outlook import (
    Prospect,
    QuorumOutlook,
    assess_quorum_outlook,
    format_choice_of_members,
    is_startable,
)
from etcdtui.model.sources.failures import Fault
from etcdtui.model.sources.unknown import UnknownReason
from etcdtui.text import join_with_and

LEVELS_WITH_QUORUM: Final = (HealthLevel.HEALTHY, HealthLevel.DEGRADED)
SURVIVOR_CAVEAT: Final = "After a deletion or a corruption, prefer a backup from before it."
ETCD_FACT_LABEL: Final = "etcd"


class RestoreNeed(StrEnum):
    """Whether a restore is needed."""

    NO = "NO"
    YES = "YES"
    # It depends on unreachable hosts, and only the user knows whether they will come back
    ONLY_IF = "ONLY IF"
    UNKNOWN = "UNKNOWN"


class AlternativeKind(StrEnum):
    """Alternatives to restoring a backup."""

    RECOVER = "recover"  # create deleted objects again, through the API
    REPLACE = "replace"  # replace one member
    START = "start"  # open the diagnosis of a member that still has its data
    QUORUM = "quorum restore"


@dataclass(frozen=True, slots=True)
class Alternative:
    """An alternative to a restore: an instruction and its reason.

    ``kind`` is None if etcdtui has no action for it. ``member_id`` is the affected member.
    """

    title: str
    reason: str = ""
    kind: AlternativeKind | None = None
    member_id: int | None = None

    @property
    def description(self) -> str:
        return f"{self.title}. {self.reason}".rstrip()


def make_recover_alternative(hints: HintStyle) -> Alternative:
    reason = Advice("It changes nothing else. Run:", hints.format_cli_command("recover BACKUP -n NAMESPACE"))
    return Alternative("If something was deleted, recover only that", reason, AlternativeKind.RECOVER)


@dataclass(frozen=True, slots=True)
class SurvivorOffer:
    """The member whose data the cluster can continue with, and what that would lose."""

    survivor: Survivor
    lost: str
    others: tuple[SurvivorOffer, ...] = ()  # for when its database turns out to be damaged
    usual_loss: str = ""  # a sentence about how much ``lost`` usually is

    @property
    def loss_message(self) -> str:
        return f"You lose {self.lost}. {self.usual_loss}".rstrip()

    @property
    def alternative(self) -> Alternative:
        reason = f"{self.loss_message} {SURVIVOR_CAVEAT}"
        return Alternative(f"Continue from {self.survivor.label}", reason, AlternativeKind.QUORUM)


@dataclass(frozen=True, slots=True)
class RestoreAdvice:
    """Whether a restore is needed, with the evidence and the alternatives.

    ``reason`` explains ``need``. ``facts`` are labelled lines about etcd, the API and SSH.
    ``survivor_descriptions`` and ``backup_descriptions`` correspond to ``ranked_survivors`` and ``gaps``.
    ``unusable_data_reason`` says why the newest data that was found is not offered.
    ``prefers_survivor`` means that ``survivor_offer`` comes first, because the proposed backup is older.
    """

    need: RestoreNeed
    reason: str
    facts: tuple[tuple[str, str], ...]
    alternatives: tuple[Alternative, ...]
    survivor_descriptions: tuple[str, ...]
    backup_descriptions: tuple[str, ...]
    ranked_survivors: tuple[Survivor, ...] = ()
    gaps: tuple[BackupGap, ...] = ()
    unusable_data_reason: str = ""
    survivor_offer: SurvivorOffer | None = None
    prefers_survivor: bool = False

    @property
    def answer(self) -> str:
        separator = " " if self.need is RestoreNeed.ONLY_IF else ". "  # its reason completes the sentence
        return f"{self.need.value}{separator}{self.reason}"

    @property
    def headline(self) -> str:
        """The answer as a sentence that can be read without the question."""
        return f"Restore {self.answer}" if self.need is RestoreNeed.ONLY_IF else self.answer

    @property
    def recommends_restore(self) -> bool:
        """Whether to recommend a restore.

        This includes hosts that may come back, because the plan has the user confirm that each of them stays
        off.
        """
        return self.need in (RestoreNeed.YES, RestoreNeed.ONLY_IF)

    @property
    def newest_survivor(self) -> Survivor | None:
        return find_newest_survivor(self.ranked_survivors)


def advise_restore(
    view: ClusterView,
    survivors: Sequence[Survivor],
    backups: Sequence[Backup],
    survivor_offer: SurvivorOffer | str = "",
) -> RestoreAdvice:
    """Derive the advice from the cluster state, the data found on the hosts, and the backups in all
    locations.

    ``survivor_offer`` is the survivor that a plan would continue from, or else the reason why there is none.
    """
    health = assess_cluster(view).health
    data = DataInventory(view, tuple(survivors))
    ranked, newest, unread = rank_survivors(data.members), data.newest_database, data.unread_names
    gaps = tuple(map(data.compare_backup, backups))
    need, reason, alternatives = _assess_need(view, health, ranked, gaps)
    quorum_lost = health.level is HealthLevel.NO_QUORUM and not find_external_manager(view)
    offer, unusable_data_reason = None, ""
    if quorum_lost and isinstance(survivor_offer, SurvivorOffer):
        offer = survivor_offer
        alternatives = (*alternatives, offer.alternative)
    elif quorum_lost and isinstance(survivor_offer, str) and newest is not None:
        unusable_data_reason = survivor_offer
    has_quorum = health.level in LEVELS_WITH_QUORUM
    return RestoreAdvice(
        need,
        reason,
        _list_status_facts(view, health),
        alternatives,
        # Members of a working cluster only differ because they were queried at different times.
        survivor_descriptions=tuple(
            describe_survivor(
                survivor,
                None if has_quorum and survivor.running else newest,
                view.now,
                is_any_unread=bool(unread),
            )
            for survivor in ranked
        ),
        backup_descriptions=tuple(backup_gap.description for backup_gap in gaps)
        or (qualify_missing_backup(view, "No backup is known"),),
        ranked_survivors=ranked,
        gaps=gaps,
        unusable_data_reason=unusable_data_reason,
        survivor_offer=offer,
        prefers_survivor=offer is not None and not _has_better_backup(view, offer.survivor),
    )


def _has_better_backup(view: ClusterView, survivor: Survivor) -> bool:
    backup = find_proposed_backup(view)
    if backup is None or (backup.dirty and backup.revision == survivor.revision):
        return False
    return is_backup_ahead(backup, survivor)


def add_first_repair(advice: RestoreAdvice, reason: str, step: NextStep | None) -> RestoreAdvice:
    """Return the advice with the fault of a host that a recommended restore has to wait for."""
    if not advice.recommends_restore:
        return advice
    repair = Alternative("First repair the host", reason)
    if step and step.member_id is not None:
        is_key_free = all(other.kind is not AlternativeKind.START for other in advice.alternatives)
        kind = AlternativeKind.START if is_key_free else None
        repair = Alternative(f"First repair {step.node}", reason, kind, step.member_id)
    return replace(advice, alternatives=(repair, *advice.alternatives))


_Assessment = tuple[RestoreNeed, str, tuple[Alternative, ...]]


def _assess_need(
    view: ClusterView, health: ClusterHealth, ranked: Sequence[Survivor], gaps: Sequence[BackupGap]
) -> _Assessment:
    """Return whether a restore is needed, the reason, and the alternatives."""
    if manager := find_external_manager(view):
        return (
            RestoreNeed.UNKNOWN,
            f"{manager.reason[:1].upper()}{manager.reason[1:]}.",
            (Alternative(manager.hint.rstrip(".")),),
        )
    if run_step := assess_cluster(view).blocking_run_step:
        alternative = Alternative("Let that run finish", run_step.message)
        return RestoreNeed.UNKNOWN, "Another run has not finished.", (alternative,)
    if health.is_electing:
        return RestoreNeed.UNKNOWN, health.summary, (Alternative("Check again in a few seconds"),)
    if health.level is HealthLevel.UNKNOWN:
        alternative = Alternative("Check the hosts and the network", health.summary)
        first = next(iter(assess_cluster(view).problems), None)
        if first is not None and first.diagnosis is not None:
            alternative = Alternative(
                first.summary, first.step.message, AlternativeKind.START, first.node.member_id
            )
        return RestoreNeed.UNKNOWN, "Quorum cannot be checked.", (alternative,)
    if health.level is HealthLevel.NO_QUORUM:
        return _assess_need_without_quorum(view, assess_quorum_outlook(view, health, ranked))
    state = "etcd is healthy" if health.level is HealthLevel.HEALTHY else "etcd has quorum"
    unhealthy = [row for row in health.members if not row.is_healthy and not row.member.learner]
    alternatives = [
        _make_repair_alternative(view, health, row) for row in unhealthy if not row.has_only_nospace_alarm
    ]
    problems = assess_cluster(view).problems
    if nospace := next((problem for problem in problems if problem.cause is Cause.QUOTA), None):
        alternatives.append(Alternative("Clear the NOSPACE alarm", nospace.step.message))
    alternatives += [Alternative(p.summary, p.step.message) for p in problems if p.node.row is None][:1]
    if any(backup_gap.comparable for backup_gap in gaps):
        alternatives.append(make_recover_alternative(view.hints))
    return RestoreNeed.NO, f"{state}. {_describe_smallest_loss(view, gaps)}", tuple(alternatives)


def _describe_smallest_loss(view: ClusterView, gaps: Sequence[BackupGap]) -> str:
    """Describe what restoring the most recent usable backup would lose."""
    usable_gaps = [backup_gap for backup_gap in gaps if backup_gap.comparable]
    if not usable_gaps:
        statement = qualify_missing_backup(view, "No usable backup of this cluster is known")
        return Advice(statement, describe_searched_directories(view), describe_searched_stores(view))
    # Compare by revisions, then by time. A backup whose loss in revisions is unknown comes last.
    smallest = min(
        usable_gaps,
        key=lambda candidate: (
            candidate.revisions is None,
            candidate.revisions or 0,
            candidate.seconds or 0.0,
        ),
    )
    return f"A restore would lose {smallest.loss}."


def _make_repair_alternative(view: ClusterView, health: ClusterHealth, row: MemberHealth) -> Alternative:
    """Return the advice to replace, remove, repair or wait for an unhealthy member."""
    name = row.member.label
    diagnosis = assess_cluster(view).get_diagnosis(row.member.id)
    step = assess_cluster(view).get_step(row.member.id)
    kind = step.kind if step and step.member_id == row.member.id else None
    reason = f"{diagnosis.headline}." if diagnosis else f"It {describe_member_state(row.state)}."
    if find_lack_of_operator(view, health) and kind is not NextStepKind.REPLACE:
        return _make_diagnosis_alternative(f"Diagnose {name}", reason, row)
    if diagnosis is None or kind is NextStepKind.REPLACE or diagnosis.is_host_presumed_lost:
        verb = "Replace" if diagnosis else "Repair or replace"
        if is_surplus_member(view, row.member):
            verb = "Remove"
        return Alternative(f"{verb} {name}", reason, AlternativeKind.REPLACE, row.member.id)
    verb = "Wait for" if kind is NextStepKind.WAIT else "Repair"
    return _make_diagnosis_alternative(f"{verb} {name}", add_disk_contents(reason, view, diagnosis), row)


# -- without a quorum


def _assess_need_without_quorum(view: ClusterView, outlook: QuorumOutlook) -> _Assessment:
    """Decide whether a restore is needed from the prospect of the last member that a quorum needs."""
    no_restore_needed = "Quorum can be regained without a restore or data loss."
    if outlook.prospect is Prospect.LOST:
        return RestoreNeed.YES, "Too few members can come back to form a quorum.", ()
    if outlook.prospect <= Prospect.WAITING_FOR_PEERS:
        return RestoreNeed.NO, no_restore_needed, (_make_find_cause_alternative(outlook),)
    # Start no more members than the quorum needs.
    start_count = outlook.count_missing_votes(Prospect.STOPPED)
    stopped = outlook.select_members(Prospect.STOPPED)[:start_count]
    start_alternatives = (_make_start_alternative(view, outlook, stopped),) if stopped else ()
    if outlook.prospect is Prospect.STOPPED:
        return RestoreNeed.NO, no_restore_needed, start_alternatives
    rows = outlook.select_members(outlook.prospect, Prospect.DATA_UNCERTAIN)
    missing_votes = outlook.count_missing_votes(Prospect.DATA_UNCERTAIN)
    names = format_choice_of_members(rows, missing_votes)
    if outlook.prospect is Prospect.HOST_DOWN:
        bring_back = Alternative(f"Bring back {names}, if you can", "That regains quorum without data loss.")
        fatal_losses = len(rows) - missing_votes + 1  # this many lost hosts make a quorum impossible
        verb = "is" if fatal_losses == 1 else "are"
        condition = f"{format_choice_of_members(rows, fatal_losses)} {verb} gone for good."
        return RestoreNeed.ONLY_IF, condition, (bring_back, *start_alternatives)
    check_etcd = _make_diagnosis_alternative(
        f"Check etcd on {names}", "Quorum may return without a restore.", rows[0]
    )
    diagnosis = assess_cluster(view).get_diagnosis(rows[0].member.id)
    if diagnosis is not None and not diagnosis.is_repairable:
        reason = f"{diagnosis.headline}. Its data may be intact."
    else:
        reason = f"The data of {names} could not be checked in full, but may be intact."
    return RestoreNeed.UNKNOWN, reason, (check_etcd, *start_alternatives)


def _make_find_cause_alternative(outlook: QuorumOutlook) -> Alternative:
    """Return the advice for when enough members are running but they still have no quorum."""
    waiting = outlook.select_members(Prospect.WAITING_FOR_PEERS)
    rows = waiting or outlook.select_members(Prospect.RESPONDING)
    is_single = len(rows) == 1
    subject = "It is" if is_single else "They are"
    if waiting:
        reason = f"{subject} running but not responding."
    else:
        reason = f"{subject} running without a leader. Check the network between the members."
    return _make_diagnosis_alternative(f"Find the cause on {_join_labels(rows)}", reason, rows[0])


def _make_start_alternative(
    view: ClusterView, outlook: QuorumOutlook, rows: Sequence[MemberHealth]
) -> Alternative:
    """Return the advice to start the stopped members in ``rows``, or to repair them if they cannot be
    started.
    """
    can_start = all(row.state is MemberState.DOWN and is_startable(view, row) for row in rows)
    others = outlook.select_members(Prospect.RESPONDING, Prospect.WAITING_FOR_PEERS)
    outcome = ""
    if others and outlook.prospect is Prospect.STOPPED:  # starting them is enough for a quorum
        verb = "is" if len(others) == 1 else "are"
        pronoun = "it" if len(rows) == 1 else "them"
        outcome = f" {_join_labels(others)} {verb} waiting for {pronoun} to regain quorum."
    problems = [assess_cluster(view).find_problem(row.member.id) for row in rows]
    diagnoses = [problem.diagnosis for problem in problems if problem and problem.diagnosis]
    faults = [diagnosis for diagnosis in diagnoses if not _is_only_stopped(diagnosis.cause)]
    action = "Start etcd" if can_start and not faults else "Repair etcd"
    if sum(fault.cause is Cause.DISK_FULL for fault in faults) == len(rows):
        action = "Free disk space"
    causes = [add_disk_contents(f"{fault.headline}.", view, fault) for fault in faults]
    reason = " ".join([*causes, f"No damage was seen.{outcome}"])
    return _make_diagnosis_alternative(f"{action} on {_join_labels(rows)}", reason, rows[0])


def _is_only_stopped(cause: Cause) -> bool:
    repair = cause.info.repair
    return repair is not None and repair.kind in (RepairKind.START_KUBELET, RepairKind.RESTORE_MANIFEST)


def _make_diagnosis_alternative(title: str, reason: str, row: MemberHealth) -> Alternative:
    """Return an alternative that opens this member's diagnosis."""
    return Alternative(title, reason, AlternativeKind.START, row.member.id)


def _join_labels(rows: Sequence[MemberHealth]) -> str:
    return join_with_and([row.member.label for row in rows])


# -- known facts


def describe_missing_ssh(view: ClusterView) -> str:
    """Return an instruction to set up SSH on hosts that respond only through the API, or "" if there are
    none.

    For a host that does not respond at all, the user confirms that it is off instead.
    """
    hosts = [
        host.name
        for host in view.hosts
        if host.access_method is not AccessMethod.SSH and host.link.problem is None and host.link.read_at
    ]
    if not hosts:
        return ""
    return f"A restore needs SSH because it takes the API down. Set up SSH for {join_with_and(hosts)}."


def _list_status_facts(view: ClusterView, health: ClusterHealth) -> tuple[tuple[str, str], ...]:
    """Return labelled lines about the state of etcd, the API and SSH."""
    gap = view.api_gap
    if not view.api_configured:
        api_state = "not configured"
    elif gap is None:
        api_state = "responding"
    elif gap.problem and gap.problem.fault is Fault.OTHER_CLUSTER:
        api_state = f"not used: {gap.problem.message}"
    elif health.level is HealthLevel.NO_QUORUM:
        api_state = "not responding, because it needs etcd"
    elif gap.is_late or gap.reason is UnknownReason.FORBIDDEN:
        api_state = gap.explanation
    else:
        api_state = f"not responding: {gap.problem.message}" if gap.problem else "not responding"
    lines = [(ETCD_FACT_LABEL, health.summary), ("API", api_state)]
    unreachable = [host.name for host in view.hosts if host.link.problem is not None]
    if unreachable:
        lines.append(("SSH", f"{join_with_and(unreachable)} unreachable"))
    ssh_advice = describe_missing_ssh(view)
    if ssh_advice:
        lines.append(("SSH", ssh_advice))
    return tuple(lines)
