"""Finds the known messages in the log of one run of etcd.

A message that can be fatal counts only in its context: its level, what followed it, and how the run ended.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from etcdtui.etcd.logs.catalogue import (
    DAMAGED_DATABASE,
    DAMAGED_LOG,
    DENIED_WITHOUT_PATH,
    REMOVED,
    SERVING,
    STOP_SIGNAL,
    SYMPTOMS,
    UNEXPLAINED_CRASH,
    Symptom,
)
from etcdtui.etcd.logs.crashes import MAX_OPENING_SECONDS, Crash, judge_crash, read_progress
from etcdtui.etcd.logs.go_stack import extract_crashed_stack, is_stack_line
from etcdtui.etcd.logs.line_formats import PANIC_PREFIXES, SplitLine, split_line
from etcdtui.etcd.logs.quotes import quote_log_text
from etcdtui.model.cluster.probes.probe import KILLED_EXIT_CODES, CrashPhase, CrashSite, LogSignature
from etcdtui.model.logs.entries import LogLevel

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
    split: SplitLine
    ended_run: bool = False
    site: CrashSite | None = None

    @property
    def message(self) -> str:
        return self.split.message_with_error[:_MAX_SEARCHED_CHARS]

    @property
    def caller(self) -> str:
        return str(self.split.fields.get("caller", ""))


class _Run(NamedTuple):
    log: Sequence[str]
    lines: Sequence[_Line]  # including those that have expired
    seconds: float  # 0 if unknown


def find_signatures(
    lines: Sequence[str],
    *,
    running: bool,
    now: float | None = None,
    exit_code: int | None = None,
    run_seconds: float = 0.0,
) -> tuple[LogSignature, ...]:
    """Return the known messages in ``lines``, most severe first, each with its latest line.

    ``lines`` must be oldest first. ``now`` is the host's time, or the time at which the process exited. At
    most one of the results is fatal.
    """
    parsed = list(_parse_lines(lines, now or 0.0))
    recent = _select_recent(parsed, running, now)
    counted = [line for line in recent if line.symptom and not line.symptom.can_be_fatal]
    if failure := _find_failure(recent, _Run(lines, parsed, run_seconds), running, exit_code):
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
        yield _Line(number, text, at, split.at is not None, level, None, split)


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
        elif _is_stop_signal(line):
            recent.append(line._replace(symptom=STOP_SIGNAL))
    return recent


def _find_failure(recent: Sequence[_Line], run: _Run, running: bool, exit_code: int | None) -> _Line | None:
    """Return the line that best explains why the run has failed, if any."""
    # etcd has survived whatever it logged before it served clients, or before it was asked to stop.
    survived = max((line.number for line in recent if line.symptom in (SERVING, STOP_SIGNAL)), default=-1)
    ending = [line for line in recent if line.number > survived]
    has_failed = not running and exit_code not in _INTERRUPTED_EXIT_CODES
    crash_lines = [line for line in ending if line.level is LogLevel.FATAL]
    # The start script has gone on after such a warning.
    ending = [
        x for x in ending if x.symptom is not DENIED_WITHOUT_PATH or x.level is not None or x is ending[-1]
    ]
    error = _find_most_severe(line for line in ending if _is_possible_cause(line, has_failed))
    if not crash_lines:
        if error is None and has_failed:
            error = _find_damage(ending, run)
        if error is None:
            return None
        has_left = error.symptom is REMOVED and exit_code == 0  # A removed member exits without an error.
        return error._replace(ended_run=has_failed or has_left)
    crash = _find_most_severe(crash_lines) or _judge_lines(crash_lines, run)
    if error and (crash.symptom is None or _may_have_caused(error, crash.symptom)):
        return error
    if crash.symptom is None and crash.site and crash.site.phase is not CrashPhase.UNKNOWN:
        crash = crash._replace(symptom=UNEXPLAINED_CRASH)
    return crash._replace(ended_run=has_failed) if crash.symptom else None


def _find_damage(ending: Sequence[_Line], run: _Run) -> _Line | None:
    """Return the last error of a run that failed without a crash, if it shows damaged files."""
    errors = [line for line in ending if line.level in (None, LogLevel.ERROR)]
    judged = _judge_lines(errors[-1:], run) if errors else None
    return judged if judged and judged.symptom in (DAMAGED_DATABASE, DAMAGED_LOG) else None


def _is_possible_cause(line: _Line, has_failed: bool) -> bool:
    """Return whether a line that is not itself a crash is serious enough to explain a failure."""
    if line.symptom is not None and line.symptom.needs_crash:
        return has_failed and line.level in (None, LogLevel.ERROR)
    return line.level in (None, LogLevel.WARN, LogLevel.ERROR)


def _may_have_caused(error: _Line, crash: Symptom) -> bool:
    """Return whether a crash may result from an earlier error, as unreadable data from a failing disk."""
    is_outside_data = error.symptom is not None and not error.symptom.needs_crash
    return not crash.can_be_fatal or (crash.needs_crash and is_outside_data)


def _find_most_severe(lines: Iterable[_Line]) -> _Line | None:
    ranked = {
        (line.symptom.weight, line.number): line
        for line in lines
        if line.symptom and line.symptom.can_be_fatal
    }
    return ranked[max(ranked)] if ranked else None


def _judge_lines(crash_lines: Sequence[_Line], run: _Run) -> _Line:
    """Return the first line of a crash whose message is unknown, with what its site shows."""
    first = crash_lines[0]
    earlier = [line for line in run.lines if line.number < first.number]
    is_opening, has_run = read_progress(f"{line.caller} {line.message}".lstrip() for line in earlier)
    stacks = (str(first.split.fields.get("stacktrace", "")), extract_crashed_stack(run.log[first.number :]))
    crash = Crash(
        "\n".join(line.message for line in crash_lines),
        "\n".join(stacks),
        first.caller,
        is_opening=is_opening,
        has_run=has_run or run.seconds > MAX_OPENING_SECONDS,
        was_stopping=any(map(_is_stop_signal, earlier)),
    )
    symptom, site = judge_crash(crash)
    return first._replace(symptom=symptom, site=site)


def _is_stop_signal(line: _Line) -> bool:
    return "signal" in line.text and SYMPTOMS.search(line.text[:_MAX_SEARCHED_CHARS]) is STOP_SIGNAL


def _fold_by_symptom(lines: Sequence[_Line]) -> Iterator[LogSignature]:
    latest_by_symptom = {line.symptom: line for line in lines if line.symptom}
    for symptom, latest in latest_by_symptom.items():
        count = sum(line.symptom is symptom for line in lines)
        text = quote_log_text(latest.text, _MAX_LINE_CHARS)
        yield LogSignature(
            symptom.name,
            symptom.description,
            text,
            symptom.weight,
            latest.at,
            count,
            latest.ended_run,
            latest.site,
        )
