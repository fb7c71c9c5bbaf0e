"""Write the journal: one append-only file of JSON lines for each run of a procedure.

A line is on disk before the command that it announces runs. Wherever the program is interrupted, the file
shows how far it got. An incomplete last line is skipped when reading.
"""

from __future__ import annotations

import errno
import fcntl
import json
import os
import re
import tempfile
import time
from collections.abc import Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any, Protocol

import msgspec

from etcdtui import __version__
from etcdtui.config.operator_process import myself
from etcdtui.config.user import state_directory
from etcdtui.errors import NotAllowed
from etcdtui.model.hints import name_command
from etcdtui.procedures.journal.reader import Entry, Header, JournalError, RunRecord, read, words
from etcdtui.procedures.kinds import get_kind
from etcdtui.refusals import Refusal
from etcdtui.text import age, clean

__all__ = ["Entry", "Journal", "JournalError", "Record", "RunRecord", "refuse_second_run", "without_secrets"]

_ID = re.compile(r"^[A-Za-z0-9][A-Za-z0-9._-]{0,127}$")
_ASSIGNMENT = ".cluster"
_SECRETS = re.compile(
    r"-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]*PRIVATE KEY-----|\Z)"
    r"|(?<=://)[^/\s:@]+:[^/\s@]+(?=@)"
    r"|(?P<before>\bauthorization:\s*(?:bearer|basic)\s+|--(?:password|token)[ =]"
    r"|\b(?:password|passwd|token|secret[_-]?access[_-]?key)\s*[=:]\s*)[^\s'\"]+",
    re.IGNORECASE | re.DOTALL,
)


class Recorded(Protocol):
    """What the record of a run needs from its procedure."""

    @property
    def id(self) -> str: ...

    def header(self) -> Header: ...


class Record:
    """The open file of one run. Every ``write`` is on disk when it returns. Raises JournalError."""

    def __init__(self, path: Path, run: str, descriptor: int) -> None:
        self.path = path
        self._run = run
        self._fd = descriptor

    def write(self, at: float, kind: str, step: str = "", **facts: Any) -> Entry:
        entry = Entry(self._run, at, kind, step, {k: without_secrets(v) for k, v in facts.items()})
        line: dict[str, Any] = {"at": round(at, 3), "kind": kind}
        if step:
            line["step"] = step
        line.update(entry.facts)
        self._append(json.dumps(line, ensure_ascii=False).encode("utf-8", "replace") + b"\n")
        return entry

    def _append(self, data: bytes) -> None:
        try:
            while data:
                data = data[os.write(self._fd, data) :]
            os.fsync(self._fd)
        except OSError as exc:
            raise _unwritable(self.path, exc) from exc

    def close(self) -> None:
        """Close the file and release its lock. May be called twice."""
        descriptor, self._fd = self._fd, -1
        if descriptor >= 0:
            with suppress(OSError):
                os.close(descriptor)


class Journal:
    """The directory that holds all records."""

    def __init__(self, directory: Path | None = None) -> None:
        self.directory = directory or state_directory() / "journal"

    def begin(self, procedure: Recorded, now: float) -> tuple[Record, RunRecord]:
        """Open the record of a procedure: a new one, or that of an interrupted run to resume.

        The returned run contains the entries so far. Raises JournalError. Raises NotAllowed if another
        process is running it, or if its kind is exclusive and another run of that kind is active.
        """
        header = procedure.header()
        if not get_kind(header.procedure).exclusive or os.path.exists(self._path(procedure.id)):
            return self._begin(procedure, now)
        with _lock_folder(self.directory):
            refuse_second_run(self.runs(header.cluster), header.procedure, now)
            return self._begin(procedure, now)

    def _begin(self, procedure: Recorded, now: float) -> tuple[Record, RunRecord]:
        path = self._path(procedure.id)
        who = myself()
        record = self._open(path, procedure.id)
        try:
            known = read(path)
            if known is None:
                record.write(
                    now,
                    "header",
                    **msgspec.to_builtins(procedure.header()),
                    **asdict(who),
                    version=__version__,
                )
                _sync_folder(self.directory)
            elif known.abandoned:
                raise NotAllowed(
                    f"{known.title!r} was abandoned: {known.abandoned}",
                    "Make a new plan.",
                    code=Refusal.RUN_ENDED,
                )
            else:
                record.write(now, "resumed", **asdict(who), version=__version__)
            return record, self.read(procedure.id)
        except BaseException:
            record.close()
            raise

    def abandon(self, run: str, reason: str, now: float) -> None:
        """Mark an interrupted run as abandoned. Raises JournalError, or NotAllowed if it is still running."""
        record = self._open(self._path(run), run, create=False)
        try:
            record.write(now, "abandoned", reason=reason, **asdict(myself()))
        finally:
            record.close()

    def tidied(self, run: str, now: float) -> None:
        """Record that no job records of an abandoned run remain on the hosts. Raises like ``abandon``."""
        record = self._open(self._path(run), run, create=False)
        try:
            record.write(now, "tidied")
        finally:
            record.close()

    def read(self, run: str) -> RunRecord:
        """Read one run. Raises JournalError if it is missing or unreadable."""
        path = self._path(run)
        found = read(path)
        if found is None:
            raise JournalError(
                f"{path} is not the record of a procedure.", "Another program may have written it."
            )
        return self._attribute(found)

    def assign(self, run: str, *clusters: str) -> None:
        """Save the current names of a run's cluster. Raises JournalError.

        They go into a separate file, because earlier versions may still read or write the record itself.
        """
        path = self._path(run).with_suffix(_ASSIGNMENT)
        try:
            descriptor, temporary = tempfile.mkstemp(dir=self.directory, prefix=".")
            with open(descriptor, "w", encoding="utf-8") as file:
                json.dump(clusters, file)
            os.replace(temporary, path)
        except OSError as exc:
            raise _unwritable(path, exc) from exc

    def read_assigned(self, run: RunRecord) -> tuple[str, ...]:
        """Return the names that ``assign_clusters`` saved.

        A cluster has several names if it is reached by routes that are not known to lead to the same one.
        """
        try:
            names = json.loads(run.path.with_suffix(_ASSIGNMENT).read_bytes())
        except (OSError, ValueError):
            return ()
        return tuple(map(str, names)) if isinstance(names, list) else ()

    def _attribute(self, run: RunRecord) -> RunRecord:
        """Return the run under the current name of its cluster."""
        names = self.read_assigned(run)
        return replace(run, cluster=names[-1]) if names else run

    def runs(self, cluster: str | None = None) -> list[RunRecord]:
        """List all runs, newest first. Unreadable files are skipped."""
        found: list[RunRecord] = []
        for path in self._files():
            with suppress(JournalError):
                recorded = read(path)
                run = self._attribute(recorded) if recorded else None
                if run is not None and cluster in (None, run.cluster):
                    found.append(run)
        return sorted(found, key=lambda r: (r.began, r.id), reverse=True)

    def entries(self, cluster: str | None = None) -> Iterator[Entry]:
        """Yield every entry of every run, oldest first."""
        lines = [entry for run in self.runs(cluster) for entry in run.entries]
        yield from sorted(lines, key=lambda e: e.at)

    def _files(self) -> list[Path]:
        try:
            return [p for p in self.directory.iterdir() if p.suffix == ".jsonl" and _ID.match(p.stem)]
        except FileNotFoundError:
            return []
        except OSError as exc:
            raise JournalError(f"The journal {self.directory} cannot be read: {words(exc)}.") from exc

    def _path(self, run: str) -> Path:
        if not _ID.match(run):
            raise JournalError(f"{run!r} is not a valid run ID.", f"List the runs: {name_command('journal')}")
        return self.directory / f"{run}.jsonl"

    def _open(self, path: Path, run: str, *, create: bool = True) -> Record:
        try:
            if create:
                self.directory.mkdir(mode=0o700, parents=True, exist_ok=True)
                self.directory.chmod(0o700)
            flags = os.O_RDWR | os.O_APPEND | os.O_CLOEXEC | (os.O_CREAT if create else 0)
            descriptor = os.open(path, flags, 0o600)
        except OSError as exc:
            raise _unwritable(path, exc) from exc
        record = Record(path, run, descriptor)
        try:
            _lock(descriptor)
            size = os.fstat(descriptor).st_size
            if size and os.pread(descriptor, 1, size - 1) != b"\n":
                record._append(b"\n")  # the previous line is incomplete and must not swallow the next
            return record
        except BlockingIOError as exc:
            record.close()
            raise NotAllowed(
                f"The procedure {run} is being run by another etcdtui on this machine right now.",
                "Continue it there, or stop that process first.",
                code=Refusal.BUSY,
            ) from exc
        except OSError as exc:
            record.close()
            raise _unwritable(path, exc) from exc
        except JournalError:
            record.close()
            raise


def refuse_second_run(runs: Iterable[RunRecord], kind: str, now: float) -> None:
    """Raise NotAllowed if one of ``runs`` is of this kind and still running."""
    for run in runs:
        if run.kind == kind and run.alive:
            who = f"{clean(str(run.who))}, process {run.who.pid}"
            raise NotAllowed(
                f"“{clean(run.title)}” is already running, started {age(now - run.began)} ago by {who}.",
                "Wait for it to finish, or stop it first.",
                code=Refusal.BUSY,
            )


@contextmanager
def _lock_folder(directory: Path) -> Iterator[None]:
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


def _lock(descriptor: int) -> None:
    """Lock the record, retrying briefly because a reader may hold the lock for an instant.

    Nothing happens on a filesystem that does not support locks.
    """
    for last in (False, False, False, True):
        try:
            return fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            if last:
                raise
            time.sleep(0.05)
        except OSError:
            return None


def _sync_folder(directory: Path) -> None:
    try:
        descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
        try:
            os.fsync(descriptor)
        finally:
            os.close(descriptor)
    except OSError as exc:
        raise _unwritable(directory, exc) from exc


def without_secrets(value: Any) -> Any:
    """Replace anything that looks like a key, a password or a token, including inside lists and mappings."""
    if isinstance(value, str):
        return _SECRETS.sub(lambda m: f"{m['before'] or ''}…", value)
    if isinstance(value, Mapping):
        return {key: without_secrets(inner) for key, inner in value.items()}
    if isinstance(value, (list, tuple)):
        return [without_secrets(inner) for inner in value]
    return value


def _unwritable(path: Path, exc: OSError) -> JournalError:
    if exc.errno in {errno.ENOSPC, errno.EDQUOT}:
        what, hint = "this machine's disk is full", "Free some space, then start again."
    else:
        what, hint = words(exc), "Set XDG_STATE_HOME to a writable directory, then start again."
    return JournalError(
        f"The record {path} cannot be written: {what}. Nothing runs unless it is recorded first.", hint
    )
