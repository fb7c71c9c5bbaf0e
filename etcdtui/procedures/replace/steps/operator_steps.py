"""Steps that use the Kubernetes API: quorum guard, secrets, redeployment. Every write is read back.

Each step shows the equivalent ``oc_command`` command. While the API does not answer, a step waits and says
so, because nothing here is urgent.

Deleting secrets restarts every member, so those of a member without a node are kept unless all others are
healthy.
"""

import shlex
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import NotFound
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import format_key
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.sources.unknown import get_seen
from etcdtui.openshift import oc_command, operators, quorum_guard
from etcdtui.openshift.api_objects import ETCD_PATH, NAMESPACE
from etcdtui.openshift.permissions import list_write_permissions
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.effects import Effect
from etcdtui.procedures.engine.procedure import (
    ApiWrites,
    Check,
    Gate,
    KubernetesApi,
    Step,
    StepContext,
    Write,
    plan_deletion_by_uid,
)
from etcdtui.procedures.replace.decision import MANIFEST, ReplaceDecision
from etcdtui.procedures.states import GateKind
from etcdtui.text import format_count, join_with_and, sanitize

GUARD_OFF_KEY = "guard off"
GUARD_ON_KEY = "guard on"
GUARD_ON_FIRST_KEY = "guard on first"  # somebody else had turned it off
NEW_MEMBER_PHASE = "Wait for the new member"
FINAL_PHASE = "Turn on quorum guard, verify health"


# -- quorum guard


def make_disable_guard_step(
    *,
    prompt: str = "Turn off the quorum guard until the new member votes?",
    require_safe: Callable[[StepContext], None] | None = None,
) -> Step:
    """Build the step that turns the quorum guard off, after a confirmation.

    ``require_safe`` can refuse the write, and is not asked if the guard is off already.
    """
    return Step(
        key=GUARD_OFF_KEY,
        title="Turn off the quorum guard",
        explanation="With one healthy member fewer, the etcd operator refuses the necessary rollout. "
        "A later step turns the quorum guard on again. "
        "If this run ends before then, etcdtui reminds you at every start.",
        action=_make_guard_writes(quorum_guard.build_disable_patch(), off=True, require_safe=require_safe),
        effects=Effect.DISABLES_GUARD,
        gate=Gate(GateKind.CONFIRM, prompt=prompt, action="Turn off"),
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
    return Step(
        key=GUARD_ON_KEY,
        title="Turn on the quorum guard",
        explanation="Without it a rollout can break quorum.",
        action=_make_guard_writes(quorum_guard.build_enable_patch(overrides), off=False),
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
        Advice(
            "The quorum guard is on again, and would block the rollout. Turn it off, then try again:",
            ShellCommand(command),
        ),
        code=Refusal.STATE_CHANGED,
    )


def check_guard_still_on(context: StepContext) -> CheckResult:
    """Check that nobody has turned the quorum guard off while this run relies on it."""
    etcd = context.get_api_client().get(ETCD_PATH)
    if not quorum_guard.is_disabled(etcd):
        return CheckResult(True, "The quorum guard is on.")
    patch = quorum_guard.build_enable_patch(quorum_guard.get_overrides(etcd))
    return CheckResult(
        False,
        Advice(
            "Somebody has turned the quorum guard off, so the operator could restart a voter that quorum "
            "needs. Find out why. Turn it on, then try again:",
            ShellCommand(shlex.join(oc_command.build_oc_command("patch", ETCD_PATH, patch))),
        ),
        code=Refusal.STATE_CHANGED,
    )


@deferred
def _check_guard_state(context: StepContext, *, off: bool) -> CheckResult:
    is_off = quorum_guard.is_disabled(context.get_api_client().get(ETCD_PATH))
    return CheckResult(is_off is off, f"The quorum guard is {'off' if is_off else 'on'}.")


def _make_guard_writes(
    shown_patch: Mapping[str, Any], *, off: bool, require_safe: Callable[[StepContext], None] | None = None
) -> ApiWrites:
    def list_missing(context: StepContext) -> Iterator[Write]:
        etcd = context.get_api_client().get(ETCD_PATH)
        if quorum_guard.is_disabled(etcd) is off:
            return
        if require_safe:
            require_safe(context)
        if off:
            yield Write("patch", ETCD_PATH, quorum_guard.build_disable_patch())
        else:  # an empty overrides object that is left behind would block OpenShift updates
            yield Write("patch", ETCD_PATH, quorum_guard.build_enable_patch(quorum_guard.get_overrides(etcd)))

    shown = Write("patch", ETCD_PATH, shown_patch)
    return ApiWrites(list_missing, _check_guard_state(off=off), shown.argv, shown.permissions)


# -- secrets


def make_delete_secrets_step(decision: ReplaceDecision) -> Step:
    """Build the step that deletes the secrets with the old member's certificates."""
    old_secrets = decision.platform.secrets
    description = f"the {format_count(len(old_secrets), 'secret')} of {decision.name}"
    is_renewed = decision.needs_successor and not decision.is_exchange
    result = "the operator issues new ones" if is_renewed else "the members then restart in turn"
    if is_renewed and decision.platform.may_keep_certificates:
        result += ", which can take one more rollout"
    return Step(
        key="secrets",
        title=f"Delete {description}",
        explanation=f"They hold the certificates of the old member; {result}.",
        action=make_secret_deletions(old_secrets),
        effects=Effect.STARTS_ROLLOUT,
        gate=Gate(GateKind.CONFIRM, prompt=f"Delete {description}?", action="Delete"),
        already_done=check_secrets_deleted(old_secrets),
        changes=(StepChange(f"{description} are deleted; {result}"),),
    )


def list_remaining_secrets(context: StepContext, secrets: Mapping[str, str]) -> list[str]:
    """Return the names of the secrets that still exist. ``secrets`` maps names to UIDs, or to "" for any."""
    api = context.get_api_client()
    uids = {name: fetch_uid(api, operators.build_secret_path(name)) for name in secrets}
    return [name for name, uid in uids.items() if uid and secrets[name] in (uid, "")]


@deferred
def check_secrets_deleted(context: StepContext, secrets: Mapping[str, str]) -> CheckResult:
    remaining = list_remaining_secrets(context, secrets)
    if remaining:
        return CheckResult(
            False, f"{join_with_and(remaining)} {'is' if len(remaining) == 1 else 'are'} still there."
        )
    return CheckResult(True, "The old secrets are gone.")


def make_secret_deletions(secrets: Mapping[str, str]) -> ApiWrites:
    def list_missing(context: StepContext) -> Iterator[Write]:
        for name in list_remaining_secrets(context, secrets):
            yield plan_deletion_by_uid(operators.build_secret_path(name), secrets[name])

    return ApiWrites(
        list_missing,
        check_secrets_deleted(secrets),
        build_secret_deletion_command(secrets),
        list_write_permissions("delete", *map(operators.build_secret_path, secrets)),
    )


def build_secret_deletion_command(names: Iterable[str]) -> tuple[str, ...]:
    return ("oc", "delete", "secret", "-n", NAMESPACE, *names)


def make_single_write(write: Write, check_done: Check) -> ApiWrites:
    """Return the action that sends one write, unless ``check_done`` passes."""
    return ApiWrites(
        lambda context: () if check_done(context).allowed else (write,),
        check_done,
        write.argv,
        write.permissions,
    )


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


# -- redeployment


def _may_lack_manifest(context: StepContext, decision: ReplaceDecision) -> bool:
    """Return whether the host may stay without a manifest. A voter's removal always makes a new revision."""
    if decision.has_member:
        return decision.target.learner
    view = context.view()
    host = view.find_host(decision.name)
    facts = get_seen(view.observe_host_files(host), None) if host else None
    return facts is None or MANIFEST not in facts.manifests


def make_redeploy_step(decision: ReplaceDecision) -> Step:
    """Build the step that forces an etcd rollout, unless the operator is already adding the member."""
    reason = f"single-master-recovery-{decision.stamp}"
    write = Write("patch", ETCD_PATH, operators.build_redeployment_patch(reason))

    def check_requested(context: StepContext) -> CheckResult:
        current_reason = operators.get_redeployment_reason(context.get_api_client().get(ETCD_PATH))
        if current_reason == reason:
            return CheckResult(True, f"The operator was asked to redeploy etcd ({reason}).")
        return CheckResult(False, f"forceRedeploymentReason is {sanitize(current_reason, 80)!r}.")

    def check_not_needed(context: StepContext) -> CheckResult:
        """Check whether the removal already caused a revision. Forcing another restarts every member."""
        rollout = operators.parse_rollout(context.get_api_client().get(ETCD_PATH))
        node = next((node for node in rollout.nodes if node.name == decision.target.name), None)
        is_behind = node is not None and node.current != rollout.latest
        # The installer of a revision runs only once, and its manifest may have been moved since.
        may_have_run = node is not None and node.target == rollout.latest
        if is_behind and not (may_have_run and _may_lack_manifest(context, decision)):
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
        action=make_single_write(write, check_requested),
        effects=Effect.STARTS_ROLLOUT,
        gate=Gate(GateKind.CONFIRM, prompt="Force an etcd redeployment?", action="Redeploy"),
        already_done=check_requested,
        skip_if=check_not_needed,
        cancel_note="A redeployment that has started continues.",
        changes=(StepChange("the operator is asked to redeploy etcd, and continues by itself"),),
    )
