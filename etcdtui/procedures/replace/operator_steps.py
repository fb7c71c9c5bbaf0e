"""Steps that use the Kubernetes API: quorum guard, secrets, redeployment. Every write is read back.

Each step shows the equivalent ``oc`` command. While the API does not answer, a step waits and says so,
because nothing here is urgent.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from etcdtui.errors import Conflict, EtcdTuiError, NotFound
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.write_keys import WriteKey
from etcdtui.openshift import oc_command as oc
from etcdtui.openshift import operators
from etcdtui.openshift import quorum_guard as guard
from etcdtui.openshift.api_objects import ETCD, NAMESPACE
from etcdtui.procedures.engine.changes import Change
from etcdtui.procedures.engine.deferred import deferred, deferred_work
from etcdtui.procedures.engine.patience import patiently
from etcdtui.procedures.engine.procedure import (
    Check,
    Gate,
    KubernetesApi,
    LocalWork,
    Reporter,
    Step,
    StepContext,
)
from etcdtui.procedures.replace.checks import others_well
from etcdtui.procedures.replace.decision import ReplaceDecision
from etcdtui.procedures.states import GateKind
from etcdtui.text import clean, counted, listed

GUARD_OFF = "guard off"
GUARD_ON = "guard on"
MEMBER = "Wait for the new member"
LAST = "Turn on quorum guard, verify health"


@deferred
def unless(world: StepContext, done: Check, gate: Gate) -> Gate:
    """Return the gate, or an empty one if an interrupted run has already done the step."""
    try:
        return Gate() if done(world).allowed else gate
    except EtcdTuiError:
        return gate


# -- quorum guard


def guard_off(
    *prechecks: Check, prompt: str = "Turn off the quorum guard until the new member votes?"
) -> Step:
    body = guard.off()
    gate = Gate(GateKind.CONFIRM, prompt=prompt, action="Turn off")
    return Step(
        key=GUARD_OFF,
        title="Turn off the quorum guard",
        why="With one healthy member fewer, the etcd operator refuses the necessary rollout. A later step "
        "turns the quorum guard on again. If this run ends before then, etcdtui reminds you at every start.",
        action=LocalWork(_set_guard(off=True), argv=oc.command("patch", ETCD, body)),
        gate=gate,
        ask=unless(_guard_is(off=True), gate),
        prechecks=prechecks,
        already_done=_guard_is(off=True),
        cancel=f"Once turned off, the quorum guard stays off; {WriteKey.QUORUM_GUARD} turns it on.",
        changes=(Change("the quorum guard is turned off", f"{WriteKey.QUORUM_GUARD} turns it on again"),),
        skippable=False,
    )


def guard_on(overrides: Any) -> Step:
    """Build the step that turns the quorum guard on.

    ``overrides`` are the other overrides that are expected, and affect only the command shown. The step keeps
    whatever other overrides it finds.
    """
    body = guard.on(overrides)
    return Step(
        key=GUARD_ON,
        title="Turn on the quorum guard",
        why="Without it a rollout can break quorum.",
        action=LocalWork(_set_guard(off=False), argv=oc.command("patch", ETCD, body)),
        already_done=_guard_is(off=False),
        cancel="The quorum guard stays off, and etcdtui reminds you at every start.",
        phase=LAST,
        skippable=False,
        estimate=5.0,
        changes=(),
        undoes=GUARD_OFF,
    )


@deferred
def _guard_is(world: StepContext, *, off: bool) -> CheckResult:
    return _guard_verdict(world.objects().get(ETCD), off=off)


def _guard_verdict(etcd: Mapping[str, Any], *, off: bool) -> CheckResult:
    is_off = guard.is_off(etcd)
    return CheckResult(is_off is off, f"The quorum guard is {'off' if is_off else 'on'}.")


@deferred_work
def _set_guard(world: StepContext, report: Reporter, *, off: bool) -> CheckResult:
    def turn() -> None:
        api = world.objects()
        etcd = api.get(ETCD)
        if _guard_verdict(etcd, off=off).allowed:
            return
        report.before_change()
        # An empty overrides object that is left behind would block OpenShift updates.
        api.patch(ETCD, guard.off() if off else guard.on(guard.overrides(etcd)))

    patiently(report, turn)
    return _guard_verdict(patiently(report, lambda: world.objects().get(ETCD)), off=off)


# -- secrets


def secrets(decided: ReplaceDecision) -> Step:
    old = decided.platform.secrets
    them = f"the {counted(len(old), 'secret')} of {decided.name}"
    gate = Gate(GateKind.CONFIRM, prompt=f"Delete {them}?", action="Delete")
    return Step(
        key="secrets",
        title=f"Delete {them}",
        why="They hold the certificates of the old member; the operator issues new ones.",
        action=LocalWork(delete_secrets(old), argv=("oc", "delete", "secret", "-n", NAMESPACE, *old)),
        gate=gate,
        ask=unless(secrets_gone(old), gate),
        prechecks=(others_well(decided),),
        already_done=secrets_gone(old),
        changes=(Change(f"{them} are deleted; the operator issues new ones"),),
    )


def secrets_left(world: StepContext, secrets: Mapping[str, str]) -> list[str]:
    """Return the names of the secrets that still exist. ``secrets`` maps names to UIDs."""
    api = world.objects()
    return [name for name, uid in secrets.items() if uid_of(api, operators.secret_path(name)) == uid]


@deferred
def secrets_gone(world: StepContext, secrets: Mapping[str, str]) -> CheckResult:
    left = secrets_left(world, secrets)
    if left:
        return CheckResult(False, f"{listed(left)} {'is' if len(left) == 1 else 'are'} still there.")
    return CheckResult(True, "The old secrets are gone.")


@deferred_work
def delete_secrets(world: StepContext, report: Reporter, secrets: Mapping[str, str]) -> CheckResult:
    api = patiently(report, lambda: world.objects())
    for name, uid in secrets.items():
        delete_exactly(api, operators.secret_path(name), uid, report)
        report.say(f"{name}: deleted")
    return patiently(report, lambda: secrets_gone(secrets)(world))


def uid_of(api: KubernetesApi, path: str) -> str:
    """Return the object's UID, or "" if it does not exist."""
    try:
        meta = api.get(path).get("metadata")
    except NotFound:
        return ""
    return str(meta.get("uid") or "") if isinstance(meta, dict) else ""


def delete_exactly(api: KubernetesApi, path: str, uid: str, report: Reporter) -> None:
    """Delete the object only if it has this UID, so that a new one with the same name is kept."""

    def once() -> None:
        if uid_of(api, path) != uid:
            return
        report.before_change()
        try:
            api.delete(path, {"preconditions": {"uid": uid}} if uid else None)
        except (NotFound, Conflict):
            return

    patiently(report, once)


# -- redeployment


def redeploy(decided: ReplaceDecision) -> Step:
    reason = f"single-master-recovery-{decided.stamp}"
    body = operators.redeployment(reason)
    gate = Gate(GateKind.CONFIRM, prompt="Force an etcd redeployment?", action="Redeploy")

    def asked(world: StepContext) -> CheckResult:
        present = operators.redeployment_reason(world.objects().get(ETCD))
        if present == reason:
            return CheckResult(True, f"The operator was asked to redeploy etcd ({reason}).")
        return CheckResult(False, f"forceRedeploymentReason is {clean(present, 80)!r}.")

    def work(world: StepContext, report: Reporter) -> CheckResult:
        def force() -> None:
            if not asked(world).allowed:
                report.before_change()
                world.objects().patch(ETCD, body)

        patiently(report, force)
        return patiently(report, lambda: asked(world))

    def check_not_needed(context: StepContext) -> CheckResult:
        """Check whether the removal already caused a revision. Forcing another restarts every member."""
        rollout = operators.parse_rollout(context.objects().get(ETCD))
        if any(node.name == decided.target.name and node.current != rollout.latest for node in rollout.nodes):
            return CheckResult(True, f"the operator is already installing etcd on {decided.name}.")
        listing, target = context.view().members.value, decided.target
        if listing and any(
            member.name == target.name and member.id != target.id for member in listing.members
        ):
            return CheckResult(True, f"{decided.name} is a member again.")
        return CheckResult(False, f"The operator is not installing etcd on {decided.name}.")

    return Step(
        key="redeploy",
        title="Force an etcd redeployment",
        why=f"The operator then rolls out etcd to one host after another, which starts it on {decided.name}.",
        action=LocalWork(work, argv=oc.command("patch", ETCD, body)),
        gate=gate,
        ask=unless(asked, gate),
        prechecks=(others_well(decided),),
        already_done=asked,
        skip_if=check_not_needed,
        cancel="A redeployment that has started continues.",
        changes=(Change("the operator is asked to redeploy etcd, and continues by itself"),),
    )
