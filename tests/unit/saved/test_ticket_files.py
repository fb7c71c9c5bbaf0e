"""What ``--from`` makes of the files that people attach to a ticket."""

import bz2
import gzip
import io
import json
import lzma
import os
import sys
import textwrap
import zipfile
from pathlib import Path

import pytest
import yaml

from etcdtui.cli.main import main
from etcdtui.errors import EtcdTuiError, UnexpectedOutput
from etcdtui.monitoring.saved import log_review, search
from etcdtui.openshift.must_gather import saved_api
from etcdtui.openshift.must_gather.documents import parse_documents
from etcdtui.packing.streams import zstd
from tests.support.logs.sample_lines import make_line, make_slow_read
from tests.support.must_gather import DAY, NOW, ROOT, MustGather, make_condition, make_list, make_object

NEXT_DAY = "2023-11-15 22:13:20.1 +0000 UTC m=+80.4\n"


@pytest.fixture(autouse=True)
def _work_in_empty_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def gather():
    return MustGather()


@pytest.fixture
def read(capsys):
    def read_json(*paths, command="status"):
        main([*command.split(), "--json", "--from", *map(str, paths)])
        output = capsys.readouterr()
        assert output.out and "internal-error" not in output.out, output.err
        return json.loads(output.out)

    return read_json


@pytest.fixture
def read_refusal(capsys):
    def read_error(*paths, command="status"):
        assert main([command, "--from", *map(str, paths)]) == 64
        return " ".join(capsys.readouterr().err.split())

    return read_error


def write(name, content):
    path = Path(name)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content if isinstance(content, bytes) else content.encode())
    return path


def make_zip(files):
    with zipfile.ZipFile(output := io.BytesIO(), "w", zipfile.ZIP_DEFLATED) as archive:
        for name, content in files.items():
            archive.writestr(name, content)
    return output.getvalue()


def make_sick_operator(age=-DAY):
    message = "EtcdMembersAvailable: 2 of 3 members are available, cp-b is unhealthy"
    conditions = [make_condition("Available", "True", age, message=message)]
    operator = make_object("ClusterOperator", "etcd", {"conditions": conditions})
    operator["metadata"]["resourceVersion"] = str(10**12)
    return operator


def paste_answers(gather, *commands):
    files, warning = gather.render(), make_line(NOW, "warn", "retrying of unary invoker failed")
    parts = (
        f"sh-5.1# etcdctl {name} -w json\n{warning}\n{files[f'etcd_info/{name}.json']}\n" for name in commands
    )
    return "".join(parts) + "Error: unhealthy cluster\nsh-5.1# "


@pytest.mark.parametrize(
    ("name", "paths", "age"),
    [("today", ["."], -DAY), ("today", ["old", "today"], -30), (f"old/{ROOT}/today", ["old"], -DAY)],
    ids=["beside", "given", "inside"],
)
def test_newer_file_is_judged_without_the_must_gather(gather, read, name, paths, age):
    gather.save(Path("old"))
    write(name, yaml.safe_dump(make_sick_operator(age)))
    status = read(*paths)
    assert (status["verdict"], status["source"], status["at"]) == ("DEGRADED", "operator", NOW - age)
    assert f"is older than {name}" in status["saved"]["left_out"][0]
    assert len(read(*paths, command="logs --summary")["members"]) == 3


@pytest.mark.parametrize("command", ["status", "diagnose", "logs"])
def test_every_command_names_an_older_file_and_a_loose_log(gather, capsys, command):
    gather.save(Path("new"))
    write("last-week.yaml", yaml.safe_dump(make_sick_operator(7 * DAY)))
    write("cp-b.log", make_slow_read(NOW))
    assert main([command, "--from", "."]) == 0
    output = "".join(capsys.readouterr())
    assert "last-week.yaml" in output and "cp-b.log" in output


def test_newer_must_gather_is_read_and_the_named_path_opens_the_older(gather, read):
    before = gather.pack(Path("before.tgz")).read_bytes()
    gather.silence("cp-b")
    gather.extra_files["timestamp"] = NEXT_DAY
    write("case.zip", make_zip({"a.tgz": before, "b.tgz": gather.pack(Path("after.tgz")).read_bytes()}))
    status = read("case.zip")
    assert (status["verdict"], status["at"]) == ("DEGRADED", NOW + DAY)
    (left_out,) = status["saved"]["left_out"]
    assert read(left_out.split()[0])["verdict"] == "HEALTHY"
    assert (
        read("case.zip", command="logs --summary")["lines"]
        == read("after.tgz", command="logs --summary")["lines"]
    )


def test_other_image_that_ended_later_does_not_replace_etcds_own(gather, read):
    outer = (gather.save(Path()) / ROOT).parent
    write(outer / "timestamp", NEXT_DAY)
    write(outer / "storage/timestamp", NEXT_DAY)
    write(outer / "storage/cluster-scoped-resources/core/nodes/cp-a.json", json.dumps(gather.nodes["cp-a"]))
    status = read(".")
    assert (status["headline"], status["at"]) == ("HEALTHY", NOW)


WRAPPERS = {
    "bzip2": bz2.compress,
    "two xz streams": lambda data: (
        lzma.compress(data[:999], preset=0) + bytes(4) + lzma.compress(data[999:], preset=0)
    ),
    "gzip twice": lambda data: gzip.compress(gzip.compress(data)),
    "zip in zip": lambda data: make_zip({"inner": make_zip({"attachment": gzip.compress(data)})}),
}


@pytest.mark.parametrize("wrapper", WRAPPERS)
def test_packing_is_told_by_content_also_on_standard_input(gather, read, monkeypatch, wrapper):
    content = WRAPPERS[wrapper](gather.pack(Path("plain"), "w").read_bytes())
    write("ticket/download.txt", content)
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(content)))
    expected = read("plain") | {"cluster": ""}
    assert read("ticket") | {"cluster": ""} == read("-") | {"cluster": ""} == expected


def test_pipe_is_read(read):
    reader, writer = os.pipe()
    with os.fdopen(reader), os.fdopen(writer, "w") as file:
        json.dump(make_sick_operator(), file)
        file.close()
        assert read(f"/dev/fd/{reader}")["verdict"] == "DEGRADED"


def test_must_gather_packed_with_zstd_is_read(gather, read):
    content = gzip.decompress(gather.pack(Path("packed")).read_bytes())
    assert read(write("case.tar.zst", zstd.compress(content)))["headline"] == "HEALTHY"


def test_damaged_inner_archive_does_not_hide_the_next_one(gather, read):
    content = gather.pack(Path("packed")).read_bytes()
    status = read(write("case.zip", make_zip({"cut.tgz": content[:40], "whole.tgz": content})))
    assert status["headline"] == "HEALTHY"
    assert "case.zip/cut.tgz" in status["saved"]["problems"][0]


def test_archive_with_too_many_layers_is_refused():
    content = b"text"
    for _ in range(search.MAX_LAYERS + 1):
        content = make_zip({"inner": content})
    with pytest.raises(EtcdTuiError, match="6 layers"):
        search.search_paths([write("deep", content)])


@pytest.mark.parametrize("command", ["status", "logs"])
@pytest.mark.parametrize(
    ("content", "step"),
    [
        (b"Rar!\x1a\0", "unrar"),
        (make_zip({"inner": b"7z\xbc\xaf\0"}), "file/inner is a 7z archive"),
        (gzip.compress(bytes(16) + b"\xed\xda\x0c\xed"), "verify command"),
        (b"\x89PNG\r\n", "as text"),
        (b"+----+\n|  ENDPOINT  |  ID |\n", "again with -w json"),
        (b"NAME   VERSION\netcd   4.18.1\n", "oc get -o yaml instead"),
    ],
    ids=["rar", "7z", "snapshot", "screenshot", "etcdctl table", "oc table"],
)
def test_unreadable_kind_is_refused_with_what_to_do(read_refusal, command, content, step):
    assert step in read_refusal(write("file", content), command=command)


@pytest.mark.parametrize("dump", [yaml.safe_dump, json.dumps, lambda item: json.dumps(item, indent=4)])
@pytest.mark.parametrize(
    "prompt", ["[core@a ~]$ ", "PS C:\\> ", "\x1b[1mme@a:~\x1b[0m% ", "```", "{code}", "error: a: "]
)
@pytest.mark.parametrize("indent", ["", "    "])
def test_paste_is_cut_to_its_documents(gather, dump, prompt, indent):
    documents = [make_sick_operator(), make_list(gather.nodes.values())]
    text = "".join(f"{prompt}oc get\n{dump(document)}\n" for document in documents) + prompt
    assert parse_documents(textwrap.indent(text, indent).encode()) == documents


def test_paste_with_a_wrapped_line_is_not_read_in_part():
    text = yaml.safe_dump(make_sick_operator()).replace("status: 'True'", "sta\ntus: 'True'")
    with pytest.raises(UnexpectedOutput, match="wrapped or missing"):
        parse_documents(f"$ oc get\n{text}$ ".encode())


def test_pasted_answers_of_etcdctl_give_the_members(gather, read):
    gather.silence("cp-b")
    status = read(write("paste", paste_answers(gather, "member_list", "endpoint_status", "endpoint_health")))
    assert (status["verdict"], status["leader"], status["voters_well"]) == ("DEGRADED", "cp-a", 2)


def test_undated_answers_may_be_older_than_their_file(gather, capsys):
    os.utime(write("paste", paste_answers(gather, "member_list")), (NOW, NOW))
    main(["status", "--from", "paste"])
    assert "2023-11-14 22:13 UTC or earlier" in capsys.readouterr().out


def test_status_of_one_endpoint_leaves_the_other_members_unknown(gather, read):
    del gather.statuses["cp-b"], gather.statuses["cp-c"]
    status = read(write("paste", paste_answers(gather, "member_list", "endpoint_status")))
    assert status["verdict"] == "CANNOT TELL"
    assert [member["state"] for member in status["members"]][1:] == ["unknown", "unknown"]


def test_status_without_the_member_list_is_read_and_asks_for_it(gather, read):
    status = read(write("paste", paste_answers(gather, "endpoint_status")))
    assert (status["verdict"], len(status["members"])) == ("CANNOT TELL", 3)
    assert "etcdctl member list" in json.dumps(status["findings"])


def test_ids_that_jq_has_rounded_are_refused(read_refusal):
    answer = {"header": {"cluster_id": 14841639068965180000}, "members": [{"ID": 10276657743932975000}]}
    assert "IDs are rounded" in read_refusal(write("members", json.dumps(answer)))


@pytest.mark.parametrize("line_end", ["\r", "\r\r\n"])
def test_paste_with_a_terminals_line_ends_is_read(read, line_end):
    text = f"$ oc get\n{yaml.safe_dump(make_sick_operator())}$ ".replace("\n", line_end)
    assert read(write("paste", text))["verdict"] == "DEGRADED"


def test_answers_of_two_moments_are_not_mixed(gather, read_refusal):
    write("before", paste_answers(gather, "member_list", "endpoint_status"))
    gather.silence("cp-b")
    write("after", paste_answers(gather, "endpoint_status"))
    assert "endpoint status in after and before" in read_refusal(".")


def test_older_answers_do_not_hide_the_operators_report(gather, read):
    write("answers", paste_answers(gather, "member_list", "endpoint_status", "endpoint_health"))
    write("operator", json.dumps(make_sick_operator()))
    status = read(".")
    assert status["verdict"] == "DEGRADED"
    assert status["saved"]["left_out"][0].startswith("answers ")


def test_answers_at_a_higher_revision_are_judged_without_the_must_gather(gather, read):
    gather.save(Path("old"))
    gather.silence("cp-b")
    for status in gather.statuses.values():
        status["header"]["revision"] += 1000
    write("answers", paste_answers(gather, "member_list", "endpoint_status", "endpoint_health"))
    assert read(".")["verdict"] == "DEGRADED"


def test_bare_log_shows_its_crash_and_gives_no_verdict(read, capsys):
    panic = "panic: freepages: failed to get all reachable pages (page 12: multiple references)"
    status = read(write("cp-b", f"{make_line(NOW, 'info', 'starting an etcd server')}\n{panic}\n"))
    assert (status["verdict"], status["at"]) == ("CANNOT TELL", NOW)
    main(["diagnose", "--from", "cp-b"])
    assert "etcd on cp-b crashed" in capsys.readouterr().out


def test_installers_bundle_gives_each_hosts_log_once_beside_its_packed_copy(read):
    containers = (
        "bootstrap/containers/etcd",
        "control-plane/192.0.2.1/containers/etcd-member",
        "control-plane/192.0.2.1/containers/etcd-metrics",
    )
    files = {f"log-bundle/{name}-{'ab' * 32}.log": make_slow_read(NOW) for name in containers}
    for name, text in {**files, "bundle.zip": make_zip(files)}.items():
        write(name, text)
    summary = read(".", command="logs --summary")
    assert (summary["members"], summary["lines"]) == (["192.0.2.1", "bootstrap"], 2)


def test_objects_of_all_files_share_one_limit(monkeypatch, read, read_refusal):
    monkeypatch.setattr(saved_api, "MAX_OBJECTS_BYTES", 150_000)
    for path in map(Path, ("copies/a.json", "copies/again/a.json", "b.json")):
        write(path, json.dumps(make_object("Node", path.stem, {"images": ["x" * 100_000]})))
    assert read("copies")["saved"]["problems"] == []
    assert "objects need more than" in read_refusal(".")


def test_review_of_long_warnings_is_cut_by_their_size(monkeypatch, read):
    monkeypatch.setattr(log_review, "MAX_REVIEWED_BYTES", 35_000)
    log = write("cp-a.log", f"{make_line(NOW, 'warn', 'x' * 10_000)}\n" * 5)
    assert read(log)["saved"]["problems"] == ["Only the last 3 warnings in the log of cp-a were judged."]


def test_diagnose_json_names_what_was_left_out(read):
    write("operator.json", json.dumps(make_sick_operator()))
    write("screen.png", b"\x89PNG")
    (left_out,) = read(".", command="diagnose")["saved"]["left_out"]
    assert left_out.startswith("screen.png is a picture")


def test_text_is_limited_by_its_size_in_memory(monkeypatch):
    monkeypatch.setattr("etcdtui.openshift.must_gather.documents.MAX_TEXT_BYTES", 2000)
    text = f"kind: {'x' * 1000}"
    assert parse_documents(text.encode())
    with pytest.raises(UnexpectedOutput, match="of memory"):
        parse_documents(f"{text}\N{FIRE}".encode())
