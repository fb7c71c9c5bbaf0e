"""Turns the lines of one log into entries. No line is invalid: one in an unknown format stays text.

Only what sorting, folding and counting need is parsed here. ``entry_text`` parses the rest for visible rows.
"""

import re
from collections.abc import Iterable
from dataclasses import replace
from functools import lru_cache

from etcdtui.etcd.go_duration import parse_go_duration
from etcdtui.etcd.logs.classification import MAX_CLASSIFIED_CHARS, classify_message
from etcdtui.etcd.logs.line_formats import (
    COLOUR_PATTERN,
    ISO_TIME,
    LEVELS_BY_NAME,
    MONTHS,
    PANIC_PREFIXES,
    parse_allowed_heartbeat_pause,
    parse_log_time,
    parse_time_without_year,
    split_line,
)
from etcdtui.model.logs.entries import LogEntry, LogLevel, MessageKind

MAX_LINE_CHARS = 16_384  # Longer lines are cut.

# The time that the kubelet or crictl adds. In the runtime's own files, P marks a line that continues.
_PREFIX_PATTERN = re.compile(rf"({ISO_TIME})(?: std(?:out|err) ([FP]))?(?: |$)")
UNDATED_PREFIX_PATTERN = re.compile(r"^std(?:out|err) F ")  # copied without its time
# Older kubelets also add the time to each further piece of a line.
_INNER_TIME_PATTERN = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{9}(?:Z|[+-]\d\d:\d\d) ")
_JSON_STRING = r'([^"\\]*(?:\\.[^"\\]*)*)"'
_ZAP_PATTERN = re.compile(
    r'\{"level":"(\w+)","ts":"?([^",]+)"?,(?:"logger":"[^"]*",)?(?:"caller":"[^"]*",)?'
    rf'"msg":"(?:trace\[\d+\] |trace","trace_id":\d+,"operation":")?{_JSON_STRING}'
)
_SECOND_AND_FRACTION = r"(.{19})(\.\d{1,6})\d*+Z"
_COMMON_LINE_PATTERN = re.compile(
    rf'(?:{_SECOND_AND_FRACTION} (?:stderr F )?)?(\{{"level":"(?:info|warn)","ts":"{_SECOND_AND_FRACTION}",'
    r'"caller":"[^"]*+","msg":"(?:apply request took too long","took"'
    r'|trace\[\d++\] (\w++)","detail":"[^"]*+","duration"):"(\d{1,9}\.?\d*+)ms".*+)',
    re.DOTALL,
)
_ERROR_PATTERN = re.compile(rf'"error":"{_JSON_STRING}')
_PEER_PATTERN = re.compile(r'(?:peer-id(?:-from)?|remote-member-id)":"(\w+)"')
_DURATION_FIELDS = ("took", "duration", "time spent", "exceeded-duration", "clock-drift")
_DURATION_PATTERN = re.compile(rf',"(?:{"|".join(_DURATION_FIELDS)})":"(?:(\d{{1,9}}\.?\d*)ms|([^"]+))"')
_TEXT_DURATION_PATTERN = re.compile(
    r"(?:took too long \(|sync duration of |timeout for |\(took |is too high \[)(\d[\w.]*\w)"
)
_JOURNAL_TIME_PATTERN = re.compile(rf"({'|'.join(MONTHS)}) ([ \d]\d) (\d\d:\d\d:\d\d(?:\.\d+)?) ")
_FULL_DATE_PATTERN = re.compile(r'\d{4}[-/]\d\d[-/]\d\d|"ts":')
_MAX_HEADER_CHARS = 30
_JOURNAL_SENDER_PATTERN = re.compile(r"([\w.-]+) [\w.@()/-]+\[\d+\]: ?")
_JOURNAL_BANNER_PATTERN = re.compile(
    r"-- (?:No entries|(?:Logs|Journal) begins? at .*) --$|No journal files were found\.$"
)
_VARIABLE_PATTERN = re.compile(r"[A-Z][A-Za-z0-9_]*=")
_STRAY_FILE_MESSAGE = "found invalid file under data directory"  # Its meaning depends on the file.

_SLOW_REQUEST_KIND = classify_message(LogLevel.WARN, "apply request took too long")
_STACK_KIND = MessageKind(LogLevel.FATAL, "stack trace", is_block=True)
_ENVIRONMENT_KIND = MessageKind(LogLevel.INFO, "environment", is_block=True)


class LogParser:
    """Parses one log, in any number of calls.

    ``reference_time`` is about when the log ends. It supplies the year for formats that have none. With
    ``uses_journal_hosts``, a journal line belongs to the host that it names.
    """

    def __init__(self, host: str, reference_time: float, *, uses_journal_hosts: bool = False) -> None:
        self.unknown_count = 0  # lines in no known format
        self._host = host
        self._reference_time = reference_time
        self._uses_journal_hosts = uses_journal_hosts
        self._last_time: float | None = None
        self._unfinished_line = ""
        self._is_in_stack = False

    def parse(self, lines: Iterable[str], *, is_last: bool = False) -> list[LogEntry]:
        """Parse lines without their line feeds. ``is_last`` also returns a line that was never finished."""
        had_time = self._last_time is not None
        entries = [
            entry
            for line in lines
            if (entry := self._parse_common_line(line) or self._parse_prefixed_line(line))
        ]
        if is_last and (entry := self._parse_line(self._unfinished_line, None)):
            entries.append(entry)
        if not had_time:
            backdate_leading_entries(entries)
        return entries

    def _parse_common_line(self, line: str) -> LogEntry | None:
        """Parse a slow request or its trace with one match, or return None for any other line.

        Large logs consist mostly of these, and ``_parse_prefixed_line`` takes twice as long for them.
        """
        match = _COMMON_LINE_PATTERN.match(line)
        if match is None or self._unfinished_line:
            return None
        second, fraction, text, own_second, own_fraction, traced_operation, milliseconds = match.groups()
        if (second and "Z " in text) or len(text) > MAX_LINE_CHARS:
            return None
        if not traced_operation and '"error"' in text:
            return None
        start_of_second = _parse_whole_second(second or own_second)
        if start_of_second is None:
            return None
        at = self._last_time = start_of_second + float(fraction or own_fraction)
        self._is_in_stack = False
        kind = _classify_trace(traced_operation) if traced_operation else _SLOW_REQUEST_KIND
        return LogEntry(at, self._host, kind, text, float(milliseconds) / 1000)

    def _parse_prefixed_line(self, line: str) -> LogEntry | None:
        at = None
        if "\x1b" in line or "\xa0" in line:  # copied from a terminal or a web page
            line = COLOUR_PATTERN.sub("", line).replace("\xa0", " ")
        if prefix := _PREFIX_PATTERN.match(line):
            time_text, tag = prefix.groups()
            at = parse_log_time(time_text)
            line = line[prefix.end() :]
            if tag == "P":
                self._unfinished_line = (self._unfinished_line + line)[:MAX_LINE_CHARS]
                return None
            if tag:
                line, self._unfinished_line = self._unfinished_line + line, ""
            elif f"{time_text[-1]} " in line:
                line = _INNER_TIME_PATTERN.sub("", line)
        elif line.startswith("std"):
            line = UNDATED_PREFIX_PATTERN.sub("", line)
        return self._parse_line(line[:MAX_LINE_CHARS].rstrip(), at)

    def _parse_line(self, text: str, at: float | None) -> LogEntry | None:
        """Parse zap's usual JSON without decoding it, which is several times faster."""
        match = _ZAP_PATTERN.match(text)
        if match is None or "\\u" in text or match[3] == _STRAY_FILE_MESSAGE:
            return self._parse_other_format(text, at) if text else None
        level_name, time_text, message = match.groups()
        if level_name != "info" and (error := _ERROR_PATTERN.search(text, match.end())):
            message = f"{message}: {error[1]}"
        if "\\" in message:
            message = message.replace('\\"', '"')
        kind = classify_message(LEVELS_BY_NAME.get(level_name), message[:MAX_CLASSIFIED_CHARS])
        if "peer" in message or "prober" in message or "member" in message or "version" in message:
            peer = _PEER_PATTERN.search(text, match.end())
            kind = _specify_peer(kind, peer[1]) if peer else kind
        took = None
        if duration := _DURATION_PATTERN.search(text, match.end()):
            took = float(duration[1]) / 1000 if duration[1] else parse_go_duration(duration[2])
        self._is_in_stack = False
        return self._make_entry(parse_log_time(time_text) if at is None else at, kind, text, took)

    def _parse_other_format(self, text: str, at: float | None) -> LogEntry | None:
        if _JOURNAL_BANNER_PATTERN.match(text):
            return None
        sender_start = 0
        if at is None and (match := _JOURNAL_TIME_PATTERN.match(text)):
            month = MONTHS.index(match[1]) + 1
            at = parse_time_without_year(month, int(match[2]), match[3], self._reference_time)
            sender_start = match.end()
        if at is not None and (sender := _JOURNAL_SENDER_PATTERN.match(text, sender_start)):
            if self._uses_journal_hosts:
                self._host = sender[1]
            text = text[sender.end() :]
        split = split_line(text, self._reference_time)
        if sender_start and split.at is not None and _FULL_DATE_PATTERN.search(text[:_MAX_HEADER_CHARS]):
            at = split.at  # The journal's time has neither a year nor a zone.
        message = split.message
        if isinstance(error := split.fields.get("error"), str) and split.level is not LogLevel.INFO:
            message = f"{message}: {error}"
        elif message == _STRAY_FILE_MESSAGE:
            message = f"{message}: {split.fields.get('filename')}"
        if split.at is not None:
            self._is_in_stack = False
        if self._is_in_stack:
            kind = _STACK_KIND
        elif text.startswith(PANIC_PREFIXES):
            kind = classify_message(LogLevel.FATAL, message[:MAX_CLASSIFIED_CHARS])
            self._is_in_stack = True
        elif split.level is None and _VARIABLE_PATTERN.match(text):
            kind = _ENVIRONMENT_KIND
        else:
            kind = classify_message(split.level, message[:MAX_CLASSIFIED_CHARS])
            self.unknown_count += split.level is None and split.at is None
        duration = next((split.fields[name] for name in _DURATION_FIELDS if name in split.fields), "")
        if match := _TEXT_DURATION_PATTERN.search(message):
            duration = match[1]
        return self._make_entry(split.at if at is None else at, kind, text, parse_go_duration(str(duration)))

    def _make_entry(self, at: float | None, kind: MessageKind, text: str, took: float | None) -> LogEntry:
        if took is not None and "heartbeat" in kind.template:
            took += parse_allowed_heartbeat_pause(text)
        if at is None:
            inherited_time = self._reference_time if self._last_time is None else self._last_time
            return LogEntry(inherited_time, self._host, kind, text, took, has_own_time=False)
        self._last_time = at
        return LogEntry(at, self._host, kind, text, took)


@lru_cache(maxsize=16)
def _parse_whole_second(text: str) -> float | None:
    return parse_log_time(f"{text}Z")


@lru_cache(maxsize=64)
def _classify_trace(operation: str) -> MessageKind:
    return classify_message(LogLevel.INFO, operation[:MAX_CLASSIFIED_CHARS])


@lru_cache(maxsize=1024)
def _specify_peer(kind: MessageKind, peer_id: str) -> MessageKind:
    """Keep messages about different peers from being folded into one row, which would name only one."""
    return replace(kind, template=f"{kind.template} {peer_id}")


def backdate_leading_entries(entries: list[LogEntry]) -> None:
    """Give the lines before the first one with a time that time, so that they stay at the start."""
    first_index = next((index for index, entry in enumerate(entries) if entry.has_own_time), 0)
    for entry in entries[:first_index]:
        entry.at = entries[first_index].at


def remove_runtime_prefix(line: str) -> str:
    """Return a line without its prefix, which differs between crictl and the runtime's own file."""
    prefix = _PREFIX_PATTERN.match(line)
    return line[prefix.end() :] if prefix else line


def parse_prefix_time(line: str, reference_time: float) -> float | None:
    """Return the time that the runtime or the journal put before a line, or None if there is none."""
    if prefix := _PREFIX_PATTERN.match(line):
        return parse_log_time(prefix[1])
    if match := _JOURNAL_TIME_PATTERN.match(line):
        return parse_time_without_year(MONTHS.index(match[1]) + 1, int(match[2]), match[3], reference_time)
    return None
