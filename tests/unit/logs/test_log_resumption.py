"""A followed log gives each line once, whatever happens to the host between two reads."""

from collections.abc import Sequence
from typing import Any, cast

import pytest

from etcdtui.model.logs.request import LogRequest, LogSource, NoticeKind
from etcdtui.monitoring.logs import host_reader
from etcdtui.monitoring.logs.collector import LogCollector
from etcdtui.monitoring.logs.transports import LogExcerpt
from etcdtui.openshift.logs.host_commands import LogStream, LogWindow, parse_container_list
from tests.support.logs.sample_lines import add_runtime_time

NOW = 1_600_000_000.0


class ScriptedHost:
    """Logs one line before each poll. A step has the time of the line and the listing of the containers."""

    def __init__(self, steps: Sequence[tuple[float, str]]) -> None:
        self._steps = steps
        self._times: list[float] = []
        self.windows: list[LogWindow] = []
        self.collector = LogCollector(LogRequest(follow=True))

    def list_streams(self, source: LogSource) -> Sequence[LogStream]:
        at, listing = self._steps[min(len(self._times), len(self._steps) - 1)]
        if len(self._times) == len(self._steps):
            self.collector.stop()
        else:
            self._times.append(at)
        return parse_container_list(listing)

    def read(self, stream: LogStream, window: LogWindow) -> LogExcerpt:
        self.windows.append(window)
        tag, since = ("stderr F ", 0.0) if stream.is_file else ("", window.since or 0.0)
        lines = [add_runtime_time(at, f"{tag}{index}") for index, at in enumerate(self._times) if at >= since]
        return LogExcerpt(lines, is_cut=False)

    def follow_log(self) -> list[str]:
        host_reader.HostLogReader("a", self.collector, lambda: cast(Any, self), lambda: self._times[-1]).run()
        return [entry.text for entry in self.collector.store.entries_by_host["a"]]


@pytest.fixture(autouse=True)
def poll_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(host_reader, "POLL_INTERVAL", 0.0)


@pytest.mark.parametrize("step_seconds", [3, 20, 600])
def test_clock_that_steps_back_neither_repeats_nor_hides_lines(step_seconds):
    times = [NOW + 2 * index - (step_seconds if index >= 15 else 0) for index in range(40)]
    host = ScriptedHost([(at, "running abc") for at in times])
    assert host.follow_log() == [str(index) for index in range(40)]
    assert [notice.kind for notice in host.collector.list_notices()] == [NoticeKind.CLOCK_SKEW] * (
        step_seconds > 3
    )


def test_switching_between_the_runtime_and_its_files_repeats_no_line():
    listings = ["running abc", "file /0.log", "file /0.log", "running abc", "running abc", "file /0.log"]
    host = ScriptedHost([(NOW + index, listing) for index, listing in enumerate(listings)])
    assert (host.follow_log(), host.collector.list_notices()) == (list("012345"), ())
    assert host.windows[-1].searched_lines == host_reader.SHORT_TAIL_LINES


def test_only_the_newest_file_grows():
    streams = parse_container_list("file /1.log\nfile /0.log\n")
    assert [(stream.name, stream.is_growing) for stream in streams] == [("/0.log", False), ("/1.log", True)]
