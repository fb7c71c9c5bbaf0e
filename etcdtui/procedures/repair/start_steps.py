"""Repairs that get etcd started: start the kubelet, stop a hung container, move the manifest back."""

from dataclasses import replace

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import CheckRefused, NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.member_state import MemberState
from etcdtui.model.cluster.operators.open_items import format_redeployment_command
from etcdtui.model.cluster.probes.probe import MemberProbeResult
from etcdtui.model.cluster.storage.surviving_data import is_same_cluster
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.obstacles.obstacle import OUTAGE_PHRASE, Action, find_blocker
from etcdtui.model.obstacles.shared_run import find_shared_run
from etcdtui.model.obstacles.votes import is_reported_corrupt
from etcdtui.model.planning.outage import RESTART_OUTAGE_SECONDS, Outage
from etcdtui.model.sources.poll_scope import PollScope
from etcdtui.openshift.api_objects import ETCD_PATH
from etcdtui.openshift.host import repair_scripts
from etcdtui.openshift.host.static_pod_state import build_start_kubelet_command
from etcdtui.openshift.operators import parse_rollout
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.conditions import refuse_as_unknown
from etcdtui.procedures.engine.deferred import precheck
from etcdtui.procedures.engine.procedure import (
    ClusterAccess,
    Condition,
    Gate,
    Goal,
    HostCommand,
    LocalWork,
    Step,
    StepContext,
)
from etcdtui.procedures.host_query import describe_unreadable_host
from etcdtui.procedures.obstacle_checks import Intent
from etcdtui.procedures.pod_watch import watch_pods
from etcdtui.procedures.repair import member_checks
from etcdtui.procedures.repair.member_decision import RepairDecision
from etcdtui.procedures.repair.other_problems import UnlessOtherProblem
from etcdtui.procedures.restore.surveying.databases import (
    get_own_database_path,
    list_member_ids,
    read_database,
)
from etcdtui.procedures.states import GateKind
from etcdtui.procedures.static_pods import PodTarget, replace_pods

CONTAINER_START_TIMEOUT = 120.0  # seconds; long, because the host is slow to release etcd's ports
_REFRESH_TIMEOUT = 10.0  # seconds
POD_STEP_KEY = "start pod"
_KUBELET_STEP_KEY = "start"


# -- the kubelet


def decide_kubelet_start(
    cluster: ClusterAccess, probe: MemberProbeResult, decision: RepairDecision
) -> RepairDecision:
    stopped = probe.own_host is not None and probe.own_host.kubelet in ("inactive", "failed")
    decision = replace(decision, argv=build_start_kubelet_command(decision.layout, running=not stopped))
    view = cluster.view()
    lacks_manifest = probe.own_host is not None and probe.own_host.has_manifest is False
    if not lacks_manifest or not _is_needed_voter(view, decision):
        return decision
    if not _find_reason_to_stop(view, decision):
        state = member_checks.read_host_state(cluster, decision)
        if state is None:
            raise NotAllowed(describe_unreadable_host(decision.host), "Try again.", code=Refusal.NO_REPAIR)
        if manifest := state.installed_candidate:
            outage = Outage(RESTART_OUTAGE_SECONDS, "if the running pod differs from the manifest")
            return replace(decision, source=manifest.path, outage=outage)
    return replace(decision, outage=Outage(None, "until etcd's manifest is back"))


def _is_needed_voter(view: ClusterView, decision: RepairDecision) -> bool:
    """For a member that does not respond, a missing manifest is the cause, and is repaired first."""
    row = assess_cluster(view).health.find_member(decision.member)
    obstacles = Intent(Action.STOP_MEMBER, decision.member).list_obstacles(view)
    return row is not None and row.is_voting and find_blocker(obstacles) is not None


def announces_stop(decision: RepairDecision) -> bool:
    """Return whether the plan says that etcd stays down until the user acts."""
    return decision.outage is not None and decision.outage.stops_etcd and decision.outage.seconds is None


@precheck(Refusal.QUORUM_AT_RISK)
def _check_kubelet_keeps_quorum(context: StepContext, decision: RepairDecision) -> CheckResult:
    """Check that the kubelet would not stop a member that quorum needs, for lack of its manifest."""
    if _is_needed_voter(context.view(), decision):
        state = member_checks.read_host_state(context, decision)
        if state is None:
            return refuse_as_unknown(describe_unreadable_host(decision.host))
        if not state.has_manifest:
            return CheckResult(
                False,
                f"The kubelet on {decision.host} would stop etcd, whose manifest is missing, and quorum "
                "needs this member now. Plan the repair again.",
            )
    return CheckResult(True, f"The kubelet on {decision.host} stops no member that quorum needs.")


def make_kubelet_conditions(decision: RepairDecision, keys: frozenset[str]) -> tuple[Condition, ...]:
    conditions = member_checks.make_common_conditions(decision, keys)
    if announces_stop(decision):
        return conditions
    check_quorum = _check_kubelet_keeps_quorum(decision)
    return *conditions, Condition("kubelet keeps quorum", check_quorum, frozenset({_KUBELET_STEP_KEY}))


def _find_reason_to_stop(view: ClusterView, decision: RepairDecision) -> str:
    """Return why the member's manifest may be missing on purpose, or ""."""
    if (run := find_shared_run(view)) and not run.holds_nothing:
        return f"a {run.lock.noun} is open"
    health = assess_cluster(view).health
    row = health.find_member(decision.member)
    return "a CORRUPT alarm names this member" if row and is_reported_corrupt(health, row) else ""


@precheck(Refusal.STATE_CHANGED)
def _check_member_may_keep_running(context: StepContext, decision: RepairDecision) -> CheckResult:
    """Check that no open run and no alarm calls for stopping this member."""
    if reason := _find_reason_to_stop(context.view(), decision):
        return CheckResult(False, f"The manifest is not put back, because {reason}. Plan the repair again.")
    return CheckResult(True, f"Nothing calls for stopping etcd on {decision.host}.")


def make_kubelet_steps(decision: RepairDecision) -> tuple[Step, ...]:
    stops_etcd = announces_stop(decision)
    explanation = (
        "The kubelet starts etcd's container from the static pod manifest. Running containers are not "
        "affected, unless their manifests are missing."
    )
    gate = _make_confirm_gate(decision, f"Start the kubelet on {decision.host}?", "Start the kubelet")
    if stops_etcd:
        explanation = "The kubelet will stop etcd, whose manifest is missing. Quorum needs this member."
        prompt = f"{explanation} Type {OUTAGE_PHRASE} to start the kubelet on {decision.host}."
        gate = replace(gate, kind=GateKind.PHRASE, phrase=OUTAGE_PHRASE, prompt=prompt)
    (step,) = _make_command_steps(
        decision,
        _KUBELET_STEP_KEY,
        f"Start the kubelet on {decision.host}",
        explanation,
        gate,
        StepChange("the kubelet was started", planned="the kubelet is running"),
    )
    if decision.source:  # its etcd is running, and the condition "same cause" refuses once it has stopped
        return _make_running_members_manifest_step(decision), step
    return (replace(step, prechecks=(_check_data_is_not_restored(decision),)),)


def _make_running_members_manifest_step(decision: RepairDecision) -> Step:
    argv = repair_scripts.build_restore_manifest_command(decision.layout, decision.source)
    step, *_ = make_manifest_steps(replace(decision, argv=argv, listed=True))
    return replace(
        step,
        explanation=f"Without it, the kubelet would stop a member that quorum needs. {step.explanation}",
        prechecks=(_check_member_may_keep_running(decision),),
        already_done=member_checks.check_manifest_exists(decision),
        goal=None,
        estimate=0.0,
    )


# -- a container that hangs


def decide_container_stop(
    cluster: ClusterAccess, probe: MemberProbeResult, decision: RepairDecision
) -> RepairDecision:
    """Decide to stop etcd's container. Raises NotAllowed if it has exited, or if quorum may depend on it."""
    container = probe.own_host.latest_container if probe.own_host else None
    if container is None or not container.is_running:
        raise NotAllowed(
            f"No running etcd container was found on {decision.host}.",
            "Diagnose the member again, then plan the repair.",
            code=Refusal.STATE_CHANGED,
        )
    quorum = member_checks.check_can_stop_etcd(cluster.view(), decision.member, decision.cause)
    if not quorum.allowed:
        raise CheckRefused(quorum)
    argv = repair_scripts.build_stop_container_command(
        decision.layout, container.id, frozen=decision.cause is Cause.FROZEN
    )
    return replace(decision, argv=argv, container=container.id)


def make_container_steps(decision: RepairDecision) -> tuple[Step, ...]:
    return _make_command_steps(
        decision,
        "end",
        f"Stop etcd's container on {decision.host}",
        "Its process is not responding. The kubelet starts a new one with the same data.",
        _make_confirm_gate(
            decision,
            f"Stop etcd's container on {decision.host}? The kubelet restarts it.",
            "Stop the container",
        ),
        StepChange("etcd's container was stopped", planned="etcd runs in a new container"),
    )


def make_container_conditions(decision: RepairDecision, keys: frozenset[str]) -> tuple[Condition, ...]:
    check_quorum = member_checks.check_quorum_holds_without_member(decision)
    return (
        *member_checks.make_common_conditions(decision, keys),
        Condition("quorum is kept", check_quorum, keys, may_recover=True),
    )


# -- a static pod manifest that was moved away


def decide_manifest_restore(
    cluster: ClusterAccess, probe: MemberProbeResult, decision: RepairDecision
) -> RepairDecision:
    """Decide which copy of the manifest to move back. Raises NotAllowed if none is found."""
    if probe.own_host is not None and probe.own_host.has_host_access:
        state = member_checks.read_host_state(cluster, decision)
        source = state.best_candidate.path if state and state.best_candidate else ""
        if state and source and not state.has_resources(source):
            raise _make_pruned_revision_error(decision.host, source)
    else:
        source = _find_installed_manifest(cluster, decision)
    if not source:
        raise NotAllowed(
            f"No static pod manifest for etcd was found on {decision.host}.",
            "Find out who moved it, or force an etcd redeployment so that the operator writes a new one.",
            code=Refusal.NO_REPAIR,
        )
    is_listed = member_checks.is_member_listed(cluster.view(), decision.member) is True
    argv = repair_scripts.build_restore_manifest_command(decision.layout, source)
    return replace(decision, argv=argv, source=source, listed=is_listed)


def _make_pruned_revision_error(host: str, source: str) -> NotAllowed:
    return NotAllowed(
        f"The manifest {source} on {host} cannot be used, because the files of its revision are gone.",
        Advice(
            "Force a redeployment, which needs quorum, and the quorum guard off while this member is "
            "down. The operator then installs a new revision:",
            ShellCommand(format_redeployment_command("etcd")),
        ),
        code=Refusal.NO_REPAIR,
    )


def make_manifest_conditions(decision: RepairDecision, keys: frozenset[str]) -> tuple[Condition, ...]:
    return (
        member_checks.make_risk_condition(decision, keys),
        member_checks.make_cause_condition(decision, keys - {POD_STEP_KEY}),
        Condition("revision is installed", _check_revision_installed(decision), keys),
        Condition("member is listed", member_checks.check_still_member(decision), keys),
    )


@precheck(Refusal.FILE_CHANGED)
def _check_revision_installed(context: StepContext, decision: RepairDecision) -> CheckResult:
    """Check that the manifest's revision still has its files. The operator's pruner ignores manifests."""
    state = member_checks.read_host_state(context, decision)
    if state is None:
        return refuse_as_unknown(describe_unreadable_host(decision.host))
    if state.has_manifest:
        return CheckResult(True, f"The manifest is already on {decision.host}.")
    if state.has_resources(decision.source):
        return CheckResult(True, f"The revision of {decision.source} is installed on {decision.host}.")
    return CheckResult(
        False,
        Advice(
            f"{decision.source} or the files of its revision are no longer on {decision.host}. Plan the "
            "repair again, or force a redeployment:",
            ShellCommand(format_redeployment_command("etcd")),
        ),
    )


def _find_installed_manifest(cluster: ClusterAccess, decision: RepairDecision) -> str:
    """Return the manifest path of the revision that the operator reports for the node, or "" if unknown."""
    for node in parse_rollout(cluster.get_api_client().get(ETCD_PATH)).nodes:
        if node.name == decision.name and node.current:
            resources = decision.layout.resolve(decision.layout.resources)
            return f"{resources}/etcd-pod-{node.current}/{repair_scripts.MANIFEST}"
    return ""


def make_manifest_steps(decision: RepairDecision) -> tuple[Step, ...]:
    """Return the step that copies the manifest back.

    Unless a quorum lists the member, the user must type its name: a restore may be running, and etcd must not
    start with old data during a restore.
    """
    gate = _make_confirm_gate(
        decision,
        f"Put etcd's manifest back on {decision.host}?",
        "Put it back",
        ("From", decision.source),
        ("First", "find out who removed it, and why"),
    )
    if not decision.listed:
        prompt = (
            f"Make sure that no restore is running: {decision.name} would start with its old data. Type "
            f"{decision.name} to put its manifest back."
        )
        gate = replace(gate, kind=GateKind.PHRASE, phrase=decision.name, prompt=prompt)
    (step,) = _make_command_steps(
        decision,
        "manifest",
        f"Put the manifest back on {decision.host}",
        f"The kubelet runs every manifest in its manifests directory. {decision.source} is copied "
        "there, and the original is kept.",
        gate,
        StepChange(
            "etcd's static pod manifest was copied back", planned="etcd's static pod manifest is back"
        ),
    )
    step = replace(step, prechecks=(_check_data_is_not_restored(decision),))
    if decision.listed:  # with quorum, the kubelet has the API
        return (step,)
    pod_step = Step(
        key=POD_STEP_KEY,
        title=f"Start etcd's pod on {decision.host}",
        explanation="What is left of the former pod is stopped, and the kubelet is restarted if needed.",
        action=LocalWork(
            replace_pods([PodTarget(decision.host, decision.layout)]),
            build_start_kubelet_command(decision.layout, running=True),
        ),
        host=decision.host,
        skip_if=step.already_done,
        goal=step.goal,
        estimate=30.0,
        changes=(
            StepChange(
                "its kubelet was restarted if needed", host=decision.host, planned="etcd's pod is running"
            ),
        ),
    )
    return replace(step, goal=None, estimate=0.0), pod_step


@precheck(Refusal.OTHER_CLUSTER)
def _check_data_is_not_restored(context: StepContext, decision: RepairDecision) -> CheckResult:
    """Check that etcd would not start a second cluster beside one that has a leader.

    A quorum restore keeps the IDs of the cluster and the member, but no stopped member is ahead of a quorum.
    """
    view = context.view()
    row = assess_cluster(view).health.find_member(decision.member)
    already_running = CheckResult(True, f"etcd on {decision.host} is running already.")
    if row is not None and row.is_running:
        return already_running
    revisions = _list_quorum_revisions(view)
    if not revisions:
        return CheckResult(True, "No member was seen to have a leader, so the data was not compared.")
    database = read_database(context, decision.host, get_own_database_path(context, decision.host))
    if database.unreadable:
        # A running etcd starts no second cluster, and its replacement would be refused. Its container shows
        # that it runs: a failed handshake may come from another process, or from our own certificate.
        if row is not None and row.state is MemberState.TLS_ERROR:
            state = member_checks.read_host_state(context, decision)
            if state and state.container:
                return already_running
        return CheckResult(
            False,
            f"The data on {decision.host} may be from another cluster. {database.error} If another try fails "
            f"too, replace {decision.name} instead.",
        )
    if database.position is None:
        return CheckResult(True, f"{decision.host} has no data that could start a second cluster.")
    is_foreign = is_same_cluster(database.member_ids, list_member_ids(view)) is False
    if not is_foreign and database.position.revision > max(revisions):
        # It may have applied writes since the others were asked.
        read_at = context.now()
        revisions = _list_quorum_revisions(context.refresh_view(_REFRESH_TIMEOUT, PollScope.MEMBERS), read_at)
        if not revisions:
            return refuse_as_unknown(
                f"The data on {decision.host} could not be compared, because no member with a leader has "
                "answered. Try again."
            )
    if is_foreign or database.position.revision > max(revisions):
        return CheckResult(
            False,
            f"The data on {decision.host} is not from the running cluster, as after a restore, so its etcd "
            f"would start a second one. Replace {decision.name} instead, which keeps that data aside.",
        )
    return CheckResult(True, f"The data on {decision.host} is from the running cluster.")


def _list_quorum_revisions(view: ClusterView, since: float = 0.0) -> list[int]:
    endpoints = (endpoint for endpoint in view.endpoints if (endpoint.status.read_at or 0.0) >= since)
    statuses = (endpoint.status.get_if_fresh(view.now, endpoint.max_age) for endpoint in endpoints)
    return [status.revision for status in statuses if status and status.leader_id]


def _make_confirm_gate(decision: RepairDecision, prompt: str, action: str, *facts: tuple[str, str]) -> Gate:
    return Gate(GateKind.CONFIRM, prompt=prompt, facts=(("Cause", decision.what), *facts), action=action)


def _make_command_steps(
    decision: RepairDecision,
    key: str,
    title: str,
    explanation: str,
    gate: Gate,
    change: StepChange,
) -> tuple[Step, ...]:
    """Return the single step that runs the repair command."""
    step = Step(
        key=key,
        title=title,
        explanation=explanation,
        action=HostCommand(decision.argv, timeout=60.0),
        host=decision.host,
        gate=gate,
        already_done=member_checks.check_new_container_running(decision),
        goal=watch_pods(
            Goal(
                UnlessOtherProblem(member_checks.check_new_container_running(decision), decision),
                CONTAINER_START_TIMEOUT,
                usual_seconds=60.0,
            )
        ),
        skippable=False,
        estimate=30.0,
        changes=(replace(change, host=decision.host),),
    )
    return (step,)
