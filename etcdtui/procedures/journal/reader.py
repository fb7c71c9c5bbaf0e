"""Read the journal: runs, their steps, and whether they are still running."""

from __future__ import annotations

import fcntl
import json
import os
import time
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import msgspec

from etcdtui.config.operator_process import Who
from etcdtui.errors import EtcdTuiError
from etcdtui.model.hints import name_command
from etcdtui.procedures.kinds import get_kind
from etcdtui.procedures.states import Ending, StepState

TAIL = 16 * 1024  # how much of one command's output is kept
SCHEMA = 2  # of the parameters in a header; ``migration`` reads version 1


class JournalError(EtcdTuiError):
    """The record cannot be written or read."""


@dataclass(frozen=True, slots=True)
class Entry:
    """One line of a record. Its ``kind`` determines which facts it has."""

    run: str
    at: float
    kind: str
    step: str = ""
    facts: Mapping[str, Any] = field(default_factory=dict)

    def text(self, key: str) -> str:
        value = self.facts.get(key, "")
        return value if isinstance(value, str) else ""


@dataclass(frozen=True, slots=True)
class PlannedStep:
    """A step as it was planned when the run started."""

    key: str
    title: str
    host: str = ""
    argv: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Header:
    """The first entry of a record, with everything that is needed to rebuild the plan."""

    procedure: str
    cluster: str
    title: str
    parameters: dict[str, Any]
    steps: tuple[PlannedStep, ...]
    reasons: tuple[str, ...] = ()
    id: str = ""  # ignored when reading; the file name is authoritative
    schema: int = 1


@dataclass(frozen=True, slots=True)
class RunRecord:
    """One run of a procedure, as read from its file."""

    id: str
    kind: str
    cluster: str
    title: str
    # as stored; ``registry.rebuild_procedure`` turns them into the decision
    parameters: Mapping[str, Any]
    steps: tuple[PlannedStep, ...]
    began: float
    who: Who
    version: str
    entries: tuple[Entry, ...]
    path: Path
    torn: int = 0
    schema: int = SCHEMA

    @property
    def recorded_cluster(self) -> str:
        """The cluster's name as recorded in the file. ``cluster`` is its current name."""
        return next((e.text("cluster") for e in self.entries if e.kind == "header"), self.cluster)

    @property
    def ending(self) -> Ending | None:
        """How the run ended, or None if it has not ended."""
        for entry in reversed(self.entries):
            if entry.kind == "finished":
                with suppress(ValueError):
                    return Ending(entry.text("ending"))
            if entry.kind == "resumed":
                return None
        return None

    @property
    def sentence(self) -> str:
        """The final message, or else that of the last step. A question that was answered does not count."""
        answered = set()
        for entry in reversed(self.entries):
            sentence = entry.text("sentence") if entry.kind in {"finished", "state"} else ""
            if entry.kind == "answer":
                answered.add(entry.step)
            elif sentence and not (entry.step in answered and entry.text("state") == StepState.WAITING):
                return sentence
        return ""

    @property
    def abandoned(self) -> str:
        """The reason given for abandoning the run, or "" if it was not abandoned."""
        return next((e.text("reason") for e in reversed(self.entries) if e.kind == "abandoned"), "")

    @property
    def tidied(self) -> bool:
        """Whether all job records of an abandoned run have been deleted from the hosts."""
        return any(entry.kind == "tidied" for entry in self.entries)

    @property
    def unfinished(self) -> bool:
        """Whether the run has no end, because it was interrupted or is still running (see ``is_alive``)."""
        return self.ending is None and not self.abandoned

    @property
    def resumable(self) -> bool:
        """Whether the run was interrupted or stopped, and no process is running it now."""
        left = self.unfinished or (self.ending is Ending.STOPPED and not self.abandoned)
        return left and not self.alive

    @property
    def retriable(self) -> bool:
        """Whether a failed run can be tried again.

        That is the case if it failed in local work, which detects what is already done, or if its kind must
        not be left half done.
        """
        step = self.last_step
        worked = {entry.step for entry in self.entries if entry.kind == "work"}
        failed = self.ending is Ending.FAILED and not self.abandoned
        return failed and step is not None and (step.key in worked or get_kind(self.kind).attended)

    @property
    def half_done(self) -> bool:
        """Whether the run failed and left the cluster half changed. The next start asks about such a run."""
        return self.retriable and get_kind(self.kind).attended

    @property
    def alive(self) -> bool:
        """Whether the run's process is alive, judging by its lock on the file, or else by its PID."""
        if not self.unfinished:
            return False
        locked = _locked(self.path)
        return bool(self.who.alive) if locked is None else locked

    @property
    def states(self) -> Mapping[str, StepState]:
        """The last state of each started step."""
        states: dict[str, StepState] = {}
        for entry in self.entries:
            if entry.kind == "state":
                with suppress(ValueError):
                    states[entry.step] = StepState(entry.text("state"))
        return states

    @property
    def last_step(self) -> PlannedStep | None:
        """The last step that was reached."""
        key = next((e.step for e in reversed(self.entries) if e.step), "")
        return next((step for step in self.steps if step.key == key), None)

    def number(self, key: str) -> int:
        """Return the position of a step, counting from 1, or 0 if it is unknown."""
        return next((n for n, step in enumerate(self.steps, 1) if step.key == key), 0)

    @property
    def last(self) -> float:
        """The time of the last entry, in epoch seconds."""
        return self.entries[-1].at if self.entries else self.began


def read(path: Path) -> RunRecord | None:
    """Parse a record file. Return None if it has no valid header. Raises JournalError."""
    try:
        lines = path.read_bytes().split(b"\n")
    except FileNotFoundError as exc:
        raise JournalError(
            f"There is no record {path.stem} in {path.parent}.", f"List them: {name_command('journal')}"
        ) from exc
    except OSError as exc:
        raise JournalError(f"The record {path} cannot be read: {words(exc)}.") from exc
    entries: list[Entry] = []
    torn = 0
    for line in lines:
        if not line.strip():
            continue
        entry = _entry(path.stem, line)
        if entry is None:
            torn += 1
        else:
            entries.append(entry)
    header = next((e for e in entries if e.kind == "header"), None)
    if header is None:
        return None
    latest = next(e for e in reversed(entries) if e.kind in {"header", "resumed"})
    try:
        plan = msgspec.convert(header.facts, Header)
        who = msgspec.convert(latest.facts, Who)
    except msgspec.ValidationError:
        return None
    return RunRecord(
        *(path.stem, plan.procedure, plan.cluster, plan.title, plan.parameters, plan.steps, header.at, who),
        version=header.text("version"),
        entries=tuple(entries),
        path=path,
        torn=torn,
        schema=plan.schema,
    )


def _entry(run: str, line: bytes) -> Entry | None:
    try:
        raw = json.loads(line)
        facts = {k: v for k, v in raw.items() if k not in {"at", "kind", "step"}}
        time.localtime(raw["at"])  # reject a time that cannot be displayed
        return Entry(run, float(raw["at"]), str(raw["kind"]), str(raw.get("step", "")), facts)
    except (ArithmeticError, AttributeError, KeyError, OSError, TypeError, ValueError):
        return None


def _locked(path: Path) -> bool | None:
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


def words(exc: OSError) -> str:
    """Return the system's message for an error, without its number and path."""
    return exc.strerror or str(exc)
