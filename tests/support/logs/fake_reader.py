"""A log reader that serves given lines."""

from dataclasses import dataclass, field

from etcdtui.etcd.logs.parser import LogParser
from etcdtui.model.logs.request import LogRequest, NoticeKind
from etcdtui.monitoring.logs.collector import LogCollector


@dataclass
class FakeLogReader:
    """Serves ``lines`` by host for every request, and keeps the collectors so that a test can add more."""

    lines: dict[str, list[str]] = field(default_factory=dict)
    failed_host: str = ""
    collectors: list[LogCollector] = field(default_factory=list)
    is_live: bool = True

    def read(self, request: LogRequest, collector: LogCollector) -> None:
        self.collectors.append(collector)
        collector.expect_hosts(filter(None, (*self.lines, self.failed_host)))
        for host, lines in self.lines.items():
            self.add_lines(host, lines)
        if self.failed_host:
            message = f"Cannot read the log of {self.failed_host}."
            collector.set_notice(NoticeKind.UNREADABLE, self.failed_host, message)

    def add_lines(self, host: str, lines: list[str]) -> None:
        self.collectors[-1].add(LogParser(host, 0.0).parse(lines))
