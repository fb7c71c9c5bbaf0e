"""The page of a member: the diagnosis first, then the probe results as they arrive, then the details."""

from __future__ import annotations

import threading
from dataclasses import replace

from etcdtui.errors import EtcdTuiError
from etcdtui.etcd.log_signatures import find_signatures
from etcdtui.model.cluster.platform import DiskSpace
from etcdtui.model.cluster.probe import (
    ConnectionAttempt,
    ContainerInfo,
    DataDirectoryInfo,
    HealthResponse,
    HostInspection,
    MemberProbeResult,
    Port,
    ServerCertificate,
)
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.ui.members.screen import STALE_DIAGNOSIS_SECONDS
from tests.ui.driving import driven
from tests.ui.fakes import NOW, FakeCluster, FakeProcedures, healthy, no_quorum, one_down
from tests.ui.frames import assert_frame

GIB = 1024**3
HOSTS = ("masternode1", "masternode2", "masternode3")
REFUSED = Problem(Fault.REFUSED, "nothing listens there (Connection refused)")
PANIC = (
    '{"level":"info","ts":"2026-11-23T06:59:40.000Z","msg":"starting an etcd server"}',
    "panic: tocommit(10) is out of range [lastIndex(0)]. Was the raft log corrupted, truncated, or lost?",
)


def tries(hosts: tuple[str, ...] = HOSTS, problem: Problem | None = REFUSED) -> tuple[ConnectionAttempt, ...]:
    shown = ServerCertificate(
        "CN = it", "CN = openshift-etcd_etcd-signer", NOW - 9e6, NOW + 9e7, ("masternode3", "10.0.0.3")
    )
    made = []
    for host in hosts:
        for port, number in ((Port.CLIENT, 2379), (Port.PEER, 2380)):
            tried = ConnectionAttempt(host, port, f"10.0.0.3:{number}", problem=problem)
            if problem is None:
                tried = replace(tried, connected=True, certificate=shown, verify_code=0, verify_message="ok")
                if port is Port.CLIENT:
                    tried = replace(
                        tried,
                        health=HealthResponse(200, '{"health":"true"}'),
                        readyz=HealthResponse(200, "ok"),
                    )
            made.append(tried)
    return tuple(made)


def own(container: ContainerInfo) -> HostInspection:
    return HostInspection(
        "masternode3",
        "masternode3",
        0.02,
        True,
        "/etc/kubernetes/manifests/etcd-pod.yaml",
        True,
        (container,),
        "active",
        DataDirectoryInfo("/var/lib/etcd", True, 92 << 20, 5),
        DiskSpace("/var/lib/etcd", 120 * GIB, 80 * GIB, 60_000_000),
    )


RUNNING = ContainerInfo("c0ffee", "running", 0, None, NOW - 86400, process_state="S")
CRASHED = ContainerInfo(
    "c0ffee", "exited", 7, 2, NOW - 20, last_lines=PANIC[1:], signatures=find_signatures(PANIC, running=False)
)
WELL = MemberProbeResult(started_at=NOW, attempts=tries(problem=None), own_host=own(RUNNING), duration=0.4)
WIPED = MemberProbeResult(started_at=NOW, attempts=tries(), own_host=own(CRASHED), duration=0.4)
HALF = replace(
    WIPED, attempts=tries(HOSTS[:1]), own_host=None, duration=None, pending=("masternode2", "its own host")
)


async def test_a_crash_loop_at_80x24() -> None:
    async with driven(cluster=FakeCluster(one_down(), probe=WIPED)) as it:
        await it.press("1", "G", "enter")
        await it.until(lambda: "data was deleted" in it.text)
        assert it.screen_name == "MemberScreen"
        assert_frame(it.app, "member-examined-80x24")
        assert "→ Replace the member" in it.text and "(press X)" in it.text


async def test_a_crash_loop_with_all_its_evidence() -> None:
    async with driven(cluster=FakeCluster(one_down(), probe=WIPED), size=(100, 60)) as it:
        await it.press("1", "G", "enter")
        await it.until(lambda: "data was deleted" in it.text)
        assert_frame(it.app, "member-examined-100x60")
        assert "tocommit(10) is out of range" in it.text


async def test_a_member_that_is_well() -> None:
    async with driven(cluster=FakeCluster(healthy(), probe=WELL)) as it:
        await it.press("1", "G", "enter")
        await it.until(lambda: "masternode3 is healthy" in it.text)
        assert_frame(it.app, "member-examined-well-80x24")


async def test_layers_come_in_one_by_one_and_nothing_is_certain_before_the_last() -> None:
    hang = threading.Event()
    cluster = FakeCluster(one_down(), probe=WIPED, heard=HALF, hang=hang)
    async with driven(cluster=cluster) as it:
        await it.press("1", "G", "enter")
        await it.until(lambda: "waiting for masternode2 and its own host" in it.text)
        assert "confirmed" not in it.text and "checking…" in it.text and "checking for" in it.text
        await it.press("r")
        assert cluster.calls.count("probe a3") == 1, "one at a time"
        hang.set()
        await it.until(lambda: "confirmed" in it.text)
        assert "waiting for" not in it.text and "checked 0 s ago" in it.text


async def test_again_and_the_old_answer_stays_until_the_new_one_is_whole() -> None:
    cluster = FakeCluster(one_down(), probe=WIPED)
    async with driven(cluster=cluster) as it:
        await it.press("1", "G", "enter")
        await it.until(lambda: "data was deleted" in it.text)
        hang = cluster.hang = threading.Event()
        cluster.heard = HALF
        await it.press("r")
        await it.until(lambda: cluster.calls.count("probe a3") == 2)
        assert "data was deleted" in it.text and "waiting for" not in it.text
        cluster.probe = WELL
        hang.set()
        await it.until(lambda: "data was deleted" not in it.text)


async def test_a_repetition_that_takes_long_shows_what_came() -> None:
    cluster = FakeCluster(one_down(), probe=WIPED)
    async with driven(cluster=cluster) as it:
        await it.press("1", "G", "enter")
        await it.until(lambda: "data was deleted" in it.text)
        hang = cluster.hang = threading.Event()
        cluster.heard = HALF
        await it.press("r")
        await it.until(lambda: cluster.calls.count("probe a3") == 2)
        it.time[0] += STALE_DIAGNOSIS_SECONDS
        await it.until(lambda: "waiting for" in it.text)
        hang.set()


async def test_after_another_screen_the_member_is_examined_again() -> None:
    """A repair on that screen may have fixed the cause."""
    cluster = FakeCluster(one_down(), probe=WIPED)
    async with driven(cluster=cluster) as it:
        await it.press("1", "G", "enter")
        await it.until(lambda: "data was deleted" in it.text)
        await it.press("question_mark")
        await it.until(lambda: it.screen_name != "MemberScreen")
        it.time[0] += STALE_DIAGNOSIS_SECONDS
        hang = cluster.hang = threading.Event()
        await it.press("escape")
        await it.until(lambda: cluster.calls.count("probe a3") == 2)
        assert "data was deleted" not in it.text, "the old verdict may be wrong by then"
        hang.set()
        await it.until(lambda: "data was deleted" in it.text)


async def test_a_member_that_returns_is_examined_again_at_once() -> None:
    """Otherwise the old probe results would contradict the new verdict for a while."""
    cluster = FakeCluster(one_down(), probe=WIPED)
    async with driven(cluster=cluster) as it:
        await it.press("1", "G", "enter")
        await it.until(lambda: "data was deleted" in it.text)
        cluster.probe = WELL
        await it.look(healthy())
        await it.until(lambda: cluster.calls.count("probe a3") == 2 and "/health ok" in it.text)
        assert "masternode3 is healthy" in it.text and "ports closed" not in it.text


async def test_the_screen_of_a_member_that_was_replaced_closes_itself() -> None:
    async with driven(cluster=FakeCluster(one_down(), probe=WIPED)) as it:
        await it.press("1", "G", "enter")
        await it.until(lambda: "data was deleted" in it.text)
        await it.press("question_mark")
        await it.look(healthy(HOSTS[:2]))
        await it.press("escape")
        await it.until(lambda: it.screen_name == "DashboardScreen")


async def test_what_machines_print_is_text() -> None:
    evil = "[bold red]panic: crc mismatch\x1b[2J\x1b]0;owned\x07 [/]"
    lines = (evil,)
    container = replace(CRASHED, last_lines=lines, signatures=find_signatures(lines, running=False))
    async with driven(
        cluster=FakeCluster(one_down(), probe=replace(WIPED, own_host=own(container))), size=(100, 60)
    ) as it:
        await it.press("1", "G", "enter")
        await it.until(lambda: "database corrupt" in it.text)
        assert "[bold red]panic: crc mismatch\\x1b[2J" in it.text and "\x1b" not in it.text


async def test_all_of_it_is_copied_and_esc_leaves_while_it_is_examined() -> None:
    hang = threading.Event()
    async with driven(cluster=FakeCluster(one_down(), probe=WIPED)) as it:
        await it.press("1", "G", "enter")
        await it.until(lambda: "data was deleted" in it.text)
        await it.press("y")
        assert "its data was deleted" in it.app.clipboard and "Container" in it.app.clipboard
        it.cluster.hang = hang
        await it.press("r", "escape")
        assert it.screen_name == "DashboardScreen"
        hang.set()
        await it.settle()
        assert it.screen_name == "DashboardScreen"


async def test_the_log_and_the_details_on_their_keys() -> None:
    async with driven(cluster=FakeCluster(one_down(), probe=WIPED)) as it:
        await it.press("l")
        await it.until(lambda: "tocommit(10) is out of range" in it.text)
        assert it.screen_name == "MemberScreen" and "→" not in it.text
        await it.press("l")
        assert "→ Replace the member" in it.text, "the same key leads back to the diagnosis"
        await it.press("d")
        assert "Member ID" in it.text and "Peer URLs" in it.text


async def test_without_a_quorum_no_key_is_named_that_would_refuse() -> None:
    procedures = FakeProcedures(found=EtcdTuiError("No host answers."))
    cluster = FakeCluster(no_quorum(), probe=WIPED)
    async with driven(cluster=cluster, procedures=procedures) as it:
        await it.press("1", "G", "enter")
        await it.until(lambda: "Press F on masternode2 to start etcd" in it.text)
        assert "(press X)" not in it.text
        await it.press("R")
        await it.until(lambda: "load restore options" in procedures.asked)


async def test_a_command_typed_on_the_page_of_a_member() -> None:
    async with driven(cluster=FakeCluster(one_down(), probe=WIPED)) as it:
        await it.press("g", "colon", *"diagnose masternode3", "enter")
        assert it.text.startswith(" masternode3")
        await it.press("colon", *"fix", "enter")
        await it.until(lambda: it.procedures.asked)
        assert it.procedures.asked == [RepairRequest(0xA3)]
        await it.press("escape", "colon", *"details", "enter")
        assert it.text.startswith(" masternode3") and "Peer URLs" in it.text
        await it.press("colon", *"details masternode1", "enter")
        assert it.text.startswith(" masternode1")


async def test_a_command_that_helps_is_copied_alone() -> None:
    frozen = own(replace(RUNNING, process_state="T"))
    async with driven(cluster=FakeCluster(one_down(), probe=replace(WIPED, own_host=frozen))) as it:
        await it.press("enter")
        await it.until(lambda: "$ sudo crictl stop c0ffee    on masternode3" in it.text)
        await it.press("y")
        assert it.app.clipboard == "sudo crictl stop c0ffee"
