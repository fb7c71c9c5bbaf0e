"""Turns the JSON that jq or journalctl made of a log back into one line for each entry."""

import json
import re
from datetime import UTC, datetime

from etcdtui.etcd.logs.line_formats import MAX_EPOCH_SECONDS

MAX_RECORD_CHARS = 256 * 1024  # A longer record may stay text.

# The start of an array, of a quoted line, or of any object except etcd's own lines, which need no decoding.
_FIRST_RECORD_PATTERN = re.compile(
    r'\n(?!\{"level":"\w+","ts":)(?:[ \t\x1e]*+(?:\[\s*+(?=[{"])|(?=\{\s*+"))|(?="(?:[^"\\\n]|\\.)*+"\n))'
)
_SEPARATOR_PATTERN = re.compile(r"(?P<next>\s*+,\s*+(?=[^\]])| *+(?=\{))|\s*+,?\s*+\]")
_LEADING_FIELDS = ("level", "ts", "logger", "caller", "msg")
_DECODER = json.JSONDecoder()


class JsonRecordRewriter:
    """Rewrites text that arrives in pieces, with bounded memory. Anything but JSON is left as it is."""

    def __init__(self) -> None:
        self.omitted_count = 0  # messages that journalctl replaced with null because of their length
        self.has_broken_array = False
        self._text = "\n"
        self._is_at_record = False

    def rewrite(self, piece: str, is_last: bool) -> str:
        text = self._text = self._text + piece
        if not is_last and len(text) < 2 * MAX_RECORD_CHARS:
            return ""
        # A record that starts before this limit is complete, or else invalid.
        limit = len(text) if is_last else len(text) - MAX_RECORD_CHARS
        output, position = [], 0
        while position < limit:
            start = position
            if not self._is_at_record:
                match = _FIRST_RECORD_PATTERN.search(text, position)
                if match is None or match.start() >= limit:
                    output.append(text[position:limit])
                    position = limit
                    break
                output.append(text[position : match.start()])
                position, start = match.span()
            try:
                record, end = _DECODER.raw_decode(text, start)
                output.append(f"\n{self._format_record(record)}\n".encode(errors="replace").decode())
            except ValueError, RecursionError:
                self.has_broken_array |= self._is_at_record
                output.append(text[position:start])
                position, self._is_at_record = start, False
                continue
            separator = _SEPARATOR_PATTERN.match(text, end)
            self._is_at_record = separator is not None and separator["next"] is not None
            position = separator.end() if separator else end
        self._text = text[position:]
        return "".join(output)

    def _format_record(self, record: object) -> str:
        if not isinstance(record, dict):
            return str(record)
        message = record.get("MESSAGE")
        # journalctl prints a message with control characters as a list of bytes.
        if isinstance(message, list) and all(isinstance(byte, int) for byte in message):
            message = bytes(message).decode(errors="replace")
        if isinstance(message, str):
            prefix = _format_journal_time(str(record.get("__REALTIME_TIMESTAMP")))
            return "\n".join(prefix + line for line in message.split("\n"))
        if message is None and "MESSAGE" in record:
            self.omitted_count += 1
            return ""
        leading_fields = {name: record[name] for name in _LEADING_FIELDS if name in record}
        return json.dumps(leading_fields | record, separators=(",", ":"), ensure_ascii=False)


def _format_journal_time(microseconds: str) -> str:
    if not microseconds.isdecimal() or int(microseconds) >= MAX_EPOCH_SECONDS * 1e6:
        return ""
    return datetime.fromtimestamp(int(microseconds) / 1e6, UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ ")
