"""Moves files back to where they were before a restore. Data and manifests can move across filesystems."""

import posixpath
import shlex
from collections.abc import Iterable

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import Unreachable
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.openshift import oc_command, operators
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred, precheck
from etcdtui.procedures.engine.procedure import (
    Check,
    ClusterAccess,
    Goal,
    HostCommand,
    HostJob,
    ProgressFiles,
    Step,
    StepContext,
)
from etcdtui.procedures.host_query import describe_unreadable_host, query_host_state
from etcdtui.procedures.restore.decision import ControlPlaneNode
from etcdtui.shell import load_script

HOST_QUERY_TIMEOUT = 20.0  # seconds for one request to a host

_MOVE_BACK_SCRIPT = load_script("restore/move_back")
_RETURN_FILE_SCRIPT = load_script("restore/return_file")
_PATH_STATE_SCRIPT = """
if [ -e "$2" ]; then echo part; elif [ -e "$1" ]; then echo whole; else echo none; fi
"""
_TEXT_BY_PATH_STATE = {
    "whole": "exists",
    "part": "is only partly copied",
    "none": "does not exist",
}


def get_partial_copy_path(target: str) -> str:
    """Return the temporary path for a copy. It is hidden, because the kubelet reads all other files."""
    directory, name = posixpath.split(target)
    return f"{directory}/.{name}.etcdtui-part"


def make_move_back_step(
    key: str,
    title: str,
    explanation: str,
    node: ControlPlaneNode,
    target: str,
    candidates: tuple[str, ...],
    prechecks: tuple[Check, ...],
    *,
    large: bool = False,
) -> Step:
    """Return the step that moves the first of ``candidates`` that exists to ``target``.

    A ``large`` move may take minutes, so it runs as a background job.
    """
    complete_check = check_path_complete(node, target)
    partial_path = get_partial_copy_path(target)
    argv = (*node.layout.sudo, "sh", "-c", _MOVE_BACK_SCRIPT, "etcdtui-put-back", target, *candidates)
    progress_files = ProgressFiles(f"{partial_path}/snap", "db")
    job = HostJob(
        argv,
        directory=node.layout.resolve(node.layout.jobs),
        progress_files=progress_files,
        may_run_attached=True,
    )
    return Step(
        key=key,
        title=title,
        explanation=explanation,
        action=job if large else HostCommand(argv),
        host=node.host,
        prechecks=prechecks,
        already_done=complete_check,
        goal=Goal(complete_check, timeout=10.0 if large else 30.0, needs_pod=False),
        cancel_note="What was moved back stays there; the rest can be moved back later.",
        skippable=False,
        estimate=10.0 if large else 5.0,
        changes=(
            StepChange(f"{target} was moved back", host=node.host, planned=f"{target} is back in place"),
        ),
    )


def make_return_file_step(
    node: ControlPlaneNode, path: str, locations: tuple[str, ...], newer_file_path: str, *prechecks: Check
) -> Step:
    """Return the step that moves a file back from the first of ``locations`` that exists.

    A file that has appeared at ``path`` in the meantime is moved to ``newer_file_path``. The step does
    nothing on a host where the restore found no such file.
    """
    returned_check = _check_file_returned(node, path, locations)
    return Step(
        key=f"file {path} {node.host}",
        title=f"Move {posixpath.basename(path)} back on {node.host}",
        explanation="The restore moved it away.",
        action=HostCommand(
            (
                *node.layout.sudo,
                "sh",
                "-c",
                _RETURN_FILE_SCRIPT,
                "etcdtui-return",
                path,
                newer_file_path,
                *locations,
            )
        ),
        host=node.host,
        prechecks=prechecks,
        already_done=returned_check,
        goal=Goal(returned_check, needs_pod=False),
        skippable=False,
        changes=(StepChange(f"{path} was moved back", host=node.host, planned=f"{path} is back in place"),),
        estimate=5.0,
    )


@precheck(Refusal.DATA_MISSING)
def check_path_complete(context: StepContext, node: ControlPlaneNode, path: str) -> CheckResult:
    """Check that the path exists and is complete."""
    path_state = _read_path_state(node, path, context)
    if not path_state:
        return _fail_with_unknown_state(node, path)
    return CheckResult(path_state == "whole", f"{path} {_TEXT_BY_PATH_STATE[path_state]} on {node.host}.")


def check_manifest_usable(
    node: ControlPlaneNode, pod: str, locations: tuple[str, ...], context: ClusterAccess
) -> CheckResult:
    """Check that one of ``locations`` has a manifest, and that the files that the first one names exist."""
    layout = node.layout
    script = ("sh", "-c", load_script("restore/returning_manifest"), "etcdtui-returning-manifest")
    argv = (
        *layout.sudo,
        *script,
        layout.resolve(layout.resources),
        pod,
        *locations,
    )
    lines = query_host_state(context, node.host, argv, timeout=HOST_QUERY_TIMEOUT)
    if lines is None:
        raise Unreachable(describe_unreadable_host(node.host))
    if lines == ("manifest",):
        return CheckResult(True, f"{node.host} has a manifest of {pod}, and the files of its revision.")
    problem = "the files of its revision were pruned" if "pruned" in lines else "there is no manifest"
    path = operators.OPERATOR_PATHS[pod.replace("-", "")]
    command = oc_command.build_oc_command(
        "patch", path, operators.build_redeployment_patch(f"undo-{node.node}")
    )
    return CheckResult(
        False,
        Advice(
            f"{pod} cannot start on {node.host}, because {problem}. When the API is up, force a "
            "redeployment:",
            ShellCommand(shlex.join(command)),
        ),
        code=Refusal.DATA_MISSING,
    )


@deferred
def _check_file_returned(
    context: StepContext, node: ControlPlaneNode, path: str, locations: tuple[str, ...]
) -> CheckResult:
    """Check that nothing is left at ``locations`` that has to be moved back to ``path``."""
    for location in locations:
        path_state = _read_path_state(node, location, context)
        if not path_state:
            return _fail_with_unknown_state(node, location)
        if path_state != "none":
            return CheckResult(False, f"{path} has not been moved back from {location} on {node.host}.")
    return CheckResult(True, f"{path} on {node.host} is as it was before the restore.")


def _read_path_state(node: ControlPlaneNode, path: str, context: ClusterAccess) -> str:
    """Return a key of ``_TEXT_BY_PATH_STATE``, or "" if the host does not report one."""
    argv = (
        *node.layout.sudo,
        "sh",
        "-c",
        _PATH_STATE_SCRIPT,
        "etcdtui-there",
        path,
        get_partial_copy_path(path),
    )
    result = context.runner(node.host).run(argv, timeout=HOST_QUERY_TIMEOUT)
    path_state = result.stdout_text().strip()
    return path_state if result.ok and path_state in _TEXT_BY_PATH_STATE else ""


def _fail_with_unknown_state(node: ControlPlaneNode, path: str) -> CheckResult:
    return CheckResult(False, f"Could not check whether {path} exists on {node.host}. Does sudo work?")


def find_first_complete_path(node: ControlPlaneNode, locations: Iterable[str], context: ClusterAccess) -> str:
    """Return the first of ``locations`` that exists and is complete, or "" if there is none.

    Raises Unreachable, including when the host does not report a path's state.
    """
    for location in locations:
        path_state = _read_path_state(node, location, context)
        if not path_state:
            raise Unreachable(describe_unreadable_host(node.host))
        if path_state == "whole":
            return location
    return ""
