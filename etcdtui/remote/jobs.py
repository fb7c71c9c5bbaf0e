"""Background jobs on a host that survive a lost connection: start, follow, cancel, collect.

A job is identified by its id: starting it twice runs it once, so a start whose answer was lost can be
repeated.

On the host it is a directory DIRECTORY/ID of mode 0700 with: argv (NUL-separated), by, start (seconds since
1970), pid ("PID TOKEN"), out, err, and at its end rc ("STATUS SECONDS"). It is written and read with the
sudo of the job's command, so that all SSH users and debug pods share one DIRECTORY.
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

FOREIGN = 77  # exit code of jobs/common.sh if an unprivileged user could write to the jobs folder

State = Literal["absent", "running", "ended", "vanished"]
"""absent: never started, or forgotten. vanished: no process, no exit code: killed, or the host restarted."""

LONGEST_ID = 100  # characters
BLOCK = 256 * 1024
"""Most bytes of output that one ``look`` returns."""

_MARK = b"etcdtui-job 1 "
_STATES: dict[str, State] = {s: s for s in ("absent", "running", "ended", "vanished")}


@dataclass(frozen=True, slots=True)
class Job:
    """A command, and the folder of its record on the host (``directory``/``id``). Id: a-z, digits, ``-``."""

    id: str
    directory: str
    argv: tuple[str, ...]

    def __post_init__(self) -> None:
        if not re.fullmatch(r"[a-z0-9][a-z0-9-]*", self.id) or len(self.id) > LONGEST_ID:
            raise ConfigError(f"{self.id!r} is no id of a job: only a-z, 0-9 and '-', {LONGEST_ID} at most.")
        _check(self.directory)
        if not self.argv:
            raise ConfigError(f"The job {self.id} has no command.")
        if is_exec(self.argv):  # on the host it would run the node's own oc, which has no kubeconfig
            raise ConfigError(f"The job {self.id} cannot run on a host: its command is for etcd's pod.")


@dataclass(frozen=True, slots=True)
class JobState:
    """The state of a job. ``stdout`` and ``stderr`` contain the output after the given offsets.

    ``elapsed`` is in seconds by the host's clock, ``started`` in seconds since 1970. ``more``: there is more
    output than one look returns. ``status`` is the exit code of an ended job. ``measured`` is in bytes.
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
    """Start ``job`` unless its record exists. Raises CommandFailed, and what ``Runner.run`` raises."""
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
    """The state of ``job``, with its output from the offsets on.

    ``measure`` is a path prefix: the sizes of all files with that prefix, and of those in folders with that
    prefix, are added up. Raises CommandFailed, UnexpectedOutput, and the errors of ``Runner.run``.
    """
    arguments = (str(offset_out), str(offset_err), str(BLOCK), measure or "")
    done = _run(runner, job, "look", arguments, timeout)
    line, body = _answer(runner, job, done, f"the job {job.id} cannot be looked at")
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
    """Terminate ``job`` and its children, after ``patience`` seconds by SIGKILL; returns the state
    afterwards.

    A job that is not running is left as it is. Raises CommandFailed if it survives.
    """
    done = _run(runner, job, "cancel", (str(max(1, patience)),), timeout)
    (state,), _ = _answer(runner, job, done, f"the job {job.id} cannot be cancelled")
    if state == "running":
        raise _failed(runner, job, f"the job {job.id} does not end, not even by force", done)
    return look(runner, job, timeout=timeout)


def forget(runner: Runner, job: Job, timeout: float) -> None:
    """Remove the record of a job that does not run. Raises NotAllowed while it runs, and CommandFailed."""
    done = _run(runner, job, "forget", (), timeout)
    (state,), _ = _answer(runner, job, done, f"the record of the job {job.id} cannot be removed")
    if state == "running":
        raise NotAllowed(
            f"The job {job.id} on {runner.host} still runs; its record stays.",
            "Cancel it first.",
            code=Refusal.BUSY,
        )


def failure(done: Completed, directory: str) -> tuple[str, str]:
    """Why a script in the jobs folder failed, as a clause, and what to do; for locks, too."""
    if done.status != FOREIGN:
        return done.reason, ""
    folder = directory.rstrip("/")
    move = shlex.join(("sudo", "mv", "-T", folder, f"{folder}.untrusted"))
    return f"{folder} cannot be trusted, {done.reason}", f"Check who made it, then move it away there: {move}"


def _run(runner: Runner, job: Job, verb: str, arguments: Sequence[str], timeout: float) -> Completed:
    # With a trailing slash the host would follow a symbolic link instead of checking it.
    words = ("sh", "-c", script(f"jobs/{verb}"), "etcdtui-job", job.directory.rstrip("/"), job.id)
    return runner.run((*split_sudo(job.argv)[0], *words, *arguments), timeout=timeout)


def _answer(runner: Runner, job: Job, done: Completed, what: str) -> tuple[list[str], bytes]:
    """The fields of the marked line and the bytes after it; a login shell may print something before."""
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
    return UnexpectedOutput(f"{runner.host} answered something unreadable about a job: {done.stdout[:80]!r}.")


def _number(word: str) -> int | None:
    return None if word == "-" else int(word)


def _check(directory: str) -> None:
    if not directory.startswith("/") or directory.strip("/") == "" or ".." in directory.split("/"):
        raise ConfigError(f"{directory!r} is no directory for jobs: it must be absolute, and not the root.")
