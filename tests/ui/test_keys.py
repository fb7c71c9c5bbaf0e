"""Every key does what the help describes."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.errors import HostKeyUnknown, NotAllowed
from etcdtui.model.backups.locations import LocationView
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.backup.upload_plan import UploadRequest
from etcdtui.procedures.member.maintenance import MaintenanceRequest
from etcdtui.ui.app import EtcdTui
from etcdtui.ui.commands import describe_unknown_command, find_command_by_name
from etcdtui.ui.keys import DASHBOARD, format_keys
from etcdtui.ui.widgets.footer import KeyFooter
from tests.support.ui import fake_backups, fakes
from tests.support.ui.driver import drive, drive_app, send_key_burst


async def test_digit_keys_focus_panes_and_the_members_stay_visible() -> None:
    async with drive_app() as driver:
        for key, pane in (("2", "latency"), ("3", "backups"), ("4", "findings"), ("1", "members")):
            await driver.press(key)
            assert driver.app.focused is not None
            assert driver.app.focused.id == pane
            assert driver.app.dashboard.members.display, "the members are always there"
            assert "HEALTHY" in driver.text


async def test_worst_finding_stays_visible_while_the_backups_pane_is_open() -> None:
    async with drive_app(fakes.make_member_down_view()) as driver:
        await driver.press("3")
        assert not driver.app.dashboard.findings.display
        assert "etcd is not running (connection refused)" in driver.text


async def test_tab_cycles_through_the_panes() -> None:
    async with drive_app(size=(120, 36)) as driver:
        focused = []
        for _ in range(5):
            focused.append(driver.app.focused.id)  # type: ignore[union-attr]
            await driver.press("tab")
        assert focused == ["members", "latency", "backups", "findings", "graphs"]
        await driver.press("shift+tab")
        assert driver.app.focused.id == "graphs"  # type: ignore[union-attr]


async def test_navigation_keys_move_the_table_cursor() -> None:
    async with drive_app() as driver:
        table = driver.app.dashboard.members
        for key, row in (
            ("j", 1),
            ("down", 2),
            ("k", 1),
            ("up", 0),
            ("G", 2),
            ("g", 0),
            ("end", 2),
            ("home", 0),
        ):
            await driver.press(key)
            assert table.cursor == row, key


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


async def test_sorted_column_shows_an_arrow() -> None:
    async with drive_app() as driver:
        await driver.press("s")
        assert "NAME↑" in driver.text
        await driver.press("S")
        assert "NAME↓" in driver.text
        await driver.press("greater_than_sign")
        assert "ID↑" in driver.text
        await driver.press("less_than_sign", "less_than_sign")
        assert not {"↑", "↓"} & set(driver.text), "back to the original order"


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


async def test_f_maximises_a_pane_and_escape_restores_the_layout() -> None:
    async with drive_app() as driver:
        await driver.press("3", "f")
        assert not driver.app.dashboard.members.display
        assert "HEALTHY" in driver.text
        await driver.press("escape")
        assert driver.app.dashboard.members.display
        assert driver.app.focused is driver.app.dashboard.backups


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


async def test_r_refreshes_the_cluster() -> None:
    async with drive_app() as driver:
        await driver.press("r")
        assert "refresh" in driver.cluster.calls


@pytest.mark.parametrize(
    ("keys", "expected"),
    [
        (("y",), "masternode1"),
        (("3", "y"), "2026-11-23 02:00"),
        (("4", "y"), "etcd 3.5.14: "),
        (("2", "y"), "FSYNC"),
    ],
)
async def test_y_copies_the_selection_of_each_pane(keys: tuple[str, ...], expected: str) -> None:
    async with drive_app() as driver:
        await driver.press(*keys)
        assert expected in driver.app.clipboard
        assert "Copied" in driver.text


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


async def test_footer_key_has_a_tooltip_and_can_be_clicked() -> None:
    async with drive_app() as driver:
        position = (driver.footer.index("Help"), 23)
        await driver.pilot.hover(offset=position)
        assert driver.app.screen.query_one(KeyFooter).tooltip == "Show all keys, or a page of the manual"
        await driver.pilot.click(offset=position)
        await driver.wait_for_screen("HelpScreen")


async def test_updating_the_footer_of_a_closed_screen_does_not_raise() -> None:
    async with drive_app() as driver:
        await driver.press("3", "enter")
        line = driver.app.screen.query_one(KeyFooter)
        await driver.press("escape")
        await driver.wait_until(lambda: not line.is_attached)
        line.update_keys()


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


async def test_colon_q_quits() -> None:
    async with drive_app() as driver:
        await driver.press("colon", "q", "enter")
        await driver.wait_until(lambda: driver.app.return_code is not None or not driver.app.is_running)


def test_command_is_found_by_name_alias_or_prefix() -> None:
    assert find_command_by_name("q").name == "quit"  # type: ignore[union-attr]
    assert find_command_by_name(":mem").name == "members"  # type: ignore[union-attr]
    assert find_command_by_name("backup").name == "backup"  # type: ignore[union-attr]
    assert find_command_by_name("") is None
    assert "There is no command" in describe_unknown_command("zzzz")


async def test_palette_finds_and_runs_a_command() -> None:
    async with drive_app() as driver:
        await driver.press("ctrl+p")
        await driver.press(*"command that ran")
        await driver.wait_for_text("Show the commands that ran on the hosts")
        await driver.press("enter")
        await driver.wait_for_screen("CommandLogScreen")


async def test_dashboard_collects_real_findings_by_default() -> None:
    app = EtcdTui(fakes.FakeCluster(fakes.make_member_down_view()), fakes.FakeProcedures())
    async with drive(app, (120, 36)) as driver:
        await driver.wait_until(lambda: len(app.dashboard.findings.items) > 1)
        assert "masternode3" in str(app.dashboard.findings.items[0])


async def test_themes_can_be_switched() -> None:
    async with drive_app() as driver:
        for theme in ("textual-light", "ansi-dark", "etcdtui"):
            driver.app.theme = theme
            await driver.settle()
            assert "masternode1" in driver.text


async def test_backup_is_unavailable_in_read_only_mode() -> None:
    async with drive_app(read_only=True) as driver:
        assert "READ-ONLY" in driver.text
        assert "b Backup" not in driver.text
        await driver.press("b")
        assert driver.screen_name == "DashboardScreen"
        await driver.press("colon", *"backup", "enter")
        assert "read-only" in driver.text
        assert driver.procedures.handle is None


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


async def test_dismissing_a_host_key_prompt_does_not_trust_the_key_or_prompt_again() -> None:
    key = HostKeyUnknown("masternode1[/red]", 22, "ssh-ed25519", "SHA256:abc", "line")
    cluster = fakes.FakeCluster(fakes.make_healthy_view(), keys=[key])
    async with drive_app(cluster=cluster) as driver:
        await driver.wait_for_screen("HostKeyScreen")
        assert "SHA256:abc" in driver.text
        assert driver.app.focused.id == "word"  # type: ignore[union-attr]
        await driver.press("escape")
        await driver.show_view(fakes.make_healthy_view())
        assert driver.screen_name == "DashboardScreen", "asked once, not again and again"
        assert not [call for call in cluster.calls if call.startswith("trust")]


def _make_cluster_with_unknown_key() -> tuple[fakes.FakeCluster, HostKeyUnknown]:
    key = HostKeyUnknown("masternode1", 22, "ssh-ed25519", "SHA256:abc", "line")
    return fakes.FakeCluster(fakes.make_unknown_key_view(key), keys=[key]), key


async def test_trust_command_reopens_dismissed_host_key_prompts() -> None:
    cluster, key = _make_cluster_with_unknown_key()
    cluster.keys.append(HostKeyUnknown("masternode2", 22, "ssh-ed25519", "SHA256:def", "line 2"))
    async with drive_app(cluster=cluster) as driver:
        await driver.press("escape")
        await driver.show_view(cluster.current_view)
        await driver.press("escape", "colon", *"trust", "enter")
        await driver.wait_for_screen("HostKeyScreen")
        assert key.fingerprint in driver.text
        await driver.press("escape")
        await driver.show_view(cluster.current_view)
        assert "SHA256:def" in driver.text, "the next one follows"
        await driver.press("escape")
        await driver.show_view(cluster.current_view)
        assert driver.screen_name == "DashboardScreen"


async def test_command_palette_reopens_a_dismissed_host_key_prompt() -> None:
    cluster, key = _make_cluster_with_unknown_key()
    async with drive_app(cluster=cluster) as driver:
        await driver.press("escape", "ctrl+p", *"host keys")
        await driver.wait_for_text("unknown SSH host keys")
        await driver.press("enter")
        await driver.wait_for_screen("HostKeyScreen")
        assert key.fingerprint in driver.text


async def test_enter_on_the_unknown_host_key_finding_reopens_the_dismissed_prompt() -> None:
    cluster, key = _make_cluster_with_unknown_key()
    now = [1000.0]
    app = EtcdTui(cluster, fakes.FakeProcedures(), clock=lambda: now[0])
    async with drive(app, (80, 40)) as driver:
        await driver.wait_for_text(key.fingerprint)
        now[0] += 1  # the user reads the prompt
        await driver.press("escape", "4")
        position = next(
            n for n, item in enumerate(app.dashboard.findings.items) if ":trust" in str(item.paragraphs)
        )
        await driver.press("g", *"j" * position, "enter")
        await driver.wait_for_text(key.fingerprint)
        assert type(app.screen).__name__ == "HostKeyScreen"
        now[0] += 1
        await driver.press("escape")
        cluster.keys.clear()
        await driver.press("enter")
        # Once the key is no longer unknown, this is an ordinary finding.
        await driver.wait_until(lambda: type(app.screen).__name__ == "DocumentScreen")


async def test_trust_command_reports_that_no_host_key_is_pending() -> None:
    async with drive_app() as driver:
        await driver.press("colon", *"trust", "enter")
        assert "There are no unknown SSH host keys" in driver.text


async def test_host_key_is_trusted_only_after_typing_trust() -> None:
    key = HostKeyUnknown("masternode1", 2222, "ssh-ed25519", "SHA256:abc", "line")
    cluster = fakes.FakeCluster(fakes.make_healthy_view(), keys=[key])
    async with drive_app(cluster=cluster) as driver:
        await driver.wait_for_screen("HostKeyScreen")
        await driver.press(*"trus", "enter")
        assert driver.screen_name == "HostKeyScreen"
        assert driver.app.screen.query_one("#trust").disabled
        await driver.press("t", "enter", "enter")
        await driver.wait_until(lambda: "trust SHA256:abc" in cluster.calls)


def test_dashboard_keys_are_unique_and_have_tooltips() -> None:
    keys = [format_keys(binding) for binding in DASHBOARD]
    assert len(keys) == len(set(keys))
    assert all(binding.tooltip for binding in DASHBOARD)
    assert sum(1 for binding in DASHBOARD if binding.show) <= 6


async def test_burst_of_keys_is_handled_in_order() -> None:
    async with drive_app() as driver:
        send_key_burst(driver.app, "2\r")
        await driver.wait_for_screen("MemberScreen")
        assert "Member ID" in driver.text, "Enter reached the latency pane, which opens the details"


@pytest.mark.parametrize(("keys", "count"), [("/b1n3b\r", 0), ("/node3\r", 1)])
async def test_filter_typed_in_a_burst_triggers_no_shortcuts(keys: str, count: int) -> None:
    async with drive_app() as driver:
        send_key_burst(driver.app, keys)
        await driver.wait_until(lambda: driver.app.dashboard.members.row_counts == (count, 3))
        await driver.wait_until(lambda: driver.app.focused is driver.app.dashboard.members)
        assert driver.screen_name == "DashboardScreen", "no letter of it acted as a key"


@pytest.mark.parametrize("read_only", [False, True])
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


async def test_findings_pane_is_updated_while_it_is_hidden() -> None:
    async with drive_app() as driver:
        findings = driver.app.dashboard.findings
        await driver.show_view(fakes.make_slow_disk_view())
        await driver.press("3")
        assert not findings.size, "at 80x24 the backups replace the findings"
        samples = [
            Finding(FindingCode.LEARNER, f"{n}", Severity.ADVICE, f"finding {n}", "seen", "look")
            for n in range(9)
        ]
        for count in (9, 2, 1, 0, 2):
            findings.show_findings(samples[:count])
            await driver.settle()
        await driver.press("4")
        assert "finding 1" in driver.text and "finding 2" not in driver.text
        assert findings.cursor == 0


@pytest.mark.parametrize(
    ("line", "request_type"),
    [
        ("upload", "UploadRequest"),
        ("prune", "PruneRequest"),
        ("requests", "CsrRequest"),
        ("defrag", "DefragmentRequest"),
        ("leftovers", "LeftoversRequest"),
        ("fix", "RepairRequest"),
        ("lead", "LeadershipRequest"),
    ],
)
async def test_write_command_opens_the_plan_of_its_procedure_except_in_read_only_mode(
    line: str, request_type: str
) -> None:
    for read_only, expected in ((False, [request_type]), (True, [])):
        async with drive_app(read_only=read_only) as driver:
            await driver.press("colon", *line, "enter")
            await driver.wait_until(lambda: driver.screen_name in ("ProcedureScreen", "ErrorScreen"))
            assert [type(request).__name__ for request in driver.procedures.requests] == expected


async def test_m_plans_maintenance_for_the_selected_member() -> None:
    async with drive_app() as driver:
        await driver.press("1", "down", "m")
        await driver.wait_for_screen("ProcedureScreen")
        (request,) = driver.procedures.requests
        assert request == MaintenanceRequest(fakes.make_healthy_view().members.value.members[1].id)


async def test_read_only_mode_allows_the_maintenance_check_but_not_pruning() -> None:
    async with drive_app(read_only=True) as driver:
        await driver.press("colon", *"prune", "enter")
        assert "read-only" in driver.text
        await driver.press("escape", "m")
        await driver.wait_for_screen("ProcedureScreen")
        assert [type(request) for request in driver.procedures.requests] == [MaintenanceRequest]


async def test_footer_shows_the_upload_key_only_when_a_store_lacks_a_backup(tmp_path: Path) -> None:
    view = fake_backups.make_view_with_backups(tmp_path)
    empty = [
        LocationView(location.location, Reading((), location.copies.read_at))
        if location.location == fake_backups.NEXUS
        else location
        for location in view.locations
    ]
    async with drive_app() as driver:
        assert "u Upload" not in driver.text
        await driver.press("u")
        await driver.wait_until(
            lambda: driver.procedures.requests == [UploadRequest()]
        )  # the key works even when hidden
        await driver.wait_for_screen("ProcedureScreen")
        await driver.press("escape")
        await driver.show_view(replace(view, locations=tuple(empty)))
        await driver.wait_for_text("u Upload")
        await driver.show_view(fakes.make_healthy_view())
        await driver.wait_until(lambda: "u Upload" not in driver.text)


@pytest.mark.parametrize(
    ("typed", "expected"),
    [("snapshot", "backup"), ("requests", "csr"), ("logs", "logs"), ("describe", "diagnose"), ("@", None)],
)
def test_command_aliases_resolve_to_their_command(typed: str, expected: str | None) -> None:
    command = find_command_by_name(typed)
    assert (command.name if command else None) == expected


RELEASED_COMMANDS = (
    "diagnose/describe fix logs details mark replace lead marks backup/b/snapshot/save restore "
    "maintenance/reboot/drain upload/u requests/csr/csrs defrag/defragment leftovers prune putback resume "
    "debts/guard members/m latency/l backups/snapshots findings/f find hashes/hashkv health/h "
    "journal/j/history export/incident log/audit trust pause refresh/r theme help/? manual/docs "
    "quit/q/q!/exit"
)


def test_command_names_and_prefixes_from_earlier_releases_still_find_the_same_command() -> None:
    released = [names.split("/") for names in RELEASED_COMMANDS.split()]
    for word in {name[:end] for names in released for name in names for end in range(1, len(name) + 1)}:
        exact = [names for names in released if word in names]
        expected = exact or [names for names in released if any(name.startswith(word) for name in names)]
        if len(expected) == 1:
            command = find_command_by_name(word)
            assert command is not None and expected[0][0] in (command.name, *command.aliases), word


@pytest.mark.parametrize(
    ("typed", "expected"),
    [
        ("compact", None),
        ("resolve", None),
        ("bakcups", "backups"),
        ("memebrs", "members"),
        ("helth", "health"),
        ("replcae", "replace"),
    ],
)
def test_only_close_misspellings_get_a_suggestion(typed: str, expected: str | None) -> None:
    """A harmless word never leads to a command that changes the cluster."""
    assert (
        (f"Did you mean :{expected}?" in describe_unknown_command(typed))
        if expected
        else ("Did you mean" not in describe_unknown_command(typed))
    )


async def test_cursor_jumps_to_a_failed_member_until_the_user_moves_it() -> None:
    async with drive_app() as driver:
        members = driver.app.dashboard.members
        assert members.current is not None and members.current.member.name == "masternode1"
        await driver.show_view(fakes.make_member_down_view())
        assert members.current.member.name == "masternode3"
        await driver.press("k")
        await driver.show_view(fakes.make_member_down_view())
        assert members.current.member.name == "masternode2"


async def test_enter_on_the_finding_of_a_failed_member_opens_its_diagnosis() -> None:
    async with drive_app(fakes.make_member_down_view()) as driver:
        await driver.press("4", "enter")
        assert driver.screen_name == "MemberScreen"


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


@pytest.mark.parametrize(
    ("view", "keys", "decision", "step"),
    [
        (
            fakes.make_no_quorum_view(),
            "Gm",
            "masternode3 is already down. Quorum is lost, so do not take another",
            "Press F on",
        ),
        (fakes.make_no_quorum_view(), "gm", "Do not take masternode1 down: quorum is lost.", "Press F on"),
        (
            fakes.make_member_down_view(),
            "Gm",
            "masternode3 is already down. Do not take another node down until",
            "Press Enter on",
        ),
    ],
)
async def test_clearly_unsafe_maintenance_is_refused_without_planning(
    view: ClusterView, keys: str, decision: str, step: str
) -> None:
    async with drive_app(view) as driver:
        await driver.press(*keys)
        assert driver.screen_name == "ErrorScreen"
        text = driver.words
        assert decision in text and step in text[text.index(decision) :]
        assert driver.procedures.requests == []


async def test_narrow_footer_keeps_the_most_important_keys() -> None:
    async with drive_app(size=(60, 20)) as driver:
        assert driver.footer == " ⏎ Diagnose  x Mark  l Logs  b Backup  R Restore…  ? Help"
        await driver.press("enter")
        assert driver.footer == " F Repair…  X Replace…  l Logs  d Details  esc Back  ? Help"
        await driver.resize(80, 24)
        await driver.wait_until(lambda: driver.footer.endswith("y Copy  esc Back  ? Help ▏^p palette"))
        await driver.resize(30, 20)
        await driver.wait_until(lambda: driver.footer == " F Repair…  esc Back  ? Help")
