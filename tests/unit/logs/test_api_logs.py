"""Which logs are requested from the API, and what its answers mean."""

from collections.abc import Sequence
from typing import Any, cast

import pytest

from etcdtui.errors import EtcdTuiError, Forbidden, NotFound
from etcdtui.model.logs.request import LogRequest, LogSource, NoticeKind
from etcdtui.monitoring.logs.collector import LogCollector
from etcdtui.monitoring.logs.host_reader import HostLogReader
from etcdtui.monitoring.logs.transports import ApiLogTransport
from tests.support.logs.sample_lines import add_runtime_time

NOW = 1_600_000_000.0  # 2020-09-13 12:26:40 UTC


class FakeLogApi:
    """A pod whose etcd container has restarted once and is in ``state``."""

    def __init__(self, state: str, answers: list[str | EtcdTuiError]) -> None:
        self._state, self._answers = state, answers
        self.queries: list[dict[str, str]] = []

    def get(self, path: str) -> dict[str, Any]:
        last_state = {"terminated": {"containerID": "cri-o://a"}}
        status = {
            "name": "etcd",
            "containerID": "cri-o://b",
            "state": {self._state: {}},
            "lastState": last_state,
        }
        return {"status": {"containerStatuses": [{"name": "etcdctl", "state": {"running": {}}}, status]}}

    def get_text(self, path: str, query: Sequence[tuple[str, str]], timeout: object) -> str:
        self.queries.append(dict(query))
        answer = self._answers.pop(0)
        if isinstance(answer, EtcdTuiError):
            raise answer
        return answer


def read(api: FakeLogApi, source: LogSource = LogSource.ETCD) -> tuple[list[str], list[NoticeKind]]:
    collector = LogCollector(LogRequest(source, span_seconds=60))
    HostLogReader("a", collector, lambda: ApiLogTransport(cast(Any, api), "a"), lambda: NOW).run()
    texts = [entry.text for entry in collector.store.take_entries()]
    return texts, [notice.kind for notice in collector.list_notices()]


def test_container_that_waits_for_its_restart_is_read_once():
    api = FakeLogApi("waiting", [add_runtime_time(NOW, "crashed")])
    assert read(api) == (["crashed"], [])
    assert [(query["previous"], query["sinceSeconds"]) for query in api.queries] == [("true", "60")]


def test_removed_previous_log_is_a_note_and_not_a_line():
    answers: list[str | EtcdTuiError] = [
        "unable to retrieve container logs for cri-o://a",
        add_runtime_time(NOW, "new"),
    ]
    assert read(FakeLogApi("running", answers)) == (["new"], [NoticeKind.NOTE])


@pytest.mark.parametrize("last_state", [{}, {"terminated": {"reason": "ContainerStatusUnknown"}}])
@pytest.mark.parametrize(("start", "notices"), [("12:26:30", [NoticeKind.TRUNCATED]), ("11:00:00", [])])
def test_reboot_within_the_range_is_reported_as_a_gap(monkeypatch, last_state, start, notices):
    api = FakeLogApi("running", [add_runtime_time(NOW - 5, "new")])
    state = {"running": {"startedAt": f"2020-09-13T{start}Z"}}
    status = {"name": "etcd", "restartCount": 1, "state": state, "lastState": last_state}
    monkeypatch.setattr(api, "get", lambda path: {"status": {"containerStatuses": [status]}})
    assert read(api) == (["new"], notices)
    assert read(api, LogSource.PREVIOUS) == ([], [NoticeKind.UNREADABLE])


def test_journal_is_cut_to_the_range():
    journal = "Sep 13 12:20:00.0 a kubelet[1]: old\nSep 13 12:26:30.0 a kubelet[1]: new\n"
    assert read(FakeLogApi("running", [journal]), LogSource.KUBELET) == (["new"], [])


@pytest.mark.parametrize("answer", [Forbidden("Denied."), NotFound("No such path."), "<pre>\n</pre>"])
def test_journal_that_is_not_served_is_reported_as_unreadable(answer):
    assert read(FakeLogApi("running", [answer]), LogSource.CRIO) == ([], [NoticeKind.UNREADABLE])
