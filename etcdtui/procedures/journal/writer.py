"""Write the journal: one append-only file of JSON lines for each run of a procedure.

A line is on disk before the command that it announces runs. Wherever the program is interrupted, the file
shows how far it got. An incomplete last line is skipped when reading.
"""

import errno
import fcntl
import json
import math
import os
import re
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any, Protocol

import msgspec

from etcdtui import __version__
from etcdtui.advice_text import Advice, encode_as_text
from etcdtui.config.operator_process import OperatorProcess, get_current_process
from etcdtui.config.user import get_state_directory
from etcdtui.errors import NotAllowed
from etcdtui.guidance.current_hints import format_cli_command
from etcdtui.guidance.refusals import Refusal
from etcdtui.local_files import LocalFileError, write_file_atomically
from etcdtui.procedures.journal.reader import (
    JournalEntry,
    JournalError,
    RunHeader,
    RunRecord,
    describe_os_error,
    is_routine_and_over,
    read_outline,
    read_record,
)
from etcdtui.procedures.kinds import get_kind
from etcdtui.text import format_duration, sanitize

__all__ = [
    "Journal",
    "JournalEntry",
    "JournalError",
    "RecordWriter",
    "RunRecord",
    "redact_secrets",
    "require_no_other_run",
]

_RUN_ID_PATTERN = re.compile(r"^[A-Za-z0-9][A-Za-z0-9._-]{0,127}$")
_ASSIGNMENT_SUFFIX = ".cluster"
_LOCK_ATTEMPTS = 4
_LOCK_RETRY_INTERVAL = 0.05  # seconds
_SECRET_PATTERN = re.compile(
    r"-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]*PRIVATE KEY-----|\Z)"
    r"|(?<=://)[^/\s:@]+:[^/\s@]+(?=@)"
    r"|(?P<before>\bauthorization:\s*(?:bearer|basic)\s+|--(?:password|token)[ =]"
    r"|\b(?:password|passwd|token|secret[_-]?access[_-]?key)\s*[=:]\s*)[^\s'\"]+",
    re.IGNORECASE | re.DOTALL,
)


class RecordableProcedure(Protocol):
    """What the record of a run needs from its procedure."""

    @property
    def id(self) -> str: ...

    def make_header(self) -> RunHeader: ...


class RecordWriter:
    """The open file of one run. Every ``write`` is on disk when it returns. Raises JournalError."""

    def __init__(self, path: Path, run_id: str, descriptor: int) -> None:
        self.path = path
        self._run_id = run_id
        self._fd = descriptor
        self.to_stored_key: Callable[[str], str] = str  # for a record that has another name for a host

    def write(self, timestamp: float, kind: str, step: str = "", **facts: Any) -> JournalEntry:
        """Append an entry with its secrets redacted, and return it."""
        redacted_facts = {key: redact_secrets(value) for key, value in facts.items()}
        entry = JournalEntry(self._run_id, timestamp, kind, step, redacted_facts)
        line: dict[str, Any] = {"at": round(timestamp, 3), "kind": kind}
        if step:
            line["step"] = self.to_stored_key(step)
        line.update(entry.facts)
        self._append(json.dumps(line, ensure_ascii=False).encode("utf-8", "replace") + b"\n")
        return entry

    def _append(self, data: bytes) -> None:
        try:
            while data:
                written_bytes = os.write(self._fd, data)
                data = data[written_bytes:]
            os.fsync(self._fd)
        except OSError as exc:
            raise _make_write_error(self.path, exc) from exc

    def close(self) -> None:
        """Close the file and release its lock. May be called twice."""
        descriptor, self._fd = self._fd, -1
        if descriptor >= 0:
            with suppress(OSError):
                os.close(descriptor)


class Journal:
    """The directory that holds all records."""

    def __init__(self, directory: Path | None = None) -> None:
        self.directory = directory or get_state_directory() / "journal"

    def open_run(self, procedure: RecordableProcedure, now: float) -> tuple[RecordWriter, RunRecord]:
        """Open the record of a procedure: a new one, or that of an interrupted run to resume.

        The returned run contains the entries so far. Raises JournalError. Raises NotAllowed if another
        process is running it, or if its kind is exclusive and another run of that kind is active.
        """
        header = procedure.make_header()
        if not get_kind(header.procedure).exclusive or os.path.exists(self._get_record_path(procedure.id)):
            return self._open_or_resume(procedure, now)
        with _lock_directory(self.directory):
            require_no_other_run(self.list_current_runs(header.cluster), header.procedure, now)
            return self._open_or_resume(procedure, now)

    def _open_or_resume(
        self, procedure: RecordableProcedure, now: float, who: OperatorProcess | None = None
    ) -> tuple[RecordWriter, RunRecord]:
        """Open the record, and write a header if the run is new or a "resumed" entry if it is not."""
        path = self._get_record_path(procedure.id)
        who = who or get_current_process()
        writer = self._open_record(path, procedure.id)
        try:
            existing = read_record(path)
            if existing is None:
                writer.write(
                    now,
                    "header",
                    **msgspec.to_builtins(procedure.make_header(), enc_hook=encode_as_text),
                    **asdict(who),
                )
                _sync_directory(self.directory)
            elif existing.abandon_reason:
                raise NotAllowed(
                    f"{existing.title!r} was abandoned: {existing.abandon_reason}",
                    "Make a new plan.",
                    code=Refusal.RUN_ENDED,
                )
            else:
                writer.write(now, "resumed", **asdict(who), version=__version__)
            return writer, self.read_run(procedure.id)
        except BaseException:
            writer.close()
            raise

    def import_run(
        self,
        procedure: RecordableProcedure,
        entries: Iterable[JournalEntry],
        now: float,
        who: OperatorProcess | None = None,
    ) -> None:
        """Add another machine's run, whole or not at all, so that no step repeats. Raises JournalError."""
        path = self._get_record_path(procedure.id)
        try:
            self.directory.mkdir(mode=0o700, parents=True, exist_ok=True)
            with tempfile.TemporaryDirectory(dir=self.directory, prefix=".") as directory:
                with closing(Journal(Path(directory))._open_or_resume(procedure, now, who)[0]) as writer:
                    for entry in entries:
                        writer.write(entry.at, entry.kind, entry.step, **entry.facts)
                os.replace(writer.path, path)
        except OSError as exc:
            raise _make_write_error(path, exc) from exc
        _sync_directory(self.directory)

    def abandon(
        self, run_id: str, reason: str, now: float, *, taken_over: bool = False, for_undo: bool = False
    ) -> None:
        """Mark an interrupted run as abandoned. Raises JournalError, or NotAllowed if it is still running."""
        process = asdict(get_current_process())
        self._append(
            run_id, now, "abandoned", reason=reason, taken_over=taken_over, for_undo=for_undo, **process
        )

    def mark_cleaned_up(self, run_id: str, now: float) -> None:
        """Record that no job records of an abandoned run remain on the hosts. Raises like ``abandon``."""
        self._append(run_id, now, "tidied")

    def record_release(self, run_id: str, now: float, pool: str) -> None:
        """Record that a pool is about to be resumed for a run that has stopped. Raises like ``abandon``."""
        self._append(run_id, now, "releasing", pool=pool)

    def _append(self, run_id: str, now: float, kind: str, **facts: Any) -> None:
        writer = self._open_record(self._get_record_path(run_id), run_id, create=False)
        try:
            writer.write(now, kind, **facts)
        finally:
            writer.close()

    def read_run(self, run_id: str) -> RunRecord:
        """Read one run. Raises JournalError if it is missing or unreadable."""
        path = self._get_record_path(run_id)
        run = read_record(path)
        if run is None:
            raise JournalError(f"{path} is not a valid journal file.", "Another program may have written it.")
        return self._resolve_cluster_name(run)

    def assign_clusters(self, run_id: str, *clusters: str) -> None:
        """Save the current names of a run's cluster. Raises JournalError.

        They go into a separate file, because a running process holds the lock on the record.
        """
        path = self._get_record_path(run_id).with_suffix(_ASSIGNMENT_SUFFIX)
        try:
            write_file_atomically(path, json.dumps(clusters).encode())
        except LocalFileError as exc:
            raise JournalError(exc.message, exc.hint) from exc

    def read_assigned_clusters(self, run: RunRecord) -> tuple[str, ...]:
        """Return the names that ``assign_clusters`` saved.

        A cluster has several names if it is reached by routes that are not known to lead to the same one.
        """
        path = f"{self.directory}/{run.id}{_ASSIGNMENT_SUFFIX}"
        if not os.access(path, os.F_OK):  # as for nearly every run, and much cheaper than an exception
            return ()
        try:
            names = json.loads(Path(path).read_bytes())
        except OSError, RecursionError, ValueError:
            return ()
        return tuple(map(str, names)) if isinstance(names, list) else ()

    def _resolve_cluster_name(self, run: RunRecord) -> RunRecord:
        """Return the run under the current name of its cluster."""
        names = self.read_assigned_clusters(run)
        return replace(run, cluster=names[-1]) if names else run

    def list_runs(self, cluster: str | None = None) -> list[RunRecord]:
        """List all runs, newest first. Unreadable files are skipped. After years, this is slow."""
        return self._read_runs(self._list_record_files(), read_record, cluster)

    def list_current_runs(self, cluster: str | None = None, since: float = math.inf) -> list[RunRecord]:
        """List the runs that a decision may need: all but the routine ones that were over by ``since``."""
        paths = (path for path in self._list_record_files() if not is_routine_and_over(path, since))
        return self._read_runs(paths, read_record, cluster)

    def list_outlines(self) -> list[RunRecord]:
        """List all runs for a table. The routine ones that are over lack the entries of their steps."""
        return self._read_runs(self._list_record_files(), read_outline, None)

    def _read_runs(
        self, paths: Iterable[str], read: Callable[[Path], RunRecord | None], cluster: str | None
    ) -> list[RunRecord]:
        runs: list[RunRecord] = []
        for path in paths:
            with suppress(JournalError):
                recorded = read(Path(path))
                run = self._resolve_cluster_name(recorded) if recorded else None
                if run is not None and cluster in (None, run.cluster):
                    runs.append(run)
        return sorted(runs, key=lambda run: (run.started_at, run.id), reverse=True)

    def iter_entries(self, cluster: str | None = None) -> Iterator[JournalEntry]:
        """Yield every entry of every run, oldest first."""
        entries = [entry for run in self.list_runs(cluster) for entry in run.entries]
        yield from sorted(entries, key=lambda entry: entry.at)

    def _list_record_files(self) -> list[str]:
        try:
            return [
                f"{self.directory}/{name}"
                for name in os.listdir(self.directory)
                if name.endswith(".jsonl") and _RUN_ID_PATTERN.match(name.removesuffix(".jsonl"))
            ]
        except FileNotFoundError:
            return []
        except OSError as exc:
            raise JournalError(
                f"The journal {self.directory} cannot be read: {describe_os_error(exc)}."
            ) from exc

    def _get_record_path(self, run_id: str) -> Path:
        if not _RUN_ID_PATTERN.match(run_id):
            raise JournalError(
                f"{run_id!r} is not a valid run ID.", Advice("List the runs:", format_cli_command("journal"))
            )
        return self.directory / f"{run_id}.jsonl"

    def _open_record(self, path: Path, run_id: str, *, create: bool = True) -> RecordWriter:
        """Open a record for appending, and lock it.

        Raises NotAllowed if another process holds the lock, and JournalError.
        """
        try:
            if create:
                self.directory.mkdir(mode=0o700, parents=True, exist_ok=True)
                self.directory.chmod(0o700)
            flags = os.O_RDWR | os.O_APPEND | os.O_CLOEXEC | (os.O_CREAT if create else 0)
            descriptor = os.open(path, flags, 0o600)
        except OSError as exc:
            raise _make_write_error(path, exc) from exc
        writer = RecordWriter(path, run_id, descriptor)
        try:
            _lock_record(descriptor)
            size = os.fstat(descriptor).st_size
            if size and os.pread(descriptor, 1, size - 1) != b"\n":
                writer._append(b"\n")  # the previous line is incomplete and must not swallow the next
            return writer
        except BlockingIOError as exc:
            writer.close()
            raise NotAllowed(
                f"The procedure {run_id} is being run by another etcdtui on this machine right now.",
                "Continue it there, or stop that process first.",
                code=Refusal.BUSY,
            ) from exc
        except OSError as exc:
            writer.close()
            raise _make_write_error(path, exc) from exc
        except JournalError:
            writer.close()
            raise


def require_no_other_run(runs: Iterable[RunRecord], kind: str, now: float) -> None:
    """Raise NotAllowed if one of ``runs`` is of this kind and still running."""
    for run in runs:
        if run.kind == kind and run.is_alive:
            who = f"{sanitize(str(run.who))}, process {run.who.pid}"
            raise NotAllowed(
                f"“{sanitize(run.title)}” is already running, "
                f"started {format_duration(now - run.started_at)} ago by {who}.",
                "Wait for it to finish, or stop it first.",
                code=Refusal.BUSY,
            )


@contextmanager
def _lock_directory(directory: Path) -> Iterator[None]:
    """Lock the journal directory if the filesystem supports that.

    Errors are ignored here. Opening the record reports an unusable directory.
    """
    with ExitStack() as stack:
        with suppress(OSError):
            directory.mkdir(mode=0o700, parents=True, exist_ok=True)
            descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
            stack.callback(os.close, descriptor)
            fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield


def _lock_record(descriptor: int) -> None:
    """Lock the record, retrying briefly because a reader may hold the lock for an instant.

    Nothing happens on a filesystem that does not support locks.
    """
    for attempt in range(1, _LOCK_ATTEMPTS + 1):
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
            return
        except BlockingIOError:
            if attempt == _LOCK_ATTEMPTS:
                raise
            time.sleep(_LOCK_RETRY_INTERVAL)
        except OSError:
            return


def _sync_directory(directory: Path) -> None:
    try:
        descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
        try:
            os.fsync(descriptor)
        finally:
            os.close(descriptor)
    except OSError as exc:
        raise _make_write_error(directory, exc) from exc


def redact_secrets(value: Any) -> Any:
    """Replace anything that looks like a key, a password or a token, including inside lists and mappings."""
    if isinstance(value, str):
        return _SECRET_PATTERN.sub(lambda match: f"{match['before'] or ''}…", value)
    if isinstance(value, Mapping):
        return {key: redact_secrets(inner) for key, inner in value.items()}
    if isinstance(value, (list, tuple)):
        return [redact_secrets(inner) for inner in value]
    return value


def _make_write_error(path: Path, exc: OSError) -> JournalError:
    if exc.errno in {errno.ENOSPC, errno.EDQUOT}:
        reason, hint = "this machine's disk is full", "Free some space, then start again."
    else:
        reason, hint = describe_os_error(exc), "Set XDG_STATE_HOME to a writable directory, then start again."
    return JournalError(
        f"The record {path} cannot be written: {reason}. Nothing runs unless it is recorded first.", hint
    )
