"""Copy a backup to a second control plane node.

Without a store, the only other copies are on the first node and on this machine, and both could be lost.

The command line makes this copy only on request, because it may run every night.
"""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from typing import Final

from etcdtui.advice_text import Advice
from etcdtui.errors import Cancelled, EtcdTuiError, Unreachable
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import format_key
from etcdtui.guidance.hints import explain_hint
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.local_files import lock_directory
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.backups.manifest import RecordedCopy
from etcdtui.model.cluster.departures import find_departures
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import get_seen
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.backup import host_selection, manifests
from etcdtui.procedures.backup.copy_to_host import copy_to_host
from etcdtui.procedures.backup.decision import BackupDecision
from etcdtui.procedures.backup.downloads.download import BackupPathsResolver
from etcdtui.procedures.engine import debug_pods
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred, deferred_work
from etcdtui.procedures.engine.procedure import LocalWork, Reporter, Step, StepContext, Work
from etcdtui.procedures.engine.step_outcome import NotNeeded
from etcdtui.text import format_size

SECOND_NODE_STEP_KEY: Final = "second node"
COPIED_FACT: Final = "copied"
"""The fact in which the copy step records the directory on the second node."""
REMOVAL_TIMEOUT = 15.0
REFRESH_TIMEOUT = 10.0  # seconds to wait for all sources to be polled again


def choose_second_node(
    view: ClusterView, get_layout: Callable[[str], Layout], required_bytes: int, first_host: str
) -> host_selection.BackupCandidate | str:
    """Return the best host other than ``first_host``, or why there is none (without a full stop)."""
    other_hosts = [host for host in view.hosts if host.name != first_host]
    assessments = [
        host_selection.assess_host(view, host, get_layout(host.name), required_bytes) for host in other_hosts
    ]
    candidates = [
        assessment for assessment in assessments if isinstance(assessment, host_selection.BackupCandidate)
    ]
    if candidates:
        return min(candidates, key=lambda assessment: assessment.rank)
    reasons = "; ".join(
        assessment.reason
        for assessment in assessments
        if isinstance(assessment, host_selection.UnsuitableHost)
    )
    return reasons or f"no other control plane node of {view.name} is known"


def make_second_node_steps(decision: BackupDecision, resolve_paths: BackupPathsResolver) -> tuple[Step, ...]:
    """Make the skippable steps that copy the backup to the second node. Without one, there are no steps."""
    host = decision.second
    if not host:
        return ()
    phase = f"Copy to {host}"
    pod_step = debug_pods.make_debug_pod_step(host, decision.second_pod)
    copy_step = Step(
        key=SECOND_NODE_STEP_KEY,
        title=phase,
        explanation=f"{decision.host} and this machine could both be lost. "
        "SHA-256 is compared on both sides.",
        action=LocalWork(_skip_if_going_down(_copy_to_second_node(decision, resolve_paths), host)),
        host=host,
        skip_if=_check_no_debug_pod(host) if decision.second_pod else None,
        cancel_note=Advice(
            f"Copied data is kept on {host}.",
            explain_hint(format_key(WriteKey.RESUME), "continues from there"),
        ),
        is_optional=decision.answers_early,
        estimate=decision.second_node_seconds,
        phase=phase,
        changes=(StepChange("a copy of the backup is in its backup directory", host=host),),
    )
    if decision.second_pod:
        assert isinstance(pod_step.action, LocalWork)
        action = replace(pod_step.action, run=_skip_if_going_down(pod_step.action.run, host))
        return (replace(pod_step, action=action, phase=phase, skippable=True), copy_step)
    return (copy_step,)


def get_copied_node(decision: BackupDecision, context: StepContext) -> str:
    """Return the second node if this run has copied the backup to it, and "" otherwise."""
    return decision.second if context.get_fact(SECOND_NODE_STEP_KEY, COPIED_FACT) else ""


def explain_missing_copy(decision: BackupDecision, context: StepContext) -> str:
    """Explain why this run made no copy on a second node. Return "" if it made one or none was requested."""
    if decision.no_second:
        return f"No second node has a copy: {decision.no_second}."
    if not decision.second or get_copied_node(decision, context):
        return ""
    step_message = context.get_step_message(SECOND_NODE_STEP_KEY).rstrip(".")
    return f"There is no copy on {decision.second}. {step_message}."


def remove_declined_copy(context: StepContext, report: Reporter, decision: BackupDecision, name: str) -> None:
    """Remove the directory ``name`` that this run made, which would be listed as a half-written backup."""
    if not (decision.second and context.get_fact(SECOND_NODE_STEP_KEY, "declined")):
        return
    layout = context.get_layout(decision.second)
    argv = (*layout.sudo, "rm", "-rf", "--", f"{layout.resolve(layout.backups)}/{name}")
    report.check_before_change()
    with suppress(EtcdTuiError):  # the node may be rebooting, and a finding then names the leftover
        context.runner(decision.second).run(argv, timeout=REMOVAL_TIMEOUT)


@deferred
def _check_no_debug_pod(context: StepContext, host: str) -> CheckResult:
    """Pass if ``host`` has no debug pod. The copy step is then skipped, with this message as the reason."""
    if debug_pods.has_debug_pod(context, host):
        return CheckResult(False, f"{host} has a debug pod.")
    return CheckResult(True, f"there is no debug pod on {host}.")


@deferred_work
def _skip_if_going_down(context: StepContext, report: Reporter, work: Work, host: str) -> CheckResult:
    """The result already allows this node to reboot, so that must not fail the backup."""
    is_unreachable = False
    try:
        result = work(context, report)
    except Cancelled:
        raise
    except EtcdTuiError as error:
        result, is_unreachable = CheckResult(False, str(error)), isinstance(error, Unreachable)
    if not result.allowed and _may_be_going_down(context.refresh_view(REFRESH_TIMEOUT), host, is_unreachable):
        raise NotNeeded(f"{host} may be going down. {result.reason}")
    return result


def _may_be_going_down(view: ClusterView, name: str, is_unreachable: bool) -> bool:
    """If no member responds, our own link may be at fault, and the copy is worth another try."""
    rows = assess_cluster(view).health.members
    row = next((row for row in rows if row.host and row.host.name == name), None)
    if row is None or row.host is None or not any(other.is_voting for other in rows):
        return False
    leaving_nodes = {departure.node for departure in find_departures(get_seen(view.platform.nodes, ()))}
    is_silent = is_unreachable or row.host.link.problem is not None
    return is_silent or not row.is_voting or row.member.name in leaving_nodes


@deferred_work
def _copy_to_second_node(
    context: StepContext, report: Reporter, decision: BackupDecision, resolve_paths: BackupPathsResolver
) -> CheckResult:
    """Upload both files to the second node, and record that copy in the local manifest."""
    backup_paths = resolve_paths(context)
    host = decision.second
    layout = context.get_layout(host)
    with lock_directory(backup_paths.directory):
        path, manifest = manifests.load_manifest(backup_paths.directory)
        total = sum(file.size for file in manifest.files)
        # Use a separate directory, because backups from different hosts may have the same file names.
        remote_directory = f"{layout.resolve(layout.backups)}/{backup_paths.directory.name}"
        view = context.refresh_view(REFRESH_TIMEOUT)
        # An interrupted attempt may have copied a part.
        copied = sum(
            backup.size
            for backup in view.backups
            if (backup.host, backup.directory) == (host, remote_directory)
        )
        required_bytes = 2 * max(total - copied, 0) + host_selection.RESERVE_BYTES
        problem = _describe_unsuitable_host(view, host, layout, required_bytes)
        if problem:
            return CheckResult(False, f"{problem}.")
        copy_to_host(
            context.runner(host),
            layout.sudo,
            manifest.files,
            backup_paths.directory,
            remote_directory,
            report,
        )
        copy = RecordedCopy(
            host, remote_directory, manifests.to_utc_datetime(context.now()), "sha256 made there"
        )
        manifests.record_copy(path, manifest, copy)
    message = (
        f"Both files ({format_size(total)}) are in {remote_directory} on {host}, "
        "and their SHA-256 digests match."
    )
    return CheckResult(True, message, {COPIED_FACT: remote_directory})


def _describe_unsuitable_host(view: ClusterView, name: str, layout: Layout, required_bytes: int) -> str:
    """Return why this host cannot take a copy now (without a full stop), or "" if it can."""
    host = next((host for host in view.hosts if host.name == name), None)
    if host is None:
        return f"{name} is no longer known as a host of {view.name}"
    assessment = host_selection.assess_host(view, host, layout, required_bytes)
    return assessment.reason if isinstance(assessment, host_selection.UnsuitableHost) else ""
