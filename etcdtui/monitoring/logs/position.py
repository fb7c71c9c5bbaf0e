"""Remembers how far a log was read, so that overlapping reads give each line once."""

import time
from dataclasses import dataclass

from etcdtui.etcd.logs.parser import parse_prefix_time, remove_runtime_prefix

CLOCK_TOLERANCE_SECONDS = 5.0  # Each read starts this much early, which covers a smaller step of the clock.


@dataclass(slots=True)
class ReadPosition:
    """The last lines that were read, which share the time ``at``. ``text`` is that of the first of them."""

    at: float | None = None
    count: int = 0
    text: str = ""
    highest_time: float = 0.0  # of all lines that were read
    is_inherited: bool = False  # It was reached in another log, so this one need not have its line.

    @property
    def expects_overlap(self) -> bool:
        return self.at is not None and not self.is_inherited

    def advance(self, new_lines: list[str]) -> None:
        now = time.time()
        last_time, count, first_line, is_continued = None, 0, "", True
        for line in reversed(new_lines):
            line_time = parse_prefix_time(line, now)
            if line_time is None:
                continue
            if last_time is not None and line_time != last_time:
                is_continued = False
                break
            last_time, count, first_line = line_time, count + 1, line
        if last_time is None:
            return
        if is_continued and last_time == self.at:
            self.count += count
        else:
            self.at, self.count, self.text = last_time, count, remove_runtime_prefix(first_line)
        self.is_inherited = False

    def shows_clock_step(self, host_time: float) -> bool:
        """Return whether the clock went backwards, so that times do not tell which lines are new."""
        return self.at is not None and self.highest_time > min(self.at, host_time) + CLOCK_TOLERANCE_SECONDS


class OverlapFilter:
    """Removes the lines up to a position from the beginning of one read.

    If the position's own line is not there, it compares times, or without ``trusts_times`` removes nothing.
    """

    def __init__(self, position: ReadPosition, *, trusts_times: bool = True) -> None:
        self._at, self._text, self._remaining_count = position.at, position.text, position.count
        self._trusts_times = trusts_times
        self._has_found_line = False
        self._is_past_position = position.at is None
        self.has_overlap = False  # If so, no line is missing between the two reads.

    def select_new(self, lines: list[str]) -> list[str]:
        if self._is_past_position or self._at is None:
            return lines
        now = time.time()
        if not self._has_found_line:
            for index, line in enumerate(lines):
                if line.endswith(self._text) and parse_prefix_time(line, now) == self._at:
                    self._has_found_line, lines = True, lines[index:]
                    break
        if not (self._has_found_line or self._trusts_times):
            return lines
        for index, line in enumerate(lines):
            line_time = parse_prefix_time(line, now)
            if line_time is None:
                continue  # It continues the line before it.
            if line_time == self._at and self._remaining_count:
                self._remaining_count -= 1
            elif self._has_found_line or line_time >= self._at:
                self._is_past_position = True
                return lines[index:]
            self.has_overlap = True
        return []
