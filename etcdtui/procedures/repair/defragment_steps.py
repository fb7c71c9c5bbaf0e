"""Defragments members one at a time. The next starts once the previous one has caught up."""

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, replace

from etcdtui.etcd import stderr_causes
from etcdtui.etcd.commands import make_defrag_command
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import ClusterHealth, MemberHealth, describe_member_state
from etcdtui.model.cluster.member_state import MAX_LAG_ENTRIES
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.obstacles.obstacle import Action, ObstacleKind
from etcdtui.model.obstacles.votes import describe_states, find_imminent_failure
from etcdtui.model.planning.defragmentation import (
    DatabaseSize,
    check_defragmentation,
    get_database_size,
    order_for_defragmentation,
)
from etcdtui.model.planning.outage import Outage
from etcdtui.openshift.etcd_pod import has_exec_prefix
from etcdtui.procedures.cluster_checks import (
    advise_new_plan,
    check_members_listed,
)
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred, precheck
from etcdtui.procedures.engine.history import RunHistory
from etcdtui.procedures.engine.procedure import (
    ClusterAccess,
    Condition,
    Goal,
    HostCommand,
    HostJob,
    Step,
    StepContext,
)
from etcdtui.procedures.member import leadership
from etcdtui.procedures.member.leadership import LeadershipTransfer
from etcdtui.procedures.obstacle_checks import (
    observe_for,
)
from etcdtui.procedures.pod_watch import WatchedPods, watch_pods
from etcdtui.procedures.states import StepState
from etcdtui.text import format_size, join_with_and, sanitize

ETCDCTL_TIMEOUT = 1800  # seconds; the member carries on after etcdctl gives up
REJOIN_TIMEOUT = 120.0  # seconds for a member to respond and catch up
ETCDCTL_EXIT_MARGIN = 30.0  # extra seconds, so that etcdctl's own timeout expires first


@dataclass(frozen=True, slots=True)
class DefragmentTarget:
    """One member to defragment, with the command and the host that runs it.

    ``file`` and ``used`` are the sizes of its database in bytes at planning time, and ``led`` is whether it
    was the leader then. ``hand_over`` transfers leadership if it leads when its turn comes.
    """

    member: int
    name: str
    file: int
    used: int
    host: str
    argv: tuple[str, ...]
    directory: str
    hand_over: LeadershipTransfer | None = None
    led: bool = False
    has_spare_vote: bool | None = None  # whether quorum held without it then

    @property
    def key(self) -> str:
        return f"defragment {self.member:x}"

    @property
    def leadership_key(self) -> str:
        return f"lead {self.member:x}"

    @property
    def usual_seconds(self) -> float:
        return 10.0 + 10.0 * self.used / (1 << 30)  # 10 seconds, plus 10 for each GiB in use

    @property
    def database(self) -> DatabaseSize:
        return DatabaseSize(self.file, self.used)


def estimate_outage(targets: Sequence[DefragmentTarget]) -> Outage | None:
    """Return None if the other members keep quorum during each member's turn."""
    if needed := [target for target in targets if target.has_spare_vote is False]:
        seconds = sum(target.usual_seconds for target in needed)
        return Outage(seconds, "while defragmenting, because quorum needs every member")
    return None


def _has_spare_vote(health: ClusterHealth) -> bool:
    return 2 * (len(order_for_defragmentation(health)) - 1) > health.quorum.voters


def list_expected_members(health: ClusterHealth, left_out: Collection[int]) -> list[MemberHealth]:
    """Return all members, except those that the plan has left out and that do not vote."""
    return [row for row in health.members if row.is_voting or row.member.id not in left_out]


def list_defragment_targets(
    view: ClusterView, cluster: ClusterAccess, member_ids: Sequence[int]
) -> tuple[DefragmentTarget, ...]:
    """Return a target for each of these members, in the order in which to defragment them.

    Raises Unreachable if no host can run etcdctl.
    """
    health = assess_cluster(view).health
    ordered_members = order_for_defragmentation(health)
    host, access = cluster.find_etcdctl()
    layout = cluster.get_layout(host)
    targets = []
    for member_health in ordered_members:
        if member_health.member.id not in member_ids:
            continue
        database = get_database_size(member_health) or DatabaseSize(0, 0)
        url = member_health.endpoint.url if member_health.endpoint else member_health.member.client_urls[0]
        # If this member leads when its turn comes, it hands over to the current leader or another member.
        candidates = [
            candidate
            for candidate in (health.leader, *ordered_members)
            if candidate is not None and candidate is not member_health
        ]
        candidates.sort(key=lambda candidate: find_imminent_failure(view, candidate) is not None)
        hand_over = None
        if candidates:
            hand_over = leadership.prepare_transfer(member_health, candidates[0], lambda: (host, access))
        targets.append(
            DefragmentTarget(
                member=member_health.member.id,
                name=member_health.member.label,
                file=database.file,
                used=database.used,
                has_spare_vote=_has_spare_vote(health),
                host=host,
                argv=make_defrag_command(access, url, f"{ETCDCTL_TIMEOUT}s"),
                directory=layout.resolve(layout.jobs),
                hand_over=hand_over,
                led=member_health is health.leader,
            )
        )
    return tuple(targets)


def make_defragment_steps(
    targets: Sequence[DefragmentTarget], *, out_of_space: bool = False
) -> tuple[Step, ...]:
    """Return two steps for each member: move leadership away if it leads by then, and defragment it."""
    member_steps = []
    for target in targets:
        if target.hand_over:
            member_steps.append(_make_leadership_step(target, target.hand_over))
        member_steps.append(adapt_job_step_to_pod(_make_defragment_step(target, out_of_space)))
    return tuple(member_steps)


def adapt_job_step_to_pod(step: Step) -> Step:
    """Turn the step's job into a plain command if it runs in the etcd pod, where jobs are not available.

    etcd finishes a compaction or defragmentation even without its client, and repeating one is harmless.
    """
    if not isinstance(step.action, HostJob) or not has_exec_prefix(step.argv):
        return step
    timeout = ETCDCTL_TIMEOUT + ETCDCTL_EXIT_MARGIN
    command = HostCommand(step.argv, timeout, repeatable=True, explain=step.action.explain)
    return replace(step, action=command, cancel_note="The run stops when etcdctl has finished.")


def describe_progress(targets: Sequence[DefragmentTarget], history: RunHistory) -> str:
    """Describe how far a run got before it ended early."""
    finished_names = [
        target.name for target in targets if history.get_step(target.key).state is StepState.DONE
    ]
    if not finished_names:
        return "No member is known to have been defragmented."
    return f"Defragmented: {join_with_and(finished_names)} ({len(finished_names)} of {len(targets)})."


def _make_leadership_step(target: DefragmentTarget, transfer: LeadershipTransfer) -> Step:
    condition = "" if target.led else " if needed"
    return Step(
        key=target.leadership_key,
        title=f"Let {transfer.name} lead{condition}",
        explanation=f"Runs only if {target.name} is the leader by then, "
        "because all writes wait while a leader is "
        "defragmented. Moving leadership takes milliseconds.",
        action=HostCommand(transfer.argv, explain=leadership.make_failure_explainer(transfer)),
        host=transfer.host,
        already_done=leadership.check_other_member_leads(target.member, target.name),
        goal=Goal(leadership.check_other_member_leads(target.member, target.name), needs_pod=False),
        cancel_note=f"The run stops. {target.name} stays leader unless the command has already run.",
        skippable=False,
        phase=f"Defragment {target.name}",
        changes=(
            StepChange(f"{transfer.name} was made the leader", planned=f"{transfer.name} is the leader"),
        ),
    )


def _make_defragment_step(target: DefragmentTarget, out_of_space: bool) -> Step:
    return Step(
        key=target.key,
        title=f"Defragment {target.name}",
        explanation=f"{target.name} rewrites its database without the free pages "
        f"({target.database.description}). It does "
        "not respond for several seconds per gigabyte.",
        action=HostJob(target.argv, directory=target.directory, explain=_make_failure_explainer(target)),
        host=target.host,
        prechecks=(_check_not_leader(target),),
        # Pages freed by a compaction are reported late, so the database size does
        # not prove that nothing is left to do.
        already_done=None if out_of_space else _check_defragmented(target, out_of_space),
        goal=watch_pods(
            Goal(_check_defragmented(target, out_of_space), REJOIN_TIMEOUT),
            WatchedPods(lambda node: node == target.name),
        ),
        cancel_note=f"etcdctl is stopped, but {target.name} still finishes its defragmentation.",
        # The member may still be defragmenting, and starting on a second one would lose quorum.
        skippable=False,
        phase=f"Defragment {target.name}",
        estimate=target.usual_seconds,
        changes=(StepChange(f"{target.name} was defragmented", planned=f"{target.name} is defragmented"),),
    )


def make_member_conditions(
    targets: Sequence[DefragmentTarget],
    steps: Sequence[Step],
    gate_key: str,
    *,
    out_of_space: bool = False,
    left_out: Collection[int] = (),
) -> tuple[Condition, ...]:
    """Return the conditions on the members. ``gate_key`` is the step at which the user confirms the run."""
    changing_keys = {step.key for step in steps if step.changes or step.argv}
    check_members = check_members_listed({target.member: target.name for target in targets})
    targets_by_keys = {
        frozenset({gate_key}): targets,
        **{frozenset({target.leadership_key, target.key}): [target] for target in targets},
    }
    pause_conditions = (
        Condition(
            "member can pause",
            _check_all_can_pause(due_targets, out_of_space, left_out),
            keys,
            may_recover=True,
        )
        for keys, due_targets in targets_by_keys.items()
    )
    return Condition("same members", check_members, frozenset({gate_key, *changing_keys})), *pause_conditions


@precheck(Refusal.STATE_CHANGED)
def _check_all_can_pause(
    context: StepContext, targets: Sequence[DefragmentTarget], out_of_space: bool, left_out: Collection[int]
) -> CheckResult:
    view = observe_for(
        context, Action.CLEAR_NOSPACE if out_of_space else Action.DEFRAGMENT, ObstacleKind.FAULT
    )
    results = [_check_can_pause(view, target, out_of_space) for target in targets]
    result = next((result for result in results if not result.allowed), results[0])
    expected = list_expected_members(assess_cluster(view).health, left_out)
    if result.allowed and out_of_space and (lost := [row for row in expected if row.is_detached]):
        message = f"{describe_states(lost)}. Wait for it, or leave it out of the repair. {advise_new_plan()}"
        return CheckResult(False, message, code=Refusal.QUORUM_AT_RISK)
    return result


def _check_can_pause(view: ClusterView, target: DefragmentTarget, out_of_space: bool) -> CheckResult:
    """Check that the cluster can do without the member, and that its disk has space for a new database."""
    result = check_defragmentation(view, target.member, out_of_space=out_of_space)
    if result.allowed and target.has_spare_vote and not _has_spare_vote(assess_cluster(view).health):
        message = f"With so few members, the API would not respond while {target.name} is defragmented."
        return CheckResult(False, f"{message} {advise_new_plan()}", code=Refusal.QUORUM_AT_RISK)
    return result


@precheck(Refusal.MEMBER_LEADS)
def _check_not_leader(context: StepContext, target: DefragmentTarget) -> CheckResult:
    health = assess_cluster(context.view()).health
    if health.leader is not None and health.leader.member.id == target.member and health.quorum.voters > 1:
        return CheckResult(
            False,
            f"Cannot defragment {target.name} now: it is the leader, so every write would wait for it. "
            f"{advise_new_plan()}",
        )
    return CheckResult(True, f"No other member's writes wait for {target.name}.")


@deferred
def _check_defragmented(context: StepContext, target: DefragmentTarget, out_of_space: bool) -> CheckResult:
    """Check that the database has few free pages, and that the member has caught up with the leader."""
    member_health = assess_cluster(context.view()).health.find_member(target.member)
    database = get_database_size(member_health) if member_health is not None else None
    if member_health is None or database is None:
        return CheckResult(False, f"{target.name} is not reporting its database size.")
    if not is_following_leader(member_health, out_of_space=out_of_space):
        return CheckResult(
            False,
            f"{target.name} {describe_member_state(member_health.state)} and has not caught up yet.",
        )
    if database.is_worth_defragmenting:
        return CheckResult(False, f"The database of {target.name} has {database.description}.")
    return CheckResult(True, f"{target.name} is now {format_size(database.file)} and has caught up.")


def is_following_leader(member_health: MemberHealth, *, out_of_space: bool) -> bool:
    """Return whether the member is healthy and has caught up with the leader.

    With ``out_of_space``, it only has to be voting, because the NOSPACE alarm is still raised.
    """
    healthy = member_health.is_voting if out_of_space else member_health.is_healthy
    return (
        member_health.is_current
        and healthy
        and member_health.lag is not None
        and member_health.lag <= MAX_LAG_ENTRIES
    )


def _make_failure_explainer(target: DefragmentTarget) -> Callable[[int, str], str]:
    def explain_failure(exit_code: int, output: str) -> str:
        problem = stderr_causes.find_cause(output)
        if problem is None:
            return ""
        return (
            f"It is unknown whether {target.name} was defragmented. "
            f"etcdctl on {target.host} exited with code "
            f"{exit_code}: {problem.message}. Last output: "
            f"“{sanitize(stderr_causes.find_last_error_line(output))}”. The member "
            "may still be defragmenting; a retry checks that first."
        )

    return explain_failure


def make_final_check_step(targets: Sequence[DefragmentTarget], left_out: Collection[int] = ()) -> Step:
    """Return the step that checks all members at the end and reports the space freed."""

    def check_all_members_vote(context: StepContext) -> CheckResult:
        health = assess_cluster(context.view()).health
        expected = list_expected_members(health, left_out)
        lagging_names = [
            member_health.member.label
            for member_health in expected
            if not is_following_leader(member_health, out_of_space=False)
        ]
        if not health.members:
            return CheckResult(False, "No member has caught up yet.")
        if lagging_names:
            return CheckResult(
                False, f"Waiting for {join_with_and(lagging_names)} to be healthy and catch up."
            )
        current_sizes = {
            member_health.member.id: database.file
            for member_health in health.members
            if (database := get_database_size(member_health))
        }
        size_changes = [
            f"{target.name} {format_size(target.file)} → {format_size(current_sizes[target.member])}"
            for target in targets
            if target.member in current_sizes
        ]
        if absent := [row for row in health.members if row not in expected]:
            return CheckResult(
                True,
                f"Database: {', '.join(size_changes)}. {describe_states(absent)}, so deal with that next.",
            )
        return CheckResult(
            True, f"All members are healthy and have caught up. Database: {', '.join(size_changes)}."
        )

    return Step(
        key="votes",
        title="Check the repaired members" if left_out else "Check that all members vote",
        explanation="The work is complete when every member is healthy and has caught up with the leader.",
        goal=watch_pods(Goal(check_all_members_vote, REJOIN_TIMEOUT)),
    )
