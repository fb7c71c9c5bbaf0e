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
    """Return the final steps.

    With ``ends_run``, no report follows, so the last step's message lists the remaining tasks.
    """
    return (
        *late_requests(decided),
        Step(
            key="whole",
            title="Verify cluster health",
            why="All members must have the same keys and ready pods, with no alarm or operator progressing.",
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
            why="A member that responds may still reject writes.",
            action=LocalWork(_write(decided)),
            host=decided.recovery.host,
            cancel=f"The key {PREFIX}{decided.stamp} may be left behind, which is harmless.",
            estimate=5.0,
            changes=(),
        ),
        *watch_step(decided),
        Step(
            key="watchers",
            title="Restart clients with stale watches",
            why="A client whose watch started before the restore may cache objects that no longer exist.",
            ask=_watchers(decided, last=last),
            prechecks=(_revision(decided, last=last),),
        ),
    )


@dataclass(frozen=True, slots=True)
class _Asking:
    """Runs etcdctl on the recovery host, because the containers that were known earlier are gone."""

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
    """Return the final health check, which first waits for the operator where that applies.

    An etcd-only restore waits for the operator in a separate step, and no operator can settle while a host is
    off.
    """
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
    members = _check_members(decided)(world)
    if not members.allowed:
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
        return CheckResult(False, f"Alarms are raised: {listed([a.kind for a in alarms])}.")
    unready = unsettled(decided, view)
    if unready:
        return CheckResult(False, unready)
    said = [f"{health.sentence} No alarms."]
    if len(health.members) > 1:
        found = compare_hashes(asking)
        if found.sameness is not Sameness.IDENTICAL:
            return CheckResult(False, found.sentence)
        said.append(found.sentence)
    if decided.api:
        said.append("All their pods are ready, and no operator is progressing.")
    return CheckResult(True, " ".join(said))


def unsettled(decided: RestoreTargets, view: ClusterView) -> str:
    """Describe the pods that are not ready, or else the operators that are not stable.

    Return "" if there are none, or if no API is configured.
    """
    if not decided.api:
        return ""
    facts = view.api.current(view.now, FRESH_API)
    if facts is None:
        return "The API is not responding, so pods and operators cannot be checked."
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
        access = access_of(decided, world)
        where = (decided.recovery.client_url,)
        host = decided.recovery.host
        runner = world.runner(host)

        def ask(*words: str) -> Mapping[str, object] | str:
            done = runner.run(etcdctl(access, *words, endpoints=where, json=True, timeout="10s"), timeout=ASK)
            if not done.ok:
                return why_not(done.err())
            return shapes.table(shapes.load(done.out(), "etcdctl"), "The output of etcdctl")

        for words in (("put", key, value), ("get", key, "--keys-only"), ("del", key)):
            told = ask(*words)
            if isinstance(told, str):
                return CheckResult(False, f"etcdctl {words[0]} {key} failed on {host}: {told}")
            wanted = {"get": "count", "del": "deleted"}.get(words[0], "")
            if wanted and told.get(wanted) != 1:
                why = "was not found there" if words[0] == "get" else "could not be deleted"
                return CheckResult(False, f"{key} was written on {host}, but {why}.")
            report.say(f"{words[0]} {key}")
        return CheckResult(True, f"{key} was written, read and deleted on {host}.")

    return work


# -- stale watches


def to_restart(decided: RestoreTargets, world: StepContext) -> dict[str, str]:
    """Return the clients of etcd and the API that this run has not restarted, each with instructions."""
    left: dict[str, str] = {}
    if decided.etcd_only:  # these pods kept running
        left["control plane pods"] = f"on each control plane node, one at a time: {STOP_CONTROL_PLANE}"
    left |= {
        "operators": "delete their pods in each openshift-*-operator namespace, one at a time",
        "routers": "delete their pods in openshift-ingress",
    }
    if not was_restarted(decided, world):
        left["network"] = "OVN-Kubernetes or SDN, on every node"
    hosts = (decided.recovery, *decided.reached)
    if all(world.fact(f"kubelet {one.host}", "restarted") is True for one in hosts):
        left["worker kubelets"] = "systemctl restart kubelet on every worker node"
    else:
        left["kubelets"] = "systemctl restart kubelet on every node"
    return left | {"your controllers": "anything of your own that watches the API"}


@deferred
def _revision(world: StepContext, decided: RestoreTargets, *, last: bool) -> CheckResult:
    past = past_of(decided, world)
    if last:  # No step follows, so lead with the result.
        health = judge(world.view()).sentence
        goes_on = f"{decided.cluster} continues with the data of {decided.recovery.host}. {health}"
        return CheckResult(True, goes_on, report_remaining(decided, world.view()))
    return CheckResult(True, f"{past.sentence}: {past.because}.")


@deferred
def _watchers(world: StepContext, decided: RestoreTargets, *, last: bool) -> Gate:
    """Return the gate that asks the user to restart clients, if their watches may be stale.

    With ``ends_run``, the gate also says why, because no later message of the run will.
    """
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
    """Return a clause about the nodes that the cluster lacks at the end, or "" if it lacks none."""
    count = len(decided.off)
    if not count:
        return ""
    return f"{counted(count, 'control plane node')} {'is' if count == 1 else 'are'} missing"


def report_remaining(decision: RestoreTargets, view: ClusterView, *advice: str) -> dict[str, Any]:
    """Return the last step's facts, with the remaining tasks. An earlier step covered stale watches."""
    kept = [f"{clean(decision.safety_copy)} on {decision.recovery.host}"]
    kept += [f"{decision.data_aside(master)} on {master.host}" for master in decision.reached]
    later = (*advice, f"After a few days of healthy operation, delete the old data: {listed(kept)}")
    if rebuild_steps := _list_rebuild_steps(decision, view):
        return {NEXT_STEPS: [*rebuild_steps, *later]}
    return report_open_items(view, *later)


def _list_rebuild_steps(decision: RestoreTargets, view: ClusterView) -> list[str]:
    """List what the user must do to get from a restore with hosts off to a settled cluster.

    The list is empty if no host was off, or if all are back by now.
    """
    health, facts = judge(view), view.api.value
    members = {row.member.name for row in health.members if row.well}
    # Hosts that were rebuilt under other names show up only in the number of voters.
    all_back = health.level is Level.HEALTHY and health.quorum.voters > len(decision.others)
    missing_hosts = [master for master in decision.off if master.node not in members]
    if all_back or not missing_hosts:
        return []
    steps = [describe_restore_pod(node, kind).step for node, kind in find_restore_pods(view).items()]
    for master in missing_hosts:
        node = facts.node(master.node) if facts else None
        if facts is None or (node is not None and not node.ready):
            command = write_node_deletion(facts, master.node)
            steps.append(
                f"Delete {master.host} before rebuilding it, or the operator will wait for it: {command}"
            )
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
    """List the tasks that remain for the user."""
    view = world.view()
    past = past_of(decided, world)
    said = _list_rebuild_steps(decided, view) or [item.step for item in list_open_items(view)]
    if past.behind:
        left = "; ".join(f"{name} ({how})" for name, how in to_restart(decided, world).items())
        said.append(f"{past.sentence}: {past.because}. Restart clients with stale watches: {left}.")
    said.append(
        f"The old data is kept: {clean(decided.safety_copy)} on {decided.recovery.host}"
        + "".join(f", {decided.data_aside(m)} on {m.host}" for m in decided.reached)
        + ". Delete it once the cluster has been healthy for a few days."
    )
    said.extend(stays_within(m.host, m.layout) for m in decided.reached if m.host not in decided.beside)
    return said
