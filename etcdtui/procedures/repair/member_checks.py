"""The checks before a member is repaired, and the check that it votes and follows the leader afterwards."""

from __future__ import annotations

from collections.abc import Callable

from etcdtui.model.advice.member_return import back
from etcdtui.model.cluster.health import in_words, judge
from etcdtui.model.cluster.quorum import CheckResult, quorum_of
from etcdtui.model.cluster.view import FRESH_ETCDCTL, ClusterView
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.diagnosis.report import examine
from etcdtui.openshift.host.repair_scripts import HostState, parse_state, state_script
from etcdtui.procedures import accept_steps
from etcdtui.procedures.engine.deferred import deferred, precheck
from etcdtui.procedures.engine.procedure import Check, ClusterAccess, StepContext
from etcdtui.procedures.host_query import look, unknown
from etcdtui.procedures.repair.member_decision import RepairDecision
from etcdtui.refusals import Refusal
from etcdtui.text import listed

ASK = 20.0  # seconds for one request to a host


@precheck(Refusal.STATE_CHANGED)
def still(world: StepContext, decided: RepairDecision) -> CheckResult:
    """Check that a new probe still finds the cause that the repair was planned for."""
    probe = world.examine(decided.member, lambda seen: None)
    found = examine(world.view(), decided.member, probe)
    if decided.argv and (probe.own is None or not probe.own.whole):
        why = probe.own_problem or "Only etcd's pod was read."
        return CheckResult(False, f"The cause could not be confirmed on {decided.host}. {why} Try again.")
    # Only the host can distinguish these two causes, and their repair is the same.
    if found.cause is decided.cause or (decided.cause, found.cause) == (Cause.HUNG, Cause.FROZEN):
        return CheckResult(True, f"{found.trouble}.")
    if found.cause is Cause.NOTHING:
        return CheckResult(False, f"{decided.name} is healthy: no repair is needed.")
    if (decided.cause, found.cause) == (Cause.MANIFEST_AWAY, Cause.PROCESS_ENDED):
        return CheckResult(
            False,
            f"The manifest is on {decided.host}, but the kubelet is not running etcd. To see why, run this "
            "on the host: sudo journalctl -u kubelet",
        )
    return CheckResult(False, f"The cause has changed: {found.sentence} Plan the repair again.")


def undisturbed(decided: RepairDecision) -> Check:
    return accept_steps.undisturbed(decided.accept, decided.name)


def in_member_list(decided: RepairDecision) -> Callable[[ClusterAccess], CheckResult]:
    """Return a check that this member is in the current member list, as confirmed by a voting member."""

    def check(world: ClusterAccess) -> CheckResult:
        view = world.view()
        told = view.members.current(view.now, FRESH_ETCDCTL)
        voting = any(row.votes and row.current for row in judge(view).members)
        if told is None or not voting:
            return CheckResult(
                False,
                "The member list cannot be confirmed without quorum. Plan the repair again.",
                code=Refusal.NO_QUORUM,
            )
        if all(member.id != decided.member for member in told.members):
            return CheckResult(False, f"{decided.name} is no longer in the member list. Leave it stopped.")
        return CheckResult(True, f"{decided.name} is in the member list.")

    return check


@precheck(Refusal.QUORUM_AT_RISK)
def quorum_without(world: StepContext, decided: RepairDecision) -> CheckResult:
    """Check that quorum does not depend on the member, or that the member is not voting anyway."""
    return spared(world.view(), decided.member, decided.cause)


def spared(view: ClusterView, member: int, cause: Cause) -> CheckResult:
    """Check that this member's etcd can be stopped now."""
    members = judge(view).members
    others = [row for row in members if row.member.id != member and not row.member.learner]
    voting = [row for row in others if row.votes and row.current]
    rest = quorum_of([row.member for row in members], [row.member.id for row in voting])
    told = f"{len(voting)} of {rest.voters} members vote without it ({rest.needed} needed)"
    if rest.present:
        return CheckResult(True, f"{told}.")
    if cause is Cause.FROZEN:
        return CheckResult(True, f"{told}; a frozen process does not vote.")
    if not voting:
        return CheckResult(True, "There is no quorum to lose.")
    away = listed([f"{row.member.label} {in_words(row.state)}" for row in others if row not in voting])
    return CheckResult(
        False,
        f"Its container cannot be stopped now: only {told}. {away}. Repair that first.",
        code=Refusal.QUORUM_AT_RISK,
    )


@precheck(Refusal.MEMBER_UNHEALTHY)
def others_healthy(world: StepContext, decided: RepairDecision) -> CheckResult:
    """Check that all other members are healthy, as is required before every member is restarted."""
    rows = [row for row in judge(world.view()).members if row.member.id != decided.member]
    away = [f"{row.member.label} {in_words(row.state)}" for row in rows if not row.well]
    if away:
        return CheckResult(
            False,
            f"Every member would be restarted, but {listed(away)}. Repair that first.",
            code=Refusal.QUORUM_AT_RISK,
        )
    return CheckResult(True, "All other members are healthy.")


def host_state(world: ClusterAccess, decided: RepairDecision) -> HostState | None:
    """Return the state of the files and containers on the member's host, or None if it is unknown.

    Raises Unreachable and its subclasses.
    """
    lines = look(world, decided.host, state_script(decided.layout), timeout=ASK)
    return None if lines is None else parse_state(lines)


@deferred
def container_runs(world: StepContext, decided: RepairDecision) -> CheckResult:
    """Check that an etcd container is running, other than the one that the repair stops."""
    state = host_state(world, decided)
    if state is None:
        return CheckResult(False, unknown(decided.host))
    if not state.manifest:
        return CheckResult(False, f"The kubelet on {decided.host} has no static pod manifest for etcd.")
    if state.kubelet and state.kubelet != "active":
        return CheckResult(False, f"The kubelet on {decided.host} is {state.kubelet}.")
    if not state.container or state.container == decided.container:
        return CheckResult(False, f"The kubelet on {decided.host} has not started etcd's container yet.")
    return CheckResult(True, f"etcd's container is running on {decided.host}.")


@deferred
def follows(world: StepContext, decided: RepairDecision) -> CheckResult:
    """Check that the member votes, is close behind the leader, and has a ready pod."""
    return back(world.view(), decided.member)
