"""The detail pane and the footer follow the cursor, and every pane responds to the mouse."""

import re
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest
from textual import events
from textual.widget import Widget

from etcdtui.model.backups.host_files import ListedFile
from etcdtui.model.backups.listing import build_backup_copies
from etcdtui.model.backups.locations import LOCAL_MACHINE, LocationView
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.platform import OperatorFacts, OperatorMemberReport
from etcdtui.model.cluster.probes.probe import MemberProbeResult
from etcdtui.model.cluster.storage.backup_inventory import find_unavailable_locations
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.reports.history.entry import Outcome
from etcdtui.procedures.reports.timeline import FindingEvent
from etcdtui.ui.backups.backup_text import render_summary
from etcdtui.ui.dashboard.events import list_recent_events
from etcdtui.ui.dashboard.header import MAX_CONNECTING_SECONDS, is_connecting
from etcdtui.ui.dashboard.latency import render_latency_table
from etcdtui.ui.dashboard.layout import HOLD_SECONDS
from etcdtui.ui.graphs.plot import get_member_style
from etcdtui.ui.rendering.styled_text import to_plain_text
from etcdtui.ui.screen_state import ScreenState
from tests.support.clusters.api_facts import (
    change_facts,
)
from tests.support.tiers import parametrize_by_tier
from tests.support.ui import dashboard_views, fake_backups, fake_probes, fakes
from tests.support.ui.driver import AppDriver, Size, drive_app, in_tier
from tests.support.ui.frames import assert_frame

MEDIUM, LARGE = (120, 36), (200, 55)


def read_pane(driver: AppDriver, pane: Widget) -> str:
    """Return the visible words of a pane and its border, separated by single spaces."""
    x, y, width, height = pane.region
    lines = (line[x + 1 : x + width - 1] for line in driver.text.splitlines()[y : y + height])
    return " ".join(" ".join(lines).split())


async def turn_wheel(driver: AppDriver, pane: Widget) -> None:
    await driver.pilot._post_mouse_events([events.MouseScrollDown], pane, offset=(5, 2))
    await driver.settle()


@pytest.mark.parametrize("size", [(80, 24), in_tier("ci", MEDIUM), LARGE])
@pytest.mark.parametrize(
    ("name", "make_view"),
    [("incident", dashboard_views.make_wiped_member_view), ("crowded", dashboard_views.make_crowded_view)],
)
async def test_dashboard_matches_its_frame(
    name: str, make_view: Callable[[], ClusterView], size: Size
) -> None:
    async with drive_app(make_view(), size) as driver:
        assert_frame(driver.app, f"{name}-{size[0]}x{size[1]}")


@pytest.mark.tier("ci")
@pytest.mark.parametrize(
    "make_view", [dashboard_views.make_wiped_member_view, dashboard_views.make_crowded_view]
)
async def test_growing_the_terminal_removes_no_pane_or_column(make_view: Callable[[], ClusterView]) -> None:
    shown: set[str] = set()
    async with drive_app(make_view(), (60, 24)) as driver:
        dashboard = driver.app.dashboard
        for size in ((80, 24), (80, 36), (119, 36), MEDIUM, (150, 40), LARGE):
            await driver.resize(*size)
            before = shown
            shown = {str(pane.id) for pane in (*dashboard.panes.values(), dashboard.detail) if pane.display}
            shown |= {title for title in ("P50", "LOCAL", "FSYNC", "COMMIT") if title in driver.text}
            for table in (dashboard.members, dashboard.backups):
                shown |= set(table.column_titles) if table.display else set()
            assert before <= shown, size
    assert {"detail", "graphs", "ID", "ENDPOINT", "OF QUOTA", "TERM"} <= shown


async def test_detail_follows_the_cursor_without_probing(tmp_path: Path) -> None:
    backups = fake_backups.make_view_with_backups(tmp_path)
    view = replace(dashboard_views.make_wiped_member_view(), hosts=backups.hosts, locations=backups.locations)
    async with drive_app(view, LARGE) as driver:
        assert "local, nexus, masternode1" in driver.text, "copies that survive the cluster come first"
        for keys, expected in (
            ((), "✗ TCP ports closed"),
            (("k",), "● Healthy follower"),
            (("k",), "✓ Raft leader"),
            (("2",), "LOCAL answered by the member alone"),
            (("3",), "403 Forbidden"),
            (("j", "j", "j"), "Locations local ✓ verified nexus ✓ verified"),
            (("4",), "Related alert etcdMembersDown"),
        ):
            await driver.press(*keys)
            detail = read_pane(driver, driver.app.dashboard.detail)
            assert expected in detail and "masternode1 elected leader" in driver.text
        assert not [call for call in driver.cluster.calls if call.startswith("probe")]


@pytest.mark.tier("ci")
async def test_events_include_a_failure_that_came_and_went_behind_another_page() -> None:
    async with drive_app(size=LARGE) as driver:
        await driver.press("question_mark")
        await driver.show_view(replace(fakes.make_member_down_view(), now=fakes.NOW + 1))
        await driver.show_view(fakes.make_healthy_view(now=fakes.NOW + 9))
        await driver.press("escape")
        events = read_pane(driver, driver.app.dashboard.events_pane)
        assert "07:00:01 ✗ masternode3: etcd is not running (connection refused) (lasted 8 s)" in events


@pytest.mark.parametrize("pane", [in_tier("ci", "1"), "4"])
@parametrize_by_tier(
    ("make_view", "first_key", "expected_request"),
    [
        (dashboard_views.make_wiped_member_view, "X Replace", ReplaceRequest(0xA3, (0xA3,))),
        (dashboard_views.make_stopped_kubelet_view, "F Repair", RepairRequest(0xA3)),
    ],
    quick=[0],
)
async def test_footer_starts_with_the_key_that_the_finding_names(
    pane: str, make_view: Callable[[], ClusterView], first_key: str, expected_request: object
) -> None:
    async with drive_app(make_view()) as driver:
        await driver.press("g", "G" if pane == "1" else "4")
        assert driver.footer.startswith(f" {first_key} ") and "x Mark" in driver.footer
        assert f"Press {first_key[0]} on masternode3" in read_pane(driver, driver.app.dashboard.findings)
        await driver.press(first_key[0])
        await driver.wait_until(lambda: driver.procedures.requests)
        assert driver.procedures.requests == [expected_request]


@pytest.mark.tier("ci")
async def test_replace_key_leaves_no_mark_and_prefers_a_marked_member() -> None:
    async with drive_app(dashboard_views.make_wiped_member_view()) as driver:
        await driver.press("X")
        await driver.wait_for_screen("ProcedureScreen")
        await driver.press("escape")
        assert not driver.app.marks.is_marked(0xA3)
        await driver.press("x")
        assert "x Unmark" in driver.footer
        await driver.press("g")
        assert "X Replace masternode3" in driver.footer
        await driver.press("X")
        await driver.wait_until(lambda: len(driver.procedures.requests) == 2)
        assert driver.procedures.requests == [ReplaceRequest(0xA3, (0xA3,))] * 2


@pytest.mark.tier("ci")
async def test_read_only_footer_recommends_the_diagnosis() -> None:
    cluster = fakes.FakeCluster(dashboard_views.make_wiped_member_view(), read_only=True)
    async with drive_app(cluster=cluster, size=MEDIUM) as driver:
        assert driver.footer.startswith(" ⏎ Diagnose  l Logs") and "X Replace" not in driver.text
        await driver.press("4", "X")
        assert "read-only" in driver.text and not driver.procedures.requests


@pytest.mark.tier("ci")
async def test_clicks_sort_by_a_column_select_a_member_by_its_latency_and_open_a_hidden_pane() -> None:
    async with drive_app() as driver:
        for expected in ("ROLE↑", "ROLE↓", "ROLE "):
            await driver.click_text("ROLE")
            assert expected in driver.text
        await driver.pilot.click("#latency", offset=(4, 3))
        await driver.wait_for_text("▸ masternode2")
        await driver.click_text("3 Backups")
        assert driver.app.focused is driver.app.dashboard.backups
        await driver.click_text("5 Graphs")
        assert driver.app.focused is driver.app.dashboard.graphs


@pytest.mark.tier("ci")
async def test_click_on_a_key_below_the_detail_presses_it() -> None:
    async with drive_app(dashboard_views.make_wiped_member_view(), MEDIUM) as driver:
        await driver.click_text("X Replace")
        await driver.wait_until(lambda: driver.procedures.requests == [ReplaceRequest(0xA3, (0xA3,))])


@pytest.mark.tier("ci")
async def test_first_click_selects_a_row_of_another_pane_and_the_second_opens_it() -> None:
    async with drive_app(size=MEDIUM) as driver:
        await driver.click_text("11-23 02:00:00")
        assert "Backup 2026-11-23 02:00" in read_pane(driver, driver.app.dashboard.detail)
        await driver.click_text("11-23 02:00:00")
        assert driver.screen_name == "BackupScreen"


@pytest.mark.tier("ci")
async def test_lost_quorum_keeps_the_restore_key_in_a_narrow_footer_and_its_banner_can_be_clicked() -> None:
    async with drive_app(fakes.make_no_quorum_view(), (60, 24)) as driver:
        assert "R Restore…" in driver.text
        await driver.click_text("Quorum lost")
        assert driver.screen_name == "MemberScreen"


@pytest.mark.tier("ci")
async def test_wheel_moves_the_cursor_of_a_short_table_and_scrolls_a_long_one() -> None:
    async with drive_app(dashboard_views.make_crowded_view(), MEDIUM) as driver:
        members, backups = driver.app.dashboard.members, driver.app.dashboard.backups
        await turn_wheel(driver, members)
        assert members.cursor == 1 and "Healthy follower" in driver.text
        await turn_wheel(driver, backups)
        assert backups.scroll_offset.y > 0


@pytest.mark.tier("ci")
async def test_backup_cursor_stays_on_the_newest_until_it_is_moved() -> None:
    def make_view(count: int) -> ClusterView:
        view = fakes.make_healthy_view(now=fakes.NOW + 10 * count)
        return dashboard_views.with_regular_backups(view, count, step_seconds=10)

    async with drive_app(make_view(1), MEDIUM) as driver:
        await driver.show_view(make_view(2))
        assert "▸ 11-23 07:00:10" in driver.text
        await driver.press("3", "j")
        await driver.show_view(make_view(3))
        assert "▸ 11-23 07:00:00" in driver.text


async def test_backups_show_seconds_while_they_are_new_and_their_year_after_half_a_year() -> None:
    healthy = fakes.make_healthy_view()
    async with drive_app(dashboard_views.with_regular_backups(healthy, 1, step_seconds=6), MEDIUM) as driver:
        assert " 6 s " in read_pane(driver, driver.app.dashboard.backups) and "0 min" not in driver.text
        await driver.show_view(dashboard_views.with_regular_backups(healthy, 2, step_seconds=100 * fakes.DAY))
        assert " 08-15 07:00:00" in driver.text and " 2026-05-07 07:00" in driver.text


@pytest.mark.tier("ci")
async def test_good_news_is_left_out_unless_it_is_about_the_last_backup() -> None:
    codes = (FindingCode.HEALTHY, FindingCode.DISK_LATENCY, FindingCode.BACKUP_GOOD)
    findings = tuple(Finding(code, code, Severity.GOOD, f"About {code}.") for code in codes)
    async with drive_app(size=LARGE) as driver:
        driver.app.collect_findings = lambda assessment: findings
        await driver.show_view(fakes.make_healthy_view())
        assert driver.app.dashboard.findings.keys == [FindingCode.BACKUP_GOOD]
        findings = findings[:2]
        await driver.show_view(fakes.make_healthy_view())
        await driver.press("4")
        assert "Nothing needs your attention." in driver.text
        assert "3/3 members healthy" in read_pane(driver, driver.app.dashboard.detail)


@pytest.mark.parametrize(
    ("waited", "problem", "expected"),
    [
        (10.0, None, True),
        (MAX_CONNECTING_SECONDS, None, False),
        (10.0, SourceFailure(Fault.LOGIN, "Permission denied."), False),
    ],
)
def test_late_readings_mean_connecting_unless_a_source_has_failed(
    waited: float, problem: SourceFailure | None, expected: bool
) -> None:
    view = fakes.make_healthy_view()
    hosts = tuple(replace(host, link=replace(host.link, problem=problem)) for host in view.hosts)
    now = view.now + 5  # all readings of the members are outdated by then
    view = replace(view, now=now, started=now - waited, hosts=hosts, api=Reading(), api_configured=False)
    assert is_connecting(view, assess_cluster_health(view)) is expected


@pytest.mark.tier("ci")
async def test_long_names_keep_the_part_in_which_they_differ() -> None:
    async with drive_app() as driver:
        for pattern in (
            "master-{}-openshift-production",
            "prod-x7k2p-master-{0}.us-central{0}.c.acme.internal",
            "ocp-cp{0}.dc{0}.prod.example.com",
        ):
            await driver.show_view(fakes.make_healthy_view([pattern.format(n) for n in (7, 8, 9)]))
            for pane in (driver.app.dashboard.members, driver.app.dashboard.latency):
                labels = [word for word in read_pane(driver, pane).split() if "…" in word]
                assert all(number in label for number, label in zip("789", labels, strict=True))


@parametrize_by_tier(
    ("make_before", "make_after"),
    [
        (fakes.make_slow_disk_view, fakes.make_api_only_view),
        (fakes.make_slow_disk_view, fakes.make_member_down_view),
    ],
    quick=[0],
)
async def test_fault_that_only_drops_out_of_sight_is_not_shown_as_cleared(
    make_before: Callable[[], ClusterView], make_after: Callable[[], ClusterView]
) -> None:
    async with drive_app(make_before(), LARGE) as driver:
        await driver.show_view(replace(make_after(), now=fakes.NOW + 1))
        events = " ".join(driver.app.dashboard.events_pane.text.split())
        assert re.search(r"masternode3[^✗▲]*\(no longer reported", events) and "lasted" not in events
        await driver.show_view(fakes.make_healthy_view(now=fakes.NOW + 9))
        faults = [event for event in driver.app.dashboard.events_pane.events if event.is_fault]
        assert {fault.outcome for fault in faults} == {Outcome.ENDED}, "it is now seen to be healthy"
        (slow_disk,) = (fault for fault in faults if fault.start == fakes.NOW)
        assert slow_disk.end == fakes.NOW + 1, "it is not known to have lasted while it was out of sight"


@pytest.mark.tier("ci")
async def test_fault_that_was_out_of_sight_is_not_shown_as_cleared_when_it_returns() -> None:
    slow = fakes.make_slow_disk_view()
    async with drive_app(slow, LARGE) as driver:
        unmeasured = fakes.with_endpoint(fakes.make_healthy_view(), 2, metrics=Reading())
        await driver.show_view(replace(unmeasured, now=fakes.NOW + 1))
        await driver.show_view(replace(slow, now=fakes.NOW + 2))
        fault = driver.app.dashboard.events_pane.events[0]
        assert (fault.start, fault.outcome, fault.details) == (fakes.NOW, Outcome.ONGOING, ())


@pytest.mark.tier("ci")
@pytest.mark.parametrize("is_removed", [False, True])
async def test_failure_lasts_until_its_node_has_a_healthy_member(is_removed: bool) -> None:
    down, later = fakes.make_member_down_view(), fakes.make_api_only_view()
    if is_removed:
        members = replace(down.members.value, members=down.members.value.members[:2])
        later = replace(down, members=Reading(members, fakes.NOW), endpoints=down.endpoints[:2])
    async with drive_app(down, LARGE) as driver:
        pane = driver.app.dashboard.events_pane
        await driver.show_view(replace(later, now=fakes.NOW + 1))
        assert not [event for event in pane.events if event.outcome in (Outcome.ENDED, Outcome.UNKNOWN)]
        await driver.show_view(fakes.make_healthy_view(now=fakes.NOW + 9))
        assert "masternode3: etcd is not running (connection refused) (lasted 9 s)" in pane.text


def test_event_names_the_cause_that_was_found_later_at_the_time_of_the_fault() -> None:
    symptom = Finding(FindingCode.MEMBER_FAILED, "down", Severity.CRITICAL, "It is down.")
    cause = replace(symptom, summary="Its disk is full.", cause=Cause.DISK_FULL)
    changes = (FindingEvent(fakes.NOW + 1, True, symptom), FindingEvent(fakes.NOW + 2, True, cause))
    view = fakes.make_healthy_view(now=fakes.NOW + 3)
    events = list_recent_events(ScreenState(view, assess_cluster_health(view), finding_events=changes), 9)
    assert [(e.start, e.text) for e in events if e.start > fakes.NOW] == [(fakes.NOW + 1, "Its disk is full")]


@pytest.mark.tier("ci")
async def test_small_terminal_shows_the_last_failure_that_came_and_went() -> None:
    async with drive_app(size=(80, 24)) as driver:
        await driver.show_view(replace(fakes.make_member_down_view(), now=fakes.NOW + 1))
        driver.time[0] += HOLD_SECONDS
        await driver.show_view(fakes.make_healthy_view(now=fakes.NOW + 9))
        assert "Earlier: 07:00:01 ✗ masternode3" in driver.text and "TAKEN" in driver.text
        await driver.press("6")
        assert "(lasted" in driver.text


def test_event_names_a_member_without_its_domain() -> None:
    view = fakes.make_healthy_view([f"cp{n}.prod.example.com" for n in (1, 2, 3)], now=fakes.NOW + 3)
    finding = Finding(FindingCode.MEMBER_SLOW, "slow", Severity.WARNING, "cp2.prod.example.com is slow.")
    changes = (FindingEvent(fakes.NOW + 1, appeared=True, finding=finding),)
    state = ScreenState(view, assess_cluster_health(view), finding_events=changes)
    assert [event.text for event in list_recent_events(state, 1)] == ["cp2 is slow"]


def test_end_of_a_warning_is_an_event_even_if_it_first_eased_to_advice() -> None:
    warning = Finding(FindingCode.MEMBER_SLOW, "slow", Severity.WARNING, "It is slow.")
    advice = replace(warning, severity=Severity.ADVICE, summary="It was slow.")
    changes = (
        FindingEvent(fakes.NOW + 1, appeared=True, finding=warning),
        FindingEvent(fakes.NOW + 2, appeared=True, finding=advice),
        FindingEvent(fakes.NOW + 3, appeared=False, finding=advice, is_solved=True),
    )
    view = fakes.make_healthy_view(now=fakes.NOW + 3)
    state = ScreenState(view, assess_cluster_health(view), finding_events=changes)
    assert list_recent_events(state, 1)[0].describe(view.now) == "It is slow (lasted 2 s)"


@pytest.mark.tier("ci")
async def test_warning_that_moves_under_its_cause_is_cleared_only_when_it_ends() -> None:
    def make_view(*, is_node_ready: bool, now: float) -> ClusterView:
        view = fakes.make_member_down_view()
        api = view.api.value
        nodes = (*api.nodes[:2], replace(api.nodes[2], ready=is_node_ready))
        operators = (OperatorFacts("kube-scheduler", True, False, True, "1 node is not ready"),)
        return replace(view, now=now, api=Reading(change_facts(api, nodes=nodes, operators=operators), now))

    async with drive_app(make_view(is_node_ready=True, now=fakes.NOW), LARGE) as driver:
        await driver.show_view(make_view(is_node_ready=False, now=fakes.NOW + 1))
        assert "07:00:00 ▲ Operator kube-scheduler is degraded" in driver.text
        assert "lasted" not in driver.text and "no longer" not in driver.text
        await driver.show_view(fakes.make_healthy_view(now=fakes.NOW + 9))
        assert "07:00:00 ▲ Operator kube-scheduler is degraded (lasted 9 s)" in driver.text


@pytest.mark.tier("ci")
async def test_replace_key_is_refused_on_a_failed_member_while_another_is_marked() -> None:
    async with drive_app(dashboard_views.make_wiped_member_view(), MEDIUM) as driver:
        await driver.press("g")
        assert "m Maintenance" in driver.footer, "for a healthy member"
        assert "Repair" not in driver.footer and "Replace" not in driver.footer
        await driver.press("x", "G")
        assert "Replace" not in driver.footer
        await driver.press("X")
        assert driver.screen_name == "ErrorScreen" and not driver.procedures.requests
        assert "masternode3 is selected" in driver.text and "masternode1" in driver.text
        await driver.press("escape", "g", "x", "G", "X")
        await driver.wait_until(lambda: driver.procedures.requests == [ReplaceRequest(0xA3, (0xA3,))])


@pytest.mark.tier("ci")
async def test_replace_key_on_a_member_page_leaves_no_mark() -> None:
    async with drive_app(dashboard_views.make_wiped_member_view()) as driver:
        await driver.press("g", "enter", "X")
        await driver.wait_until(lambda: driver.procedures.requests == [ReplaceRequest(0xA1, (0xA1,))])
        assert not driver.app.marks.is_marked(0xA1)


@pytest.mark.tier("ci")
async def test_focused_finding_keeps_the_cursor_when_another_member_fails() -> None:
    five = fakes.make_healthy_view([f"masternode{n}" for n in range(1, 6)])
    view = fakes.with_unresponsive_member(five, 3, fault=Fault.REFUSED)
    async with drive_app(view, MEDIUM) as driver:
        await driver.press("4")
        await driver.show_view(fakes.with_unresponsive_member(view, 1, fault=Fault.REFUSED))
        await driver.press("X")
        await driver.wait_until(lambda: driver.procedures.requests == [ReplaceRequest(0xA4, (0xA4,))])


@pytest.mark.tier("ci")
async def test_member_keys_are_refused_on_a_finding_without_a_member() -> None:
    async with drive_app(dashboard_views.make_wiped_member_view(), MEDIUM) as driver:
        await driver.press("4", "G")
        for key in "XFLx":
            await driver.press(key)
            assert "No member is selected." in driver.text
            await driver.press("escape")
        assert not driver.procedures.requests


@pytest.mark.tier("ci")
async def test_keys_act_on_the_member_that_the_wheel_selects() -> None:
    async with drive_app(dashboard_views.make_wiped_member_view(), MEDIUM) as driver:
        await driver.press("g", "4")
        await turn_wheel(driver, driver.app.dashboard.members)
        await driver.press("F")
        await driver.wait_until(lambda: driver.procedures.requests == [RepairRequest(0xA2)])


async def test_outdated_data_about_disks_hosts_and_pods_is_unknown_or_shows_its_age() -> None:
    view = fakes.make_healthy_view()
    view = fakes.with_endpoint(view, 0, metrics=replace(view.endpoints[0].metrics, read_at=view.now - 3000))
    async with drive_app(view, LARGE) as driver:
        dashboard = driver.app.dashboard
        await driver.press("g")
        assert "✓ Disk" not in driver.text and "(50 min ago)" in read_pane(driver, dashboard.detail)
        assert "– –" in read_pane(driver, dashboard.latency) and "last read 50 min ago" in driver.text
        await driver.show_view(fakes.make_stale_view())
        assert "✓ Disk" not in driver.text and "free (4 min ago)" in read_pane(driver, dashboard.detail)
        assert read_pane(driver, dashboard.members).count("80G of 120G 900 d left") == 2
        view = fakes.with_unresponsive_member(fakes.make_healthy_view(), 2)
        link = Reading(0.012, view.now - 12, SourceFailure(Fault.SILENT, "No answer."), view.now - 12)
        await driver.show_view(replace(view, hosts=(*view.hosts[:2], replace(view.hosts[2], link=link))))
        assert read_pane(driver, dashboard.members).count("4/4") == 2, "its host is unreachable"


@pytest.mark.tier("ci")
async def test_footer_does_not_recommend_a_conditional_replacement_of_a_marked_member() -> None:
    view = fakes.with_unresponsive_member(fakes.make_healthy_view(), 2, seconds=1800)
    problem, api = SourceFailure(Fault.UNREACHABLE, "no route to host"), view.api.value
    assert api is not None
    host = replace(view.hosts[2], link=Reading(0.01, view.now - 1800, problem, view.now - 1800))
    report = OperatorMemberReport(
        2, 3, "2 of 3 members are available, masternode3 is unhealthy", view.now - 1000
    )
    api = change_facts(api, nodes=(*api.nodes[:2], replace(api.nodes[2], ready=False)), member_report=report)
    attempts = fake_probes.make_attempts(fake_probes.HOSTS[:2], problem)
    probe = MemberProbeResult(started_at=view.now, attempts=attempts, own_host_problem=problem, duration=0.4)
    view = replace(view, hosts=(*view.hosts[:2], host), api=Reading(api, view.now - 1), probes={0xA3: probe})
    async with drive_app(cluster=fakes.FakeCluster(view, probe=probe), size=MEDIUM) as driver:
        await driver.press("x")
        await driver.wait_until(
            lambda: driver.app.state and driver.app.state.marks[0].verdict_label == "allowed"
        )
        assert driver.footer.startswith(" ⏎ Diagnose") and "X Replace" in driver.footer


async def test_footer_recommends_the_repair_of_an_alarm_of_a_disk_and_of_a_clock() -> None:
    view = full = fakes.make_healthy_view()
    for index in range(3):
        status = replace(fakes.make_status(0xA1 + index), errors=("memberID:163 alarm:NOSPACE ",))
        full = fakes.with_endpoint(full, index, status=Reading(status, view.now - 0.4))
    first, host, last = view.hosts
    facts = host.facts.value
    facts = replace(facts, data_disk=replace(facts.data_disk, free=1 << 30), clock_offset=90.0)
    async with drive_app(full, MEDIUM) as driver:
        assert driver.footer.startswith(" F Repair") and "Replace" not in driver.footer
        await driver.show_view(
            replace(view, hosts=(first, replace(host, facts=Reading(facts, view.now)), last))
        )
        for key in "4j":
            await driver.press(key)
            assert driver.footer.startswith(" F Repair")


def test_backup_summary_warns_of_another_release_and_of_an_unlisted_copy(tmp_path: Path) -> None:
    view = fake_backups.make_view_with_backups(tmp_path)
    backup = next(backup for backup in view.known_backups if backup.is_off_cluster)
    copy = next(copy for copy in backup.copies if copy.is_verified)
    store = next(location for location in find_unavailable_locations(view) if not location.is_host)
    assert backup.manifest is not None
    for variant, expected in (
        (backup, "✓ Verified, with a copy off the cluster"),
        (replace(backup, manifest=replace(backup.manifest, openshift_version="4.15.9")), "the same z-stream"),
        (replace(backup, copies=(replace(copy, location=store),)), "▲ No verified off-cluster copy"),
    ):
        assert expected in to_plain_text(render_summary(view, variant)[0].line)


def test_latency_bars_have_the_colours_of_the_graphs() -> None:
    health = assess_cluster_health(dashboard_views.make_crowded_view())
    _, *rows = render_latency_table(health, fakes.NOW, 120)
    assert len(rows) == 5
    for index, row in enumerate(rows):
        _, role = get_member_style(index)
        assert role in {role for _, role in row}


@pytest.mark.tier("ci")
async def test_withdrawn_notices_give_their_rows_back() -> None:
    async with drive_app() as driver:
        frames = []
        for _ in range(5):
            driver.app.notify("Working on it")
            await driver.wait_for_text("Working on it")
            driver.app.clear_notifications()
            await driver.wait_until(lambda: not driver.app.screen.query("Toast"))
            await driver.settle()
            frames.append(driver.text)
        assert frames[0] == frames[-1] and not driver.app.screen.query("ToastHolder")


@pytest.mark.tier("ci")
async def test_problem_and_its_advice_appear_once_whichever_pane_is_active() -> None:
    async with drive_app(fakes.make_slow_disk_view(), (160, 50)) as driver:
        for pane in "14":
            await driver.press(pane)
            assert driver.text.count("Slow disk on") == driver.text.count("Press Enter on masternode3") == 1


@pytest.mark.tier("ci")
async def test_lost_quorum_and_its_step_appear_only_in_the_banner() -> None:
    async with drive_app(fakes.make_no_quorum_view(), (160, 50)) as driver:
        for text in ("Quorum lost", "Press Enter on masternode2", "Restoring (R)"):
            assert driver.text.count(text) == 1
        await driver.press("6")
        assert "Quorum lost" in driver.app.dashboard.events_pane.text


@pytest.mark.tier("ci")
@pytest.mark.parametrize("idle_seconds", [1, 3600])
async def test_unfinished_download_is_shown_in_the_row_of_its_backup(idle_seconds: int) -> None:
    view = fakes.make_healthy_view()
    name = f"snapshot_{view.known_backups[0].stamp}.db.part"
    file = ListedFile("here", "/backups", name, 0, view.now - idle_seconds)
    listing = LocationView(LOCAL_MACHINE, Reading(build_backup_copies(LOCAL_MACHINE, [file], {}, view.now)))
    async with drive_app(replace(view, locations=(listing,)), (160, 50)) as driver:
        assert driver.app.dashboard.backups.count_rows() == len(view.known_backups)
        assert "▲ only masternode1 (partial: local)" in driver.text


@pytest.mark.tier("ci")
async def test_empty_backups_pane_invites_no_backup_without_quorum():
    view = fakes.make_no_quorum_view()
    hosts = tuple(
        replace(host, facts=replace(host.facts, value=replace(host.facts.value, backups=())))
        for host in view.hosts
    )
    async with drive_app(replace(view, hosts=hosts, locations=())) as driver:
        assert driver.app.dashboard.backups.empty_text.endswith("A new one needs quorum.")


async def test_panes_stay_in_place_while_a_fault_comes_and_goes() -> None:
    async with drive_app(size=(120, 36)) as driver:
        healthy_areas = driver.app.dashboard._areas
        await driver.show_view(fakes.make_member_down_view())
        fault_areas = driver.app.dashboard._areas
        assert fault_areas != healthy_areas
        for view in (fakes.make_healthy_view(), fakes.make_member_down_view(), fakes.make_healthy_view()):
            await driver.show_view(view)
            assert driver.app.dashboard._areas == fault_areas
        driver.time[0] += HOLD_SECONDS
        await driver.show_view(fakes.make_healthy_view())
        assert driver.app.dashboard._areas != fault_areas and driver.text.count("5 Graphs") == 1


async def test_header_keeps_its_second_line_until_the_terminal_is_resized() -> None:
    async with drive_app(fakes.make_no_quorum_view(), size=(100, 36)) as driver:
        await driver.show_view(fakes.make_healthy_view())
        assert driver.text.splitlines()[1].startswith(" ● HEALTHY")
        await driver.resize(101, 36)
        assert "● HEALTHY" in driver.text.splitlines()[0]
