"""The steps of a restore that stops only etcd, using each host's disable-etcd.sh (OpenShift 4.18 and later).

For earlier releases, see stop_hosts, bring_up_api and rollout.
"""

from __future__ import annotations

import posixpath
from collections.abc import Mapping
from functools import partial
from typing import Any

from etcdtui.model.advice.unsettled import find_restore_pods
from etcdtui.model.cluster import platform
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.openshift import oc_command as oc
from etcdtui.openshift import operators
from etcdtui.openshift.api_objects import ETCD, OPERATORS, parse_operators
from etcdtui.openshift.operator_activity import LOG_COMMAND
from etcdtui.openshift.releases import DISABLE
from etcdtui.procedures.engine.deferred import deferred_work
from etcdtui.procedures.engine.procedure import (
    Gate,
    Goal,
    HostJob,
    LocalWork,
    Reporter,
    Step,
    StepContext,
)
from etcdtui.procedures.operator.goals import check_settled
from etcdtui.procedures.operator.wait import ROLLOUT_TIMEOUT, OperatorWait
from etcdtui.procedures.replace.checks import only_watched
from etcdtui.procedures.restore.decision import Master, RestoreDecision, RestoreTargets
from etcdtui.procedures.restore.host_state import pod_stopped, right_host
from etcdtui.procedures.restore.script_progress import watch
from etcdtui.procedures.restore.steps.bring_up_api import api_step, etcd_step
from etcdtui.procedures.restore.steps.check_keys import keys_step
from etcdtui.procedures.restore.steps.moved_files import disabled_or, manifest_moved
from etcdtui.procedures.restore.steps.nodes_ready import node_steps
from etcdtui.procedures.restore.steps.rollout import (
    CONTINUES,
    ask_about_manual_task,
    ask_for,
    check_installed,
    joined,
    lacking,
    make_manual_task,
    members_step,
    redeployed,
    without_guard,
    write_redeployment,
)
from etcdtui.procedures.restore.steps.stop_hosts import (
    ESTIMATE,
    WAYS_OUT,
    goes_down,
    list_stop_checks,
    move_data,
    stop_pod,
    usual,
)
from etcdtui.procedures.states import GateKind
from etcdtui.text import age, clean, listed

STOPPED_WITHIN = 120.0  # seconds
# A redeployment is requested after this long without a new revision.
ROLLOUT_STALL_SECONDS = 300.0
POLL_INTERVAL_SECONDS = 2.0


# -- the other hosts


def stop(decided: RestoreTargets) -> tuple[Step, ...]:
    """Return the steps that stop only etcd on all other hosts, one at a time."""
    steps = (step for m in decided.reached for step in (_stop_etcd(decided, m), move_data(decided, m)))
    return (goes_down(decided, "etcd, and with it the API,"), *steps)


def _stop_etcd(decided: RestoreTargets, master: Master) -> Step:
    """Return the step that stops etcd with the host's script, or else by moving the manifest."""
    if not master.disabled:
        return stop_pod(decided, master, "etcd", *list_stop_checks(decided, master))
    stopped = pod_stopped(decided, master, "etcd")
    aside = decided.manifest_aside(master, "etcd")
    layout = master.layout
    script = posixpath.join(posixpath.dirname(layout.at(layout.restore_script)), DISABLE)
    undo = f"sudo mv {master.disabled_manifest} {master.manifest('etcd')}"
    return Step(
        key=f"stop etcd {master.host}",
        title=f"Stop etcd on {master.host}",
        why="OpenShift's own script waits until every etcd container has stopped.",
        action=HostJob(
            (*layout.sudo, script),
            directory=layout.at(layout.jobs),
            watch=watch(decided, master, DISABLE, f"To undo it: {undo}"),
        ),
        host=master.host,
        prechecks=(right_host(master), *list_stop_checks(decided, master)),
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
    """Return the steps that wait for etcd and the API.

    The API servers were never stopped, so no kubelet has to be restarted.
    """
    return (etcd_step(decided), keys_step(decided), *answering(decided))


def answering(decided: RestoreTargets) -> tuple[Step, ...]:
    return (api_step(decided, "The API servers reconnect to etcd by themselves."), *node_steps(decided))


def rollout(decided: RestoreTargets) -> tuple[Step, ...]:
    if not decided.api:
        return (_by_hand(decided),)
    off = listed([m.host for m in decided.off])
    # While a host is off, the rollout finishes only after its Node is deleted.
    installed = None if decided.off else partial(check_installed, decided)
    etcd = Step(
        key="redeploy etcd",
        title="Wait for the etcd redeployment",
        why="The operator starts it by itself, and is asked to if it has not within 5 minutes."
        + (f" The run does not wait for {off}." if off else ""),
        action=LocalWork(
            _wait_for_revision(decided),
            argv=oc.command("patch", ETCD, operators.redeployment(f"recovery-{decided.stamp}-from-REVISION")),
        ),
        verify=OperatorWait(installed, members=joined(decided)).as_goal(),
        cancel=CONTINUES,
        estimate=300.0,
        changes=(redeployed("etcd"),),
    )
    stable = Step(
        key="stable",
        title="Wait until all operators are stable",
        why="The rollout for the new members must finish, with no operator progressing or degraded. This "
        "usually takes up to 15 min.",
        action=LocalWork(only_watched, argv=("oc", "adm", "wait-for-stable-cluster")),
        verify=OperatorWait(partial(_check_stable, decided), steady=True).as_goal(),
        cancel=CONTINUES,
        estimate=600.0,
        changes=(),
    )
    return (*without_guard(decided, etcd, members_step(decided)), stable)


@deferred_work
def _wait_for_revision(context: StepContext, report: Reporter, decision: RestoreTargets) -> CheckResult:
    """Wait for the operator to create a revision, and request one if it stalls.

    Only time during which the operator is working counts as stalling.
    """
    wait = OperatorWait(partial(_check_revision_made, decision))
    started = stalled_since = context.now()
    shown, requested = "", False
    while not (result := wait(context)).allowed:
        if result.reason != shown:
            shown = result.reason
            report.say(shown)
        now = context.now()
        if not wait.is_operator_working:
            stalled_since = now
        elif now - stalled_since > ROLLOUT_STALL_SECONDS:
            if requested:
                return CheckResult(False, f"The operator was asked to redeploy etcd, but did not. {shown}")
            report.say(f"No revision for {age(ROLLOUT_STALL_SECONDS)}: asking the operator to redeploy etcd.")
            ask_for(decision, context, report, ETCD)
            stalled_since, requested = now, True
        if now - started > ROLLOUT_TIMEOUT:
            return CheckResult(False, f"{shown} Read the operator's log: {LOG_COMMAND}")
        if report.cancelled.wait(POLL_INTERVAL_SECONDS):
            return CheckResult(False, f"Stopped watching. {shown}")
    return result


def _check_revision_made(
    decision: RestoreTargets, context: StepContext, resource: Mapping[str, Any]
) -> CheckResult:
    """Check that a rollout is running, or that one has already brought the members back."""
    rollout = operators.parse_rollout(resource)
    if any(node.current != rollout.latest for node in rollout.nodes):
        return CheckResult(True, rollout.sentence)
    if joined(decision)(context).allowed and not find_restore_pods(context.view()):
        return CheckResult(True, rollout.sentence)
    return CheckResult(False, "The operator has not created a revision for the restored cluster yet.")


def _check_stable(decision: RestoreTargets, context: StepContext, resource: Mapping[str, Any]) -> CheckResult:
    if not decision.off and not (settled := check_settled(context, resource)).allowed:
        return settled
    # While a host is off, operators such as that of the control plane machine set are not available.
    unstable = [
        f"{clean(operator.name)} {lacks}: {clean(operator.message, 160)}."
        for operator in parse_operators(context.objects().get_list(OPERATORS))
        if (lacks := lacking(decision, operator))
        and (not decision.off or operator.name in platform.OPERATORS)
    ]
    if unstable:
        return CheckResult(False, clean(" ".join(unstable[:4]), 600))
    return CheckResult(
        True, "The control plane's operators are available." if decision.off else "All operators are stable."
    )


def _by_hand(decided: RestoreTargets) -> Step:
    waits = () if decided.off else ("oc adm wait-for-stable-cluster",)
    question = "Are all operators stable, all etcd members healthy, and is the quorum guard on?"
    return Step(
        key="by hand",
        title="Wait until the cluster is stable",
        why="No kubeconfig is configured. Run these in order. If the operator does not redeploy etcd, run: "
        f"{write_redeployment(decided, ETCD)}",
        action=make_manual_task(decided, *waits),
        gate=Gate(GateKind.CONFIRM, prompt=ask_about_manual_task(decided, question)),
    )
