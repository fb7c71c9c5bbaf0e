"""Logs of failed members, from the probe's script or the API through the parser to the diagnosis."""

import json
import os
import re
import subprocess
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

import pytest

from etcdtui.etcd.log_signatures import find_signatures
from etcdtui.etcd.logs.line_formats import split_line
from etcdtui.etcd.logs.parser import LogParser
from etcdtui.guidance.next_step import NextStepKind
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.probes.probe import (
    ConnectionAttempt,
    CrashPhase,
    CrashSite,
    DataDirectoryInfo,
    HealthResponse,
    HostInspection,
    MemberProbeResult,
    Port,
)
from etcdtui.model.diagnosis.causes import Cause, Confidence, RecommendedAction
from etcdtui.model.diagnosis.member_rules import diagnose_member
from etcdtui.model.logs.entries import LogLevel
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.openshift.host.probe_output import parse_member_probe
from etcdtui.openshift.host.probe_scripts import build_member_script
from etcdtui.openshift.paths import Layout
from etcdtui.openshift.pod_containers import parse_pod_containers
from tests.support.clusters.host_evidence import SOUND_HOST_EVIDENCE
from tests.support.clusters.views import (
    NODE_NAMES,
    NOW,
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_leaderless_endpoint,
    make_view_with_endpoints,
)
from tests.support.containers import format_stub
from tests.support.tiers import parametrize_by_tier
from tests.support.waiting import WAIT_TIMEOUT

CASES = {
    case["id"]: case
    for path in sorted((Path(__file__).parents[3] / "data/crash-logs").glob("*.json"))
    for case in json.loads(path.read_text())
}
NODE3_DOWN = make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_down_endpoint(3))
TWO_DOWN = make_view_with_endpoints(make_leaderless_endpoint(1), make_down_endpoint(2), make_down_endpoint(3))
DATA = DataDirectoryInfo("/var/lib/etcd", True, 92 << 20, 5)


def make_line(level, message, age=0):
    return json.dumps({"level": level, "ts": format_time(NOW - age), "msg": message})


def format_time(at):
    return datetime.fromtimestamp(at, UTC).isoformat()


def find_end_time(case):
    return max((split_line(line, NOW).at or 0 for line in case["log"]), default=0) or NOW


def list_runs(case):
    """Return the status and the log of the latest run, and of the one before."""
    runs = []
    restarts = 1 if case.get("responds") else 4
    for run, age in ((case, 0), (case.get("previous", case), 360)):
        end = find_end_time(case) - age
        status = {"startedAt": format_time(end - 15), "state": "CONTAINER_RUNNING", "attempt": restarts}
        if run["exit_code"] is not None:
            status |= {
                "state": "CONTAINER_EXITED",
                "exitCode": run["exit_code"],
                "finishedAt": format_time(end),
            }
        runs.append((status, "\n".join(run["log"])))
    return runs


def read_over_ssh(case, directory, log_status=0):
    for container, (status, log) in zip(("aaaaaa", "bbbbbb"), list_runs(case), strict=True):
        (directory / f"{container}.json").write_text(json.dumps(status, indent=4))
        (directory / f"{container}.log").write_text(log)
    crictl = (
        "case $1 in ps) echo aaaaaa; echo bbbbbb;; inspect) cat $2.json;; "
        f"logs) tail -n $3 $4.log >&2; exit {log_status};; esac"
    )
    stubs = {
        "crictl": crictl,
        "date": f"echo {find_end_time(case)}",
        "systemctl": "false",
        "chronyc": "false",
    }
    for name, script in stubs.items():
        (directory / name).write_text(format_stub(name, script))
        (directory / name).chmod(0o755)
    layout = Layout(root=str(directory), sudo=())
    environment = {"PATH": f"{directory}:{os.environ['PATH']}"}
    output = subprocess.check_output(
        build_member_script(layout, 30), cwd=directory, env=environment, timeout=WAIT_TIMEOUT
    )
    return parse_member_probe(output, "m", layout).containers


def read_through_api(case):
    (latest, log), (previous, previous_log) = list_runs(case)
    state = {"running" if case["exit_code"] is None else "terminated": latest}
    status = {
        "name": "etcd",
        "restartCount": latest["attempt"],
        "state": state,
        "lastState": {"terminated": previous},
    }
    pod = {"status": {"containerStatuses": [status]}}
    return parse_pod_containers(pod, (log, previous_log), find_end_time(case))


def make_probe(case, containers, number=3, data=DATA):
    name, address = f"masternode{number}", f"192.168.50.{9 + number}"
    attempt = ConnectionAttempt("", Port.CLIENT, f"{address}:2379", True, health=HealthResponse(200))
    if not case.get("responds"):
        attempt = replace(
            attempt, connected=False, health=None, problem=SourceFailure(Fault.REFUSED, "refused")
        )
    return MemberProbeResult(
        find_end_time(case),
        tuple(replace(attempt, host=host) for host in NODE_NAMES),
        HostInspection(name, name, 0.0, True, "/m", True, containers, "active", data),
        duration=1.0,
        host_evidence=replace(SOUND_HOST_EVIDENCE, addresses=(address,)),
    )


def diagnose(case, containers):
    view = make_healthy_view() if case.get("responds") else NODE3_DOWN
    return diagnose_member(view, 0xA3, make_probe(case, containers))


def is_restore_advised(case, containers, data=DATA):
    """Return whether a restore is the next step if two members fail in this way."""
    probes = {0xA0 + number: make_probe(case, containers, number, data) for number in (2, 3)}
    view = replace(TWO_DOWN, probes=probes)
    return assess_cluster(view).next_steps[0].kind is NextStepKind.RESTORE


@parametrize_by_tier("name", list(CASES), quick=[0, list(CASES).index("fault-in-watch")])
def test_failure_is_named_and_only_damage_leads_to_a_replacement_or_restore(tmp_path, name):
    case = CASES[name]
    is_damaged = case["action"] == "replace"
    for containers in (read_over_ssh(case, tmp_path), read_through_api(case)):
        report = diagnose(case, containers)
        assert report.cause == case["cause"] and re.search(case.get("names", ""), report.summary)
        assert (report.advice is RecommendedAction.REPLACE) == is_damaged
        # Only a bug that keeps this one member down has a replacement as its last resort.
        is_kept_down = report.cause is Cause.ETCD_BUG and "keeps crashing" in report.summary
        assert report.may_need_replacement == (is_kept_down and not case.get("responds"))
        assert report.confidence is Confidence.CERTAIN or not is_damaged
        assert is_restore_advised(case, containers) == is_damaged


DAMAGE = make_line("fatal", "walpb: crc mismatch")
SIGNAL = make_line("info", "received signal; shutting down")
INDEX_PANIC = ["panic: runtime error: index out of range [3] with length 3", "goroutine 7 [running]:"]
LEASE_FRAME, OPEN_FRAME = "go.etcd.io/etcd/server/v3/lease.(*lessor).Renew(0x1)", "go.etcd.io/bbolt.Open(0x1)"
CONTEXTS = {
    "repaired, then killed": ([make_line("info", "repaired WAL: unexpected EOF")], 137, Cause.UNKNOWN),
    "warning, then a reboot": ([make_line("warn", "snap: crc mismatch")], 255, Cause.CRASH_LOOP),
    "warning, then another crash": (
        [make_line("warn", "snap: crc mismatch"), make_line("fatal", "bind: address already in use")],
        1,
        Cause.PORT_TAKEN,
    ),
    "error, then serving": (
        [make_line("error", "crc mismatch"), make_line("info", "ready to serve client requests")],
        1,
        Cause.CRASH_LOOP,
    ),
    "routine lock warning": ([make_line("warn", "fileutil: file already locked")], 1, Cause.CRASH_LOOP),
    "fatal lock error": ([make_line("fatal", "fileutil: file already locked")], 1, Cause.DATABASE_LOCKED),
    "removed": ([make_line("warn", "data-dir used by this member must be removed")], 0, Cause.REMOVED),
    "damage after a disk error": (
        [make_line("warn", "input/output error"), DAMAGE],
        1,
        Cause.FILESYSTEM_ERROR,
    ),
    "panic after a full disk": (
        [make_line("warn", "no space left on device"), *INDEX_PANIC, LEASE_FRAME],
        2,
        Cause.DISK_FULL,
    ),
    "panic without a stack": (INDEX_PANIC, 2, Cause.CRASH_LOOP),
    "panic while loading": ([*INDEX_PANIC, OPEN_FRAME], 2, Cause.DATA_DAMAGED),
    "panic in a later read": ([*INDEX_PANIC, "go.etcd.io/bbolt.(*Cursor).Seek(0x1)"], 2, Cause.CRASH_LOOP),
    "panic beside other goroutines": (
        [*INDEX_PANIC, LEASE_FRAME, *["goroutine 8 [select]:", OPEN_FRAME] * 99],
        2,
        Cause.ETCD_BUG,
    ),
    "zeros from a power cut": (["\0" * 99, DAMAGE], 1, Cause.DATA_DAMAGED),
}


@parametrize_by_tier("name", list(CONTEXTS), quick=[0])
def test_message_counts_only_in_its_context(tmp_path, name):
    log, exit_code, cause = CONTEXTS[name]
    case = {"log": log, "exit_code": exit_code}
    assert diagnose(case, read_over_ssh(case, tmp_path)).cause is cause
    assert diagnose(case, read_through_api(case)).cause is cause


def make_panic(message, *functions):
    frames = [f"go.etcd.io/{function}(0x1)" for function in functions]
    return [f"panic: {message}", "goroutine 7 [running]:", *frames]


def diagnose_log(log, **case):
    case = {"log": log, "exit_code": 2, **case}
    return diagnose(case, read_through_api(case))


NEW_SERVER, APPLY = "etcd/server/v3/etcdserver.NewServer", "etcd/server/v3/etcdserver.(*EtcdServer).applyAll"
RESTORE, COMMIT = "etcd/server/v3/mvcc.(*store).restore", "bbolt.(*Tx).Commit"
BACKEND, MAIN = "etcd/server/v3/mvcc/backend.newBackend", "etcd/server/v3/etcdmain.Main"
STARTED, READY = (make_line("info", text) for text in ("starting an etcd server", "serving client traffic"))
BAD_VALUE, NIL = "proto: illegal tag 0", "runtime error: invalid memory address or nil pointer dereference"
RANGE = "etcd/server/v3/mvcc.(*storeTxnRead).rangeKeys"
CURSOR, BAD_INDEX = "bbolt.(*Cursor).Seek", "runtime error: index out of range [3] with length 0"
SITES = {
    "bad value at the start": (make_panic(BAD_VALUE, RESTORE, NEW_SERVER), Cause.DATA_DAMAGED),
    "bad value in the leader's snapshot": (make_panic(BAD_VALUE, RESTORE, APPLY), Cause.ETCD_BUG),
    "bad value without any context": ([make_line("fatal", f"mvcc: {BAD_VALUE}")], Cause.CRASH_LOOP),
    "bad database at the start": ([STARTED, *make_panic("invalid database", BACKEND)], Cause.DATA_DAMAGED),
    "bad database after serving": ([READY, *make_panic("invalid database", BACKEND)], Cause.CRASH_LOOP),
    "an earlier run served": ([READY, STARTED, *make_panic(BAD_VALUE, RESTORE)], Cause.DATA_DAMAGED),
    "unknown error at the start": (make_panic("failed to open database: odd", BACKEND), Cause.CRASH_LOOP),
    "nil pointer in the files": (make_panic(NIL, RESTORE, NEW_SERVER), Cause.CRASH_LOOP),
    "nil pointer before the files": (make_panic(NIL, "etcd/server/v3/embed.StartEtcd"), Cause.ETCD_BUG),
    "bad index beside the files": (
        [*INDEX_PANIC, "go.etcd.io/etcd/membership.pick(0x1)", f"go.etcd.io/{NEW_SERVER}(0x1)"],
        Cause.CRASH_LOOP,
    ),
    "mapping refused": (
        make_panic("failed to open database: no such device", BACKEND),
        Cause.FILESYSTEM_ERROR,
    ),
    "file gone while running": (
        [READY, *make_panic("open /var/lib/etcd/member/snap: no such file or directory", APPLY)],
        Cause.CRASH_LOOP,
    ),
    "bad length in the log": (
        make_panic("runtime error: makeslice: len out of range", "etcd/wal.(*decoder).decode", NEW_SERVER),
        Cause.DATA_DAMAGED,
    ),
    "bad setting": (make_panic("--backend-bbolt-freelist-type is unknown", MAIN), Cause.MISCONFIGURED),
    "bad value in a read": (
        make_panic("failed to unmarshal mvccpb.KeyValue", RANGE, APPLY),
        Cause.CRASH_LOOP,
    ),
    "missing revision": (make_panic("range failed to find revision pair", RANGE, APPLY), Cause.CRASH_LOOP),
    "bare errno": (make_panic("failed to commit tx: connection timed out", COMMIT, APPLY), Cause.CRASH_LOOP),
    "setting of the backend": (
        [STARTED, make_line("fatal", "cannot unmarshal string into configYAML.quota-backend-bytes")],
        Cause.CRASH_LOOP,
    ),
    "setting of the freelist": (
        [STARTED, make_line("fatal", "unknown backend freelist a")],
        Cause.CRASH_LOOP,
    ),
    "raft gives up": ([STARTED, *make_panic("removed all voters", "raft/v3.(*node).run")], Cause.ETCD_BUG),
    "bad page in every run": ([READY, *make_panic("invalid page type: 9: 10", COMMIT)], Cause.DATA_DAMAGED),
    "page freed twice": ([READY, *make_panic("page 9 already freed", COMMIT)], Cause.CRASH_LOOP),
    "page freed twice at the start": (
        make_panic("page 9 already freed", COMMIT, NEW_SERVER),
        Cause.CRASH_LOOP,
    ),
    "closed transaction at the start": (
        make_panic("assertion failed: tx closed", CURSOR, RESTORE, NEW_SERVER),
        Cause.ETCD_BUG,
    ),
    "bad index in a cursor": (make_panic(BAD_INDEX, CURSOR, RESTORE, NEW_SERVER), Cause.CRASH_LOOP),
    "bad index in the check of the file": (
        make_panic(BAD_INDEX, CURSOR, "bbolt.(*Tx).checkBucket", BACKEND),
        Cause.DATA_DAMAGED,
    ),
    "check of the file did not start": (
        make_panic("freepages: failed to open read only tx", "bbolt.(*DB).freepages"),
        Cause.CRASH_LOOP,
    ),
}


@pytest.mark.parametrize("name", list(SITES))
def test_crash_is_judged_by_where_and_when_it_happened(name):
    log, cause = SITES[name]
    report = diagnose_log(log)
    assert (report.cause, report.advice is RecommendedAction.REPLACE) == (cause, cause is Cause.DATA_DAMAGED)


def test_bug_ends_in_a_replacement_only_if_it_recurs():
    log = make_panic(NIL, APPLY)
    report = diagnose_log(log)
    assert report.cause is Cause.ETCD_BUG and "last resort" in report.conditional_replacement
    assert not diagnose_log(log, previous={"log": [READY, SIGNAL], "exit_code": 0}).may_need_replacement


def test_failed_system_call_never_leads_to_a_replacement():
    report = diagnose_log(make_panic("listen tcp: lookup master-1: no such host", MAIN))
    assert report.cause is Cause.CRASH_LOOP and not report.may_need_replacement


def test_bad_page_in_a_running_member_is_not_damage_until_it_recurs():
    log, _ = SITES["bad page in every run"]
    report = diagnose_log(log, previous={"log": [READY, SIGNAL], "exit_code": 0})
    assert report.cause is Cause.CRASH_LOOP and "may be damaged" in report.summary


def test_panic_in_bbolt_without_a_sign_of_damage_leads_to_a_check_of_the_file():
    report = diagnose_log(SITES["page freed twice"][0])
    assert "corrupt" not in report.summary and "etcdtui verify" in report.step


def test_log_summary_calls_only_damaged_data_corrupt():
    causes = [
        case["cause"]
        for case in CASES.values()
        for entry in LogParser("m", NOW).parse(case["log"])
        if entry.kind.level is LogLevel.FATAL
        and entry.kind.category
        and "corrupt" in entry.kind.category.meaning
    ]
    assert set(causes) == {Cause.DATA_DAMAGED}


def test_run_that_lasted_for_hours_was_not_opening_its_files():
    log = make_panic("invalid database", BACKEND)
    (crash,) = find_signatures(log, running=False, exit_code=2, run_seconds=7200.0)
    assert (crash.name, crash.site.phase) == ("crash", CrashPhase.SERVING)


def test_zap_stack_is_read_from_a_line_that_was_cut_off():
    stack = f"go.etcd.io/{RESTORE}\n\tkvstore.go:1\ngo.etcd.io/{APPLY}\n\tserver.go:1"
    line = json.dumps({"level": "fatal", "msg": BAD_VALUE, "stacktrace": stack})[:-5]
    (crash,) = find_signatures([line], running=False, exit_code=1)
    assert crash.site == CrashSite(CrashPhase.APPLYING, "mvcc.(*store).restore")


@pytest.mark.parametrize(("other_place", "is_shared"), [(APPLY, True), (COMMIT, False)])
def test_bug_is_certain_if_another_member_died_at_the_same_place(other_place, is_shared):
    cases = {2: make_panic(NIL, other_place), 3: make_panic(NIL, APPLY)}
    cases = {number: {"log": log, "exit_code": 2} for number, log in cases.items()}
    probes = {0xA0 + n: make_probe(case, read_through_api(case), n) for n, case in cases.items()}
    report = diagnose_member(replace(TWO_DOWN, probes=probes), 0xA3, probes[0xA3])
    assert report.cause is Cause.ETCD_BUG and (report.confidence is Confidence.CERTAIN) == is_shared
    assert ("Same crash on: masternode2" in map(str, report.reasons)) == is_shared
    assert not report.may_need_replacement


@pytest.mark.parametrize(
    ("line", "exit_code", "cause", "confidence"),
    [
        ("Waiting for ports", None, Cause.DATA_DAMAGED, Confidence.CERTAIN),
        (make_line("info", "opened backend db"), None, Cause.DATA_DAMAGED, Confidence.LIKELY),
        (make_line("fatal", "bind: address already in use"), 1, Cause.PORT_TAKEN, Confidence.CERTAIN),
        (make_line("fatal", "something new"), 1, Cause.CRASH_LOOP, Confidence.UNSURE),
    ],
)
def test_damage_is_certain_only_until_etcd_runs_again(line, exit_code, cause, confidence):
    case = {"log": [line], "exit_code": exit_code, "previous": {"log": [DAMAGE], "exit_code": 1}}
    report = diagnose(case, read_through_api(case))
    assert (report.cause, report.confidence) == (cause, confidence)


def test_warning_from_long_before_the_exit_does_not_explain_it():
    log = [make_line("warn", "too many open files", age=600)]
    assert find_signatures(log, running=False, now=NOW, exit_code=137) == ()


def test_unknown_panic_is_quoted_with_its_error():
    case = {"log": [make_line("panic", "failed to open: odd error"), "panic: failed to open"], "exit_code": 2}
    assert "odd error" in diagnose(case, read_through_api(case)).reasons[0].value


@pytest.mark.tier("ci")
def test_error_of_crictl_is_not_taken_for_the_log(tmp_path):
    latest, _ = read_over_ssh(
        {"log": ["open 0.log: permission denied"], "exit_code": 1}, tmp_path, log_status=1
    )
    assert (latest.signatures, latest.last_lines) == ((), ())


@pytest.mark.tier("ci")
def test_stop_signal_is_kept_with_its_time_during_a_long_shutdown(tmp_path):
    log = [SIGNAL, *[make_line("info", "stopped remote peer", age=-45)] * 200]
    latest, _ = read_over_ssh({"log": log, "exit_code": None}, tmp_path)
    assert latest.find_signature("ended").at == NOW


@pytest.mark.parametrize("exit_code", [1, None], ids=["exited", "trying again"])
def test_empty_data_directory_is_recognised_without_quorum(exit_code):
    failed = {"log": ["failed to create etcd client: context deadline exceeded"], "exit_code": 1}
    case = {**failed, "exit_code": exit_code, "previous": failed}
    containers, empty = read_through_api(case), DataDirectoryInfo(DATA.path)
    probe = make_probe(case, containers, data=empty)
    assert diagnose_member(TWO_DOWN, 0xA3, probe).cause is Cause.DATA_WIPED
    assert is_restore_advised(case, containers, empty)
    assert (
        diagnose_member(TWO_DOWN, 0xA3, replace(probe, host_evidence=None)).advice is RecommendedAction.REPAIR
    )
