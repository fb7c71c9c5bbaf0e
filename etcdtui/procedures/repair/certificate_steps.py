"""Has the etcd operator renew a member's certificates: deletes their secrets and waits for the rollout."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from etcdtui.errors import ConfigError, NotAllowed, NotFound
from etcdtui.model.advice.next_step import NEW_CERTIFICATE
from etcdtui.model.cluster.certificate_expiry import expiring
from etcdtui.model.cluster.health import judge
from etcdtui.model.cluster.probe import Port, Probe
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.openshift import operators, quorum_guard
from etcdtui.openshift.api_objects import ETCD, NAMESPACE, VERSION, parse_version
from etcdtui.openshift.operator_activity import LOG_COMMAND
from etcdtui.openshift.releases import recognise
from etcdtui.procedures.engine.changes import Change
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import Check, ClusterAccess, Gate, LocalWork, Step, StepContext
from etcdtui.procedures.operator.goals import check_etcd_settled
from etcdtui.procedures.operator.wait import USUAL_ROLLOUT_SECONDS, OperatorWait
from etcdtui.procedures.repair import member_checks as checks
from etcdtui.procedures.repair.member_decision import RepairDecision
from etcdtui.procedures.replace.operator_steps import (
    delete_secrets,
    guard_off,
    guard_on,
    secrets_gone,
    secrets_left,
    uid_of,
)
from etcdtui.procedures.states import GateKind
from etcdtui.refusals import Refusal
from etcdtui.text import counted, listed

_KINDS = {Port.CLIENT: ("serving", "serving-metrics"), Port.PEER: ("peer",)}


def decide(world: ClusterAccess, probe: Probe, decided: RepairDecision) -> RepairDecision:
    """Add the secrets to delete, and what their rollout needs, to the decision. Raises NotAllowed."""
    try:
        api = world.objects()
        etcd = api.get(ETCD)
    except (ConfigError, NotFound) as exc:
        raise NotAllowed(
            f"{decided.what}. This cluster has no OpenShift etcd operator that could issue a new one.",
            NEW_CERTIFICATE,
            code=Refusal.NO_REPAIR,
        ) from exc
    issues = _issues_now(world)
    if not issues.allowed:
        raise NotAllowed(issues.reason, code=issues.code)
    names = _expiring(world, decided) if decided.cause is Cause.EXPIRES else _shown(probe, decided)
    secrets = {name: uid for name in names if (uid := uid_of(api, operators.secret_path(name)))}
    if not secrets:
        raise NotAllowed(
            f"The certificate secrets of {decided.name} are gone and have not been recreated yet.",
            f"Wait a minute for the etcd operator, then read its log: {LOG_COMMAND}",
            code=Refusal.NOTHING_TO_DO,
        )
    spec = etcd.get("spec")
    release = recognise(parse_version(api.get(VERSION))[0])
    return replace(
        decided,
        secrets=secrets,
        # With all members healthy, the etcd operator rolls out with the guard on.
        guard=decided.cause is not Cause.EXPIRES
        and release.guard is not False
        and not quorum_guard.is_off(etcd),
        overrides=spec.get("unsupportedConfigOverrides") if isinstance(spec, dict) else None,
        latest=operators.parse_rollout(etcd).latest,
    )


def _issues_now(world: ClusterAccess) -> CheckResult:
    """Check that the etcd operator would replace a deleted secret right now."""
    api = world.objects()
    release = recognise(parse_version(api.get(VERSION))[0])
    rollout = operators.parse_rollout(api.get(ETCD))
    if rollout.done or not release.rollout_delays_certificates:
        return CheckResult(True, "The etcd operator can issue certificates.")
    return CheckResult(
        False,
        f"The etcd operator will not issue certificates until its rollout has finished. {rollout.sentence} "
        "Try again afterwards. If it is stuck, see “A stuck rollout” in: etcdtui help diagnosis",
        code=Refusal.ROLLOUT_RUNNING,
    )


def _shown(probe: Probe, decided: RepairDecision) -> list[str]:
    """List the secrets of the presented certificates that failed verification."""
    ports = {tried.port for tried in probe.tries if tried.certificate is not None and tried.verified}
    return [f"etcd-{kind}-{decided.name}" for port in _KINDS if port in ports for kind in _KINDS[port]]


def _expiring(world: ClusterAccess, decided: RepairDecision) -> list[str]:
    """List the secrets of the certificates that expire soon."""
    view = world.view()
    row = judge(view).member(decided.member)
    facts = row.host.facts.value if row is not None and row.host is not None else None
    return list(expiring(facts, decided.name, view.now)) if facts else []


def steps(decided: RepairDecision) -> tuple[Step, ...]:
    """Return the steps that renew the certificates.

    The quorum guard stays off until every member has its new revision, because the operator considers one
    member unhealthy.
    """
    prompt = "Turn off the quorum guard until the new certificates are rolled out?"
    renewal_steps = []
    if decided.guard:
        renewal_steps.append(replace(guard_off(*_before(decided), prompt=prompt), needs_screen=True))
    renewal_steps.append(_delete(decided, decided.secrets))
    renewal_steps.append(_watch(decided, decided.latest))
    if decided.guard:
        renewal_steps.append(guard_on(decided.overrides))
    return tuple(renewal_steps)


def _before(decided: RepairDecision) -> tuple[Check, ...]:
    return (checks.undisturbed(decided), checks.others_healthy(decided), _issues_now, checks.still(decided))


def _delete(decided: RepairDecision, secrets: Mapping[str, str]) -> Step:
    return Step(
        key="secrets",
        title=f"Delete {counted(len(secrets), 'secret')} of {decided.name}",
        why="The etcd operator issues a new certificate for every secret that is missing.",
        action=LocalWork(delete_secrets(secrets), argv=("oc", "delete", "secret", "-n", NAMESPACE, *secrets)),
        gate=Gate(
            GateKind.CONFIRM,
            prompt=f"Delete {listed(list(secrets))}? Every member will be restarted, one at a time.",
            action="Delete",
        ),
        needs_screen=True,
        prechecks=tuple(_unless_begun(secrets, check) for check in _before(decided)),
        already_done=secrets_gone(secrets),
        cancel="The run stops. The operator recreates the secrets that were already deleted.",
        changes=(Change(f"secrets of {decided.name} were deleted; the etcd operator recreates them"),),
        skippable=False,
    )


@deferred
def _unless_begun(world: StepContext, secrets: Mapping[str, str], before: Check) -> CheckResult:
    """Run ``check`` unless a secret has already been deleted.

    By then the rollout has started, and may have removed the cause that the check looks for.
    """
    gone = len(secrets) - len(secrets_left(world, secrets))
    if gone:
        return CheckResult(True, f"Already deleted {gone} of {counted(len(secrets), 'old secret')}.")
    return before(world)


def _watch(decided: RepairDecision, before: int) -> Step:
    def check_rolled_out(context: StepContext, resource: Mapping[str, Any]) -> CheckResult:
        if operators.parse_rollout(resource).latest <= before:
            return CheckResult(False, "The operator has not created a new revision yet.")
        return check_etcd_settled(context, resource, decided.secrets)

    return Step(
        key="rollout",
        title="Watch the rollout on every node",
        why="The operator puts the new certificates into a new revision, and restarts etcd with it on one "
        "node at a time.",
        verify=OperatorWait(check_rolled_out, steady=True).as_goal(),
        estimate=USUAL_ROLLOUT_SECONDS,
        skippable=False,
    )
