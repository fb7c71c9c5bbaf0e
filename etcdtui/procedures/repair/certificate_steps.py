"""Has the etcd operator renew a member's certificates: deletes their secrets and waits for the rollout."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import CheckRefused, ConfigError, NotAllowed, NotFound
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.certificate_expiry import find_expiring_certificates
from etcdtui.model.cluster.probes.probe import MemberProbeResult, Port
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.openshift import operators, quorum_guard
from etcdtui.openshift.api_objects import CLUSTER_VERSION_PATH, ETCD_PATH, parse_version
from etcdtui.openshift.operator_activity import LOG_COMMAND
from etcdtui.openshift.releases import get_release_features
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import (
    Check,
    ClusterAccess,
    Condition,
    Gate,
    Step,
    StepContext,
)
from etcdtui.procedures.operator.goals import check_etcd_settled
from etcdtui.procedures.operator.wait import USUAL_ROLLOUT_SECONDS, OperatorWait
from etcdtui.procedures.pod_watch import WatchedPods, is_any_node, watch_pods
from etcdtui.procedures.repair import member_checks
from etcdtui.procedures.repair.member_decision import RepairDecision
from etcdtui.procedures.replace.steps.operator_steps import (
    check_guard_still_off,
    check_secrets_deleted,
    fetch_uid,
    list_remaining_secrets,
    make_disable_guard_step,
    make_enable_guard_step,
    make_secret_deletions,
)
from etcdtui.procedures.states import GateKind
from etcdtui.text import format_count, join_with_and

_SECRET_KINDS_BY_PORT = {Port.CLIENT: ("serving", "serving-metrics"), Port.PEER: ("peer",)}


def decide_certificate_renewal(
    cluster: ClusterAccess, probe: MemberProbeResult, decision: RepairDecision
) -> RepairDecision:
    """Add the secrets to delete, and what their rollout needs, to the decision. Raises NotAllowed."""
    try:
        api = cluster.get_api_client()
        etcd = api.get(ETCD_PATH)
    except (ConfigError, NotFound) as exc:
        raise NotAllowed(
            f"{decision.what}. This cluster has no OpenShift etcd operator that could issue a new one.",
            Advice("Issue it manually. See", cluster.view().hints.format_help_command("certificates")),
            code=Refusal.NO_REPAIR,
        ) from exc
    operator_check = _check_operator_can_issue(cluster)
    if not operator_check.allowed:
        raise CheckRefused(operator_check)
    names = _list_rejected_secrets(probe, decision) or _list_expiring_secrets(cluster, decision)
    secrets: dict[str, str] = {}  # name -> UID
    for name in names:
        uid = fetch_uid(api, operators.build_secret_path(name))
        if uid:
            secrets[name] = uid
    if not secrets:
        raise NotAllowed(
            f"The certificate secrets of {decision.name} are gone and have not been recreated yet.",
            Advice("Wait a minute for the etcd operator, then read its log:", ShellCommand(LOG_COMMAND)),
            code=Refusal.NOTHING_TO_DO,
        )
    spec = etcd.get("spec")
    openshift_version, _ = parse_version(api.get(CLUSTER_VERSION_PATH))
    release = get_release_features(openshift_version)
    # If a certificate has not expired yet, all members are healthy and the guard can stay on.
    must_disable_guard = (
        decision.cause is not Cause.CERTIFICATE_EXPIRING
        and release.has_quorum_guard is not False
        and not quorum_guard.is_disabled(etcd)
    )
    return replace(
        decision,
        secrets=secrets,
        guard=must_disable_guard,
        overrides=spec.get("unsupportedConfigOverrides") if isinstance(spec, dict) else None,
        latest=operators.parse_rollout(etcd).latest,
    )


def _check_operator_can_issue(cluster: ClusterAccess) -> CheckResult:
    """Check that the etcd operator would replace a deleted secret right now."""
    api = cluster.get_api_client()
    openshift_version, _ = parse_version(api.get(CLUSTER_VERSION_PATH))
    release = get_release_features(openshift_version)
    rollout = operators.parse_rollout(api.get(ETCD_PATH))
    if rollout.is_complete or not release.rollout_delays_certificates:
        return CheckResult(True, "The etcd operator can issue certificates.")
    return CheckResult(
        False,
        Advice(
            "The etcd operator will not issue certificates until its rollout has finished. "
            f"{rollout.description} Try again afterwards. If it is stuck, see “A stuck rollout” in:",
            ShellCommand("etcdtui help diagnosis"),
        ),
        code=Refusal.ROLLOUT_RUNNING,
    )


def _list_rejected_secrets(probe: MemberProbeResult, decision: RepairDecision) -> list[str]:
    """List the secrets of the presented certificates that failed verification."""
    ports = {
        attempt.port for attempt in probe.attempts if attempt.certificate is not None and attempt.verify_code
    }
    return [
        f"etcd-{kind}-{decision.name}"
        for port in _SECRET_KINDS_BY_PORT
        if port in ports
        for kind in _SECRET_KINDS_BY_PORT[port]
    ]


def _list_expiring_secrets(cluster: ClusterAccess, decision: RepairDecision) -> list[str]:
    """List the secrets of the certificates that expire soon."""
    view = cluster.view()
    member_health = assess_cluster(view).health.find_member(decision.member)
    if member_health is None or member_health.host is None:
        return []
    facts = member_health.host.facts.value
    return list(find_expiring_certificates(facts, decision.name, view.now)) if facts else []


def make_certificate_steps(decision: RepairDecision) -> tuple[Step, ...]:
    """Return the steps that renew the certificates.

    The quorum guard stays off until every member has its new revision, because the operator considers one
    member unhealthy.
    """
    prompt = "Turn off the quorum guard until the new certificates are rolled out?"
    renewal_steps = []
    if decision.guard:
        renewal_steps.append(replace(make_disable_guard_step(prompt=prompt), needs_screen=True))
    renewal_steps.append(_make_delete_secrets_step(decision, decision.secrets))
    renewal_steps.append(_make_rollout_step(decision.latest))
    if decision.guard:
        renewal_steps.append(make_enable_guard_step(decision.overrides))
    return tuple(renewal_steps)


def make_certificate_conditions(decision: RepairDecision, keys: frozenset[str]) -> tuple[Condition, ...]:
    """A deletion ends the cause and starts a rollout. All other conditions hold until the last one."""

    def until_deletion(condition: Condition) -> Condition:
        return replace(condition, check=_check_unless_deletion_started(decision.secrets, condition.check))

    conditions = [
        member_checks.make_risk_condition(decision, keys),
        until_deletion(member_checks.make_cause_condition(decision, keys)),
        Condition(
            "others are healthy", member_checks.check_other_members_healthy(decision), keys, may_recover=True
        ),
        until_deletion(Condition("operator can issue", _check_operator_can_issue, keys)),
    ]
    if decision.guard:
        conditions.append(Condition("quorum guard is off", check_guard_still_off, frozenset({"secrets"})))
    return tuple(conditions)


def _make_delete_secrets_step(decision: RepairDecision, secrets: Mapping[str, str]) -> Step:
    return Step(
        key="secrets",
        title=f"Delete {format_count(len(secrets), 'secret')} of {decision.name}",
        explanation="The etcd operator issues a new certificate for every secret that is missing.",
        action=make_secret_deletions(secrets),
        gate=Gate(
            GateKind.CONFIRM,
            prompt=f"Delete {join_with_and(list(secrets))}? Every member will be restarted, one at a time.",
            action="Delete",
        ),
        needs_screen=True,
        already_done=check_secrets_deleted(secrets),
        cancel_note="The run stops. The operator recreates the secrets that were already deleted.",
        changes=(
            StepChange(
                f"secrets of {decision.name} were deleted; the etcd operator recreates them",
                planned=f"secrets of {decision.name} are deleted; the etcd operator recreates them",
            ),
        ),
        skippable=False,
    )


@deferred
def _check_unless_deletion_started(
    context: StepContext, secrets: Mapping[str, str], check: Check
) -> CheckResult:
    """Run ``check`` unless this run has already deleted a secret."""
    if not context.get_step_history("secrets").has_started:
        return check(context)
    deleted_count = len(secrets) - len(list_remaining_secrets(context, secrets))
    if deleted_count:
        return CheckResult(
            True, f"Already deleted {deleted_count} of {format_count(len(secrets), 'old secret')}."
        )
    return check(context)


def _make_rollout_step(previous_revision: int) -> Step:
    def check_rolled_out(context: StepContext, resource: Mapping[str, Any]) -> CheckResult:
        if operators.parse_rollout(resource).latest <= previous_revision:
            return CheckResult(False, "The operator has not created a new revision yet.")
        return check_etcd_settled(context, resource)

    return Step(
        key="rollout",
        title="Watch the rollout on every node",
        explanation="The operator puts the new certificates into a new revision, "
        "and restarts etcd with it on one node at a time.",
        goal=watch_pods(OperatorWait(check_rolled_out).as_goal(), WatchedPods(is_any_node)),
        estimate=USUAL_ROLLOUT_SECONDS,
        skippable=False,
    )
