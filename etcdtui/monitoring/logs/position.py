"""Remembers how far a log was read, so that overlapping reads give each line once."""

from __future__ import annotations

import time
from dataclasses import dataclass

from etcdtui.etcd.logs.parser import parse_prefix_time


@dataclass(slots=True)
class ReadPosition:
    """The time of the last line that was read, and how many of the lines that were read have that time."""

    at: float | None = None
    count: int = 0

    def advance(self, new_lines: list[str]) -> None:
        now = time.time()
        last_time, count = None, 0
        for line in reversed(new_lines):
            line_time = parse_prefix_time(line, now)
            if line_time is None:
                continue
            if last_time is not None and line_time != last_time:
                break
            last_time, count = line_time, count + 1
        if last_time is not None:
            self.count = self.count + count if last_time == self.at else count
            self.at = last_time


class OverlapFilter:
    """Removes the lines up to a position from the beginning of one read."""

    def __init__(self, position: ReadPosition) -> None:
        self._at, self._remaining_count = position.at, position.count
        self._is_past_position = position.at is None
        self.has_overlap = False  # If so, no line is missing between the two reads.

    def select_new(self, lines: list[str]) -> list[str]:
        if self._is_past_position or self._at is None:
            return lines
        now = time.time()
        for index, line in enumerate(lines):
            line_time = parse_prefix_time(line, now)
            if line_time is None:
                continue  # It continues the line before it.
            if line_time > self._at or (line_time == self._at and not self._remaining_count):
                self._is_past_position = True
                return lines[index:]
            self.has_overlap = True
            if line_time == self._at:
                self._remaining_count -= 1
        return []
