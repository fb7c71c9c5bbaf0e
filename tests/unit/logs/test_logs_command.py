"""``etcdtui logs --from`` on files, directories and a must-gather."""

import gzip
import json
import os
import shutil
import subprocess
import sys
import tarfile
import zipfile
from itertools import islice
from pathlib import Path
from typing import Any

import pytest

from etcdtui.cli.main import main
from etcdtui.etcd.logs import json_records
from etcdtui.monitoring.logs import saved_file, saved_logs
from etcdtui.monitoring.saved import archives, search
from etcdtui.openshift.logs.saved_layout import SavedLog
from tests.support.logs.sample_lines import (
    add_runtime_time,
    generate_busy_log,
    make_line,
    make_noise,
    make_slow_read,
)
from tests.support.tiers import parametrize_by_tier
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
        bytes(100) + b"\n" + TEXT.encode(),
    ],
    ids=["plain", "gzip", "byte order mark", "PowerShell", "truncated while open"],
)
def test_summary_is_the_same_however_the_file_was_saved(content, tmp_path, capsys):
    (tmp_path / "node.log").write_bytes(content)
    assert main(["logs", "--summary", "--json", "--from", str(tmp_path)]) == 0
    (row,) = json.loads(capsys.readouterr().out)["warnings"]
    assert (row["member"], row["kind"], row["count"]) == ("node", "slow-request", 2)
    assert (row["first"], row["worst"]["took_seconds"]) == ("2020-09-13T12:26:40.000000Z", 1.5)


@pytest.mark.parametrize(
    ("since", "count"),
    [
        ("5m", 1),
        ("5min", 1),
        ("30 sec", 1),
        ("1h30m", 2),
        ("1 h 30 m", 2),
        ("2020-09-13T12:30Z", 1),
        ("all", 2),
    ],
)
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
        ("notice", "notes"),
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


def test_summary_sets_aside_only_the_requests_that_a_defragmentation_explains(tmp_path, capsys):
    finished = make_line(AT, "info", "finished defragmenting directory", took="2s")
    fsync = make_line(AT + 601, "warn", "slow fdatasync", took="1.2s")
    (tmp_path / "node.log").write_text(f"{finished}\n{TEXT}{fsync}")
    summary = read_summary(capsys, "--from", tmp_path)
    requests = summary["warnings"][0]
    assert (requests["count"], requests["unexplained"]["count"]) == (2, 1)
    assert requests["unexplained"]["worst"]["took_seconds"] == 0.2505
    assert [(row["kind"], row["count"]) for row in summary["routine"]] == [("defragmentation", 1)]
    assert [(row["kind"], row["worst_seconds"]) for row in summary["episodes"]] == [("slowness", 1.2)]
    assert main(["logs", "--summary", "--from", str(tmp_path)]) == 0
    output = capsys.readouterr().out
    parts = (
        "explains 1 of 3 warnings",
        "waits of up to 1.2s",
        "250ms  slow request",
        "defragmentation (2.0s)",
    )
    assert sorted(parts, key=output.index) == list(parts)


def test_node_after_the_paths_gets_a_hint(must_gather, capsys):
    assert main(["logs", "--from", str(must_gather), "b"]) == 64
    assert "before --from" in " ".join(capsys.readouterr().err.split())


def test_truncated_gzip_gives_its_lines_and_a_notice(tmp_path, capsys):
    (tmp_path / "node.log.gz").write_bytes(gzip.compress(TEXT.encode())[:-4])
    lines = read_lines(capsys, "--from", tmp_path, code=1)
    assert [line["kind"] for line in lines] == ["slow-request", "slow-request", "unreadable"]


@pytest.mark.parametrize("args", [["--follow"], ["nobody"], ["--interactive"], ["--from", "/no/such/path"]])
def test_impossible_request_is_a_usage_error(args, must_gather, capsys):
    assert main(["logs", *args, "--from", str(must_gather)]) == 64
    assert capsys.readouterr().err.startswith("etcdtui: ")


@pytest.mark.tier("ci")
def test_closed_pipe_ends_the_command_without_a_message(tmp_path):
    (tmp_path / "node.log").write_text(f"{make_line(AT, 'info', 'hello')}\n" * 20_000)
    command = [sys.executable, "-m", "etcdtui", "logs", "--no-fold", "--from", str(tmp_path)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        assert process.stdout and process.stderr and b"hello" in process.stdout.readline()
        process.stdout.close()
        assert (process.stderr.read(), process.wait(WAIT_TIMEOUT)) == (b"", 141)


def read_summary(capsys: Capture, *args: object) -> dict[str, Any]:
    assert main(["logs", "--summary", "--json", *map(str, args)]) == 0
    return json.loads(capsys.readouterr().out)


FORMS = {
    "prefix": lambda lines: "\n".join(f"[pod/etcd-node/etcd] {line}" for line in lines),
    "journal": lambda lines: "\n".join(json.dumps({"MESSAGE": line}) for line in lines),
    "journal bytes": lambda lines: "\n".join(json.dumps({"MESSAGE": list(line.encode())}) for line in lines),
    "indented": lambda lines: "\n".join(json.dumps(json.loads(line), indent=2) for line in lines),
    "indented array": lambda lines: json.dumps(list(map(json.loads, lines)), indent=2),
    "array on one line": lambda lines: f"[{','.join(lines)}]",
}


@parametrize_by_tier("form", FORMS, quick=[0, 1])
def test_converted_log_has_the_summary_of_the_plain_one(form, tmp_path, capsys, monkeypatch):
    monkeypatch.setattr(saved_file, "BLOCK_BYTES", 70_001)
    monkeypatch.setattr(json_records, "MAX_RECORD_CHARS", 3000)
    lines = list(islice(generate_busy_log(1, AT, 1), 400))
    summaries = []
    for text in ("\n".join(lines), FORMS[form](lines)):
        (tmp_path / "node.log").write_text(text)
        summaries.append(read_summary(capsys, "--since", "5m", "--from", tmp_path))
    assert summaries[0] == summaries[1] and summaries[0]["warnings"]


def test_prefixed_pods_are_separate_members(tmp_path, capsys):
    (tmp_path / "all.log").write_text(
        f"[pod/etcd-a/etcd] {make_slow_read(AT + 600)}\n[pod/etcd-a/etcdctl] hello\n"
        f"\x1b[31m[pod/etcd-b/etcd]\x1b[0m {add_runtime_time(AT, make_slow_read(AT))}\n"
    )
    summary = read_summary(capsys, "--from", tmp_path)
    assert summary["members"] == ["a", "a/etcdctl", "b"] and summary["last"].startswith("2020")
    assert read_summary(capsys, "b", "--from", tmp_path)["members"] == ["b"]
    assert "b" not in read_summary(capsys, "--since", "5m", "--from", tmp_path)["members"]
    assert "no log of c" in read_lines(capsys, "c", "--from", tmp_path, code=2)[0]["message"]


@pytest.mark.parametrize(
    ("text", "notice"),
    [("a;b\nc;d", "2 of 2 lines"), ('[{"log": "x"}, {"lo', "is damaged"), ('{"MESSAGE":null}', "--all")],
)
def test_file_that_is_not_understood_gets_a_notice(text, notice, tmp_path, capsys):
    (tmp_path / "node.log").write_text(text)
    assert notice in read_summary(capsys, "--from", tmp_path)["notices"][0]["message"]


def test_summary_covers_the_lines_that_were_discarded(tmp_path, capsys, monkeypatch):
    monkeypatch.setattr(saved_logs, "MAX_SAVED_ENTRIES", 2)
    (tmp_path / "node.log").write_text(TEXT)
    summary = read_summary(capsys, "--from", tmp_path)
    assert (summary["lines"], summary["first"]) == (3, "2020-09-13T12:26:40.000000Z")


@pytest.mark.parametrize("form", ["tar", "gztar", "xztar", "zip"])
def test_packed_must_gather_has_the_lines_of_the_unpacked_one(form, must_gather, capsys):
    archive = shutil.make_archive(str(must_gather / "packed"), form, must_gather, "image")
    for source in ("etcd", "kubelet"):
        expected = read_lines(capsys, "--source", source, "--from", must_gather / "image")
        assert read_lines(capsys, "--source", source, "--from", archive) == expected


@pytest.mark.parametrize(("form", "size"), [("gztar", -4), ("xztar", -4), ("tar", 1536)])
def test_truncated_archive_gives_its_logs_and_a_notice(form, size, tmp_path, capsys):
    archive = tmp_path / "packed"
    (tmp_path / "node.log").write_text(TEXT)
    with tarfile.open(archive, f"w:{form.removesuffix('tar')}", format=tarfile.GNU_FORMAT) as tar:
        tar.add(tmp_path / "node.log", "node.log")
    archive.write_bytes(archive.read_bytes()[:size])
    lines = read_lines(capsys, "--from", archive, code=1)
    assert [line["kind"] for line in lines] == ["slow-request", "slow-request", "unreadable"]


def test_zip_with_a_huge_list_of_files_is_refused(tmp_path, capsys, monkeypatch):
    monkeypatch.setattr("etcdtui.packing.archives.MAX_ZIP_INDEX_BYTES", 1000)
    with zipfile.ZipFile(tmp_path / "packed.zip", "w") as archive:
        for number in range(100):
            archive.writestr(f"{number}.yaml", "")
    assert main(["logs", "--from", archive.filename]) == 2
    assert "list of files exceeds" in " ".join(capsys.readouterr().err.split())


@pytest.mark.parametrize("limit", ["MAX_ENTRIES", "MAX_UNPACKED_BYTES", "MAX_KEPT_BYTES"])
def test_archive_beyond_a_limit_is_refused(limit, must_gather, capsys, monkeypatch):
    monkeypatch.setattr(archives, limit, 1)
    archive = shutil.make_archive(str(must_gather / "packed"), "gztar", must_gather, "image")
    assert main(["logs", "--from", archive]) == 2
    assert "exceed" in capsys.readouterr().err


@pytest.mark.parametrize("is_packed", [False, True])
@pytest.mark.parametrize("text", ['{"kind":"Proxy"}', '{\n  "kind": "Proxy"\n}', ""])
def test_other_json_files_are_not_taken_for_logs(text, is_packed, tmp_path, capsys):
    path = tmp_path / "config"
    path.mkdir()
    (path / "proxy.json").write_text(text)
    if is_packed:
        path = shutil.make_archive(str(tmp_path / "insights"), "gztar", tmp_path, "config")
    assert main(["logs", "--summary", "--from", str(path)]) == 64
    output = capsys.readouterr()
    assert not output.out and "No etcd logs were found" in output.err


def test_log_with_a_json_suffix_is_found_in_a_directory(tmp_path, capsys):
    (tmp_path / "a.json").write_text(TEXT)
    assert read_summary(capsys, "--from", tmp_path)["warnings"]


@pytest.mark.parametrize(
    "other_log",
    [
        None,
        b"not a log",
        b"",
        gzip.compress(make_noise(AT).encode())[:-12],
        b"unable to retrieve container logs",
    ],
    ids=["complete", "unknown format", "empty", "cut off", "lost"],
)
def test_summary_without_warnings_says_whether_the_logs_were_read_in_full(other_log, tmp_path, capsys):
    (tmp_path / "a.log").write_text(make_noise(AT))
    if other_log is not None:
        (tmp_path / "b.log").write_bytes(other_log)
    main(["logs", "--summary", "--from", str(tmp_path)])
    output = capsys.readouterr().out
    assert ("There are no warnings or errors." in output) is (other_log is None)
    assert ("not read in full" in output) is (other_log is not None)
    main(["logs", "--summary", "--json", "--from", str(tmp_path)])
    assert json.loads(capsys.readouterr().out)["complete"] is (other_log is None)


def test_directory_that_was_not_searched_to_its_end_gets_a_notice(must_gather, capsys, monkeypatch):
    directories = [directory for directory, _, _ in os.walk(must_gather)]
    monkeypatch.setattr(search, "MAX_SEARCHED_DIRECTORIES", len(directories) - 1)
    assert "were searched" in read_lines(capsys, "--from", must_gather, code=1)[-1]["message"]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be"])
def test_end_of_a_long_log_is_decoded_by_the_byte_order_mark_at_its_start(encoding, tmp_path):
    def read_tail(content: bytes) -> list[Any]:
        (tmp_path / "node.log").write_bytes(content)
        return saved_file.SavedFileParser(SavedLog(tmp_path / "node.log", "node"), None).parse_tail()

    expected = [entry.at for entry in read_tail(TEXT.encode())]
    entries = read_tail(f"\ufeff{TEXT * 300}".encode(encoding))
    assert expected and [entry.at for entry in entries[-len(expected) :]] == expected
    assert len(entries) < 300 * len(expected)
