"""Start, poll, cancel and remove background jobs on a host. A job survives a lost connection.

A job is identified by its id. Starting it twice runs it only once, so a start whose response was lost can
safely be repeated.

On the host, a job's record is a directory DIRECTORY/ID with mode 0700. It holds the files argv
(NUL-separated), by, start (epoch seconds), pid ("PID TOKEN"), out, err and, once the job has finished, rc
("STATUS SECONDS"). The record is written and read with the same sudo as the job's command, so that all SSH
users and debug pods share one DIRECTORY.
"""

import re
import shlex
import socket
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.config.user import get_user_name
from etcdtui.errors import CommandFailed, ConfigError, NotAllowed, UnexpectedOutput
from etcdtui.guidance.refusals import Refusal
from etcdtui.openshift.etcd_pod import has_exec_prefix
from etcdtui.openshift.host.job_directory import JOB_DIRECTORY_REMEDY, describe_job_directory_fault
from etcdtui.remote.command_wrapping import split_sudo_prefix
from etcdtui.remote.runner import CommandResult, Runner
from etcdtui.shell import load_script

# jobs/common.sh exits with this code if an unprivileged user could write to the jobs directory.
UNTRUSTED_DIRECTORY_EXIT_CODE = 77
# It exits with one of these after a failed write.
_DIRECTORY_STATE_BY_EXIT_CODE = {73: "unwritable", 75: "full"}

JobPhase = Literal["absent", "running", "ended", "vanished"]
""""absent" means that the job never started or its record was removed. "vanished" means that there is neither
a process nor an exit code, because the job was killed or the host restarted.
"""

MAX_JOB_ID_CHARS = 100
MAX_POLL_OUTPUT_BYTES = 256 * 1024
"""The most output that one call of ``poll_job`` returns."""

_RESPONSE_MARKER = b"etcdtui-job 1 "
_JOB_PHASES: dict[str, JobPhase] = {s: s for s in ("absent", "running", "ended", "vanished")}


@dataclass(frozen=True, slots=True)
class Job:
    """A command whose record on the host is ``directory``/``id``. The id consists of a-z, 0-9 and ``-``."""

    id: str
    directory: str
    argv: tuple[str, ...]

    def __post_init__(self) -> None:
        if not re.fullmatch(r"[a-z0-9][a-z0-9-]*", self.id) or len(self.id) > MAX_JOB_ID_CHARS:
            raise ConfigError(
                f"{self.id!r} is not a valid job ID: use only a-z, 0-9 and '-', "
                f"and at most {MAX_JOB_ID_CHARS} characters."
            )
        _check_jobs_directory(self.directory)
        if not self.argv:
            raise ConfigError(f"The job {self.id} has no command.")
        if has_exec_prefix(self.argv):  # on the host it would run the node's own oc, which has no kubeconfig
            raise ConfigError(f"The job {self.id} cannot run on a host: its command is for etcd's pod.")


@dataclass(frozen=True, slots=True)
class JobState:
    """The state of a job. ``stdout`` and ``stderr`` contain the output after the requested offsets.

    ``elapsed`` is in seconds by the host's clock, and ``started`` in epoch seconds. ``has_more_output`` is
    set if there is more output than one poll returns. ``status`` is the exit code of a finished job.
    """

    state: JobPhase
    status: int | None = None
    stdout: bytes = b""
    stderr: bytes = b""
    stdout_offset: int = 0
    stderr_offset: int = 0
    has_more_output: bool = False
    started: float | None = None
    elapsed: float | None = None
    measured_bytes: int | None = None


def start_job(
    runner: Runner, job: Job, timeout: float, *, started_by: str = ""
) -> Literal["started", "already"]:
    """Start ``job`` unless its record exists. Raises CommandFailed and the errors of ``Runner.run``."""
    raw_owner = started_by or f"{get_user_name()}@{socket.gethostname()}"
    owner = " ".join(raw_owner.split())  # it is stored as a single line
    # The script runs with the command's sudo. A second one would write its warnings into the job's output.
    _, command = split_sudo_prefix(job.argv)
    result = _run_job_script(runner, job, "start", (owner, *command), timeout)
    tokens = result.stdout_text().split()
    outcome = tokens[-1] if result.ok and tokens else ""  # the script prints it last
    if outcome == "started":
        return "started"
    if outcome == "already":
        return "already"
    raise _make_job_error(runner, job, f"the job {job.id} was not started in {job.directory}", result)


def poll_job(
    runner: Runner,
    job: Job,
    stdout_offset: int = 0,
    stderr_offset: int = 0,
    measure_prefix: str | None = None,
    timeout: float = 10.0,
) -> JobState:
    """Return the state of ``job``, with its output starting at the given offsets.

    If ``measure_prefix`` is set, the sizes of all files whose path starts with it are added up, including the
    files in matching directories. Raises CommandFailed, UnexpectedOutput and the errors of ``Runner.run``.
    """
    arguments = (str(stdout_offset), str(stderr_offset), str(MAX_POLL_OUTPUT_BYTES), measure_prefix or "")
    result = _run_job_script(runner, job, "poll", arguments, timeout)
    fields, body = _parse_response(runner, job, result, f"the state of the job {job.id} cannot be read")
    try:
        state, status, start_field, now, end_field, stdout_length, stderr_length, more, measured = fields
        stdout_end = int(stdout_length)
        if len(body) != stdout_end + int(stderr_length):
            raise ValueError
        stdout, stderr = body[:stdout_end], body[stdout_end : stdout_end + int(stderr_length)]
        started_at = _parse_optional_int(start_field)
        finished_at = _parse_optional_int(end_field)
        elapsed_until = int(now) if finished_at is None else finished_at
        elapsed = None if started_at is None else max(0, elapsed_until - started_at)
        return JobState(
            state=_JOB_PHASES[state],
            status=_parse_optional_int(status),
            stdout=stdout,
            stderr=stderr,
            stdout_offset=stdout_offset + len(stdout),
            stderr_offset=stderr_offset + len(stderr),
            has_more_output=more == "1",
            started=started_at,
            elapsed=elapsed,
            measured_bytes=_parse_optional_int(measured),
        )
    except (ValueError, KeyError) as exc:
        raise _make_parse_error(runner, result) from exc


def cancel_job(runner: Runner, job: Job, timeout: float, *, grace_seconds: int = 3) -> JobState:
    """Terminate ``job`` and its children, with SIGKILL after ``grace_seconds``, and return its new state.

    A job that is not running is left alone. Raises CommandFailed if the job survives.
    """
    result = _run_job_script(runner, job, "cancel", (str(max(1, grace_seconds)),), timeout)
    (state,), _ = _parse_response(runner, job, result, f"the job {job.id} cannot be cancelled")
    if state == "running":
        raise _make_job_error(runner, job, f"the job {job.id} is still running after SIGKILL", result)
    return poll_job(runner, job, timeout=timeout)


def remove_job_record(runner: Runner, job: Job, timeout: float) -> None:
    """Remove the record of a job. Raises NotAllowed if it is still running, and CommandFailed."""
    result = _run_job_script(runner, job, "remove", (), timeout)
    (state,), _ = _parse_response(runner, job, result, f"the record of the job {job.id} cannot be removed")
    if state == "running":
        raise NotAllowed(
            f"The job {job.id} on {runner.host} is still running, so its record was kept.",
            "Cancel it first.",
            code=Refusal.BUSY,
        )


def is_full_disk_error(error: Exception) -> bool:
    """Return whether a job or lock script did nothing because its directory has no free space."""
    return isinstance(error, CommandFailed) and _DIRECTORY_STATE_BY_EXIT_CODE.get(error.status) == "full"


def describe_script_failure(result: CommandResult, directory: str) -> tuple[str, str]:
    """Return a clause that says why a job or lock script failed, and a hint on what to do."""
    if state := _DIRECTORY_STATE_BY_EXIT_CODE.get(result.status):
        return describe_job_directory_fault(f"{state} {directory}"), JOB_DIRECTORY_REMEDY
    if result.status != UNTRUSTED_DIRECTORY_EXIT_CODE:
        return result.reason, ""
    path = directory.rstrip("/")
    move_command = shlex.join(("sudo", "mv", "-T", path, f"{path}.untrusted"))
    hint = Advice("Check who created it, then move it away on that host:", ShellCommand(move_command))
    return Advice(f"{path} cannot be trusted,", result.reason), hint


def _run_job_script(
    runner: Runner, job: Job, script_name: str, arguments: Sequence[str], timeout: float
) -> CommandResult:
    # With a trailing slash the host would follow a symbolic link instead of checking it.
    args = ("sh", "-c", load_script(f"jobs/{script_name}"), "etcdtui-job", job.directory.rstrip("/"), job.id)
    sudo, _ = split_sudo_prefix(job.argv)
    return runner.run((*sudo, *args, *arguments), timeout=timeout)


def _parse_response(
    runner: Runner, job: Job, result: CommandResult, failure_text: str
) -> tuple[list[str], bytes]:
    """Return the fields of the marked line and the bytes after it. Login messages before it are skipped."""
    if not result.ok:
        raise _make_job_error(runner, job, failure_text, result)
    if _RESPONSE_MARKER not in result.stdout:
        raise _make_parse_error(runner, result)
    _, _, response = result.stdout.partition(_RESPONSE_MARKER)
    line, _, body = response.partition(b"\n")
    return line.decode("ascii", "replace").split(), body


def _make_job_error(runner: Runner, job: Job, failure_text: str, result: CommandResult) -> CommandFailed:
    reason, hint = describe_script_failure(result, job.directory)
    return CommandFailed(
        f"On {runner.host} {failure_text}: {reason}.",
        hint,
        argv=result.argv[:1],
        status=result.status,
        stderr=result.stderr_text().strip(),
    )


def _make_parse_error(runner: Runner, result: CommandResult) -> UnexpectedOutput:
    return UnexpectedOutput(f"{runner.host} returned an unreadable job status: {result.stdout[:80]!r}.")


def _parse_optional_int(field: str) -> int | None:
    return None if field == "-" else int(field)


def _check_jobs_directory(directory: str) -> None:
    if not directory.startswith("/") or directory.strip("/") == "" or ".." in directory.split("/"):
        raise ConfigError(f"{directory!r} is not a valid jobs directory: use an absolute path other than /.")
