"""What a run keeps beside its lock: its progress for everyone, and its record for whoever takes it over."""

import zlib
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any

import msgspec

from etcdtui import __version__
from etcdtui.advice_text import encode_as_text
from etcdtui.model.cluster.lock import RunProgress, RunState
from etcdtui.model.cluster.view import ClusterView
from etcdtui.openshift.host.lock_state import MAX_RECORD_BYTES, format_progress
from etcdtui.procedures.engine.cluster_changes import list_changed_hosts, list_nodes_kept_off
from etcdtui.procedures.engine.history import RunHistory
from etcdtui.procedures.engine.procedure import ManualTask, Procedure, Step
from etcdtui.procedures.journal.reader import SCHEMA_VERSION, JournalEntry, PlannedStep
from etcdtui.procedures.journal.writer import redact_secrets
from etcdtui.procedures.kinds import get_kind
from etcdtui.procedures.states import StepState

MAX_UNPACKED_BYTES = 8 << 20
# Only what ``RunHistory`` needs. That leaves out command lines, checks and typed answers.
_SHARED_FACTS = {
    "state": ("state", "sentence", "facts"),
    "command": ("job", "baseline"),
    "work": ("passing",),
    "started": (),
    "ended": ("status", "stdout", "stderr"),
    "attempt": ("number",),
    "accepted": ("values",),
    "inherited": ("nodes",),
    "watched": ("subject", "facts"),
}
_ABANDONED_PREFIX = "abandoned "  # 0.7.0 to 0.9.0 put it before the kind of a run that awaits its undo


@dataclass(frozen=True, slots=True)
class SharedRecord:
    """A stored format. It is sent before a change, so the step ``acting`` may have started since."""

    run: str
    kind: str
    version: str
    schema: int
    sequence: int  # the copy with the highest one is the newest
    parameters: dict[str, Any]
    step_keys: tuple[str, ...]
    hosts: dict[str, tuple[str, str]]  # the node and address of each, since their names differ between users
    entries: tuple[JournalEntry, ...]
    acting: str = ""
    predecessors: tuple[str, ...] = ()


def unpack_record(data: bytes) -> SharedRecord | None:
    """Return None if it is missing, damaged or too large."""
    try:
        text = zlib.decompressobj().decompress(data, MAX_UNPACKED_BYTES)
        record = msgspec.json.decode(text, type=SharedRecord)
    except zlib.error, msgspec.DecodeError, ValueError, RecursionError:
        return None
    return replace(
        record,
        kind=record.kind.removeprefix(_ABANDONED_PREFIX),
        entries=tuple(_select_shared(record.entries)),
    )


class RunPublisher:
    """Makes the contents of the shared file. Any thread may call it while the run goes on."""

    def __init__(self, procedure: Procedure, history: RunHistory, now: Callable[[], float]) -> None:
        self._procedure, self._history, self._now = procedure, history, now
        self._hosts = dict(history.host_identities)
        self._entries: tuple[int, tuple[JournalEntry, ...]] = (0, ())  # how many were read, and those kept
        self._acting = ("", len(history.entries))  # the step's key, and the number of entries before it
        self._state_start: tuple[object, float] = (None, 0.0)
        self._version = __version__
        self._step_keys = tuple(step.key for step in procedure.steps if not step.transient)
        self.end_state: RunState | None = None

    def keep_plan(self, version: str, steps: Sequence[PlannedStep]) -> None:
        """Publish the version and the steps that began the run, which decide whether anyone can resume it."""
        transient_keys = {step.key for step in self._procedure.steps if step.transient}
        self._version = version
        self._step_keys = tuple(step.key for step in steps if step.key not in transient_keys)

    def note_acting(self, step: Step) -> None:
        """Publish from now on that this step may be making its change."""
        self._acting = step.key, len(self._history.entries)

    def note_hosts(self, view: ClusterView) -> None:
        """A host may leave the view during the run."""
        self._hosts = self._hosts | {host.name: (host.node, host.address) for host in view.hosts}

    def pack(self, locked_hosts: Collection[str]) -> bytes:
        procedure, histories = self._procedure, self._history.steps
        idle_state, entry = (self.end_state, None) if self.end_state else self._find_idle_state()
        acting = "" if idle_state else self._acting[0]
        changed_hosts = list_changed_hosts(procedure, self._history, acting)
        state = idle_state or (RunState.CHANGING if changed_hosts else RunState.PREPARING)
        since = self._track_state(state, entry)
        record = self._pack_record(acting) if get_kind(procedure.kind).attended else b""
        steps = [step for step in procedure.steps if step.transient or step.key in self._step_keys]
        open_steps = (s for s in steps if s.key not in histories or not histories[s.key].is_settled)
        step = next(open_steps, procedure.steps[-1])
        progress = RunProgress(
            step.title,
            keep_off=list_nodes_kept_off(procedure, self._history),
            voters=procedure.planned_voters,
            nodes=tuple(
                node
                for host, (node, _) in self._hosts.items()
                if node and host in locked_hosts and host not in procedure.retired_hosts
            ),
            can_be_taken_over=bool(record),
            state=state,
            state_since=int(since),
            state_seconds=max(0.0, self._now() - since),
            changed_nodes=tuple(self._hosts.get(host, ("", ""))[0] or host for host in changed_hosts),
        )
        return format_progress(procedure.id, progress) + record

    def _find_idle_state(self) -> tuple[RunState | None, JournalEntry | None]:
        """Return what the run waits for, and the entry that says so. It locks again before a change."""
        entries = reversed(self._history.entries[self._acting[1] :])
        entry = next((entry for entry in entries if entry.kind in ("state", "answer")), None)
        if entry is None or entry.kind == "answer":
            return None, None
        step, state = self._procedure.get_step(entry.step), entry.get_text("state")
        if entry.facts.get("choices"):
            is_manual = isinstance(step.action, ManualTask) and state == StepState.WAITING
            return RunState.MANUAL if is_manual else RunState.ASKING, entry
        only_reads = state == StepState.RUNNING and not (step.needs_condition or step.is_protective)
        return (RunState.WAITING, entry) if state == StepState.VERIFYING or only_reads else (None, None)

    def _track_state(self, state: RunState, entry: JournalEntry | None) -> float:
        """Return when the state began. A reminder repeats its question, and an answer ends it."""
        question = entry and (entry.step, sum(other.kind == "answer" for other in self._history.entries))
        if self._state_start[0] != (state, question):
            self._state_start = (state, question), entry.at if entry else self._now()
        return self._state_start[1]

    @cached_property
    def _parameters(self) -> dict[str, Any]:
        return dict(redact_secrets(msgspec.to_builtins(self._procedure.decision, enc_hook=encode_as_text)))

    def _pack_record(self, acting: str) -> bytes:
        procedure, (count, entries) = self._procedure, self._entries
        new_entries = self._history.entries[count:]
        count, entries = self._entries = count + len(new_entries), (*entries, *_select_shared(new_entries))
        record = SharedRecord(
            procedure.id,
            procedure.kind,
            self._version,
            SCHEMA_VERSION,
            count,
            self._parameters,
            self._step_keys,
            self._hosts,
            entries,
            acting,
            self._history.predecessors,
        )
        try:
            text = msgspec.json.encode(record, enc_hook=encode_as_text)
        except UnicodeError:  # as in a file name; the run itself must go on
            return b""
        data = zlib.compress(text, 1)
        return data if len(data) <= MAX_RECORD_BYTES and len(text) <= MAX_UNPACKED_BYTES else b""


def _select_shared(entries: Sequence[JournalEntry]) -> Iterator[JournalEntry]:
    for entry in entries:
        if entry.kind in _SHARED_FACTS:
            facts = {name: entry.facts[name] for name in _SHARED_FACTS[entry.kind] if name in entry.facts}
            yield JournalEntry("", entry.at, entry.kind, entry.step, facts)
