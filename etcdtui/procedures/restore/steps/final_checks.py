"""Final steps of a restore: cluster health, a test write, stale watches, remaining tasks."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from etcdtui.etcd import etcdctl_output as answers
from etcdtui.etcd import json_shapes as shapes
from etcdtui.etcd.commands import ClientAccess, alarm_list_json, etcdctl
from etcdtui.model.advice.member_return import pod_ready
from etcdtui.model.advice.unsettled import (
    GUARD_ON_COMMAND,
    describe_restore_pod,
    find_restore_pods,
    list_open_items,
    write_node_deletion,
)
from etcdtui.model.cluster.health import Level, judge
from etcdtui.model.cluster.key_hashes import Sameness
from etcdtui.model.cluster.platform import OPERATORS
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.cluster.view import FRESH_API, ClusterView
from etcdtui.model.write_keys import WriteKey
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import (
    NEXT_STEPS,
    Check,
    Gate,
    Goal,
    LocalWork,
    Reporter,
    Step,
    StepContext,
    Work,
)
from etcdtui.procedures.member.compare_hashes import compare_hashes
from etcdtui.procedures.move_aside import stays_within
from etcdtui.procedures.operator.goals import check_settled, report_open_items
from etcdtui.procedures.operator.wait import OperatorWait
from etcdtui.procedures.restore.decision import RestoreTargets
from etcdtui.procedures.restore.steps.check_etcd import ASK, access_of, why_not
from etcdtui.procedures.restore.steps.nodes_ready import late_requests
from etcdtui.procedures.restore.steps.restart_ovn import was_restarted
from etcdtui.procedures.restore.steps.rollout import expected_of, lacking
from etcdtui.procedures.restore.steps.stale_watches import past_of, watch_step
from etcdtui.procedures.states import GateKind
from etcdtui.remote.runner import Runner
from etcdtui.text import clean, counted, listed

WHOLE_WITHIN = 900.0  # seconds
PREFIX = "/etcdtui/restored/"
STOP_CONTROL_PLANE = (
    "for c in kube-apiserver kube-controller-manager kube-scheduler; do sudo crictl stop $(sudo crictl ps -q "
    "--label io.kubernetes.pod.namespace=openshift-$c --label io.kubernetes.container.name=$c); done"
)


def end_steps(decided: RestoreTargets, *, last: bool = False) -> tuple[Step, ...]:
    """``last``: no report follows, so the last sentence lists the remaining tasks."""
    return (
        *late_requests(decided),
        Step(
            key="whole",
            title="Verify cluster health",
            why="All members with the same keys, no alarm, all their pods ready, no operator progressing.",
            verify=Goal(
                _check_whole(decided),
                WHOLE_WITHIN,
                usual_seconds=180.0,
                alternatives="Keep waiting, or skip this with a reason.",
            ),
            estimate=60.0,
        ),
        Step(
            key="write",
            title="Write, read and delete a key",
            why="A member that answers may still refuse writes.",
            action=LocalWork(_write(decided)),
            host=decided.recovery.host,
            cancel=f"The key {PREFIX}{decided.stamp} may stay; it does no harm.",
            estimate=5.0,
            changes=(),
        ),
        *watch_step(decided),
        Step(
            key="watchers",
            title="Restart clients with stale watches",
            why="A client whose watch began before the restore may keep objects that no longer exist.",
            ask=_watchers(decided, last=last),
            prechecks=(_revision(decided, last=last),),
        ),
    )


@dataclass(frozen=True, slots=True)
class _Asking:
    """The cluster with etcdctl on the recovery host, because the known containers are gone."""

    world: StepContext
    decided: RestoreTargets

    def view(self) -> ClusterView:
        return self.world.view()

    def runner(self, host: str) -> Runner:
        return self.world.runner(host)

    def etcdctl(self, avoid: str = "") -> tuple[str, ClientAccess]:
        return self.decided.recovery.host, access_of(self.decided, self.world).lasting


# -- cluster health


def _check_whole(decision: RestoreTargets) -> Check:
    """A restore of etcd alone has a step of its own for the operator. With a host off, none can settle."""
    if decision.etcd_only or decision.off or not decision.api:
        return _last_looks(decision)
    wait = OperatorWait(check_settled, members=_check_members(decision), steady=True)

    def check(context: StepContext) -> CheckResult:
        settled = wait(context)
        return _last_looks(decision)(context) if settled.allowed else settled

    return check


@deferred
def _check_members(context: StepContext, decision: RestoreTargets) -> CheckResult:
    health = judge(context.view())
    lost = expected_of(decision) - {row.member.name for row in health.members if row.well}
    # Fewer voters than nodes is accepted: hosts that are off join later, and the report mentions them.
    if not health.all_well or lost:
        return CheckResult(False, f"The cluster is not healthy yet: {health.sentence}")
    return CheckResult(True, health.sentence)


@deferred
def _last_looks(world: StepContext, decided: RestoreTargets) -> CheckResult:
    if not (members := _check_members(decided)(world)).allowed:
        return members
    view = world.view()
    health = judge(view)
    asking = _Asking(world, decided)
    host, access = asking.etcdctl()
    done = world.runner(host).run(alarm_list_json(access, (decided.recovery.client_url,)), timeout=ASK)
    if not done.ok:
        return CheckResult(False, f"The alarms cannot be read: {why_not(done.err())}")
    alarms = answers.alarm_list(done.out())
    if alarms:
        return CheckResult(False, f"There are alarms: {listed([a.kind for a in alarms])}.")
    unready = unsettled(decided, view)
    if unready:
        return CheckResult(False, unready)
    said = [f"{health.sentence} No alarm."]
    if len(health.members) > 1:
        found = compare_hashes(asking)
        if found.sameness is not Sameness.IDENTICAL:
            return CheckResult(False, found.sentence)
        said.append(found.sentence)
    if decided.api:
        said.append("All their pods are ready, no operator is progressing.")
    return CheckResult(True, " ".join(said))


def unsettled(decided: RestoreTargets, view: ClusterView) -> str:
    """The pods that are not ready and the operators that are busy; empty if there are none, or no API."""
    if not decided.api:
        return ""
    facts = view.api.current(view.now, FRESH_API)
    if facts is None:
        return "The API does not answer: pods and operators cannot be checked."
    short = []
    for name in sorted(expected_of(decided)):
        pod = facts.pod_on(name)
        if not pod_ready(facts, name):
            short.append(f"{name} {pod.ready}/{pod.containers}" if pod else f"{name} none")
    if short:
        return f"etcd pods not ready: {listed(short)}."
    busy = [
        f"{one.name} {lacks}"
        for one in facts.operators
        if one.name in OPERATORS and (lacks := lacking(decided, one))
    ]
    return f"Operators are not stable: {listed(busy)}." if busy else ""


# -- test write


def _write(decided: RestoreTargets) -> Work:
    key, value = f"{PREFIX}{decided.stamp}", decided.stamp

    def work(world: StepContext, report: Reporter) -> CheckResult:
        access, where = access_of(decided, world), (decided.recovery.client_url,)
        runner, host = world.runner(decided.recovery.host), decided.recovery.host

        def ask(*words: str) -> Mapping[str, object] | str:
            done = runner.run(etcdctl(access, *words, endpoints=where, json=True, timeout="10s"), timeout=ASK)
            if not done.ok:
                return why_not(done.err())
            return shapes.table(shapes.load(done.out(), "etcdctl"), "The answer of etcdctl")

        for words in (("put", key, value), ("get", key, "--keys-only"), ("del", key)):
            told = ask(*words)
            if isinstance(told, str):
                return CheckResult(False, f"etcd of {host} does not {words[0]} {key}: {told}")
            wanted = "count" if words[0] == "get" else "deleted" if words[0] == "del" else ""
            if wanted and told.get(wanted) != 1:
                why = "is not found there" if words[0] == "get" else "cannot be deleted again"
                return CheckResult(False, f"{key} was written on {host}, and {why}.")
            report.say(f"{words[0]} {key}")
        return CheckResult(True, f"{key} was written, read and deleted again on {host}.")

    return work


# -- stale watches


def to_restart(decided: RestoreTargets, world: StepContext) -> dict[str, str]:
    """Clients of etcd and the API that this run has not restarted, with instructions."""
    left: dict[str, str] = {}
    if decided.etcd_only:  # these pods have run on
        left["control plane pods"] = f"on one control plane node after another: {STOP_CONTROL_PLANE}"
    left |= {
        "operators": "delete their pods in each openshift-*-operator namespace, one after another",
        "routers": "delete their pods in openshift-ingress",
    }
    if not was_restarted(decided, world):
        left["network"] = "OVN-Kubernetes or SDN, on every node"
    hosts = (decided.recovery, *decided.reached)
    if all(world.fact(f"kubelet {one.host}", "restarted") is True for one in hosts):
        left["worker kubelets"] = "systemctl restart kubelet on every worker node"
    else:
        left["kubelets"] = "systemctl restart kubelet on every node"
    return left | {"your controllers": "everything of your own that watches the API"}


@deferred
def _revision(world: StepContext, decided: RestoreTargets, *, last: bool) -> CheckResult:
    past = past_of(decided, world)
    if last:  # no step follows: the result comes first
        health = judge(world.view()).sentence
        goes_on = f"{decided.cluster} continues with the data of {decided.recovery.host}. {health}"
        return CheckResult(True, goes_on, report_remaining(decided, world.view()))
    return CheckResult(True, f"{past.sentence}: {past.because}.")


@deferred
def _watchers(world: StepContext, decided: RestoreTargets, *, last: bool) -> Gate:
    """``last``: no sentence of the run says later why clients may hold stale objects."""
    past = past_of(decided, world)
    if not past.behind:
        return Gate()
    left = to_restart(decided, world)
    why = (("Why", f"{past.sentence}: {past.because}"),) if last else ()
    return Gate(
        GateKind.CONFIRM,
        prompt="Restart these clients: they may still hold the state from before the restore.",
        facts=(*((name.capitalize(), how) for name, how in left.items()), *why),
        action="Done",
    )


def missing(decided: RestoreTargets) -> str:
    """What the cluster lacks at the end, as a clause; empty for nothing."""
    count = len(decided.off)
    return f"{counted(count, 'control plane node')} {'is' if count == 1 else 'are'} missing" if count else ""


def report_remaining(decision: RestoreTargets, view: ClusterView, *advice: str) -> dict[str, Any]:
    """Facts for the last step. Clients with stale watches were dealt with before."""
    kept = [f"{clean(decision.safety_copy)} on {decision.recovery.host}"]
    kept += [f"{decision.data_aside(master)} on {master.host}" for master in decision.reached]
    later = (*advice, f"After some healthy days, delete the old data: {listed(kept)}")
    if rebuild_steps := _list_rebuild_steps(decision, view):
        return {NEXT_STEPS: [*rebuild_steps, *later]}
    return report_open_items(view, *later)


def _list_rebuild_steps(decision: RestoreTargets, view: ClusterView) -> list[str]:
    """From a restore with hosts off to a settled cluster; empty if none is off, or all are back by now."""
    health, facts = judge(view), view.api.value
    members = {row.member.name for row in health.members if row.well}
    # Under other names, rebuilt hosts show only in the number of voters.
    all_back = health.level is Level.HEALTHY and health.quorum.voters > len(decision.others)
    missing_hosts = [master for master in decision.off if master.node not in members]
    if all_back or not missing_hosts:
        return []
    steps = [describe_restore_pod(node, kind).step for node, kind in find_restore_pods(view).items()]
    for master in missing_hosts:
        node = facts.node(master.node) if facts else None
        if facts is None or (node is not None and not node.ready):
            command = write_node_deletion(facts, master.node)
            steps.append(f"Before its rebuild, delete {master.host}, or the operator waits for it: {command}")
    hosts = listed([master.host for master in missing_hosts])
    them, in_turn = ("it", "") if len(missing_hosts) == 1 else ("them", ", one at a time")
    approve = WriteKey.REQUESTS if decision.api else WriteKey.REQUESTS.by_hand
    steps += [
        f"Rebuild {hosts} with empty disks{in_turn}. Keep {them} off until then.",
        f"Approve the certificate requests, twice for each node: {approve}",
    ]
    if decision.turns_guard_off:
        turn_on = WriteKey.QUORUM_GUARD if decision.api else GUARD_ON_COMMAND
        steps.append(f"When all members vote, turn the quorum guard on: {turn_on}")
    return [*steps, f"Take a backup: {WriteKey.BACKUP}"]


def what_is_left(decided: RestoreTargets, world: StepContext) -> list[str]:
    """Remaining tasks for the user."""
    view, past = world.view(), past_of(decided, world)
    said = _list_rebuild_steps(decided, view) or [item.step for item in list_open_items(view)]
    if past.behind:
        left = "; ".join(f"{name} ({how})" for name, how in to_restart(decided, world).items())
        said.append(f"{past.sentence}: {past.because}. Restart clients with stale watches: {left}.")
    said.append(
        f"The old data is kept: {clean(decided.safety_copy)} on {decided.recovery.host}"
        + "".join(f", {decided.data_aside(m)} on {m.host}" for m in decided.reached)
        + ". Delete it when the cluster has been healthy for some days."
    )
    said.extend(stays_within(m.host, m.layout) for m in decided.reached if m.host not in decided.beside)
    return said
