"""``etcdtui logs --from`` on files, directories and a must-gather."""

from __future__ import annotations

import gzip
import json
import subprocess
import sys
import tarfile
from pathlib import Path
from typing import Any

import pytest

from etcdtui.cli.main import main
from tests.support.logs.sample_lines import add_runtime_time, make_line, make_noise, make_slow_read
from tests.support.waiting import WAIT_TIMEOUT

AT = 1_600_000_000.0  # 2020-09-13 12:26:40 UTC
TEXT = f"{make_slow_read(AT, '1.5s')}\n{make_noise(AT + 1)}\n{make_slow_read(AT + 600)}\n"
Capture = pytest.CaptureFixture[str]


def read_lines(capsys: Capture, *args: object, code: int = 0) -> list[dict[str, Any]]:
    assert main(["logs", "--json", *map(str, args)]) == code
    return [json.loads(line) for line in capsys.readouterr().out.splitlines()]


@pytest.fixture
def must_gather(tmp_path: Path) -> Path:
    pod = "namespaces/openshift-etcd/pods/etcd-{}.example.com/{}"
    files = {
        pod.format("a", "etcd/etcd/logs/current.log"): add_runtime_time(AT + 4, "a current"),
        pod.format("a", "etcd/etcd/logs/current.insecure.log"): add_runtime_time(AT + 4, "a current"),
        pod.format("a", "etcd/etcd/logs/previous.log"): add_runtime_time(AT + 1, "a previous"),
        pod.format("a", "etcd/etcd/logs/rotated/1.log.20200913-122642"): add_runtime_time(
            AT + 2, "stderr F a rotated"
        ),
        pod.format("a", "etcdctl/etcdctl/logs/current.log"): "another container",
        pod.format("b", "etcd/etcd/logs/current.log"): add_runtime_time(AT + 3, "b current"),
        pod.format("b", "etcd/etcd/logs/previous.log"): "",
        "host_service_logs/masters/kubelet_service.log": "Sep 13 12:26:45.0 a kubelet[1]: one\n"
        "Sep 13 12:26:46.0 b kubelet[1]: two",
    }
    for name, text in files.items():
        path = tmp_path / "image" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    return tmp_path


def test_must_gather_is_merged_by_time_and_selected_by_node_and_source(must_gather, capsys):
    def list_messages(*args: str) -> list[str]:
        return [line["message"] for line in read_lines(capsys, *args, "--from", must_gather)]

    assert list_messages() == ["a previous", "a rotated", "b current", "a current"]
    assert list_messages("b") == ["b current"]
    assert list_messages("--source", "previous") == [
        "a previous",
        "The saved previous etcd log of b.example.com has no lines.",
    ]
    (line,) = read_lines(capsys, "b.example.com", "--source", "kubelet", "--from", must_gather)
    assert (line["message"], line["time"]) == ("two", "2020-09-13T12:26:46.000000Z")


@pytest.mark.parametrize(
    "content",
    [
        TEXT.encode(),
        gzip.compress(TEXT.encode(), mtime=0),
        TEXT.encode("utf-8-sig"),
        TEXT.replace("\n", "\r\n").encode("utf-16"),
    ],
    ids=["plain", "gzip", "byte order mark", "PowerShell"],
)
def test_summary_is_the_same_however_the_file_was_saved(content, tmp_path, capsys):
    (tmp_path / "node.log").write_bytes(content)
    assert main(["logs", "--summary", "--json", "--from", str(tmp_path)]) == 0
    (row,) = json.loads(capsys.readouterr().out)["warnings"]
    assert (row["member"], row["kind"], row["count"]) == ("node", "slow-request", 2)
    assert (row["first"], row["worst"]["took_seconds"]) == ("2020-09-13T12:26:40.000000Z", 1.5)


@pytest.mark.parametrize(("since", "count"), [("5m", 1), ("1h30m", 2), ("2020-09-13T12:30Z", 1), ("all", 2)])
def test_since_counts_back_from_the_last_saved_line(since, count, tmp_path, capsys):
    (tmp_path / "node.log").write_text(TEXT)
    assert len(read_lines(capsys, "--since", since, "--from", tmp_path)) == count


def test_files_without_times_do_not_move_the_range(tmp_path, capsys):
    (tmp_path / "node.log").write_text(TEXT)
    (tmp_path / "notes.txt").write_text("call the storage team")
    (tmp_path / "lost.log").write_text("unable to retrieve container logs for cri-o://abc")
    lines = read_lines(capsys, "--since", "5m", "--from", tmp_path)
    assert [(line["type"], line["member"]) for line in lines] == [
        ("line", "node"),
        ("line", "notes"),
        ("notice", "lost"),
    ]


def test_file_of_unknown_layout_is_read_as_the_requested_source(tmp_path, capsys):
    (tmp_path / "kubelet.log").write_text("Sep 13 12:26:45.0 a kubelet[1]: one")
    assert main(["logs", "--summary", "--source", "kubelet", "--from", str(tmp_path)]) == 0
    assert capsys.readouterr().out.startswith("1 line from")


def test_second_highest_number_of_a_pod_is_its_previous_log(tmp_path, capsys):
    directory = tmp_path / "openshift-etcd_etcd-a_1/etcd"
    directory.mkdir(parents=True)
    for number in (8, 9, 10):
        (directory / f"{number}.log").write_text(add_runtime_time(AT + number, f"stderr F run {number}"))
    assert [line["text"] for line in read_lines(capsys, "--source", "previous", "--from", tmp_path)] == [
        "run 9"
    ]


@pytest.mark.parametrize(("level", "count"), [("info", 3), ("warn", 2), ("error", 1)])
def test_summary_is_limited_by_the_level(level, count, tmp_path, capsys):
    lines = [make_line(AT, "error", "broken"), make_line(AT, "warn", "rejected connection", error="EOF")]
    (tmp_path / "node.log").write_text(TEXT + "\n".join(lines))
    assert main(["logs", "--summary", "--json", "--level", level, "--from", str(tmp_path)]) == 0
    assert len(json.loads(capsys.readouterr().out)["warnings"]) == count


def test_node_after_the_paths_gets_a_hint(must_gather, capsys):
    assert main(["logs", "--from", str(must_gather), "b"]) == 64
    assert "before --from" in " ".join(capsys.readouterr().err.split())


def test_truncated_gzip_gives_its_lines_and_an_archive_is_refused(tmp_path, capsys):
    (tmp_path / "node.log.gz").write_bytes(gzip.compress(TEXT.encode())[:-4])
    lines = read_lines(capsys, "--from", tmp_path, code=1)
    assert [line["kind"] for line in lines] == ["slow-request", "slow-request", "unreadable"]
    with tarfile.open(tmp_path / "all.tar.gz", "w:gz") as archive:
        archive.add(tmp_path / "node.log.gz")
    (notice,) = read_lines(capsys, "--from", tmp_path / "all.tar.gz", code=2)
    assert "Unpack it first" in notice["message"]


@pytest.mark.parametrize("args", [["--follow"], ["nobody"], ["--interactive"], ["--from", "/no/such/path"]])
def test_impossible_request_is_a_usage_error(args, must_gather, capsys):
    assert main(["logs", *args, "--from", str(must_gather)]) == 64
    assert capsys.readouterr().err.startswith("etcdtui: ")


def test_closed_pipe_ends_the_command_without_a_message(tmp_path):
    (tmp_path / "node.log").write_text(f"{make_line(AT, 'info', 'hello')}\n" * 20_000)
    command = [sys.executable, "-m", "etcdtui", "logs", "--no-fold", "--from", str(tmp_path)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        assert process.stdout and process.stderr and b"hello" in process.stdout.readline()
        process.stdout.close()
        assert (process.stderr.read(), process.wait(WAIT_TIMEOUT)) == (b"", 141)
