"""Read the journal: runs, their steps, and whether they are still running."""

import fcntl
import json
import os
import re
import time
from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import msgspec

from etcdtui import __version__
from etcdtui.advice_text import Advice
from etcdtui.config.operator_process import OperatorProcess
from etcdtui.errors import ConfigError, EtcdTuiError
from etcdtui.guidance.current_hints import format_cli_command
from etcdtui.procedures.journal.migration import migrate_parameters, parse_legacy_facts
from etcdtui.procedures.kinds import get_kind
from etcdtui.procedures.states import Ending, StepState

OUTPUT_TAIL_CHARS = 16 * 1024  # how much of one command's output is kept
SCHEMA_VERSION = 2  # of the parameters in a header; ``migration`` reads version 1
# Raise this whenever the meaning of a question changes: equal steps do not show that.
OLDEST_RESUMABLE_VERSION = (0, 9, 0)

_ROUTINE_ID_PREFIXES = ("backup-", "bring-", "fetch-", "prune-", "upload-")
_ENDING_BY_NAME = {ending.value: ending for ending in Ending}
_FINAL_ENDINGS = frozenset({Ending.DONE, Ending.REFUSED, Ending.CANCELLED})
_TAIL_BYTES = 4096  # a record whose last line is longer is read whole


class JournalError(EtcdTuiError):
    """The record cannot be written or read."""


@dataclass(frozen=True, slots=True)
class JournalEntry:
    """One line of a record. Its ``kind`` determines which facts it has."""

    run: str
    at: float
    kind: str
    step: str = ""
    facts: Mapping[str, Any] = field(default_factory=dict)

    def get_text(self, key: str) -> str:
        value = self.facts.get(key, "")
        return value if isinstance(value, str) else ""

    @property
    def step_facts(self) -> Mapping[str, Any]:
        """What a "state" entry records for later steps. In 0.1.0, only its message said that."""
        facts = self.facts.get("facts")
        return facts if isinstance(facts, dict) else parse_legacy_facts(self.get_text("sentence"))


@dataclass(frozen=True, slots=True)
class PlannedStep:
    """A step as it was planned when the run started."""

    key: str
    title: str
    host: str = ""
    argv: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class RunHeader:
    """The first entry of a record, with everything that is needed to rebuild the plan."""

    procedure: str
    cluster: str
    title: str
    parameters: dict[str, Any]
    steps: tuple[PlannedStep, ...]
    reasons: tuple[str, ...] = ()
    id: str = ""  # ignored when reading; the file name is authoritative
    schema: int = 1
    openshift_id: str = ""  # empty if unknown, as in all records up to 0.6.0
    version: str = __version__  # that planned the run, also if another one has imported it


@dataclass(frozen=True, slots=True)
class RunRecord:
    """One run of a procedure, as read from its file."""

    id: str
    kind: str
    cluster: str
    title: str
    # in the current schema; ``registry.rebuild_procedure`` turns them into the decision
    parameters: Mapping[str, Any]
    steps: tuple[PlannedStep, ...]
    started_at: float
    who: OperatorProcess
    version: str
    entries: tuple[JournalEntry, ...]
    path: Path
    unreadable_lines: int = 0
    schema: int = SCHEMA_VERSION  # higher if a newer etcdtui wrote the record
    own_cluster_name: str = ""  # set if ``cluster`` is an address, and that cluster is open

    @property
    def cluster_label(self) -> str:
        """The cluster's name in titles, messages and typed phrases."""
        return self.own_cluster_name or self.cluster

    @property
    def openshift_id(self) -> str:
        """The ID of the cluster that the run was planned for, or "" if unknown."""
        return next((entry.get_text("openshift_id") for entry in self.entries if entry.kind == "header"), "")

    @property
    def recorded_cluster(self) -> str:
        """The cluster's name as recorded in the file. ``cluster`` is its current name."""
        return next(
            (entry.get_text("cluster") for entry in self.entries if entry.kind == "header"), self.cluster
        )

    @property
    def ending(self) -> Ending | None:
        """How the run ended, or None if it has not ended."""
        for entry in reversed(self.entries):
            if entry.kind == "finished" and (ending := _ENDING_BY_NAME.get(entry.get_text("ending"))):
                return ending
            if entry.kind == "resumed":
                return None
        return None

    @property
    def last_message(self) -> str:
        """The newest message in the record, skipping questions that the user has answered."""
        answered_steps: set[str] = set()
        for entry in reversed(self.entries):
            if entry.kind == "answer":
                answered_steps.add(entry.step)
            elif entry.kind in {"finished", "state"}:
                message = entry.get_text("sentence")
                is_question = entry.get_text("state") == StepState.WAITING
                if message and not (is_question and entry.step in answered_steps):
                    return message
        return ""

    @property
    def abandon_reason(self) -> str:
        """The reason given for abandoning the run, or "" if it was not abandoned."""
        return next(
            (entry.get_text("reason") for entry in reversed(self.entries) if entry.kind == "abandoned"), ""
        )

    @property
    def was_taken_over(self) -> bool:
        """Whether it went on elsewhere. It also counts as abandoned."""
        return any(entry.kind == "abandoned" and entry.facts.get("taken_over") for entry in self.entries)

    @property
    def was_abandoned_for_undo(self) -> bool:
        return any(entry.kind == "abandoned" and entry.facts.get("for_undo") for entry in self.entries)

    @property
    def is_cleaned_up(self) -> bool:
        """Whether all job records of an abandoned run have been deleted from the hosts."""
        return any(entry.kind == "tidied" for entry in self.entries)

    @property
    def is_unfinished(self) -> bool:
        """Whether the run has no end, because it was interrupted or is still running (see ``is_alive``)."""
        return self.ending is None and not self.abandon_reason

    @property
    def has_current_questions(self) -> bool:
        """Whether its user was asked what this version would ask at the same steps."""
        return tuple(map(int, re.findall("[0-9]{1,9}", self.version)[:3])) >= OLDEST_RESUMABLE_VERSION

    @property
    def is_resumable(self) -> bool:
        """Whether the run was interrupted or stopped, and no process is running it now."""
        was_interrupted = self.is_unfinished or (self.ending is Ending.STOPPED and not self.abandon_reason)
        return was_interrupted and not self.is_alive

    @property
    def is_retriable(self) -> bool:
        """Whether a failed run can be tried again.

        That is the case if it failed in local work, which detects what is already done, or if its kind must
        not be left half done.
        """
        step = self.last_step
        has_failed = self.ending is Ending.FAILED and not self.abandon_reason
        if not has_failed or step is None:
            return False
        local_work_steps = {entry.step for entry in self.entries if entry.kind == "work"}
        return step.key in local_work_steps or get_kind(self.kind).attended

    @property
    def is_half_done(self) -> bool:
        """Whether the run failed and left the cluster half changed. The next start asks about such a run."""
        return self.is_retriable and get_kind(self.kind).attended

    @property
    def is_alive(self) -> bool:
        """Whether the run's process is alive, judging by its lock on the file, or else by its PID."""
        if not self.is_unfinished:
            return False
        locked = _is_file_locked(self.path)
        return bool(self.who.is_alive) if locked is None else locked

    @property
    def step_states(self) -> Mapping[str, StepState]:
        """The last state of each started step."""
        states: dict[str, StepState] = {}
        for entry in self.entries:
            if entry.kind == "state":
                with suppress(ValueError):
                    states[entry.step] = StepState(entry.get_text("state"))
        return states

    @property
    def last_step(self) -> PlannedStep | None:
        """The last step that was reached. One that the header lacks is only known by its key."""
        key = next((entry.step for entry in reversed(self.entries) if entry.step), "")
        return next((step for step in self.steps if step.key == key), PlannedStep(key, key) if key else None)

    @property
    def first_started_at(self) -> float:
        """When its first owner began. After a takeover, ``started_at`` is only the start of this record."""
        return find_first_start(self.entries, self.started_at)

    @property
    def updated_at(self) -> float:
        """The time of the last entry, in epoch seconds."""
        return self.entries[-1].at if self.entries else self.started_at


def find_first_start(entries: Iterable[JournalEntry], recorded_start: float) -> float:
    first_step_at = next((entry.at for entry in entries if entry.step and entry.at > 0), recorded_start)
    return min(first_step_at, recorded_start)


def is_routine_and_over(path: str, before: float) -> bool:
    """Return whether the record is of a run that only handled backups, and ended for good before that time.

    Timers add such runs every night and no decision depends on them, so only the last line is read.
    """
    run_id = os.path.basename(path)
    if not run_id.startswith(_ROUTINE_ID_PREFIXES):
        return False
    try:
        descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
        try:
            tail = os.pread(descriptor, _TAIL_BYTES, max(0, os.fstat(descriptor).st_size - _TAIL_BYTES))
        finally:
            os.close(descriptor)
    except OSError:
        return False
    _, has_whole_line, line = tail.rstrip().rpartition(b"\n")
    entry = _parse_entry(run_id, line) if has_whole_line else None
    return entry is not None and _is_final_entry(entry) and entry.at < before


def _is_final_entry(entry: JournalEntry) -> bool:
    return entry.kind == "finished" and entry.get_text("ending") in _FINAL_ENDINGS


def read_outline(path: Path) -> RunRecord | None:
    """Like ``read_record``, but a routine run that is over has only its first and last entry."""
    run_id, lines = path.stem, _read_lines(path)
    if run_id.startswith(_ROUTINE_ID_PREFIXES) and len(lines) > 2:  # the file ends with a line break
        first, last = _parse_entry(run_id, lines[0]), _parse_entry(run_id, lines[-2])
        if first and last and _is_final_entry(last) and not lines[-1]:
            header = JournalEntry(
                run_id, first.at, first.kind, facts={**first.facts, "steps": (), "reasons": ()}
            )
            if outline := _build_record(path, [header, last], 0):
                return outline
    return _parse_record(path, lines)


def read_record(path: Path) -> RunRecord | None:
    """Parse a record file. Return None if it has no valid header. Raises JournalError."""
    return _parse_record(path, _read_lines(path))


def _read_lines(path: Path) -> list[bytes]:
    try:
        return path.read_bytes().split(b"\n")
    except FileNotFoundError as exc:
        raise JournalError(
            f"There is no record {path.stem} in {path.parent}.",
            Advice("List them:", format_cli_command("journal")),
        ) from exc
    except OSError as exc:
        raise JournalError(f"The record {path} cannot be read: {describe_os_error(exc)}.") from exc


def _parse_record(path: Path, lines: Iterable[bytes]) -> RunRecord | None:
    run_id = path.stem
    entries: list[JournalEntry] = []
    unreadable_lines = 0
    for line in lines:
        if not line.strip():
            continue
        entry = _parse_entry(run_id, line)
        if entry is None:
            unreadable_lines += 1
        else:
            entries.append(entry)
    return _build_record(path, entries, unreadable_lines)


def _build_record(path: Path, entries: list[JournalEntry], unreadable_lines: int) -> RunRecord | None:
    header = next((candidate for candidate in entries if candidate.kind == "header"), None)
    if header is None:
        return None
    # The process that started or resumed the run most recently is the one that owns it.
    last_start = next(candidate for candidate in reversed(entries) if candidate.kind in {"header", "resumed"})
    try:
        plan = msgspec.convert(header.facts, RunHeader)
        who = msgspec.convert(last_start.facts, OperatorProcess)
    except msgspec.ValidationError:
        return None
    return RunRecord(
        id=header.run,
        kind=plan.procedure,
        cluster=plan.cluster,
        title=plan.title,
        parameters=_read_parameters(plan),
        steps=plan.steps,
        started_at=header.at,
        who=who,
        version=header.get_text("version"),
        entries=tuple(entries),
        path=path,
        unreadable_lines=unreadable_lines,
        schema=max(plan.schema, SCHEMA_VERSION),
    )


def _read_parameters(header: RunHeader) -> Mapping[str, Any]:
    if header.schema >= SCHEMA_VERSION:
        return header.parameters
    try:
        return migrate_parameters(header.procedure, header.parameters)
    except AttributeError, ConfigError, LookupError, RecursionError, TypeError, ValueError:
        return {}  # the record still opens, and rebuilding its plan reports the damage


def _parse_entry(run_id: str, line: bytes) -> JournalEntry | None:
    try:
        facts = json.loads(line)
        at, kind, step = facts.pop("at"), facts.pop("kind"), facts.pop("step", "")
        time.localtime(at)  # reject a time that cannot be displayed
        return JournalEntry(run_id, float(at), str(kind), str(step), facts)
    except ArithmeticError, AttributeError, KeyError, OSError, RecursionError, TypeError, ValueError:
        return None


def _is_file_locked(path: Path) -> bool | None:
    """Return whether a process holds the lock on the record, or None if that cannot be determined."""
    try:
        descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
    except OSError:
        return None
    try:
        fcntl.flock(descriptor, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        return True
    except OSError:
        return None
    finally:
        os.close(descriptor)
    return False


def describe_os_error(exc: OSError) -> str:
    """Return the system's message for an error, without its number and path."""
    return exc.strerror or str(exc)
