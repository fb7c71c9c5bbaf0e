"""Steps for a restore that stops etcd alone, by the hosts' disable-etcd.sh; OpenShift 4.18 and later.

For earlier releases see stop_hosts, bring_up_api and rollout.
"""

from __future__ import annotations

import posixpath
import shlex

from etcdtui.model.cluster.platform import Condition, OperatorFacts
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.openshift import oc_command as oc
from etcdtui.openshift import operators
from etcdtui.openshift import quorum_guard as guard
from etcdtui.openshift.api_objects import ETCD, OPERATORS, parse_conditions, parse_operators
from etcdtui.openshift.releases import DISABLE
from etcdtui.procedures.engine.deferred import deferred_work
from etcdtui.procedures.engine.patience import patiently
from etcdtui.procedures.engine.procedure import (
    Gate,
    Goal,
    HostJob,
    LocalWork,
    Reporter,
    Step,
    StepContext,
)
from etcdtui.procedures.restore.decision import Master, RestoreDecision, RestoreTargets
from etcdtui.procedures.restore.host_state import pod_stopped, right_host
from etcdtui.procedures.restore.script_progress import watch
from etcdtui.procedures.restore.steps.bring_up_api import API_WITHIN, api_step, etcd_step
from etcdtui.procedures.restore.steps.check_keys import keys_step
from etcdtui.procedures.restore.steps.moved_files import disabled_or, manifest_moved
from etcdtui.procedures.restore.steps.nodes_ready import node_steps
from etcdtui.procedures.restore.steps.rollout import (
    CONTINUES,
    PAUSE,
    ROLLOUT,
    STEADY,
    ask_for,
    asked,
    expected_of,
    joined,
    lacking,
    members_step,
    redeployed,
)
from etcdtui.procedures.restore.steps.stop_hosts import (
    ESTIMATE,
    WAYS_OUT,
    goes_down,
    may_stop,
    move_data,
    stop_pod,
    usual,
)
from etcdtui.procedures.states import GateKind
from etcdtui.text import clean, listed

STOPPED_WITHIN = 120.0  # seconds
GRACE = 300.0  # seconds without progress after which a rollout is requested
STABLE = 60.0  # seconds for which every operator must be stable


# -- the other hosts


def stop(decided: RestoreTargets) -> tuple[Step, ...]:
    """Stop etcd alone on all other hosts, one after another."""
    steps = (step for m in decided.reached for step in (_stop_etcd(decided, m), move_data(decided, m)))
    return (goes_down(decided, "etcd, and with it the API,"), *steps)


def _stop_etcd(decided: RestoreTargets, master: Master) -> Step:
    """By the host's own script, or by moving the manifest if it has none."""
    if not master.disabled:
        return stop_pod(decided, master, "etcd", may_stop(decided, master))
    stopped, aside = pod_stopped(decided, master, "etcd"), decided.manifest_aside(master, "etcd")
    layout = master.layout
    script = posixpath.join(posixpath.dirname(layout.at(layout.restore_script)), DISABLE)
    undo = f"sudo mv {master.disabled_manifest} {master.manifest('etcd')}"
    return Step(
        key=f"stop etcd {master.host}",
        title=f"Stop etcd on {master.host}",
        why="OpenShift's own script waits until every container of etcd has stopped.",
        action=HostJob(
            (*layout.sudo, script),
            directory=layout.at(layout.jobs),
            watch=watch(decided, master, DISABLE, f"To undo it: {undo}"),
        ),
        host=master.host,
        prechecks=(right_host(master), may_stop(decided, master)),
        already_done=stopped,
        verify=Goal(
            stopped,
            STOPPED_WITHIN,
            usual_seconds=usual("etcd"),
            alternatives=WAYS_OUT.format(host=master.host),
        ),
        cancel=f"The script stops. To undo it: {undo}",
        skippable=False,
        estimate=ESTIMATE["etcd"],
        changes=(manifest_moved(master, "etcd", master.disabled_manifest, earlier=aside),),
        changed=disabled_or(master, aside),
    )


# -- after the script


def back(decided: RestoreDecision) -> tuple[Step, ...]:
    """etcd and the API, which was never stopped, so no kubelet has to be restarted."""
    return (etcd_step(decided), keys_step(decided), *answering(decided))


def answering(decided: RestoreTargets) -> tuple[Step, ...]:
    return (api_step(decided, "The API servers reconnect to etcd by themselves."), *node_steps(decided))


def rollout(decided: RestoreTargets) -> tuple[Step, ...]:
    if not decided.api:
        return (_by_hand(decided),)
    off = listed([m.host for m in decided.off])
    etcd = Step(
        key="redeploy etcd",
        title="Wait for the etcd redeployment",
        why="The operator begins it by itself; after 5 minutes without progress it is asked to."
        + (f" {off}: not waited for." if off else ""),
        action=LocalWork(
            _by_itself(decided),
            argv=oc.command("patch", ETCD, operators.redeployment(f"recovery-{decided.stamp}-from-REVISION")),
        ),
        cancel=CONTINUES,
        estimate=300.0,
        changes=(redeployed("etcd"),),
    )
    stable = Step(
        key="stable",
        title="Wait until all operators are stable",
        why=f"Available, not progressing and not degraded for {STABLE:.0f} s; usually within 15 min.",
        action=LocalWork(_settled(decided), argv=("oc", "adm", "wait-for-stable-cluster")),
        cancel=CONTINUES,
        estimate=600.0,
        changes=(),
    )
    return (etcd, members_step(decided), stable)


@deferred_work
def _by_itself(world: StepContext, report: Reporter, decided: RestoreTargets) -> CheckResult:
    seen, steady, end = "", 0, world.now() + ROLLOUT
    moved = world.now()
    while True:
        resource = patiently(report, lambda: world.objects().get(ETCD))
        rollout = operators.parse_rollout(resource)
        here = [n for n in rollout.nodes if n.name in expected_of(decided)]
        voters = joined(decided)(world)
        there = len(here) == len(expected_of(decided)) and all(n.current == rollout.latest for n in here)
        steady = steady + 1 if voters.allowed and there else 0
        if steady >= STEADY:
            return CheckResult(True, f"{rollout.sentence} {voters.reason}")
        sentence = f"{rollout.sentence} {voters.reason}"
        if sentence != seen:
            seen, moved = sentence, world.now()
            report.say(sentence)
        if world.now() - moved > GRACE:
            if asked(decided, resource):
                return CheckResult(False, _stuck(sentence, rollout.latest, resource))
            report.say(f"No progress for {GRACE / 60:.0f} minutes: the operator is asked to redeploy etcd.")
            ask_for(decided, world, report, ETCD)
            moved = world.now()
        if world.now() > end:
            return CheckResult(False, f"The redeployment is not done after an hour. {seen}")
        if report.cancelled.wait(PAUSE):
            return CheckResult(False, f"Stopped watching. {seen}")


def _stuck(sentence: str, latest: int, resource: dict[str, object]) -> str:
    """The operator ignores a requested rollout: mention the quorum guard if its conditions do."""
    bad = [c for c in parse_conditions(resource) if c.type.endswith("Degraded") and c.status == "True"]
    held = next((c for c in bad if "not fault tolerant" in c.message), None)
    words = f"The operator was asked to redeploy etcd, and stays at revision {latest}. {sentence}"
    if held is None:
        return " ".join((words, *map(_condition_text, bad[:3])))
    command = shlex.join(oc.command("patch", ETCD, guard.off()))
    return (
        f"{words} The quorum guard blocks it: {_condition_text(held)} Turn it off ({command}), try this step "
        "again, and turn it on at the end."
    )


def _condition_text(condition: Condition) -> str:
    return f"{clean(condition.type, 80)}: {clean(condition.message, 300)}."


@deferred_work
def _settled(world: StepContext, report: Reporter, decided: RestoreTargets) -> CheckResult:
    seen, since, end = "", None, world.now() + max(ROLLOUT, API_WITHIN)
    while True:
        items = patiently(report, lambda: world.objects().get_list(OPERATORS))
        unsettled = [u for o in parse_operators(items) if (u := _unsettled(decided, o))]
        settled = f"All operators are stable; they must stay so for {STABLE:.0f} s."
        sentence = " ".join(unsettled[:4]) or settled
        if sentence != seen:
            seen = sentence
            report.say(clean(sentence, 600))
        now = world.now()
        since = None if unsettled else since or now
        if since is not None and now - since >= STABLE:
            return CheckResult(True, f"All operators have been stable for {STABLE:.0f} s.")
        if now > end:
            return CheckResult(False, f"Not all operators are stable after an hour. {clean(seen, 600)}")
        if report.cancelled.wait(PAUSE):
            return CheckResult(False, f"Stopped watching. {clean(seen, 600)}")


def _unsettled(decided: RestoreTargets, operator: OperatorFacts) -> str:
    lacks = lacking(decided, operator)
    return f"{clean(operator.name)} {lacks}: {clean(operator.message, 160)}." if lacks else ""


def _by_hand(decided: RestoreTargets) -> Step:
    body = operators.redeployment(f"recovery-{decided.stamp}")
    return Step(
        key="by hand",
        title="Wait until the cluster is stable",
        why="No kubeconfig is configured. Run oc adm wait-for-stable-cluster. If etcd is not redeployed by "
        f"itself: {shlex.join(oc.command('patch', ETCD, body))}",
        gate=Gate(GateKind.CONFIRM, prompt="Are all operators stable, and all etcd members healthy?"),
    )
