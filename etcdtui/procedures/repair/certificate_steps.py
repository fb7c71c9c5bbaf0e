"""Renewal of a member's certificates by the etcd operator: deletes their secrets and watches the rollout."""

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
    """The secrets of the presented certificates, and facts for their rollout. Raises NotAllowed."""
    try:
        api = world.objects()
        etcd = api.get(ETCD)
    except (ConfigError, NotFound) as exc:
        raise NotAllowed(
            f"{decided.what}. No etcd operator of OpenShift is there that could make a new one.",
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
            f"The secrets of {decided.name}'s certificates are gone, and new ones are not there yet.",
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
    """The operator would replace a deleted secret now."""
    api = world.objects()
    release = recognise(parse_version(api.get(VERSION))[0])
    rollout = operators.parse_rollout(api.get(ETCD))
    if rollout.done or not release.rollout_delays_certificates:
        return CheckResult(True, "The etcd operator can issue certificates.")
    return CheckResult(
        False,
        f"The etcd operator issues no certificate before its rollout has ended. {rollout.sentence} Try again "
        "then. If it is stuck, see “A stuck rollout” in: etcdtui help diagnosis",
        code=Refusal.ROLLOUT_RUNNING,
    )


def _shown(probe: Probe, decided: RepairDecision) -> list[str]:
    """Secrets of the presented certificates that failed verification."""
    ports = {tried.port for tried in probe.tries if tried.certificate is not None and tried.verified}
    return [f"etcd-{kind}-{decided.name}" for port in _KINDS if port in ports for kind in _KINDS[port]]


def _expiring(world: ClusterAccess, decided: RepairDecision) -> list[str]:
    """Secrets of the certificates that expire soon."""
    view = world.view()
    row = judge(view).member(decided.member)
    facts = row.host.facts.value if row is not None and row.host is not None else None
    return list(expiring(facts, decided.name, view.now)) if facts else []


def steps(decided: RepairDecision) -> tuple[Step, ...]:
    """The guard stays off until every member has its new revision, because
    the operator counts one as unhealthy."""
    prompt = "Turn off the quorum guard until the new certificates are rolled out?"
    return (
        *(
            (replace(guard_off(*_before(decided), prompt=prompt), needs_screen=True),)
            if decided.guard
            else ()
        ),
        _delete(decided, decided.secrets),
        _watch(decided, decided.latest),
        *((guard_on(decided.overrides),) if decided.guard else ()),
    )


def _before(decided: RepairDecision) -> tuple[Check, ...]:
    return (checks.undisturbed(decided), checks.others_healthy(decided), _issues_now, checks.still(decided))


def _delete(decided: RepairDecision, secrets: Mapping[str, str]) -> Step:
    return Step(
        key="secrets",
        title=f"Delete {counted(len(secrets), 'secret')} of {decided.name}",
        why="The etcd operator makes a new certificate wherever the secret of one is missing.",
        action=LocalWork(delete_secrets(secrets), argv=("oc", "delete", "secret", "-n", NAMESPACE, *secrets)),
        gate=Gate(
            GateKind.CONFIRM,
            prompt=f"Delete {listed(list(secrets))}? Every member is restarted, one after another.",
            action="Delete",
        ),
        needs_screen=True,
        prechecks=tuple(_unless_begun(secrets, check) for check in _before(decided)),
        already_done=secrets_gone(secrets),
        cancel="Stops. The operator makes new ones for those that are deleted.",
        changes=(Change(f"secrets of {decided.name} were deleted; the etcd operator makes new ones"),),
        skippable=False,
    )


@deferred
def _unless_begun(world: StepContext, secrets: Mapping[str, str], before: Check) -> CheckResult:
    """Skip a check once a secret is deleted: the rollout has begun, and may have ended the cause."""
    gone = len(secrets) - len(secrets_left(world, secrets))
    if gone:
        return CheckResult(True, f"{counted(gone, 'old secret')} of {len(secrets)} gone already.")
    return before(world)


def _watch(decided: RepairDecision, before: int) -> Step:
    def check_rolled_out(context: StepContext, resource: Mapping[str, Any]) -> CheckResult:
        if operators.parse_rollout(resource).latest <= before:
            return CheckResult(False, "The operator has yet to make a new revision.")
        return check_etcd_settled(context, resource, decided.secrets)

    return Step(
        key="rollout",
        title="Watch the rollout on every node",
        why="The operator puts the new certificates into a new revision, and restarts etcd with it on one "
        "node after another.",
        verify=OperatorWait(check_rolled_out, steady=True).as_goal(),
        estimate=USUAL_ROLLOUT_SECONDS,
        skippable=False,
    )
