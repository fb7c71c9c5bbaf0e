"""Steps that use the Kubernetes API: quorum guard, secrets, redeployment. Every write is read back.

Each step shows the equivalent ``oc_command`` command. While the API does not answer, a step waits and says
so, because nothing here is urgent.
"""

from __future__ import annotations

import shlex
from collections.abc import Mapping, Sequence
from typing import Any

from etcdtui.errors import Conflict, EtcdTuiError, NotFound
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import format_key
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.openshift import oc_command, operators, quorum_guard
from etcdtui.openshift.api_objects import ETCD_PATH, NAMESPACE
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred, deferred_work
from etcdtui.procedures.engine.procedure import (
    Check,
    Gate,
    KubernetesApi,
    LocalWork,
    Reporter,
    Step,
    StepContext,
)
from etcdtui.procedures.engine.retry import retry_while_unreachable
from etcdtui.procedures.replace.decision import ReplaceDecision
from etcdtui.procedures.states import GateKind
from etcdtui.text import format_count, join_with_and, sanitize

GUARD_OFF_KEY = "guard off"
GUARD_ON_KEY = "guard on"
NEW_MEMBER_PHASE = "Wait for the new member"
FINAL_PHASE = "Turn on quorum guard, verify health"


@deferred
def confirm_unless_done(context: StepContext, already_done: Check, gate: Gate) -> Gate:
    """Return the gate, or an empty one if an interrupted run has already done the step."""
    try:
        return Gate() if already_done(context).allowed else gate
    except EtcdTuiError:
        return gate


# -- quorum guard


def make_disable_guard_step(*, prompt: str = "Turn off the quorum guard until the new member votes?") -> Step:
    """Build the step that turns the quorum guard off, after a confirmation."""
    body = quorum_guard.build_disable_patch()
    gate = Gate(GateKind.CONFIRM, prompt=prompt, action="Turn off")
    return Step(
        key=GUARD_OFF_KEY,
        title="Turn off the quorum guard",
        explanation="With one healthy member fewer, the etcd operator refuses the necessary rollout. "
        "A later step turns the quorum guard on again. "
        "If this run ends before then, etcdtui reminds you at every start.",
        action=LocalWork(
            _set_guard_state(off=True), argv=oc_command.build_oc_command("patch", ETCD_PATH, body)
        ),
        gate=gate,
        make_gate=confirm_unless_done(_check_guard_state(off=True), gate),
        already_done=_check_guard_state(off=True),
        cancel_note="Once turned off, the quorum guard stays off "
        f"until you run {format_key(WriteKey.QUORUM_GUARD)}.",
        changes=(
            StepChange(
                "the quorum guard is turned off", f"{format_key(WriteKey.QUORUM_GUARD)} turns it on again"
            ),
        ),
        skippable=False,
    )


def make_enable_guard_step(overrides: Any) -> Step:
    """Build the step that turns the quorum guard on.

    ``overrides`` are the other overrides that are expected, and affect only the command shown. The step keeps
    whatever other overrides it finds.
    """
    body = quorum_guard.build_enable_patch(overrides)
    return Step(
        key=GUARD_ON_KEY,
        title="Turn on the quorum guard",
        explanation="Without it a rollout can break quorum.",
        action=LocalWork(
            _set_guard_state(off=False), argv=oc_command.build_oc_command("patch", ETCD_PATH, body)
        ),
        already_done=_check_guard_state(off=False),
        cancel_note="The quorum guard stays off, and etcdtui reminds you at every start.",
        phase=FINAL_PHASE,
        skippable=False,
        estimate=5.0,
        changes=(),
        undoes=GUARD_OFF_KEY,
        is_protective=True,
    )


def check_guard_still_off(context: StepContext) -> CheckResult:
    """Check that nobody has turned the quorum guard on since this run turned it off."""
    state = _check_guard_state(off=True)(context)
    if state.allowed:
        return state
    command = shlex.join(oc_command.build_oc_command("patch", ETCD_PATH, quorum_guard.build_disable_patch()))
    return CheckResult(
        False,
        f"The quorum guard is on again, and would block the rollout. Turn it off, then try again: {command}",
        code=Refusal.STATE_CHANGED,
    )


@deferred
def _check_guard_state(context: StepContext, *, off: bool) -> CheckResult:
    return _compare_guard_state(context.get_api_client().get(ETCD_PATH), off=off)


def _compare_guard_state(etcd: Mapping[str, Any], *, off: bool) -> CheckResult:
    is_off = quorum_guard.is_disabled(etcd)
    return CheckResult(is_off is off, f"The quorum guard is {'off' if is_off else 'on'}.")


@deferred_work
def _set_guard_state(context: StepContext, report: Reporter, *, off: bool) -> CheckResult:
    """Turn the quorum guard off or on unless it already is, then read it back."""

    def patch_if_needed() -> None:
        api = context.get_api_client()
        etcd = api.get(ETCD_PATH)
        if _compare_guard_state(etcd, off=off).allowed:
            return
        report.check_before_change()
        if off:
            patch = quorum_guard.build_disable_patch()
        else:  # an empty overrides object that is left behind would block OpenShift updates
            patch = quorum_guard.build_enable_patch(quorum_guard.get_overrides(etcd))
        api.patch(ETCD_PATH, patch)

    retry_while_unreachable(report, patch_if_needed)
    patched_etcd = retry_while_unreachable(report, lambda: context.get_api_client().get(ETCD_PATH))
    return _compare_guard_state(patched_etcd, off=off)


# -- secrets


def make_delete_secrets_step(decision: ReplaceDecision) -> Step:
    """Build the step that deletes the secrets with the old member's certificates."""
    old_secrets = decision.platform.secrets
    description = f"the {format_count(len(old_secrets), 'secret')} of {decision.name}"
    gate = Gate(GateKind.CONFIRM, prompt=f"Delete {description}?", action="Delete")
    return Step(
        key="secrets",
        title=f"Delete {description}",
        explanation="They hold the certificates of the old member; the operator issues new ones.",
        action=LocalWork(
            delete_secrets(old_secrets), argv=("oc", "delete", "secret", "-n", NAMESPACE, *old_secrets)
        ),
        gate=gate,
        make_gate=confirm_unless_done(check_secrets_deleted(old_secrets), gate),
        already_done=check_secrets_deleted(old_secrets),
        changes=(StepChange(f"{description} are deleted; the operator issues new ones"),),
    )


def list_remaining_secrets(context: StepContext, secrets: Mapping[str, str]) -> list[str]:
    """Return the names of the secrets that still exist. ``secrets`` maps names to UIDs."""
    api = context.get_api_client()
    return [name for name, uid in secrets.items() if fetch_uid(api, operators.build_secret_path(name)) == uid]


@deferred
def check_secrets_deleted(context: StepContext, secrets: Mapping[str, str]) -> CheckResult:
    remaining = list_remaining_secrets(context, secrets)
    if remaining:
        return CheckResult(
            False, f"{join_with_and(remaining)} {'is' if len(remaining) == 1 else 'are'} still there."
        )
    return CheckResult(True, "The old secrets are gone.")


@deferred_work
def delete_secrets(context: StepContext, report: Reporter, secrets: Mapping[str, str]) -> CheckResult:
    api = retry_while_unreachable(report, lambda: context.get_api_client())
    for name, uid in secrets.items():
        delete_by_uid(api, operators.build_secret_path(name), uid, report)
        report.log(f"{name}: deleted")
    return retry_while_unreachable(report, lambda: check_secrets_deleted(secrets)(context))


def list_if_supported(api: KubernetesApi, path: str) -> Sequence[dict[str, Any]]:
    try:
        return api.get_list(path)
    except NotFound:
        return ()


def fetch_uid(api: KubernetesApi, path: str) -> str:
    """Return the object's UID, or "" if it does not exist."""
    try:
        meta = api.get(path).get("metadata")
    except NotFound:
        return ""
    return str(meta.get("uid") or "") if isinstance(meta, dict) else ""


def delete_by_uid(api: KubernetesApi, path: str, uid: str, report: Reporter) -> None:
    """Delete the object only if it has this UID, so that a new one with the same name is kept."""

    def try_delete() -> None:
        if fetch_uid(api, path) != uid:
            return
        report.check_before_change()
        try:
            api.delete(path, {"preconditions": {"uid": uid}} if uid else None)
        except (NotFound, Conflict):
            return

    retry_while_unreachable(report, try_delete)


# -- redeployment


def make_redeploy_step(decision: ReplaceDecision) -> Step:
    """Build the step that forces an etcd rollout, unless the operator is already adding the member."""
    reason = f"single-master-recovery-{decision.stamp}"
    body = operators.build_redeployment_patch(reason)
    gate = Gate(GateKind.CONFIRM, prompt="Force an etcd redeployment?", action="Redeploy")

    def check_requested(context: StepContext) -> CheckResult:
        current_reason = operators.get_redeployment_reason(context.get_api_client().get(ETCD_PATH))
        if current_reason == reason:
            return CheckResult(True, f"The operator was asked to redeploy etcd ({reason}).")
        return CheckResult(False, f"forceRedeploymentReason is {sanitize(current_reason, 80)!r}.")

    def request_redeployment(context: StepContext, report: Reporter) -> CheckResult:
        def patch_if_needed() -> None:
            if not check_requested(context).allowed:
                report.check_before_change()
                context.get_api_client().patch(ETCD_PATH, body)

        retry_while_unreachable(report, patch_if_needed)
        return retry_while_unreachable(report, lambda: check_requested(context))

    def check_not_needed(context: StepContext) -> CheckResult:
        """Check whether the removal already caused a revision. Forcing another restarts every member."""
        rollout = operators.parse_rollout(context.get_api_client().get(ETCD_PATH))
        if any(
            node.name == decision.target.name and node.current != rollout.latest for node in rollout.nodes
        ):
            return CheckResult(True, f"the operator is already installing etcd on {decision.name}.")
        member_list, target = context.view().members.value, decision.target
        if member_list and any(
            member.name == target.name and member.id != target.id for member in member_list.members
        ):
            return CheckResult(True, f"{decision.name} is a member again.")
        return CheckResult(False, f"The operator is not installing etcd on {decision.name}.")

    return Step(
        key="redeploy",
        title="Force an etcd redeployment",
        explanation="The operator then rolls out etcd to one host after another, "
        f"which starts it on {decision.name}.",
        action=LocalWork(request_redeployment, argv=oc_command.build_oc_command("patch", ETCD_PATH, body)),
        gate=gate,
        make_gate=confirm_unless_done(check_requested, gate),
        already_done=check_requested,
        skip_if=check_not_needed,
        cancel_note="A redeployment that has started continues.",
        changes=(StepChange("the operator is asked to redeploy etcd, and continues by itself"),),
    )
