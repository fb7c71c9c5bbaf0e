"""Every key does what the help describes."""

from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.errors import HostKeyUnknown, NotAllowed
from etcdtui.guidance.next_step import make_manual_step
from etcdtui.model.backups.locations import LocationView
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.model.sources.evidence_rows import make_rows
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.backup.upload_plan import UploadRequest
from etcdtui.procedures.maintenance.one_node import MaintenanceRequest
from etcdtui.procedures.node_csrs.csr_plan import CsrRequest
from etcdtui.ui.commands import describe_unknown_command, find_command_by_name
from etcdtui.ui.keys import DASHBOARD, format_key
from etcdtui.ui.widgets.footer import KeyFooter
from tests.support.ui import fake_backups, fakes
from tests.support.ui.driver import AppDriver, drive_app, in_tier, send_key_burst


@pytest.mark.tier("ci")
async def test_digit_keys_focus_panes_and_only_maximising_hides_the_members() -> None:
    async with drive_app() as driver:
        for key, pane in (("2", "latency"), ("3", "backups"), ("4", "findings"), ("1", "members")):
            await driver.press(key)
            assert driver.app.focused is not None
            assert driver.app.focused.id == pane
            assert driver.app.dashboard.members.display, "the members are always there"
            assert "HEALTHY" in driver.text
        await driver.press("3", "f")
        assert not driver.app.dashboard.members.display and "HEALTHY" in driver.text
        await driver.press("escape")
        assert driver.app.dashboard.members.display and driver.app.focused is driver.app.dashboard.backups


@pytest.mark.tier("ci")
async def test_tab_cycles_through_the_panes() -> None:
    async with drive_app(size=(120, 36)) as driver:
        focused = []
        for _ in range(5):
            focused.append(driver.app.focused.id)  # type: ignore[union-attr]
            await driver.press("tab")
        assert focused == ["members", "latency", "backups", "findings", "graphs"]
        await driver.press("shift+tab")
        assert driver.app.focused.id == "graphs"  # type: ignore[union-attr]


async def test_keys_move_the_cursor_sort_the_table_and_refresh_the_cluster() -> None:
    async with drive_app() as driver:
        for key, row in {"j": 1, "down": 2, "k": 1, "up": 0, "G": 2, "g": 0, "end": 2, "home": 0}.items():
            await driver.press(key)
            assert driver.app.dashboard.members.cursor == row, key
        for key, title in (("s", "NAME↑"), ("S", "NAME↓"), ("greater_than_sign", "ID↑")):
            await driver.press(key)
            assert title in driver.text
        await driver.press("less_than_sign", "less_than_sign", "r")
        assert not {"↑", "↓"} & set(driver.text), "back to the original order"
        assert "refresh" in driver.cluster.calls


async def test_cursor_follows_its_member_when_rows_are_added_or_sorted() -> None:
    async with drive_app() as driver:
        await driver.press("G")
        table = driver.app.dashboard.members
        before = table.cursor_key
        await driver.show_view(
            fakes.make_healthy_view(("masternode1", "masternode2", "masternode3", "zzz", "yyy"))
        )
        assert table.cursor_key == before
        assert table.row_counts == (5, 5)
        await driver.press("greater_than_sign", "S")
        assert table.keys[0].endswith("a4"), "sorted by name, reversed"
        assert table.cursor_key == before


@pytest.mark.tier("ci")
async def test_filter_narrows_the_rows_and_escape_clears_it() -> None:
    async with drive_app() as driver:
        await driver.press("slash", *"node2")
        assert driver.app.dashboard.members.row_counts == (1, 3)
        assert "1 of 3" in driver.text
        await driver.press("enter")
        assert driver.app.focused is driver.app.dashboard.members
        assert driver.app.dashboard.members.row_counts == (1, 3)
        await driver.press("escape")
        assert driver.app.dashboard.members.row_counts == (3, 3)
        await driver.press("slash", *"[/nothing", "enter")
        assert "No row matches" in driver.text
        await driver.press("slash", "escape")
        assert driver.app.dashboard.members.row_counts == (3, 3)


async def test_pause_freezes_the_dashboard_and_shows_for_how_long() -> None:
    async with drive_app() as driver:
        await driver.press("p")
        assert "PAUSED" in driver.text
        await driver.show_view(fakes.make_member_down_view())
        assert "DEGRADED" not in driver.text
        driver.time[0] += 40
        driver.app.update_state()
        await driver.settle()
        assert "PAUSED 41 s" in driver.text
        await driver.press("p")
        assert "PAUSED" not in driver.text
        assert "DEGRADED" in driver.text


@pytest.mark.tier("ci")
async def test_y_copies_the_selection_of_each_pane() -> None:
    async with drive_app() as driver:
        for pane, expected in {
            "1": "masternode1",
            "3": "2026-11-23 02:00",
            "4": "on the cluster only",
            "2": "FSYNC",
        }.items():
            await driver.press(pane, "y")
            assert expected in driver.app.clipboard and "Copied" in driver.text
            await driver.pilot.click("Toast")


@pytest.mark.tier("ci")
async def test_pressing_a_key_twice_opens_its_screen_once_and_escape_goes_back() -> None:
    async with drive_app() as driver:
        for key, name in (("H", "HealthScreen"), ("at", "CommandLogScreen"), ("question_mark", "HelpScreen")):
            await driver.press(key, key)
            assert driver.screen_name == name
            assert len(driver.app.screen_stack) == 2
            await driver.press("escape")
            assert driver.screen_name == "DashboardScreen"
        await driver.press("escape", "escape")
        assert driver.app.is_running, "escape never ends anything"


@pytest.mark.tier("ci")
async def test_footer_key_has_a_tooltip_and_can_be_clicked_and_a_closed_footer_can_be_updated() -> None:
    async with drive_app() as driver:
        position = (driver.footer.index("Help"), 23)
        await driver.pilot.hover(offset=position)
        assert driver.app.screen.query_one(KeyFooter).tooltip == "Show all keys, or a page of the manual"
        await driver.pilot.click(offset=position)
        await driver.wait_for_screen("HelpScreen")
        line = driver.app.screen.query_one(KeyFooter)
        await driver.press("escape")
        assert not line.is_attached
        line.update_keys()  # a late update must not raise


async def test_command_line_runs_completes_and_suggests_commands() -> None:
    async with drive_app() as driver:
        await driver.press("colon", *"heath", "enter")
        assert "Did you mean :health?" in driver.text
        await driver.press(*"back", "enter")  # replaces the mistyped command
        assert "could be backup or backups" in driver.text
        await driver.press("escape", "colon", *"backups", "enter")
        assert driver.app.focused is driver.app.dashboard.backups
        await driver.press("colon", *"aud", "tab", "enter")
        assert driver.screen_name == "CommandLogScreen"
        await driver.press("colon", *"members", "enter")
        assert driver.app.focused is driver.app.dashboard.members
        await driver.press("colon", *"[/red]", "enter")
        assert "There is no command '[/red]'" in driver.text
        await driver.press("escape", "colon", "q", "enter")
        assert driver.app.return_code == 0


def test_command_is_found_by_name_alias_or_prefix() -> None:
    aliases = {"q": "quit", "snapshot": "backup", "csrs": "csr", "describe": "diagnose"}
    for typed, expected in (aliases | {":mem": "members", "backup": "backup", "logs": "logs"}).items():
        assert find_command_by_name(typed).name == expected
    assert find_command_by_name("") is None and find_command_by_name("@") is None
    assert "There is no command" in describe_unknown_command("zzzz")


@pytest.mark.tier("ci")
async def test_themes_can_be_switched() -> None:
    async with drive_app() as driver:
        for theme in ("textual-light", "ansi-dark", "etcdtui"):
            driver.app.theme = theme
            await driver.settle()
            assert "masternode1" in driver.text


@pytest.mark.tier("ci")
async def test_long_refusal_is_shown_in_full() -> None:
    message = "A backup now would be taken from a member without a leader [/red]. " * 6
    procedures = fakes.FakeProcedures(refusal=NotAllowed(message, "Wait for a leader."))
    async with drive_app(procedures=procedures) as driver:
        await driver.press("b")
        await driver.wait_for_screen("ErrorScreen")
        assert driver.text.count("[/red]") == 6
        assert "Wait for a leader." in driver.text
        await driver.press("escape")
        assert driver.screen_name == "DashboardScreen"


def _make_cluster_with_unknown_key() -> tuple[fakes.FakeCluster, HostKeyUnknown]:
    key = HostKeyUnknown("masternode1", 22, "ssh-ed25519", "SHA256:abc", "line")
    return fakes.FakeCluster(fakes.make_unknown_key_view(key), keys=[key]), key


@pytest.mark.tier("ci")
async def test_dismissed_host_key_prompts_trust_nothing_and_return_only_by_command() -> None:
    cluster, key = _make_cluster_with_unknown_key()
    cluster.keys.append(HostKeyUnknown("masternode2[/red]", 22, "ssh-ed25519", "SHA256:def", "line 2"))
    async with drive_app(cluster=cluster) as driver:
        for _ in range(2):
            assert driver.screen_name == "HostKeyScreen" and driver.app.focused.id == "word"
            assert key.fingerprint in driver.text and "SHA256:def" in driver.text
            await driver.press("escape")
            await driver.show_view(cluster.current_view)
            assert driver.screen_name == "DashboardScreen", "asked once, not again and again"
            await driver.run_command("trust")
        assert not [call for call in cluster.calls if call.startswith("trust")]


@pytest.mark.tier("ci")
async def test_command_palette_reopens_a_dismissed_host_key_prompt() -> None:
    cluster, key = _make_cluster_with_unknown_key()
    async with drive_app(cluster=cluster) as driver:
        await driver.press("escape", "ctrl+p", *"host keys")
        await driver.wait_for_text("unknown SSH host keys")
        await driver.press("enter")
        await driver.wait_for_screen("HostKeyScreen")
        assert key.fingerprint in driver.text


@pytest.mark.tier("ci")
async def test_enter_on_the_unknown_host_key_finding_reopens_the_dismissed_prompt() -> None:
    cluster, key = _make_cluster_with_unknown_key()
    async with drive_app(cluster=cluster, size=(80, 40)) as driver:
        await driver.press("escape", "4")
        items = driver.app.dashboard.findings.items
        position = next(n for n, item in enumerate(items) if ":trust" in str(item.paragraphs))
        await driver.press("g", *"j" * position, "enter")
        assert driver.screen_name == "HostKeyScreen" and key.fingerprint in driver.text
        await driver.press("escape")
        cluster.keys.clear()
        await driver.press("enter")
        assert driver.screen_name == "DocumentScreen", "the key is no longer unknown"


async def test_host_keys_are_trusted_together_and_only_after_typing_trust() -> None:
    key = HostKeyUnknown("masternode1", 2222, "ssh-ed25519", "SHA256:abc", "line")
    other_key = HostKeyUnknown("masternode2", 22, "ssh-ed25519", "SHA256:def", "line 2")
    cluster = fakes.FakeCluster(fakes.make_healthy_view(), keys=[key, other_key])
    async with drive_app(cluster=cluster) as driver:
        await driver.wait_for_screen("HostKeyScreen")
        await driver.press(*"trus", "enter")
        assert driver.screen_name == "HostKeyScreen"
        assert driver.app.screen.query_one("#trust").disabled
        await driver.press("t", "enter", "enter")
        await driver.wait_until(lambda: {"trust SHA256:abc", "trust SHA256:def"} <= set(cluster.calls))
        await driver.run_command("trust")
        assert "There are no unknown SSH host keys" in driver.text


def test_dashboard_keys_are_unique_and_have_tooltips() -> None:
    keys = [format_key(binding) for binding in DASHBOARD]
    assert len(keys) == len(set(keys))
    assert all(binding.tooltip for binding in DASHBOARD)
    assert sum(1 for binding in DASHBOARD if binding.show) <= 6


@pytest.mark.tier("ci")
async def test_filter_and_keys_in_a_burst_are_handled_in_order_and_trigger_no_shortcuts() -> None:
    async with drive_app() as driver:
        members = driver.app.dashboard.members
        for keys, count in (("/b1n3b\r", 0), ("/node3\r", 1)):
            send_key_burst(driver.app, keys)
            await driver.settle()
            assert members.row_counts == (count, 3) and driver.app.focused is members
            assert driver.screen_name == "DashboardScreen", "no letter of it acted as a key"
            await driver.press("escape")
        send_key_burst(driver.app, "2\r")
        await driver.wait_for_screen("MemberScreen")
        assert "Member ID" in driver.text, "Enter reached the latency pane, which opens the details"


@pytest.mark.parametrize("read_only", [False, in_tier("ci", True)])
async def test_command_typed_in_a_burst_triggers_no_shortcuts(read_only: bool) -> None:
    async with drive_app(read_only=read_only) as driver:
        send_key_burst(driver.app, ":backups\r")
        await driver.wait_until(lambda: driver.app.focused is driver.app.dashboard.backups)
        assert driver.screen_name == "DashboardScreen"


async def test_cursor_follows_the_worst_finding_until_the_user_moves_it() -> None:
    async with drive_app() as driver:
        findings = driver.app.dashboard.findings
        await driver.show_view(fakes.make_member_down_view())
        assert findings.cursor == 0
        assert "✗ masternode3" in driver.text
        await driver.press("4", "j")
        chosen = findings.cursor_key
        await driver.show_view(fakes.make_slow_disk_view())
        assert findings.cursor_key == chosen, "the cursor stays on the user's selection"


@pytest.mark.tier("ci")
async def test_hidden_findings_pane_leaves_the_worst_finding_visible_and_is_still_updated() -> None:
    async with drive_app() as driver:
        findings = driver.app.dashboard.findings
        await driver.show_view(fakes.make_member_down_view())
        await driver.press("3")
        assert not findings.size, "at 80x24 the backups replace the findings"
        assert not findings.display and "etcd is not running (connection refused)" in driver.text
        samples = [
            Finding(
                FindingCode.LEARNER,
                f"{n}",
                Severity.ADVICE,
                f"finding {n}",
                make_rows("Note", "seen"),
                make_manual_step("look"),
            )
            for n in range(9)
        ]
        for count in (9, 2, 1, 0, 2):
            findings.show_findings(samples[:count])
            await driver.settle()
        await driver.press("4")
        assert "finding 1" in driver.text and "finding 2" not in driver.text
        assert findings.cursor == 0


PLANNING_COMMANDS = {
    "upload": "UploadRequest",
    "prune": "PruneRequest",
    "csr": "CsrRequest",
    "defrag": "DefragmentRequest",
    "leftovers": "LeftoversRequest",
    "fix": "RepairRequest",
    "lead": "LeadershipRequest",
}


@pytest.mark.tier("ci")
async def test_write_commands_open_the_plans_of_their_procedures() -> None:
    async with drive_app() as driver:
        for line in PLANNING_COMMANDS:
            await driver.run_command(line)
            assert driver.screen_name == "ProcedureScreen"
            await driver.press("escape")
        assert [type(request).__name__ for request in driver.procedures.requests] == [
            *PLANNING_COMMANDS.values()
        ]
        assert CsrRequest() in driver.procedures.requests


def assert_refused_as_read_only(driver: AppDriver, reason: str) -> None:
    text = driver.text
    assert all(part in text for part in ("prod is open read-only.", "Disabled:", *reason.split())), text


@pytest.mark.tier("ci")
async def test_read_only_mode_refuses_write_commands() -> None:
    reasons = dict.fromkeys([*PLANNING_COMMANDS, "backup", "restore", "undo"], "") | {
        "mark masternode3": "mark a member for replacement",
        "replace": "replace a failed or missing member",
        "exchange": "move a healthy member",
        "retire": "remove a node without a successor",
        "lead masternode2": "make this member the leader",
        "csr": "review and approve the nodes' certificate requests",
        "resume": "resume, take over or abandon a run",
    }
    async with drive_app(fakes.make_member_down_view(), read_only=True) as driver:
        for line, reason in reasons.items():
            await driver.run_command(line)
            assert driver.screen_name == "ErrorScreen", line
            assert_refused_as_read_only(driver, reason)
            driver.app.pop_screen()
        assert driver.procedures.requests == []


async def test_read_only_mode_hides_and_refuses_write_keys_but_allows_the_maintenance_check() -> None:
    async with drive_app(fakes.make_member_down_view(), read_only=True) as driver:
        assert "READ-ONLY" in driver.text and "Restore" not in driver.footer
        assert "x Mark" not in driver.text and "b Backup" not in driver.text
        for key, reason in (
            ("x", "mark a member for replacement"),
            ("space", "mark a member for replacement"),
            ("X", "replace a failed or missing member"),
            ("L", "make this member the leader"),
            ("b", "back up the cluster"),
            ("R", "check whether a restore is needed"),
        ):
            await driver.press(key)
            assert_refused_as_read_only(driver, reason)
            assert driver.screen_name == "DashboardScreen" and "Press X" not in driver.text
            await driver.pilot.click("Toast")
        await driver.show_view(fakes.make_healthy_view())
        await driver.press("g", "down", "m")
        assert driver.screen_name == "ProcedureScreen"
        assert driver.procedures.requests == [MaintenanceRequest(0xA2)]


@pytest.mark.tier("ci")
async def test_footer_shows_the_upload_key_only_when_a_store_lacks_a_backup(tmp_path: Path) -> None:
    view = fake_backups.make_view_with_backups(tmp_path)
    local, nexus, minio = view.locations
    empty = LocationView(nexus.location, Reading((), nexus.copies.read_at))
    async with drive_app() as driver:
        assert "u Upload" not in driver.text
        await driver.press("u")  # the key works even when hidden
        assert driver.procedures.requests == [UploadRequest()] and driver.screen_name == "ProcedureScreen"
        await driver.press("escape")
        await driver.show_view(replace(view, locations=(local, empty, minio)))
        assert "u Upload" in driver.text
        await driver.show_view(fakes.make_healthy_view())
        assert "u Upload" not in driver.text


def test_only_close_misspellings_get_a_suggestion() -> None:
    for typed, expected in {
        "bakcups": "backups",
        "memebrs": "members",
        "helth": "health",
        "replcae": "replace",
    }.items():
        assert f"Did you mean :{expected}?" in describe_unknown_command(typed)
    for typed in ("compact", "resolve"):  # a harmless word never leads to a command that changes the cluster
        assert "Did you mean" not in describe_unknown_command(typed)


async def test_cursor_jumps_to_a_failed_member_until_the_user_moves_it() -> None:
    async with drive_app() as driver:
        members = driver.app.dashboard.members
        assert members.current is not None and members.current.name == "masternode1"
        await driver.show_view(fakes.make_member_down_view())
        assert members.current.name == "masternode3"
        await driver.show_view(fakes.make_healthy_view())
        assert "▸ masternode3" in driver.text, "it stays when the member recovers"
        await driver.press("k")
        await driver.show_view(fakes.make_member_down_view())
        assert members.current.name == "masternode2"


async def test_header_shows_connecting_until_the_members_have_responded() -> None:
    view = fakes.make_member_down_view()
    waiting = tuple(replace(endpoint, status=Reading(), reads=Reading()) for endpoint in view.endpoints[1:])
    early = replace(view, endpoints=(view.endpoints[0], *waiting), started=view.now - 2)
    async with drive_app(early) as driver:
        assert "CONNECTING  1 of 3 members responded" in driver.text
        assert driver.app._timeline is None, "no false event is recorded for the incident"
        await driver.show_view(view)
        assert "DEGRADED  2/3 healthy" in driver.text


async def test_empty_table_is_repainted_when_its_placeholder_changes() -> None:
    """The rows do not change, but the old placeholder must not stay."""
    async with drive_app() as driver:
        table = driver.app.dashboard.backups
        await driver.press("3")
        table.set_rows(())
        await driver.settle()
        table.empty_text = "No differences."
        table.set_rows(())
        await driver.wait_for_text("No differences.")


@pytest.mark.tier("ci")
async def test_clearly_unsafe_maintenance_is_refused_without_planning() -> None:
    no_quorum, one_down = fakes.make_no_quorum_view(), fakes.make_member_down_view()
    async with drive_app(no_quorum) as driver:
        for view, key, decision in (
            (no_quorum, "G", "masternode3 is already down. Quorum is lost, so do not take another"),
            (no_quorum, "g", "Do not take masternode1 down: quorum is lost."),
            (one_down, "G", "masternode3 is already down. Do not take another node down until"),
        ):
            await driver.show_view(view)
            await driver.press(key, "m")
            assert driver.screen_name == "ErrorScreen" and not driver.procedures.requests
            assert "Press Enter on" in driver.words.partition(decision)[2]
            await driver.press("escape")


@pytest.mark.tier("ci")
async def test_narrow_footer_keeps_the_most_important_keys() -> None:
    async with drive_app(size=(60, 20)) as driver:
        assert driver.footer == " ⏎ Diagnose  x Mark  l Logs  b Backup  R Restore…  ? Help"
        await driver.press("enter")
        assert driver.footer == " F Repair…  X Replace…  l Logs  d Details  esc Back  ? Help"
        await driver.resize(80, 24)
        await driver.wait_until(lambda: driver.footer.endswith("a Accounts  y Copy  esc Back  ? Help"))
        await driver.resize(30, 20)
        await driver.wait_until(lambda: driver.footer == " F Repair…  esc Back  ? Help")
