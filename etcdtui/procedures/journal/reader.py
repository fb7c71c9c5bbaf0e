"""Reading of the journal: runs, their steps, and whether they are still running."""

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

TAIL = 16 * 1024  # characters of output kept for one command
SCHEMA = 2  # of the parameters in a header; ``migration`` reads those of 1


class JournalError(EtcdTuiError):
    """The record cannot be written or read."""


@dataclass(frozen=True, slots=True)
class Entry:
    """One line. ``kind`` determines its other facts."""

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
    """A step as planned when the run began."""

    key: str
    title: str
    host: str = ""
    argv: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Header:
    """The first entry of a record: all that rebuilds the plan."""

    procedure: str
    cluster: str
    title: str
    parameters: dict[str, Any]
    steps: tuple[PlannedStep, ...]
    reasons: tuple[str, ...] = ()
    id: str = ""  # the name of the file counts
    schema: int = 1


@dataclass(frozen=True, slots=True)
class RunRecord:
    """One run of a procedure, as read from its file."""

    id: str
    kind: str
    cluster: str
    title: str
    parameters: Mapping[str, Any]  # as stored; ``registry.rebuild`` makes the decision of them
    steps: tuple[PlannedStep, ...]
    began: float
    who: Who
    version: str
    entries: tuple[Entry, ...]
    path: Path
    torn: int = 0  # lines that could not be read
    schema: int = SCHEMA

    @property
    def recorded_cluster(self) -> str:
        """The cluster's name in the file; ``cluster`` is its present one."""
        return next((e.text("cluster") for e in self.entries if e.kind == "header"), self.cluster)

    @property
    def ending(self) -> Ending | None:
        """How the run ended; None while it has not."""
        for entry in reversed(self.entries):
            if entry.kind == "finished":
                with suppress(ValueError):
                    return Ending(entry.text("ending"))
            if entry.kind == "resumed":
                return None
        return None

    @property
    def sentence(self) -> str:
        """The final sentence, or that of the last step; not a question that was answered."""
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
        """The reason given for abandoning the run; empty if it was not."""
        return next((e.text("reason") for e in reversed(self.entries) if e.kind == "abandoned"), "")

    @property
    def tidied(self) -> bool:
        """Whether all job records of an abandoned run are deleted from the hosts."""
        return any(entry.kind == "tidied" for entry in self.entries)

    @property
    def unfinished(self) -> bool:
        """Whether the run has no end: interrupted, or still running (see ``alive``)."""
        return self.ending is None and not self.abandoned

    @property
    def resumable(self) -> bool:
        """Whether the run was interrupted or stopped, and no process runs it now."""
        left = self.unfinished or (self.ending is Ending.STOPPED and not self.abandoned)
        return left and not self.alive

    @property
    def retriable(self) -> bool:
        """Whether a failed run can be tried again: it failed in local work, which detects completed parts, or
        its kind must not be left half done."""
        step = self.last_step
        worked = {entry.step for entry in self.entries if entry.kind == "work"}
        failed = self.ending is Ending.FAILED and not self.abandoned
        return failed and step is not None and (step.key in worked or get_kind(self.kind).attended)

    @property
    def half_done(self) -> bool:
        """Whether it failed and left the cluster half changed: the next start asks about it."""
        return self.retriable and get_kind(self.kind).attended

    @property
    def alive(self) -> bool:
        """Whether the run's process is alive, by its lock on the file, else by its PID."""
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
        """The position of a step, from 1; 0 if unknown."""
        return next((n for n, step in enumerate(self.steps, 1) if step.key == key), 0)

    @property
    def last(self) -> float:
        """Time of the last entry, epoch seconds."""
        return self.entries[-1].at if self.entries else self.began


def read(path: Path) -> RunRecord | None:
    """Parse a record file; None if it has no header. Raises JournalError."""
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
        plan, who = msgspec.convert(header.facts, Header), msgspec.convert(latest.facts, Who)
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
        time.localtime(raw["at"])  # a time that cannot be shown is none
        return Entry(run, float(raw["at"]), str(raw["kind"]), str(raw.get("step", "")), facts)
    except (ArithmeticError, AttributeError, KeyError, OSError, TypeError, ValueError):
        return None


def _locked(path: Path) -> bool | None:
    """Whether another process is writing the record, by its lock; None without support for locks."""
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
    """The system's message, without number and path."""
    return exc.strerror or str(exc)
