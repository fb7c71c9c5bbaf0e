"""Redeploys the control plane after a restore, while the members join one by one."""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping
from dataclasses import replace
from functools import partial
from typing import Any

from etcdtui.model.advice.unsettled import GUARD_OFF_COMMAND, GUARD_ON_COMMAND
from etcdtui.model.cluster.health import Level, in_words, judge
from etcdtui.model.cluster.platform import OperatorFacts
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.write_keys import WriteKey
from etcdtui.openshift import oc_command as oc
from etcdtui.openshift import operators
from etcdtui.openshift.operator_activity import LOG_COMMAND
from etcdtui.procedures.engine.changes import Change
from etcdtui.procedures.engine.deferred import deferred, deferred_work
from etcdtui.procedures.engine.patience import patiently
from etcdtui.procedures.engine.procedure import (
    Check,
    Gate,
    Goal,
    LocalWork,
    ManualCommand,
    ManualTask,
    Reporter,
    Step,
    StepContext,
)
from etcdtui.procedures.operator.wait import OperatorWait
from etcdtui.procedures.replace.operator_steps import guard_off, guard_on
from etcdtui.procedures.restore.decision import OTHERS, RestoreTargets
from etcdtui.procedures.states import GateKind
from etcdtui.text import listed

JOINED_WITHIN = 900.0  # seconds
REFRESH_TIMEOUT = 20.0  # seconds; after a resume the view may still be empty
CONTINUES = "The operator continues on its own."

_FROM = re.compile(r"-from-(\d{1,9})\Z")


def rollout_steps(decided: RestoreTargets) -> tuple[Step, ...]:
    """Return the steps that redeploy etcd, and then the other three static pods.

    The quorum guard is turned on again in between, once etcd's members have joined.
    """
    if not decided.api:
        return (_by_hand(decided),)
    others = (_rollout(decided, name) for name in operators.OPERATORS if name != "etcd")
    return (*without_guard(decided, _rollout(decided, "etcd"), members_step(decided)), *others)


def without_guard(decision: RestoreTargets, *steps: Step) -> tuple[Step, ...]:
    """Return ``steps``, with the quorum guard turned off before and on after them if it would block them."""
    if not decision.turns_guard_off:
        return steps
    # Releases up to 37de8766 planned an etcd-only restore without these steps, and it could not finish.
    off, on = (
        replace(step, added_on_resume=decision.etcd_only)
        for step in (
            _guard_off(decision),
            replace(guard_on(OTHERS), skip_if=_check_guard_stays_off(decision)),
        )
    )
    return (off, *steps, on)


def members_step(decided: RestoreTargets) -> Step:
    title = "Wait for the members to join"
    why = "The operator adds them one at a time."
    if not decided.reached:  # no other member will join
        title = f"Check the member on {decided.recovery.host}"
        why = f"It is the only member{' until the other hosts are rebuilt' if decided.off else ''}."
    return Step(
        key="members",
        title=title,
        why=why,
        verify=Goal(
            OperatorWait(members=joined(decided)),
            JOINED_WITHIN,
            usual_seconds=300.0,
            alternatives=f"Keep waiting, or read the operator's log ({LOG_COMMAND}). On a host where etcd "
            "does not start, the data directory must not contain a member directory.",
        ),
        estimate=120.0 * (1 + len(decided.reached)),
    )


def _guard_off(decision: RestoreTargets) -> Step:
    """Return the step that turns the quorum guard off.

    It does not prompt, because the restore was already confirmed.
    """
    later = "Turn it on when all hosts are rebuilt." if decision.off else "A later step turns it on again."
    return replace(
        guard_off(),
        why=f"With one member, the etcd operator refuses every rollout. {later}",
        gate=Gate(),
        ask=None,
        skip_if=_check_all_vote(),
        estimate=5.0,
        changes=(
            Change(
                "the quorum guard was turned off",
                f"{WriteKey.QUORUM_GUARD} turns it on again, as does a later start",
            ),
        ),
    )


@deferred
def _check_all_vote(context: StepContext) -> CheckResult:
    """Check whether all members vote already, as a resumed run may find, even for hosts that were off."""
    health = judge(context.look_again(REFRESH_TIMEOUT))
    # Without the API's nodes, one healthy member would pass for the whole cluster.
    return CheckResult(health.level is Level.HEALTHY and health.quorum.voters > 1, health.sentence)


@deferred
def _check_guard_stays_off(context: StepContext, decision: RestoreTargets) -> CheckResult:
    if not decision.off or _check_all_vote()(context).allowed:
        return CheckResult(False, "No host is left to be rebuilt.")
    hosts = listed([master.host for master in decision.off])
    return CheckResult(True, f"it stays off so that the operator can add {hosts} after the rebuild.")


def _rollout(decided: RestoreTargets, name: str) -> Step:
    path = operators.OPERATORS[name]
    # The reason contains the previous revision, so that a resumed run knows it.
    shown = operators.redeployment(f"recovery-{decided.stamp}-from-REVISION")
    return Step(
        key=f"redeploy {name}",
        title=f"Redeploy {name}",
        why="Its pods on the other hosts are gone, or older than the restore.",
        action=LocalWork(_redeploy(decided, path), argv=oc.command("patch", path, shown)),
        verify=OperatorWait(partial(_check_redeployed, decided), path=path).as_goal(),
        cancel=CONTINUES,
        estimate=300.0 if name == "etcd" else 240.0 * (1 + len(decided.reached)),
        changes=(redeployed(name),),
    )


def redeployed(name: str) -> Change:
    return Change(f"{name} was told to redeploy, and continues on its own")


@deferred_work
def _redeploy(world: StepContext, report: Reporter, decided: RestoreTargets, path: str) -> CheckResult:
    ask_for(decided, world, report, path)
    return CheckResult(True, "The operator was asked to redeploy.")


def read_revision_before(decision: RestoreTargets, resource: Mapping[str, Any]) -> int | None:
    """Return the revision that was latest when this restore requested the rollout, or None if it has not."""
    reason = operators.redeployment_reason(resource)
    if not reason.startswith(f"recovery-{decision.stamp}-from-"):
        return None
    match = _FROM.search(reason)
    return int(match[1]) if match else 0


def ask_for(decided: RestoreTargets, world: StepContext, report: Reporter, path: str) -> None:
    """Request a rollout from one operator, unless this restore has already done so."""
    resource = patiently(report, lambda: world.objects().get(path))
    if read_revision_before(decided, resource) is None:
        before = operators.parse_rollout(resource).latest
        body = operators.redeployment(f"recovery-{decided.stamp}-from-{before}")
        patiently(report, lambda: world.objects().patch(path, body))


def lacking(decided: RestoreTargets, operator: OperatorFacts) -> str:
    """Return why an operator is not stable, or "" if it is."""
    if not operator.available:
        return "is not available"
    if decided.off:
        return ""  # a host that is off keeps operators progressing or degraded
    if operator.progressing:
        return "is progressing"
    return "is degraded" if operator.degraded else ""


def expected_of(decided: RestoreTargets) -> frozenset[str]:
    return frozenset(m.node for m in (decided.recovery, *decided.reached))


def _check_redeployed(
    decision: RestoreTargets, context: StepContext, resource: Mapping[str, Any]
) -> CheckResult:
    """Check that the nodes have a revision from after the request.

    While a host is off, only the nodes that the restore stopped can have one.
    """
    rollout = operators.parse_rollout(resource)
    before = read_revision_before(decision, resource) or 0
    if rollout.latest <= before:
        return CheckResult(False, "The operator has not created a new revision yet.")
    if not decision.off:
        return check_installed(decision, context, resource)
    # Nodes without a pod come first. Then the installer waits for the host that is off until its Node is
    # deleted.
    updated = {node.name for node in rollout.nodes if node.current > before}
    return CheckResult({master.node for master in decision.reached} <= updated, rollout.sentence)


def check_installed(
    decision: RestoreTargets, context: StepContext, resource: Mapping[str, Any]
) -> CheckResult:
    """Check that every host that the restore reached is at the latest revision."""
    rollout = operators.parse_rollout(resource)
    updated = {node.name for node in rollout.nodes if node.current == rollout.latest}
    return CheckResult(expected_of(decision) <= updated, rollout.sentence)


def joined(decided: RestoreTargets) -> Check:
    wanted = expected_of(decided)

    def check(world: StepContext) -> CheckResult:
        rows = {row.member.name or row.member.label: row for row in judge(world.view()).members}
        vote = sorted(n for n in wanted if n in rows and rows[n].well and not rows[n].member.learner)
        if len(vote) == len(wanted):
            are = "is a healthy voting member" if len(vote) == 1 else "are healthy voting members"
            off = listed([m.host for m in decided.off])
            later = f" Rebuild {off} before it can join." if off else ""
            return CheckResult(True, f"{listed(vote)} {are}.{later}")
        missing = []
        for name in sorted(wanted - set(vote)):
            row = rows.get(name)
            if row is None:
                missing.append(f"{name} is not in the member list yet")
            elif row.member.learner:
                missing.append(f"{name} is a learner that is catching up")
            else:
                missing.append(f"{name} {in_words(row.state)}")
        return CheckResult(False, f"{len(vote)} of {len(wanted)} members are healthy; {listed(missing)}.")

    return check


def _by_hand(decided: RestoreTargets) -> Step:
    patches = [write_redeployment(decided, path) for path in operators.OPERATORS.values()]
    return Step(
        key="by hand",
        title="Redeploy the control plane",
        why="No kubeconfig is configured. Run these in order. After each redeployment, wait until "
        "NodeInstallerProgressing says AllNodesAtLatestRevision for a new revision.",
        action=make_manual_task(decided, *patches),
        gate=Gate(
            GateKind.CONFIRM, prompt=ask_about_manual_task(decided, "Are all four redeployed on every node?")
        ),
    )


def write_redeployment(decision: RestoreTargets, path: str) -> str:
    return shlex.join(oc.command("patch", path, operators.redeployment(f"recovery-{decision.stamp}")))


def make_manual_task(decision: RestoreTargets, *commands: str) -> ManualTask:
    """Return a manual task with ``commands``, and the commands around them that let the operator roll out."""
    first = [f"oc delete node {shlex.quote(master.node)}" for master in decision.off]
    last = []
    if decision.turns_guard_off:
        first.append(GUARD_OFF_COMMAND)
        if not decision.off:
            last.append(GUARD_ON_COMMAND)
    return ManualTask(tuple(map(ManualCommand, (*first, *commands, *last))))


def ask_about_manual_task(decision: RestoreTargets, question: str) -> str:
    """Return the question to ask after a manual task.

    While a host is off, the cluster cannot become stable, so only ask whether the commands were run.
    """
    return "Have you run these commands?" if decision.off else question
