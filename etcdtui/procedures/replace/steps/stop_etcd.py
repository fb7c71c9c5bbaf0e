"""Steps that stop the failed etcd on a reachable host, and move its manifest and data away. Both are kept."""

import shlex
from dataclasses import replace
from functools import partial

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import Unreachable
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import format_key
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.hostnames import is_same_host
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import get_seen
from etcdtui.procedures.container_runtime import advise_on_runtime
from etcdtui.procedures.engine.changes import StepChange, filter_recorded_changes
from etcdtui.procedures.engine.conditions import refuse_as_unknown
from etcdtui.procedures.engine.deferred import deferred, precheck
from etcdtui.procedures.engine.effects import Effect
from etcdtui.procedures.engine.history import StepHistory
from etcdtui.procedures.engine.procedure import Gate, Goal, HostCommand, Step, StepContext
from etcdtui.procedures.host_query import check_host_identity, describe_unreadable_host, query_host_state
from etcdtui.procedures.image_check import list_missing_images, require_images
from etcdtui.procedures.move_aside import build_move_command, check_move_is_rename, describe_mounted_data
from etcdtui.procedures.replace import checks
from etcdtui.procedures.replace.decision import ReplaceDecision
from etcdtui.procedures.states import GateKind
from etcdtui.procedures.typed_command import format_typed_command
from etcdtui.shell import load_script
from etcdtui.text import join_with_and, sanitize

STOP_TIMEOUT = 90.0  # seconds for the kubelet to end the containers

_DISK_ERRORS = ("Input/output error", "Read-only file system", "Structure needs cleaning")
_BESIDE_FACT = "beside"
_STATE_SCRIPT = load_script("replace/etcd_state")
_MOVE_DATA_SCRIPT = load_script("replace/move_data")


def find_alias(view: ClusterView, host: str, node: str) -> str:
    """Return the host name that ``host`` reports, if the API says that it is ``node``.

    Not every cluster names its nodes after their host names.
    """
    for candidate in view.hosts:
        if candidate.name == host and is_same_host(candidate.node, node):
            facts = candidate.facts.value
            return facts.hostname if facts else ""
    return ""


@deferred
def check_same_host(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    try:
        return check_host_identity(decision.host, decision.target.name, decision.hostname or "")(context)
    except Unreachable as exc:
        return _refuse_unreachable_host(decision, exc)


@deferred
def check_images(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    host, layout = decision.host, decision.layout
    return require_images(host, list_missing_images(context, host, layout, [layout.restore_pod]))


def _refuse_unreachable_host(decision: ReplaceDecision, error: Unreachable) -> CheckResult:
    return refuse_as_unknown(
        f"{error.message} Try again when {decision.host} is back. If it is gone for good, abandon this run "
        f"({format_key(WriteKey.ABANDON)}) and plan again."
    )


def make_stop_steps(decision: ReplaceDecision) -> tuple[Step, ...]:
    """Build two steps: move the manifest away so that the kubelet stops etcd, then move the data away.

    The data is moved only once nothing writes to it.
    """
    host, sudo = decision.host, decision.layout.sudo
    mount_note = "" if decision.beside else f" {describe_mounted_data(host, decision.layout)}"
    return (
        Step(
            key="stop",
            title=f"Stop etcd on {host}",
            explanation="Its manifest is moved away and kept, so that the kubelet does not start it again.",
            phase="Stop etcd, keep its data",
            changes=(
                StepChange(
                    "the manifest of etcd",
                    f"sudo mv -n {decision.moved_manifest_path} {decision.manifest_path}",
                    host,
                    moved_to=decision.moved_manifest_path,
                ),
            ),
            action=HostCommand(
                build_move_command(sudo, decision.manifest_path, decision.moved_manifest_path),
                explain=partial(_explain_failed_move, host),
            ),
            effects=Effect.STOPS_ETCD,
            host=host,
            gate=Gate(
                GateKind.CONFIRM,
                prompt=f"Stop etcd on {host}? Its data is kept.",
                command=format_typed_command(
                    build_move_command(sudo, decision.manifest_path, decision.moved_manifest_path)
                ),
                action="Stop etcd",
            ),
            prechecks=(_check_no_manifest_copy(decision),),
            already_done=_check_etcd_stopped(decision),
            goal=Goal(_check_etcd_stopped(decision), STOP_TIMEOUT, needs_pod=False),
            skippable=False,
        ),
        Step(
            key="aside",
            title="Move its old data away",
            explanation=f"A new member must start with an empty directory. The old data is kept.{mount_note}",
            phase="Stop etcd, keep its data",
            changes=(_make_data_change(decision, decision.moved_data_path),),
            derive_changes=partial(_derive_data_changes, decision),
            action=HostCommand(
                _build_move_data_command(decision), explain=partial(_explain_failed_move, host)
            ),
            effects=Effect.MOVES_DATA,
            host=host,
            prechecks=(_check_etcd_stopped(decision), _check_same_filesystem(decision)),
            already_done=_check_data_moved(decision),
            goal=Goal(_check_data_moved(decision), needs_pod=False),
            skippable=False,
        ),
    )


def _explain_failed_move(host: str, status: int, output: str) -> str:
    """Say how to get a new host. A replacement keeps one that answers, even if its disk has failed."""
    if not any(error in output for error in _DISK_ERRORS):
        return ""
    return (
        f"The disk of {host} is failing: {sanitize(output.strip(), 200)}. Power the host off, abandon this "
        f"run ({format_key(WriteKey.ABANDON)}) and plan again. The new plan replaces the host too."
    )


def make_leftover_data_step(decision: ReplaceDecision) -> Step:
    """Build the step that moves the data of a member that somebody else has removed.

    etcd is not stopped for it, because the operator may add the new member at any moment.
    """
    _, move_step = make_stop_steps(decision)
    return replace(
        move_step,
        phase="",
        already_done=_check_no_data_to_move(decision),
        skippable=True,
    )


@deferred
def _check_no_data_to_move(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    if "manifest" in (read_host_state(decision, context) or ()):
        return CheckResult(True, "etcd's pod is installed, and archives any old data when it gets a member.")
    return _check_data_moved(decision)(context)


def _build_move_data_command(decision: ReplaceDecision) -> tuple[str, ...]:
    sudo, paths = decision.layout.sudo, (decision.data_path, decision.moved_data_path)
    if not decision.is_mount_unknown:
        return (*sudo, "mv", "-n", "-T", "--", *paths)
    path_inside = replace(decision, beside=False).moved_data_path
    return (*sudo, "sh", "-c", _MOVE_DATA_SCRIPT, "etcdtui-move-data", *paths, path_inside)


def _make_data_change(decision: ReplaceDecision, moved_path: str) -> StepChange:
    undo = f"sudo mv -T {moved_path} {decision.data_path}"
    return StepChange("the data of etcd", undo, decision.host, moved_to=moved_path)


def _derive_data_changes(decision: ReplaceDecision, history: StepHistory) -> tuple[StepChange, ...]:
    change = _make_data_change(decision, apply_recorded_move(decision, history).moved_data_path)
    return tuple(filter_recorded_changes((change,), history))


def apply_recorded_move(decision: ReplaceDecision, history: StepHistory) -> ReplaceDecision:
    """Return the decision with the location in which the step "aside" has actually kept the old data."""
    return replace(decision, beside=history.facts.get(_BESIDE_FACT, decision.beside))


def _resolve_mount(decision: ReplaceDecision, context: StepContext) -> ReplaceDecision:
    """Return the decision with the location for the old data, if the plan left that to the host."""
    if decision.is_mount_unknown and "apart" in (read_host_state(decision, context) or ()):
        return replace(decision, beside=False)
    return decision


def advise_restart(decision: ReplaceDecision, context: StepContext) -> str:
    """Say how to start the old member again if this run has stopped it and quorum is lost. May be empty."""
    stop, aside = (context.get_step_history(decision.format_step_key(key)) for key in ("stop", "aside"))
    if not stop.has_started or assess_cluster(context.view()).health.quorum.has_majority:
        return ""
    command = f"sudo mv -n {decision.moved_manifest_path} {decision.manifest_path}"
    if aside.succeeded:
        moved_path = apply_recorded_move(decision, aside).moved_data_path
        command = f"sudo mv -T {moved_path} {decision.data_path} && {command}"
    return Advice(
        f"If quorum needs {decision.name}, start its etcd again on that host:", ShellCommand(command)
    )


def read_host_state(decision: ReplaceDecision, context: StepContext) -> frozenset[str] | None:
    """Return keywords for the files and containers that are on the host now, or None if that is unknown.

    Raises Unreachable and its subclasses.
    """
    paths = (
        decision.manifest_path,
        decision.moved_manifest_path,
        decision.data_path,
        decision.moved_data_path,
    )
    argv = (*decision.layout.sudo, "sh", "-c", _STATE_SCRIPT, "etcdtui-state", *paths)
    keywords = query_host_state(context, decision.host, argv, timeout=checks.QUERY_TIMEOUT)
    return None if keywords is None else frozenset(keywords)


def _advise_retry() -> str:
    """A command to do it by hand could be run later, when the host has a new member."""
    return f"If trying again does not help, abandon this run ({format_key(WriteKey.ABANDON)}) and plan again."


@precheck(Refusal.MEMBER_ALIVE)
def _check_no_manifest_copy(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    """The plan was made without one. Between two crashes, no container would show that its pod still runs."""
    host = context.view().find_host(decision.host)
    facts = host.facts.value if host else None
    copies = get_seen(facts.manifest_copies, ()) if facts else ()
    paths = [sanitize(copy.path, 400) for copy in copies if copy.pod == "etcd"]
    if not paths:
        return CheckResult(True, f"No second manifest of etcd is seen on {decision.host}.")
    return CheckResult(
        False,
        Advice(
            f"The kubelet also starts etcd from {join_with_and(paths)}. Move that away, then try again:",
            ShellCommand(shlex.join(("sudo", "mv", "--backup=numbered", *paths, "/root/")), decision.host),
        ),
    )


@precheck(Refusal.MEMBER_ALIVE)
def _check_etcd_stopped(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    """Check that the manifest has been moved away and that no container is running."""
    state = read_host_state(decision, context)
    if state is None:
        return refuse_as_unknown(describe_unreadable_host(decision.host))
    if "manifest" in state:
        return CheckResult(
            False,
            f"{decision.manifest_path} is still on {decision.host}, so the kubelet will start etcd. "
            f"{_advise_retry()}",
        )
    if not (copy := _check_no_manifest_copy(decision)(context)).allowed:
        return copy
    if "no-runtime" in state:
        return refuse_as_unknown(
            Advice(
                "It is unknown whether etcd is still running.",
                advise_on_runtime(decision.host, is_late="late-runtime" in state),
            ),
            Refusal.MEMBER_ALIVE,
        )
    if "running" in state:
        return CheckResult(False, f"etcd's container on {decision.host} is still running.")
    manifest_note = "" if "manifest-kept" in state else " There was no manifest to move."
    return CheckResult(
        True, f"etcd on {decision.host} is stopped and has no running container.{manifest_note}"
    )


@precheck(Refusal.OWN_MOUNT)
def _check_same_filesystem(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    decision = _resolve_mount(decision, context)
    state = read_host_state(decision, context)
    # The script prints "apart" if the data and its destination are on different filesystems.
    different_filesystems = None if state is None else {"data", "apart"} <= state
    return check_move_is_rename(
        decision.host, decision.data_path, decision.moved_data_path, crosses_mounts=different_filesystems
    )


@deferred
def _check_data_moved(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    """Check that the member's data is no longer in etcd's data directory."""
    decision = _resolve_mount(decision, context)
    state = read_host_state(decision, context)
    if state is None:
        return refuse_as_unknown(describe_unreadable_host(decision.host))
    if "data" in state:
        if "data-kept" in state:
            return CheckResult(
                False,
                f"Both {decision.moved_data_path} and {decision.data_path} exist, "
                f"so etcd was started again on {decision.host}. "
                f"Abandon this run ({format_key(WriteKey.ABANDON)}) and plan again.",
            )
        return CheckResult(False, f"{decision.data_path} is still on {decision.host}. {_advise_retry()}")
    if "data-kept" in state:
        return CheckResult(
            True,
            f"The old data is kept as {decision.moved_data_path} on {decision.host}.",
            {_BESIDE_FACT: decision.beside},
        )
    return CheckResult(True, f"There is no etcd data on {decision.host}.")


@precheck(Refusal.STATE_CHANGED)
def check_data_still_moved(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    """Check that the host can take the new member: it answers, and the old data has not been moved back."""
    try:
        return _check_data_moved(decision)(context)
    except Unreachable as exc:
        return _refuse_unreachable_host(decision, exc)
