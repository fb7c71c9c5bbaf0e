"""Start, poll, cancel and remove background jobs on a host. A job survives a lost connection.

A job is identified by its id. Starting it twice runs it only once, so a start whose response was lost can
safely be repeated.

On the host, a job's record is a directory DIRECTORY/ID with mode 0700. It holds the files argv
(NUL-separated), by, start (epoch seconds), pid ("PID TOKEN"), out, err and, once the job has finished, rc
("STATUS SECONDS"). The record is written and read with the same sudo as the job's command, so that all SSH
users and debug pods share one DIRECTORY.
"""

from __future__ import annotations

import re
import shlex
import socket
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

from etcdtui.config.user import user_name
from etcdtui.errors import CommandFailed, ConfigError, NotAllowed, UnexpectedOutput
from etcdtui.openshift.etcd_pod import is_exec
from etcdtui.refusals import Refusal
from etcdtui.remote.command_wrapping import split_sudo
from etcdtui.remote.runner import Completed, Runner
from etcdtui.shell import script

# jobs/common.sh exits with this code if an unprivileged user could write to the jobs directory.
FOREIGN = 77

State = Literal["absent", "running", "ended", "vanished"]
""""absent" means that the job never started or its record was removed. "vanished" means that there is neither
a process nor an exit code, because the job was killed or the host restarted.
"""

LONGEST_ID = 100
BLOCK = 256 * 1024
"""The most output that one call of ``poll_job`` returns."""

_MARK = b"etcdtui-job 1 "
_STATES: dict[str, State] = {s: s for s in ("absent", "running", "ended", "vanished")}


@dataclass(frozen=True, slots=True)
class Job:
    """A command whose record on the host is ``directory``/``id``. The id consists of a-z, 0-9 and ``-``."""

    id: str
    directory: str
    argv: tuple[str, ...]

    def __post_init__(self) -> None:
        if not re.fullmatch(r"[a-z0-9][a-z0-9-]*", self.id) or len(self.id) > LONGEST_ID:
            raise ConfigError(
                f"{self.id!r} is not a valid job ID: use only a-z, 0-9 and '-', "
                f"and at most {LONGEST_ID} characters."
            )
        _check(self.directory)
        if not self.argv:
            raise ConfigError(f"The job {self.id} has no command.")
        if is_exec(self.argv):  # on the host it would run the node's own oc, which has no kubeconfig
            raise ConfigError(f"The job {self.id} cannot run on a host: its command is for etcd's pod.")


@dataclass(frozen=True, slots=True)
class JobState:
    """The state of a job. ``stdout`` and ``stderr`` contain the output after the requested offsets.

    ``elapsed`` is in seconds by the host's clock, and ``started`` in epoch seconds. ``has_more_output`` is
    set if there is more output than one poll returns. ``status`` is the exit code of a finished job.
    """

    state: State
    status: int | None = None
    stdout: bytes = b""
    stderr: bytes = b""
    offset_out: int = 0
    offset_err: int = 0
    more: bool = False
    started: float | None = None
    elapsed: float | None = None
    measured: int | None = None


def start(runner: Runner, job: Job, timeout: float, *, by: str = "") -> Literal["started", "already"]:
    """Start ``job`` unless its record exists. Raises CommandFailed and the errors of ``Runner.run``."""
    who = " ".join((by or f"{user_name()}@{socket.gethostname()}").split())
    # The script runs with the command's sudo. A second one would write its warnings into the job's output.
    done = _run(runner, job, "start", (who, *split_sudo(job.argv)[1]), timeout)
    words = done.out().split()
    if done.ok and words and words[-1] == "started":
        return "started"
    if done.ok and words and words[-1] == "already":
        return "already"
    raise _failed(runner, job, f"the job {job.id} was not started in {job.directory}", done)


def look(
    runner: Runner,
    job: Job,
    offset_out: int = 0,
    offset_err: int = 0,
    measure: str | None = None,
    timeout: float = 10.0,
) -> JobState:
    """Return the state of ``job``, with its output starting at the given offsets.

    If ``measure_prefix`` is set, the sizes of all files whose path starts with it are added up, including the
    files in matching directories. Raises CommandFailed, UnexpectedOutput and the errors of ``Runner.run``.
    """
    arguments = (str(offset_out), str(offset_err), str(BLOCK), measure or "")
    done = _run(runner, job, "look", arguments, timeout)
    line, body = _answer(runner, job, done, f"the state of the job {job.id} cannot be read")
    try:
        state, status, began, now, end, out, err, more, measured = line
        stdout, stderr = body[: int(out)], body[int(out) : int(out) + int(err)]
        if len(body) != int(out) + int(err):
            raise ValueError
        begun = _number(began)
        until = _number(end) if _number(end) is not None else int(now)
        return JobState(
            state=_STATES[state],
            status=_number(status),
            stdout=stdout,
            stderr=stderr,
            offset_out=offset_out + len(stdout),
            offset_err=offset_err + len(stderr),
            more=more == "1",
            started=begun,
            elapsed=max(0, until - begun) if begun is not None and until is not None else None,
            measured=_number(measured),
        )
    except (ValueError, KeyError) as exc:
        raise _unreadable(runner, done) from exc


def cancel(runner: Runner, job: Job, timeout: float, *, patience: int = 3) -> JobState:
    """Terminate ``job`` and its children, with SIGKILL after ``grace_seconds``, and return its new state.

    A job that is not running is left alone. Raises CommandFailed if the job survives.
    """
    done = _run(runner, job, "cancel", (str(max(1, patience)),), timeout)
    (state,), _ = _answer(runner, job, done, f"the job {job.id} cannot be cancelled")
    if state == "running":
        raise _failed(runner, job, f"the job {job.id} is still running after SIGKILL", done)
    return look(runner, job, timeout=timeout)


def forget(runner: Runner, job: Job, timeout: float) -> None:
    """Remove the record of a job. Raises NotAllowed if it is still running, and CommandFailed."""
    done = _run(runner, job, "forget", (), timeout)
    (state,), _ = _answer(runner, job, done, f"the record of the job {job.id} cannot be removed")
    if state == "running":
        raise NotAllowed(
            f"The job {job.id} on {runner.host} is still running, so its record was kept.",
            "Cancel it first.",
            code=Refusal.BUSY,
        )


def failure(done: Completed, directory: str) -> tuple[str, str]:
    """Return a clause that says why a job or lock script failed, and a hint on what to do."""
    if done.status != FOREIGN:
        return done.reason, ""
    folder = directory.rstrip("/")
    move = shlex.join(("sudo", "mv", "-T", folder, f"{folder}.untrusted"))
    hint = f"Check who created it, then move it away on that host: {move}"
    return f"{folder} cannot be trusted, {done.reason}", hint


def _run(runner: Runner, job: Job, verb: str, arguments: Sequence[str], timeout: float) -> Completed:
    # With a trailing slash the host would follow a symbolic link instead of checking it.
    words = ("sh", "-c", script(f"jobs/{verb}"), "etcdtui-job", job.directory.rstrip("/"), job.id)
    return runner.run((*split_sudo(job.argv)[0], *words, *arguments), timeout=timeout)


def _answer(runner: Runner, job: Job, done: Completed, what: str) -> tuple[list[str], bytes]:
    """Return the fields of the marked line and the bytes after it. Login messages before it are skipped."""
    if not done.ok:
        raise _failed(runner, job, what, done)
    if _MARK not in done.stdout:
        raise _unreadable(runner, done)
    line, _, body = done.stdout[done.stdout.index(_MARK) + len(_MARK) :].partition(b"\n")
    return line.decode("ascii", "replace").split(), body


def _failed(runner: Runner, job: Job, what: str, done: Completed) -> CommandFailed:
    why, hint = failure(done, job.directory)
    return CommandFailed(
        f"On {runner.host} {what}: {why}.",
        hint,
        argv=done.argv[:1],
        status=done.status,
        said=done.err().strip(),
    )


def _unreadable(runner: Runner, done: Completed) -> UnexpectedOutput:
    return UnexpectedOutput(f"{runner.host} returned an unreadable job status: {done.stdout[:80]!r}.")


def _number(word: str) -> int | None:
    return None if word == "-" else int(word)


def _check(directory: str) -> None:
    if not directory.startswith("/") or directory.strip("/") == "" or ".." in directory.split("/"):
        raise ConfigError(f"{directory!r} is not a valid jobs directory: use an absolute path other than /.")
