"""Steps from adding the new member until it votes, and the final health checks."""

from __future__ import annotations

from collections.abc import Callable, Collection
from functools import partial

from etcdtui.errors import EtcdTuiError, Unreachable
from etcdtui.etcd import stderr_causes as causes
from etcdtui.etcd.commands import member_promote
from etcdtui.model.advice.member_removal import may_add
from etcdtui.model.advice.member_return import pod_ready
from etcdtui.model.cluster.health import MemberHealth, MemberState, in_words, judge
from etcdtui.model.cluster.key_hashes import Sameness
from etcdtui.model.cluster.member_state import LAGGING
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.cluster.view import FRESH_API, ClusterView
from etcdtui.procedures.engine.changes import Change
from etcdtui.procedures.engine.deferred import deferred, deferred_work, precheck
from etcdtui.procedures.engine.procedure import (
    Gate,
    Goal,
    HostCommand,
    LocalWork,
    ManualTask,
    Reporter,
    Step,
    StepContext,
)
from etcdtui.procedures.member.compare_hashes import compare_hashes
from etcdtui.procedures.operator.goals import check_settled
from etcdtui.procedures.operator.wait import OperatorWait
from etcdtui.procedures.replace import checks
from etcdtui.procedures.replace.decision import Case, MachineReplacement, ReplaceDecision
from etcdtui.procedures.replace.operator_steps import LAST, MEMBER
from etcdtui.procedures.states import GateKind
from etcdtui.refusals import Refusal
from etcdtui.text import clean, counted, listed

SCALE_UP = 900.0  # seconds for an image pull, a snapshot over the network, and a rollout on every host
WHOLE = 900.0
PAUSE = 1.0  # seconds between two attempts


def newcomers(decided: ReplaceDecision, view: ClusterView) -> list[MemberHealth]:
    """Return the members added since the plan was made, except those that replaced earlier members of this
    run.
    """
    known = {m.id for m in (*decided.members, *decided.together)}
    rows = [row for row in judge(view).members if row.member.listed and row.member.id not in known]
    return sorted(rows, key=lambda row: not row.votes or row.member.learner)[len(decided.before) :]


def scale_up(decided: ReplaceDecision) -> Step:
    """Build the step that waits for the operator to add the member."""
    return Step(
        key="scale",
        title=MEMBER,
        phase=MEMBER,
        why="The etcd operator adds it and rolls out to every host. Do not change anything in the meantime.",
        action=LocalWork(checks.only_watched),
        verify=Goal(OperatorWait(members=new_voter(decided)), SCALE_UP),
        changes=(),
        cancel="The operator continues.",
    )


def by_hand(decided: ReplaceDecision) -> tuple[Step, ...]:
    """Build the steps for a cluster without an operator.

    They add the member, let the user start it, wait until it has caught up, and promote it.
    """
    kind = " and starts as a learner, without a vote" if decided.learner else ""
    there = _in_list(decided)
    steps = [
        Step(
            key="add",
            title=f"Add {decided.name} as a member",
            why=f"It gets a new ID{kind}. Do not start it before it has been added.",
            action=HostCommand(decided.add.argv, explain=_explain_add(decided)),
            host=decided.add.host,
            gate=Gate(
                GateKind.CONFIRM,
                prompt=f"Add {decided.name} as a new member?",
                facts=(("Address", listed(decided.target.peer_urls)),),
                action="Add",
            ),
            prechecks=(checks.removed(decided), checks.others_well(decided), _may_add(decided)),
            already_done=there,
            verify=Goal(there),
            cancel=f"Once added, {decided.name} must be started, or removed again.",
            changes=(
                Change(f"{decided.name} is added as a new member", "etcdctl member remove, with its new ID"),
            ),
            skippable=False,
        ),
        Step(
            key="start",
            title=f"Start etcd on {decided.name}",
            why=f"Start it with an empty {decided.layout.at(decided.layout.data)} and with "
            f"ETCD_INITIAL_CLUSTER={decided.initial_cluster} ETCD_INITIAL_CLUSTER_STATE=existing "
            f"ETCD_NAME={decided.target.name} (or the flags --initial-cluster, --initial-cluster-state and "
            f"--name in its static pod).{_manifest_back(decided)}",
            action=ManualTask(),
            host=decided.host,
            verify=Goal(_joined(decided), 300.0),
            cancel=f"{decided.name} is a member but is not running. Start it or remove it soon.",
        ),
    ]
    if decided.learner:
        steps.append(
            Step(
                key="promote",
                title=f"Promote {decided.name} to voting member",
                why="A learner has no vote. It is promoted once it has caught up with the leader.",
                action=LocalWork(_promote(decided)),
                prechecks=(checks.others_well(decided),),
                already_done=new_voter(decided),
                verify=Goal(new_voter(decided), 120.0),
                cancel="It stays a learner.",
                changes=(Change(f"{decided.name} becomes a voting member"),),
                skippable=False,
            )
        )
    return tuple(steps)


def _manifest_back(decided: ReplaceDecision) -> str:
    if decided.case is not Case.CRASHING:
        return ""
    return (
        f" Its manifest was kept as {decided.manifest_aside}. "
        f"Add these settings and move it back to {decided.manifest}."
    )


def health_steps(decided: ReplaceDecision, deleted_secrets: Collection[str] = ()) -> tuple[Step, ...]:
    """Build the final health checks. The operator cannot finish a rollout while another member is down."""
    whole = Goal(_whole(decided), WHOLE)
    if decided.platform.operator and not decided.ailing:
        settled = partial(check_settled, deleted_secrets=deleted_secrets)
        whole = OperatorWait(settled, members=_whole(decided), steady=True).as_goal()
    return (
        Step(
            key="whole",
            title="Verify cluster health",
            why=f"All members healthy, no rollout pending, no alarm, failure tolerance {decided.tolerance}.",
            phase=LAST,
            action=LocalWork(checks.only_watched),
            verify=whole,
            changes=(),
        ),
        Step(
            key="hash",
            title="Compare the keys of all members",
            why="Every member must have the same hash at one revision.",
            phase=LAST,
            action=LocalWork(_same_keys(decided)),
            changes=(),
        ),
    )


@deferred
def new_voter(world: StepContext, decided: ReplaceDecision) -> CheckResult:
    """Check that a new voter exists, is healthy and has caught up.

    Until then, the reason shows its progress.
    """
    view = world.view()
    rows = newcomers(decided, view)
    if not rows:
        obstacles = (_hinders(decided, view), _around(decided, view), _old_disk(decided))
        return CheckResult(False, " ".join(("No new member yet.", *(words for words in obstacles if words))))
    if len(rows) > 1 + len(decided.after):
        names = listed([f"{r.member.label} ({r.member.hex_id})" for r in rows])
        return CheckResult(False, f"{names} are new, but only one was expected. Find out who added them.")
    row = rows[0]
    name = f"{row.member.label} ({row.member.hex_id})"
    if not row.member.started:
        message = f"{name} was added but has not started. {_around(decided, view)}"
        return CheckResult(False, message.strip())
    if row.member.learner or row.state is MemberState.LEARNER:
        return CheckResult(False, f"{name} is a learner{_behind(row)}. {_around(decided, view)}".strip())
    if not row.votes:
        return CheckResult(False, f"{name} {in_words(row.state)}. {_around(decided, view)}".strip())
    if row.lag is None or row.lag > LAGGING:
        return CheckResult(False, f"{name} is voting{_behind(row)}.")
    return CheckResult(True, f"{name} is voting, {counted(row.lag, 'entry', 'entries')} behind the leader.")


def _hinders(decided: ReplaceDecision, view: ClusterView) -> str:
    """Describe the unhealthy members that keep the operator from adding a new one."""
    rows = [row for row in judge(view).members if not row.member.learner and not row.votes]
    names = [f"{row.member.label} {in_words(row.state)}" for row in rows if row.member.listed]
    if not names or not decided.platform.operator:
        return ""
    return f"The etcd operator adds no member while one is unhealthy: {listed(names)}."


def _old_disk(decided: ReplaceDecision) -> str:
    """Return advice for a rebuilt host whose old data may prevent the operator from adding it."""
    if not decided.platform.operator or decided.platform.rebuild is not MachineReplacement.BY_HAND:
        return ""
    return (
        f"If {decided.name} came back with its old disk, the old data keeps it from joining. "
        "On that host, run: "
        f"sudo mv -T {decided.data} {decided.data_aside}"
    )


def _behind(row: MemberHealth) -> str:
    return "" if row.lag is None else f", {counted(row.lag, 'entry', 'entries')} behind the leader"


def _around(decided: ReplaceDecision, view: ClusterView) -> str:
    """Describe the new member's progress according to the API: its pod and the rollout."""
    facts = view.api.current(view.now, FRESH_API)
    if facts is None:
        silent = decided.platform.operator and view.api_configured
        return "The API does not answer; waiting for it." if silent else ""
    sentences = []
    known = {m.name for m in decided.remaining}
    for pod in facts.pods:
        if pod.node not in known:
            waiting = f", {pod.waiting}" if pod.waiting else ""
            sentences.append(f"Pod {pod.name} {pod.ready}/{pod.containers}{waiting}.")
    rollout = facts.condition("NodeInstallerProgressing")
    if rollout is not None and rollout.status == "True":
        sentences.append(f"Rollout: {clean(rollout.message, 120)}.")
    return " ".join(sentences)


@precheck(Refusal.QUORUM_AT_RISK)
def _may_add(world: StepContext, decided: ReplaceDecision) -> CheckResult:
    return may_add(world.view(), learner=decided.learner, now=world.now())


@deferred
def _in_list(world: StepContext, decided: ReplaceDecision) -> CheckResult:
    rows = newcomers(decided, world.view())
    mine = [r for r in rows if set(r.member.peer_urls) & set(decided.target.peer_urls)]
    if not mine:
        return CheckResult(False, f"{decided.name} is not in the member list yet.")
    return CheckResult(True, f"{decided.name} is in the member list again, as {mine[0].member.hex_id}.")


def _explain_add(decided: ReplaceDecision) -> Callable[[int, str], str]:
    def words(status: int, said: str) -> str:
        if "unhealthy cluster" in said:
            return (
                "etcd refused the new member: another has been connected for less than 5 s. "
                "Nothing was changed."
            )
        if "Peer URLs already exists" in said:
            urls = listed(decided.target.peer_urls)
            return f"{urls} is already in the member list. Try again; the retry checks the list first."
        problem = causes.explain(said)
        return f"{decided.name} was not added: {problem.message}." if problem else ""

    return words


@deferred
def _joined(world: StepContext, decided: ReplaceDecision) -> CheckResult:
    """Check that the new member has started and caught up. Whether it votes is checked later."""
    verdict = new_voter(decided)(world)
    rows = newcomers(decided, world.view())
    if rows and rows[0].member.started and rows[0].current:
        return CheckResult(True, verdict.reason)
    return verdict


@deferred_work
def _promote(world: StepContext, report: Reporter, decided: ReplaceDecision) -> CheckResult:
    last = ""
    while not report.cancelled.wait(PAUSE):
        rows = newcomers(decided, world.view())
        if not rows:
            return CheckResult(False, f"{decided.name} is not in the member list any more.")
        member = rows[0].member
        if not member.learner:
            return CheckResult(True, f"{member.label} is voting.")
        try:
            host, access = world.etcdctl(decided.host)
            argv = member_promote(access, member.id)
            done = world.runner(host).run(argv, timeout=checks.ASK)
        except Unreachable as exc:
            last = _once(report, last, f"{exc.message} Waiting for a host that can run etcdctl.")
            continue
        if done.ok:
            return CheckResult(True, f"{member.label} ({member.hex_id}) was promoted via {host}.")
        problem = causes.explain(done.err())
        why = clean(causes.last_words(done.err())) or (problem.message if problem else "no output")
        if "in sync" not in why and problem is None:
            return CheckResult(False, f"{member.label} was not promoted: {why}.")
        last = _once(report, last, f"Not yet: {why}{_behind(rows[0])}.")
    return CheckResult(False, f"{decided.name} is still a learner.")


def _once(report: Reporter, before: str, now: str) -> str:
    if now != before:
        report.say(now)
    return now


@deferred
def _whole(world: StepContext, decided: ReplaceDecision) -> CheckResult:
    view = world.view()
    health = judge(view)
    voters = [r for r in health.members if not r.member.learner]
    looked = [r for r in health.members if r.member.id not in decided.ailing]
    lacking = [f"{r.member.label} {in_words(r.state)}" for r in looked if not r.well]
    if lacking:
        return CheckResult(False, f"Not yet: {listed(lacking)}.")
    # After a removal without a replacement, the operator may add a member again.
    surplus = len(voters) > decided.voters and not decided.only_removed
    if len(voters) < decided.voters or surplus:
        return CheckResult(False, f"{counted(len(voters), 'voting member')}, {decided.voters} are needed.")
    alarms = [f"{r.member.label} {' '.join(r.status.alarms)}" for r in voters if r.status]
    alarms = [alarm for alarm in alarms if not alarm.endswith(" ")]
    if alarms:
        return CheckResult(False, f"Alarms: {listed(alarms)}.")
    tolerance = decided.tolerance
    if health.quorum.tolerance < tolerance:
        return CheckResult(False, f"Failure tolerance is {health.quorum.tolerance}, {tolerance} is needed.")
    unready = _unready(decided, view, [r.member.name for r in looked if not r.member.learner])
    if unready:
        return CheckResult(False, unready)
    can = f"tolerates {counted(health.quorum.tolerance, 'failure')}"
    if decided.ailing:
        before = f"{counted(len(decided.ailing), 'other member')} had already failed"
        return CheckResult(True, f"The new member is healthy, no alarm, {can}; {before}.")
    return CheckResult(True, f"{len(voters)}/{len(voters)} members healthy, no alarm, {can}.")


def _unready(decided: ReplaceDecision, view: ClusterView, names: list[str]) -> str:
    """Describe the etcd pods that the API reports as not ready.

    Returns "" if all are ready, or if there is no operator.
    """
    if not decided.platform.operator:
        return ""
    facts = view.api.current(view.now, FRESH_API)
    if facts is None:
        return "The members are healthy; the API does not answer, so the pods are unknown."
    pods = {name: facts.pod_on(name) for name in names}
    short = [
        f"{name} {pod.ready}/{pod.containers}" if pod else f"{name} none"
        for name, pod in pods.items()
        if not pod_ready(facts, name)
    ]
    return f"etcd pods not ready: {listed(short)}." if short else ""


@deferred_work
def _same_keys(world: StepContext, report: Reporter, decided: ReplaceDecision) -> CheckResult:
    return _compared(decided, world, report)


def _compared(decided: ReplaceDecision, world: StepContext, report: Reporter) -> CheckResult:
    sentence = "The keys were not compared."
    for _ in range(3):
        try:
            comparison = compare_hashes(world, decided.ailing)
        except EtcdTuiError as exc:
            sentence = str(exc)
        else:
            for answer in comparison.answers:
                result = answer.trouble if answer.hash is None else f"{answer.hash:08x}"
                report.say(f"{answer.name}: {result}")
            if comparison.sameness is not Sameness.UNKNOWN:
                return CheckResult(comparison.sameness is Sameness.IDENTICAL, comparison.sentence)
            sentence = comparison.sentence
        if report.cancelled.wait(PAUSE):
            break
    return CheckResult(False, sentence)
