"""Moves files back to where they were before a restore. Data and manifests can move across filesystems."""

from __future__ import annotations

import posixpath
from collections.abc import Iterable

from etcdtui.errors import Unreachable
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.procedures.engine.changes import Change
from etcdtui.procedures.engine.deferred import deferred, precheck
from etcdtui.procedures.engine.procedure import (
    Check,
    Goal,
    HostCommand,
    HostJob,
    ProgressFiles,
    Step,
    StepContext,
)
from etcdtui.procedures.host_query import unknown
from etcdtui.procedures.restore.decision import Master
from etcdtui.refusals import Refusal
from etcdtui.shell import script

ASK = 20.0  # seconds for one request to a host

_PUT_BACK = script("restore/put_back")
_RETURN = script("restore/return_file")
_THERE = """
if [ -e "$2" ]; then echo part; elif [ -e "$1" ]; then echo whole; else echo none; fi
"""
_SAID = {
    "whole": "exists",
    "part": "is only partly copied",
    "none": "does not exist",
}


def part_of(target: str) -> str:
    """Return the temporary path for a copy. It is hidden, because the kubelet reads all other files."""
    folder, name = posixpath.split(target)
    return f"{folder}/.{name}.etcdtui-part"


def put_back(
    key: str,
    title: str,
    why: str,
    master: Master,
    target: str,
    candidates: tuple[str, ...],
    before: tuple[Check, ...],
    *,
    large: bool = False,
) -> Step:
    """Return the step that moves the first of ``candidates`` that exists to ``target``.

    A ``large`` move may take minutes, so it runs as a background job.
    """
    whole = exists_whole(master, target)
    part = part_of(target)
    argv = (*master.layout.sudo, "sh", "-c", _PUT_BACK, "etcdtui-put-back", target, *candidates)
    job = HostJob(argv, master.layout.at(master.layout.jobs), ProgressFiles(f"{part}/snap", "db"))
    return Step(
        key=key,
        title=title,
        why=why,
        action=job if large else HostCommand(argv),
        host=master.host,
        prechecks=before,
        already_done=whole,
        verify=Goal(whole, 10.0 if large else 30.0),
        cancel="What was moved back stays there; the rest can be moved back later.",
        skippable=False,
        estimate=10.0 if large else 5.0,
        changes=(Change(f"{target} was moved back", host=master.host),),
    )


def return_file(master: Master, path: str, places: tuple[str, ...], newer: str, *before: Check) -> Step:
    """Return the step that moves a file back from the first of ``locations`` that exists.

    A file that has appeared at ``path`` in the meantime is moved to ``newer_file_path``. The step does
    nothing on a host where the restore found no such file.
    """
    returned = _none_left(master, path, places)
    return Step(
        key=f"file {path} {master.host}",
        title=f"Move {posixpath.basename(path)} back on {master.host}",
        why="The restore moved it away.",
        action=HostCommand(
            (*master.layout.sudo, "sh", "-c", _RETURN, "etcdtui-return", path, newer, *places)
        ),
        host=master.host,
        prechecks=before,
        already_done=returned,
        verify=Goal(returned),
        skippable=False,
        changes=(Change(f"{path} was moved back", host=master.host),),
        estimate=5.0,
        added_later=True,
    )


@precheck(Refusal.DATA_MISSING)
def exists_whole(world: StepContext, master: Master, path: str) -> CheckResult:
    """Check that the path exists and is complete."""
    word = _look_at(master, path, world)
    if not word:
        return _unknown(master, path)
    return CheckResult(word == "whole", f"{path} {_SAID[word]} on {master.host}.")


@deferred
def _none_left(world: StepContext, master: Master, path: str, places: tuple[str, ...]) -> CheckResult:
    """Check that nothing is left at ``locations`` that has to be moved back to ``path``."""
    for place in places:
        word = _look_at(master, place, world)
        if not word:
            return _unknown(master, place)
        if word != "none":
            return CheckResult(False, f"{path} has not been moved back from {place} on {master.host}.")
    return CheckResult(True, f"{path} on {master.host} is as it was before the restore.")


def _look_at(master: Master, path: str, world: StepContext) -> str:
    """Return a key of ``_TEXT_BY_PATH_STATE``, or "" if the host does not report one."""
    argv = (*master.layout.sudo, "sh", "-c", _THERE, "etcdtui-there", path, part_of(path))
    done = world.runner(master.host).run(argv, timeout=ASK)
    word = done.out().strip()
    return word if done.ok and word in _SAID else ""


def _unknown(master: Master, path: str) -> CheckResult:
    return CheckResult(False, f"Could not check whether {path} exists on {master.host}. Does sudo work?")


def found_at(master: Master, places: Iterable[str], world: StepContext) -> str:
    """Return the first of ``locations`` that exists and is complete, or "" if there is none.

    Raises Unreachable, including when the host does not report a path's state.
    """
    for place in places:
        word = _look_at(master, place, world)
        if not word:
            raise Unreachable(unknown(master.host))
        if word == "whole":
            return place
    return ""
