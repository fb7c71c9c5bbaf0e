"""The page of a member: the diagnosis first, then the probe results as they arrive, then the details."""

import threading
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace

import pytest

from etcdtui.errors import EtcdTuiError
from etcdtui.etcd.log_signatures import find_signatures
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.sources.evidence_rows import make_latency_row
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.ui.members.diagnosis_text import render_conclusion
from etcdtui.ui.members.screen import STALE_DIAGNOSIS_SECONDS
from etcdtui.ui.rendering.styled_text import to_plain_text
from tests.support.logs.sample_lines import make_line
from tests.support.ui.driver import AppDriver, Size, drive_app, in_tier
from tests.support.ui.fake_probes import (
    CRASHED,
    HEALTHY_PROBE,
    HOSTS,
    PARTIAL_PROBE,
    RUNNING,
    WIPED_PROBE,
    make_inspection,
)
from tests.support.ui.fakes import (
    NOW,
    FakeCluster,
    FakeProcedures,
    make_healthy_view,
    make_member_down_view,
    make_no_quorum_view,
    make_reported_member_down_view,
)
from tests.support.ui.frames import assert_frame


@asynccontextmanager
async def diagnose_wiped_member(size: Size = (80, 24)) -> AsyncIterator[AppDriver]:
    async with drive_app(
        cluster=FakeCluster(make_reported_member_down_view(), probe=WIPED_PROBE), size=size
    ) as driver:
        await driver.press("1", "G", "enter")
        await driver.wait_for_text("data was deleted")
        yield driver


@pytest.mark.parametrize("size", [(80, 24), in_tier("ci", (100, 60)), in_tier("ci", (160, 50))])
async def test_crash_loop_diagnosis_matches_its_frame(size: Size) -> None:
    async with diagnose_wiped_member(size) as driver:
        assert_frame(driver.app, f"member-examined-{size[0]}x{size[1]}")
        assert "→ Replace the member" in driver.text and "(press X)" in driver.text


@pytest.mark.tier("ci")
async def test_healthy_member_diagnosis_matches_its_frame() -> None:
    async with drive_app(cluster=FakeCluster(make_healthy_view(), probe=HEALTHY_PROBE)) as driver:
        await driver.press("1", "G", "enter")
        await driver.wait_for_text("masternode3 is healthy")
        assert_frame(driver.app, "member-examined-well-80x24")


async def test_diagnosis_is_confirmed_only_after_the_last_probe_result() -> None:
    hang = threading.Event()
    cluster = FakeCluster(make_member_down_view(), probe=WIPED_PROBE, partial_probe=PARTIAL_PROBE, hang=hang)
    async with drive_app(cluster=cluster) as driver:
        await driver.press("1", "G", "enter")
        await driver.wait_for_text("waiting for the host inspection and")
        assert "confirmed" not in driver.text and "checking…" in driver.text and "checking for" in driver.text
        await driver.press("r")
        assert cluster.calls.count("probe a3") == 1, "one at a time"
        hang.set()
        await driver.wait_for_text("confirmed")
        assert "waiting for" not in driver.text and "checked 0 s ago" in driver.text


@pytest.mark.tier("ci")
async def test_refresh_keeps_the_old_diagnosis_until_the_new_probe_finishes_or_is_slow() -> None:
    async with diagnose_wiped_member() as driver:
        cluster = driver.cluster
        hang = cluster.hang = threading.Event()
        cluster.partial_probe = PARTIAL_PROBE
        await driver.press("r")
        await driver.wait_until(lambda: cluster.calls.count("probe a3") == 2)
        assert "data was deleted" in driver.text and "waiting for" not in driver.text
        cluster.probe = HEALTHY_PROBE
        hang.set()
        await driver.wait_until(lambda: "data was deleted" not in driver.text)
        hang.clear()
        await driver.press("r")
        driver.time[0] += STALE_DIAGNOSIS_SECONDS
        await driver.wait_for_text("waiting for")
        hang.set()


@pytest.mark.tier("ci")
async def test_member_is_probed_again_after_returning_from_another_screen() -> None:
    """A repair on that screen may have fixed the cause."""
    async with diagnose_wiped_member() as driver:
        cluster = driver.cluster
        await driver.press("question_mark")
        await driver.wait_until(lambda: driver.screen_name != "MemberScreen")
        driver.time[0] += STALE_DIAGNOSIS_SECONDS
        hang = cluster.hang = threading.Event()
        await driver.press("escape")
        await driver.wait_until(lambda: cluster.calls.count("probe a3") == 2)
        assert "data was deleted" not in driver.text, "the old verdict may be wrong by then"
        hang.set()
        await driver.wait_for_text("data was deleted")


@pytest.mark.tier("ci")
async def test_page_probes_a_recovered_member_again_at_once_and_closes_when_it_is_removed() -> None:
    """Otherwise the old probe results would contradict the new verdict for a while."""
    async with diagnose_wiped_member() as driver:
        cluster = driver.cluster
        cluster.probe = HEALTHY_PROBE
        await driver.show_view(make_healthy_view())
        await driver.wait_until(lambda: cluster.calls.count("probe a3") == 2 and "/health ok" in driver.text)
        assert "masternode3 is healthy" in driver.text and "ports closed" not in driver.text
        await driver.press("question_mark")
        await driver.show_view(make_healthy_view(HOSTS[:2]))
        await driver.press("escape")
        await driver.wait_for_screen("DashboardScreen")


async def test_escape_sequences_in_container_logs_are_shown_as_plain_text() -> None:
    evil = "[bold red]panic: crc mismatch\x1b[2J\x1b]0;owned\x07 [/]"
    lines = (evil,)
    container = replace(CRASHED, last_lines=lines, signatures=find_signatures(lines, running=False))
    async with drive_app(
        cluster=FakeCluster(
            make_member_down_view(), probe=replace(WIPED_PROBE, own_host=make_inspection(container))
        ),
        size=(100, 60),
    ) as driver:
        await driver.press("1", "G", "enter")
        await driver.wait_for_text("database corrupt")
        assert "[bold red]panic: crc mismatch\\x1b[2J" in driver.text and "\x1b" not in driver.text


@pytest.mark.tier("ci")
async def test_y_copies_the_diagnosis_and_escape_closes_the_page_even_during_a_probe() -> None:
    hang = threading.Event()
    async with diagnose_wiped_member() as driver:
        await driver.press("y")
        assert "its data was deleted" in driver.app.clipboard and "Container" in driver.app.clipboard
        driver.cluster.hang = hang
        await driver.press("r", "escape")
        assert driver.screen_name == "DashboardScreen"
        hang.set()
        await driver.settle()
        assert driver.screen_name == "DashboardScreen"


@pytest.mark.tier("ci")
async def test_l_opens_the_log_on_the_cited_line_and_d_shows_the_details() -> None:
    cluster = FakeCluster(make_reported_member_down_view(), probe=WIPED_PROBE)
    cited = CRASHED.signatures[0]
    later_lines = [make_line(NOW - 99 + number, "info", f"step {'x' * number}") for number in range(60)]
    cluster.log_reader.lines["masternode3"] = [make_line(NOW - 100, "panic", cited.line), *later_lines]
    async with drive_app(cluster=cluster) as driver:
        await driver.press("enter")
        await driver.wait_for_text("→ Replace the member")
        await driver.press("l")
        await driver.wait_for_text("▸ The diagnosis relies on this line.")
        await driver.wait_for_text("○ paused")
        assert "tocommit(10) is out of range" in driver.text
        await driver.press("l")
        assert "→ Replace the member" in driver.text, "the same key leads back to the diagnosis"
        await driver.press("d")
        assert "Member ID" in driver.text and "Peer URLs" in driver.text


@pytest.mark.tier("ci")
async def test_restore_is_offered_instead_of_replacement_without_quorum() -> None:
    procedures = FakeProcedures(survey_result=EtcdTuiError("No host answers."))
    cluster = FakeCluster(make_no_quorum_view(), probe=WIPED_PROBE)
    async with drive_app(cluster=cluster, procedures=procedures) as driver:
        await driver.press("1", "G", "enter")
        await driver.wait_for_text("Press Enter on masternode2")
        assert "(press X)" not in driver.text
        await driver.wait_for_text("R Restore…  F Repair…")
        await driver.press("R")
        await driver.wait_until(lambda: "load restore options" in procedures.requests)


@pytest.mark.tier("ci")
async def test_command_on_a_member_page_targets_that_member_unless_it_names_another() -> None:
    async with drive_app(cluster=FakeCluster(make_member_down_view(), probe=WIPED_PROBE)) as driver:
        await driver.press("g", "colon", *"diagnose masternode3", "enter")
        assert driver.text.startswith(" masternode3")
        await driver.run_command("fix")
        await driver.wait_until(lambda: driver.procedures.requests)
        assert driver.procedures.requests == [RepairRequest(0xA3)]
        await driver.press("escape", "colon", *"details", "enter")
        assert driver.text.startswith(" masternode3") and "Peer URLs" in driver.text
        await driver.run_command("details masternode1")
        assert driver.text.startswith(" masternode1")


@pytest.mark.tier("ci")
async def test_y_copies_only_the_suggested_command() -> None:
    frozen = make_inspection(replace(RUNNING, process_state="T"))
    async with drive_app(
        cluster=FakeCluster(make_member_down_view(), probe=replace(WIPED_PROBE, own_host=frozen))
    ) as driver:
        await driver.press("enter")
        await driver.wait_for_text("$ sudo crictl stop c0ffee   # on masternode3")
        await driver.press("y")
        assert driver.app.clipboard == "sudo crictl stop c0ffee"


@pytest.mark.parametrize("is_narrow", [False, True])
def test_conclusion_shows_the_deciding_measurement_and_those_furthest_above_their_limits(
    is_narrow: bool,
) -> None:
    measurements = [
        ("Deciding", 0.02, 0.01),
        *[("Mild", 2.0, 1.0)] * 3,
        ("Within", 4.0, 5.0),
        ("Bad", 0.5, 0.05),
        ("Worst", 0.3, 0.01),
    ]
    diagnosis = replace(
        assess_cluster(make_reported_member_down_view()).diagnose(0xA3, WIPED_PROBE),
        reasons=tuple(make_latency_row(*measurement) for measurement in measurements),
    )
    lines = [
        to_plain_text(row.line) for row in render_conclusion(diagnosis, None, False, is_narrow=is_narrow)
    ]
    expected = ["Deciding", "Mild", "Worst", "Bad", "Mild"] if is_narrow else ["Deciding", "Bad", "Worst"]
    assert [line.split()[0] for line in lines if " limit " in line] == expected
