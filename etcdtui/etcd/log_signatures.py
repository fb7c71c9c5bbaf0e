"""Finds the known messages in the log of one run of etcd.

A message that can be fatal counts only in its context: its level, what followed it, and how the run ended.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from etcdtui.etcd.logs.catalogue import ETCD_BUG, REMOVED, SERVING, STOP_SIGNAL, SYMPTOMS, Symptom
from etcdtui.etcd.logs.go_stack import extract_crashed_stack, is_stack_line, judge_stack
from etcdtui.etcd.logs.line_formats import PANIC_PREFIXES, split_line
from etcdtui.model.cluster.probe import KILLED_EXIT_CODES, LogSignature
from etcdtui.model.logs.entries import LogLevel
from etcdtui.text import sanitize

LOG_WINDOW_SECONDS = 30.0  # only this many seconds at the end of a run are considered
_MAX_LINE_CHARS = 300  # of a displayed line
_MAX_SEARCHED_CHARS = 1500
_INTERRUPTED_EXIT_CODES = KILLED_EXIT_CODES | {255}  # The runtime reports 255 after a reboot.


class _Line(NamedTuple):
    number: int
    text: str
    at: float | None  # its own time, or else that of the previous line
    has_own_time: bool
    level: LogLevel | None
    symptom: Symptom | None
    stack: str  # that zap has attached
    ended_run: bool = False


def find_signatures(
    lines: Sequence[str], *, running: bool, now: float | None = None, exit_code: int | None = None
) -> tuple[LogSignature, ...]:
    """Return the known messages in ``lines``, most severe first, each with its latest line.

    ``lines`` must be oldest first. ``now`` is the host's time, or the time at which the process exited. At
    most one of the results is fatal.
    """
    recent = _select_recent(list(_parse_lines(lines, now or 0.0)), running, now)
    counted = [line for line in recent if line.symptom and not line.symptom.can_be_fatal]
    if failure := _find_failure(recent, lines, running, exit_code):
        counted.append(failure)
    return tuple(sorted(_fold_by_symptom(counted), key=lambda signature: -signature.weight))


def _parse_lines(lines: Iterable[str], reference_time: float) -> Iterator[_Line]:
    at = None
    for number, line in enumerate(lines):
        if is_stack_line(line):
            continue
        split = split_line(line, reference_time)
        at = split.at or at
        text = split.message_with_error if line.startswith("{") else line
        level = LogLevel.FATAL if line.startswith(PANIC_PREFIXES) else split.level
        yield _Line(
            number, text, at, split.at is not None, level, None, str(split.fields.get("stacktrace", ""))
        )


def _select_recent(lines: Sequence[_Line], running: bool, now: float | None) -> list[_Line]:
    """Return the lines that have not expired, with their symptoms. A crash or a stop signal never expires."""
    last_time = max((line.at for line in lines if line.at), default=0.0)
    recent = []
    for line in lines:
        # Text without a time may have been printed just before the exit.
        end = now if now is not None and (running or line.has_own_time) else last_time
        is_expired = line.at is not None and line.at < end - LOG_WINDOW_SECONDS
        is_crash = line.level is LogLevel.FATAL and not running
        if not is_expired or is_crash:
            recent.append(line._replace(symptom=SYMPTOMS.search(line.text[:_MAX_SEARCHED_CHARS])))
        elif "signal" in line.text and SYMPTOMS.search(line.text[:_MAX_SEARCHED_CHARS]) is STOP_SIGNAL:
            recent.append(line._replace(symptom=STOP_SIGNAL))
    return recent


def _find_failure(
    recent: Sequence[_Line], log: Sequence[str], running: bool, exit_code: int | None
) -> _Line | None:
    """Return the line that best explains why the run has failed, if any."""
    # etcd has survived whatever it logged before it served clients, or before it was asked to stop.
    survived = max((line.number for line in recent if line.symptom in (SERVING, STOP_SIGNAL)), default=-1)
    ending = [line for line in recent if line.number > survived]
    has_failed = not running and exit_code not in _INTERRUPTED_EXIT_CODES
    crash_lines = [line for line in ending if line.level is LogLevel.FATAL]
    error = _find_most_severe(line for line in ending if _is_possible_cause(line, has_failed))
    if not crash_lines:
        if error is None:
            return None
        has_left = error.symptom is REMOVED and exit_code == 0  # A removed member exits without an error.
        return error._replace(ended_run=has_failed or has_left)
    was_stopping = any(line.symptom is STOP_SIGNAL for line in recent)
    crash = _find_most_severe(crash_lines) or _judge_crash(crash_lines, log, was_stopping)
    if crash.symptom is None or (error and _may_have_caused(error, crash.symptom)):
        return error
    return crash._replace(ended_run=has_failed)


def _is_possible_cause(line: _Line, has_failed: bool) -> bool:
    """Return whether a line that is not itself a crash is serious enough to explain a failure."""
    if line.symptom is not None and line.symptom.needs_crash:
        return has_failed and line.level in (None, LogLevel.ERROR)
    return line.level in (None, LogLevel.WARN, LogLevel.ERROR)


def _may_have_caused(error: _Line, crash: Symptom) -> bool:
    """Return whether a crash may result from an earlier error, as unreadable data from a failing disk."""
    is_outside_data = error.symptom is not None and not error.symptom.needs_crash
    return crash is ETCD_BUG or (crash.needs_crash and is_outside_data)


def _find_most_severe(lines: Iterable[_Line]) -> _Line | None:
    ranked = {
        (line.symptom.weight, line.number): line
        for line in lines
        if line.symptom and line.symptom.can_be_fatal
    }
    return ranked[max(ranked)] if ranked else None


def _judge_crash(crash_lines: Sequence[_Line], log: Sequence[str], was_stopping: bool) -> _Line:
    """Return the first line of a crash whose message is unknown, with the symptom that its stack shows."""
    first = crash_lines[0]
    messages = "\n".join(line.text for line in crash_lines)
    stack = f"{first.stack}\n{extract_crashed_stack(log[first.number :])}"
    return first._replace(symptom=judge_stack(messages, stack, was_stopping=was_stopping))


def _fold_by_symptom(lines: Sequence[_Line]) -> Iterator[LogSignature]:
    latest_by_symptom = {line.symptom: line for line in lines if line.symptom}
    for symptom, latest in latest_by_symptom.items():
        count = sum(line.symptom is symptom for line in lines)
        text = sanitize(latest.text, _MAX_LINE_CHARS)
        yield LogSignature(
            symptom.name, symptom.description, text, symptom.weight, latest.at, count, latest.ended_run
        )
