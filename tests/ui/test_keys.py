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
from tests.ui import fakes, shelf
from tests.ui.driving import burst, driven, until
from tests.ui.frames import frame


async def test_digits_choose_panes_and_members_stay() -> None:
    async with driven() as it:
        for key, pane in (("2", "latency"), ("3", "backups"), ("4", "findings"), ("1", "members")):
            await it.press(key)
            assert it.app.focused is not None
            assert it.app.focused.id == pane
            assert it.app.dashboard.members.display, "the members are always there"
            assert "HEALTHY" in it.text


async def test_the_worst_finding_shows_while_the_backups_do() -> None:
    async with driven(fakes.one_down()) as it:
        await it.press("3")
        assert not it.app.dashboard.findings.display
        assert "etcd is not running (connection refused)" in it.text


async def test_tab_goes_round() -> None:
    async with driven(size=(120, 36)) as it:
        seen = []
        for _ in range(4):
            seen.append(it.app.focused.id)  # type: ignore[union-attr]
            await it.press("tab")
        assert seen == ["members", "latency", "backups", "findings"]
        await it.press("shift+tab")
        assert it.app.focused.id == "findings"  # type: ignore[union-attr]


async def test_moving_in_a_table() -> None:
    async with driven() as it:
        table = it.app.dashboard.members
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
            await it.press(key)
            assert table.cursor == row, key


async def test_the_cursor_stays_with_its_member() -> None:
    async with driven() as it:
        await it.press("G")
        table = it.app.dashboard.members
        before = table.cursor_key
        await it.look(fakes.healthy(("masternode1", "masternode2", "masternode3", "zzz", "yyy")))
        assert table.cursor_key == before
        assert table.row_counts == (5, 5)
        await it.press("greater_than_sign", "S")
        assert table.keys[0].endswith("a4"), "sorted by name, reversed"
        assert table.cursor_key == before


async def test_sorting_shows_its_column() -> None:
    async with driven() as it:
        await it.press("s")
        assert "NAME↑" in it.text
        await it.press("S")
        assert "NAME↓" in it.text
        await it.press("greater_than_sign")
        assert "STATE↑" in it.text
        await it.press("less_than_sign", "less_than_sign")
        assert not {"↑", "↓"} & set(it.text), "back to the original order"


async def test_filter_and_escape() -> None:
    async with driven() as it:
        await it.press("slash", *"node2")
        assert it.app.dashboard.members.row_counts == (1, 3)
        assert "1 of 3" in it.text
        await it.press("enter")
        assert it.app.focused is it.app.dashboard.members
        assert it.app.dashboard.members.row_counts == (1, 3)
        await it.press("escape")
        assert it.app.dashboard.members.row_counts == (3, 3)
        await it.press("slash", *"[/nothing", "enter")
        assert "No row matches" in it.text
        await it.press("slash", "escape")
        assert it.app.dashboard.members.row_counts == (3, 3)


async def test_maximise_and_back() -> None:
    async with driven() as it:
        await it.press("3", "f")
        assert not it.app.dashboard.members.display
        assert "HEALTHY" in it.text
        await it.press("escape")
        assert it.app.dashboard.members.display
        assert it.app.focused is it.app.dashboard.backups


async def test_pause_holds_the_picture_and_says_so() -> None:
    async with driven() as it:
        await it.press("p")
        assert "PAUSED" in it.text
        await it.look(fakes.one_down())
        assert "DEGRADED" not in it.text
        it.time[0] += 40
        it.app.update_state()
        await it.settle()
        assert "PAUSED 41 s" in it.text
        await it.press("p")
        assert "PAUSED" not in it.text
        assert "DEGRADED" in it.text


async def test_refresh_asks_the_cluster() -> None:
    async with driven() as it:
        await it.press("r")
        assert "refresh" in it.cluster.calls


@pytest.mark.parametrize(
    ("keys", "part"),
    [
        (("y",), "masternode1"),
        (("3", "y"), "2026-11-23 02:00"),
        (("4", "y"), "etcd 3.5.14: "),
        (("2", "y"), "fsync p99"),
    ],
)
async def test_copy(keys: tuple[str, ...], part: str) -> None:
    async with driven() as it:
        await it.press(*keys)
        assert part in it.app.clipboard
        assert "Copied" in it.text


async def test_screens_open_once_and_escape_goes_back() -> None:
    async with driven() as it:
        for key, name in (("H", "HealthScreen"), ("at", "CommandLogScreen"), ("question_mark", "HelpScreen")):
            await it.press(key, key)
            assert it.screen_name == name
            assert len(it.app.screen_stack) == 2
            await it.press("escape")
            assert it.screen_name == "DashboardScreen"
        await it.press("escape", "escape")
        assert it.app.is_running, "escape never ends anything"


async def test_a_key_in_the_footer_explains_itself_and_can_be_clicked() -> None:
    async with driven() as it:
        place = (it.text.splitlines()[-1].index("Help"), 23)
        await it.pilot.hover(offset=place)
        assert it.app.screen.query_one(KeyFooter).tooltip == "Show all keys, or a page of the manual"
        await it.pilot.click(offset=place)
        await it.until(lambda: it.screen_name == "HelpScreen")


async def test_the_keys_of_a_closed_screen_are_left_alone() -> None:
    async with driven() as it:
        await it.press("3", "enter")
        line = it.app.screen.query_one(KeyFooter)
        await it.press("escape")
        await it.until(lambda: not line.is_attached)
        line.update_keys()


async def test_command_line() -> None:
    async with driven() as it:
        await it.press("colon", *"heath", "enter")
        assert "Did you mean :health?" in it.text
        await it.press(*"back", "enter")  # replaces the mistyped command
        assert "could be backup or backups" in it.text
        await it.press("escape", "colon", *"backups", "enter")
        assert it.app.focused is it.app.dashboard.backups
        await it.press("colon", *"aud", "tab", "enter")
        assert it.screen_name == "CommandLogScreen"
        await it.press("colon", *"members", "enter")
        assert it.app.focused is it.app.dashboard.members
        await it.press("colon", *"[/red]", "enter")
        assert "There is no command '[/red]'" in it.text


async def test_colon_q_leaves() -> None:
    async with driven() as it:
        await it.press("colon", "q", "enter")
        await it.until(lambda: it.app.return_code is not None or not it.app.is_running)


def test_verbs_are_found() -> None:
    assert find_command_by_name("q").name == "quit"  # type: ignore[union-attr]
    assert find_command_by_name(":mem").name == "members"  # type: ignore[union-attr]
    assert find_command_by_name("backup").name == "backup"  # type: ignore[union-attr]
    assert find_command_by_name("") is None
    assert "There is no command" in describe_unknown_command("zzzz")


async def test_palette_has_the_verbs() -> None:
    async with driven() as it:
        await it.press("ctrl+p")
        await it.press(*"command that ran")
        await it.until(lambda: "Show the commands that ran on the hosts" in it.text)
        await it.press("enter")
        await it.until(lambda: it.screen_name == "CommandLogScreen")


async def test_the_real_findings_are_shown() -> None:
    app = EtcdTui(fakes.FakeCluster(fakes.one_down()), fakes.FakeProcedures())
    async with app.run_test(size=(120, 36), notifications=True, tooltips=True) as pilot:
        await until(pilot, lambda: len(app.dashboard.findings.items) > 1)
        assert "masternode3" in str(app.dashboard.findings.items[0])


async def test_themes_can_be_switched() -> None:
    async with driven() as it:
        for theme in ("textual-light", "ansi-dark", "etcdtui"):
            it.app.theme = theme
            await it.settle()
            assert "masternode1" in it.text


async def test_read_only_takes_backup_away() -> None:
    cluster = fakes.FakeCluster(fakes.healthy(), read_only=True)
    async with driven(cluster=cluster) as it:
        assert "READ-ONLY" in it.text
        assert "b Backup" not in it.text
        await it.press("b")
        assert it.screen_name == "DashboardScreen"
        await it.press("colon", *"backup", "enter")
        assert "read-only" in it.text
        assert it.procedures.handle is None


async def test_a_refusal_is_read_in_full() -> None:
    words = "A backup now would be taken from a member without a leader [/red]. " * 6
    procedures = fakes.FakeProcedures(refusal=NotAllowed(words, "Wait for a leader."))
    async with driven(procedures=procedures) as it:
        await it.press("b")
        await it.until(lambda: it.screen_name == "ErrorScreen")
        assert it.text.count("[/red]") == 6
        assert "Wait for a leader." in it.text
        await it.press("escape")
        assert it.screen_name == "DashboardScreen"


async def test_unknown_host_key_is_trusted_only_by_word_and_button() -> None:
    key = HostKeyUnknown("masternode1[/red]", 22, "ssh-ed25519", "SHA256:abc", "line")
    cluster = fakes.FakeCluster(fakes.healthy(), keys=[key])
    async with driven(cluster=cluster) as it:
        await it.until(lambda: it.screen_name == "HostKeyScreen")
        assert "SHA256:abc" in it.text
        assert it.app.focused.id == "word"  # type: ignore[union-attr]
        await it.press("escape")
        await it.look(fakes.healthy())
        assert it.screen_name == "DashboardScreen", "asked once, not again and again"
        assert not [call for call in cluster.calls if call.startswith("trust")]


def _at_a_stranger() -> tuple[fakes.FakeCluster, HostKeyUnknown]:
    key = HostKeyUnknown("masternode1", 22, "ssh-ed25519", "SHA256:abc", "line")
    return fakes.FakeCluster(fakes.unknown_key(key), keys=[key]), key


async def test_a_host_key_put_off_comes_back_by_command() -> None:
    cluster, key = _at_a_stranger()
    cluster.keys.append(HostKeyUnknown("masternode2", 22, "ssh-ed25519", "SHA256:def", "line 2"))
    async with driven(cluster=cluster) as it:
        await it.press("escape")
        await it.look(cluster.shown)
        await it.press("escape", "colon", *"trust", "enter")
        await it.until(lambda: it.screen_name == "HostKeyScreen")
        assert key.fingerprint in it.text
        await it.press("escape")
        await it.look(cluster.shown)
        assert "SHA256:def" in it.text, "the next one follows"
        await it.press("escape")
        await it.look(cluster.shown)
        assert it.screen_name == "DashboardScreen"


async def test_a_host_key_put_off_comes_back_by_palette() -> None:
    cluster, key = _at_a_stranger()
    async with driven(cluster=cluster) as it:
        await it.press("escape", "ctrl+p", *"host keys")
        await it.until(lambda: "unknown SSH host keys" in it.text)
        await it.press("enter")
        await it.until(lambda: it.screen_name == "HostKeyScreen")
        assert key.fingerprint in it.text


async def test_a_host_key_put_off_comes_back_from_its_finding() -> None:
    cluster, key = _at_a_stranger()
    now = [1000.0]
    app = EtcdTui(cluster, fakes.FakeProcedures(), clock=lambda: now[0])
    async with app.run_test(size=(80, 40), notifications=True) as pilot:
        await until(pilot, lambda: key.fingerprint in frame(app))  # type: ignore[arg-type]
        now[0] += 1  # the user reads the prompt
        await pilot.press("escape", "4")
        place = next(n for n, i in enumerate(app.dashboard.findings.items) if ":trust" in str(i.paragraphs))
        await pilot.press("g", *"j" * place, "enter")
        await until(pilot, lambda: key.fingerprint in frame(app))  # type: ignore[arg-type]
        assert type(app.screen).__name__ == "HostKeyScreen"
        now[0] += 1
        await pilot.press("escape")
        cluster.keys.clear()
        await pilot.press("enter")
        # Once the key is no longer unknown, this is an ordinary finding.
        await until(pilot, lambda: type(app.screen).__name__ == "DocumentScreen")


async def test_trust_says_when_there_is_nothing_to_decide() -> None:
    async with driven() as it:
        await it.press("colon", *"trust", "enter")
        assert "There are no unknown SSH host keys" in it.text


async def test_trusting_a_host_key() -> None:
    key = HostKeyUnknown("masternode1", 2222, "ssh-ed25519", "SHA256:abc", "line")
    cluster = fakes.FakeCluster(fakes.healthy(), keys=[key])
    async with driven(cluster=cluster) as it:
        await it.until(lambda: it.screen_name == "HostKeyScreen")
        await it.press(*"trus", "enter")
        assert it.screen_name == "HostKeyScreen"
        assert it.app.screen.query_one("#trust").disabled
        await it.press("t", "enter", "enter")
        await it.until(lambda: "trust SHA256:abc" in cluster.calls)


def test_every_key_is_told_once_and_explained() -> None:
    keys = [format_keys(binding) for binding in DASHBOARD]
    assert len(keys) == len(set(keys))
    assert all(binding.tooltip for binding in DASHBOARD)
    assert sum(1 for binding in DASHBOARD if binding.show) <= 6


async def test_keys_of_one_burst_follow_each_other() -> None:
    async with driven() as it:
        burst(it.app, "2\r")
        await it.until(lambda: it.screen_name == "DocumentScreen")
        assert "linearizable read" in it.text.splitlines()[0]


@pytest.mark.parametrize(("keys", "left"), [("/b1n3b\r", 0), ("/node3\r", 1)])
async def test_a_filter_typed_at_once_is_a_filter(keys: str, left: int) -> None:
    async with driven() as it:
        burst(it.app, keys)
        await it.until(lambda: it.app.dashboard.members.row_counts == (left, 3))
        await it.until(lambda: it.app.focused is it.app.dashboard.members)
        assert it.screen_name == "DashboardScreen", "no letter of it acted as a key"


@pytest.mark.parametrize("read_only", [False, True])
async def test_a_command_typed_at_once_is_a_command(read_only: bool) -> None:
    async with driven(cluster=fakes.FakeCluster(fakes.healthy(), read_only=read_only)) as it:
        burst(it.app, ":backups\r")
        await it.until(lambda: it.app.focused is it.app.dashboard.backups)
        assert it.screen_name == "DashboardScreen"


async def test_the_worst_finding_is_in_sight_until_the_user_moves() -> None:
    async with driven() as it:
        findings = it.app.dashboard.findings
        await it.look(fakes.one_down())
        assert findings.cursor == 0
        assert "✗ masternode3" in it.text
        assert "✗ 1  ◆ 2" in it.text
        await it.press("4", "j")
        chosen = findings.cursor_key
        await it.look(fakes.slow())
        assert findings.cursor_key == chosen, "the cursor stays on the user's selection"


async def test_findings_come_and_go_while_another_pane_covers_them() -> None:
    async with driven() as it:
        findings = it.app.dashboard.findings
        await it.look(fakes.slow())
        await it.press("3")
        assert not findings.size, "at 80x24 the backups replace the findings"
        some = [
            Finding(FindingCode.LEARNER, f"{n}", Severity.ADVICE, f"finding {n}", "seen", "look")
            for n in range(9)
        ]
        for left in (9, 2, 1, 0, 2):
            findings.show_findings(some[:left])
            await it.settle()
        await it.press("4")
        assert "finding 1" in it.text and "finding 2" not in it.text
        assert findings.cursor == 0


@pytest.mark.parametrize(
    ("line", "asked"),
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
async def test_a_command_plans_its_request_unless_read_only(line: str, asked: str) -> None:
    for read_only, expected in ((False, [asked]), (True, [])):
        async with driven(cluster=fakes.FakeCluster(fakes.healthy(), read_only=read_only)) as it:
            await it.press("colon", *line, "enter")
            await it.until(lambda: it.screen_name in ("ProcedureScreen", "ErrorScreen"))
            assert [type(request).__name__ for request in it.procedures.asked] == expected


async def test_maintenance_is_asked_about_the_member_under_the_cursor() -> None:
    async with driven() as it:
        await it.press("1", "down", "m")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        (asked,) = it.procedures.asked
        assert asked == MaintenanceRequest(fakes.healthy().members.value.members[1].id)


async def test_read_only_may_ask_about_maintenance_but_not_thin_out() -> None:
    cluster = fakes.FakeCluster(fakes.healthy(), read_only=True)
    async with driven(cluster=cluster) as it:
        await it.press("colon", *"prune", "enter")
        assert "read-only" in it.text
        await it.press("escape", "m")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        assert [type(request) for request in it.procedures.asked] == [MaintenanceRequest]


async def test_the_footer_has_the_upload_key_only_when_a_store_lacks_a_backup(tmp_path: Path) -> None:
    owing = shelf.shelves(tmp_path)
    empty = [
        LocationView(p.location, Reading((), p.copies.read_at)) if p.location == shelf.NEXUS else p
        for p in owing.locations
    ]
    async with driven() as it:
        assert "u Upload" not in it.text
        await it.press("u")
        await it.until(lambda: it.procedures.asked == [UploadRequest()])  # the key works even when hidden
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        await it.press("escape")
        await it.look(replace(owing, locations=tuple(empty)))
        await it.until(lambda: "u Upload" in it.text)
        await it.look(fakes.healthy())
        await it.until(lambda: "u Upload" not in it.text)


@pytest.mark.parametrize(
    ("typed", "found"),
    [("snapshot", "backup"), ("requests", "csr"), ("logs", "logs"), ("describe", "diagnose"), ("@", None)],
)
def test_aliases(typed: str, found: str | None) -> None:
    command = find_command_by_name(typed)
    assert (command.name if command else None) == found


RELEASED = (
    "diagnose/describe fix logs details mark replace lead marks backup/b/snapshot/save restore "
    "maintenance/reboot/drain upload/u requests/csr/csrs defrag/defragment leftovers prune putback resume "
    "debts/guard members/m latency/l backups/snapshots findings/f find hashes/hashkv health/h "
    "journal/j/history export/incident log/audit trust pause refresh/r theme help/? manual/docs "
    "quit/q/q!/exit"
)


def test_every_released_name_and_prefix_finds_the_same_command() -> None:
    released = [names.split("/") for names in RELEASED.split()]
    for word in {name[:end] for names in released for name in names for end in range(1, len(name) + 1)}:
        exact = [names for names in released if word in names]
        meant = exact or [names for names in released if any(name.startswith(word) for name in names)]
        if len(meant) == 1:
            command = find_command_by_name(word)
            assert command is not None and meant[0][0] in (command.name, *command.aliases), word


@pytest.mark.parametrize(
    ("typed", "meant"),
    [
        ("compact", None),
        ("resolve", None),
        ("bakcups", "backups"),
        ("memebrs", "members"),
        ("helth", "health"),
        ("replcae", "replace"),
    ],
)
def test_only_what_is_near_is_suggested(typed: str, meant: str | None) -> None:
    """A harmless word never leads to a command that changes the cluster."""
    assert (
        (f"Did you mean :{meant}?" in describe_unknown_command(typed))
        if meant
        else ("Did you mean" not in describe_unknown_command(typed))
    )


async def test_the_cursor_begins_on_the_failed_member_and_stays_where_it_is_put() -> None:
    async with driven() as it:
        members = it.app.dashboard.members
        assert members.current is not None and members.current.member.name == "masternode1"
        await it.look(fakes.one_down())
        assert members.current.member.name == "masternode3"
        await it.press("k")
        await it.look(fakes.one_down())
        assert members.current.member.name == "masternode2"


async def test_enter_on_the_finding_of_a_failed_member_is_its_diagnosis() -> None:
    async with driven(fakes.one_down()) as it:
        await it.press("4", "enter")
        assert it.screen_name == "MemberScreen"


async def test_before_the_members_have_answered_there_is_no_verdict() -> None:
    view = fakes.one_down()
    waiting = tuple(replace(e, status=Reading(), reads=Reading()) for e in view.endpoints[1:])
    early = replace(view, endpoints=(view.endpoints[0], *waiting), started=view.now - 2)
    async with driven(early) as it:
        assert "CONNECTING  1 of 3 members responded" in it.text
        assert it.app._timeline is None, "no false event is recorded for the incident"
        await it.look(view)
        assert "DEGRADED  2/3 healthy" in it.text


async def test_what_an_empty_list_says_is_painted_when_it_changes() -> None:
    """The rows do not change, but the old placeholder must not stay."""
    async with driven() as it:
        table = it.app.dashboard.backups
        await it.press("3")
        table.set_rows(())
        await it.settle()
        table.empty_text = "No differences."
        table.set_rows(())
        await it.until(lambda: "No differences." in it.text)


@pytest.mark.parametrize(
    ("view", "keys", "decision", "step"),
    [
        (
            fakes.no_quorum(),
            "Gm",
            "masternode3 is already down. Quorum is lost, so do not take another",
            "Press F on",
        ),
        (fakes.no_quorum(), "gm", "Do not take masternode1 down: quorum is lost.", "Press F on"),
        (
            fakes.one_down(),
            "Gm",
            "masternode3 is already down. Do not take another node down until",
            "Press Enter to diagnose",
        ),
    ],
)
async def test_what_forbids_a_maintenance_for_certain_is_told_without_a_plan(
    view: ClusterView, keys: str, decision: str, step: str
) -> None:
    async with driven(view) as it:
        await it.press(*keys)
        assert it.screen_name == "ErrorScreen"
        said = " ".join(it.text.replace("│", " ").split())
        assert decision in said and step in said[said.index(decision) :]
        assert it.procedures.asked == []


async def test_a_narrow_screen_keeps_the_keys_that_are_needed_most() -> None:
    async with driven(size=(60, 20)) as it:
        assert it.text.splitlines()[-1] == " ⏎ Diagnose  x Mark  b Backup  R Restore…  ? Help  q Quit"
        await it.press("enter")
        assert it.text.splitlines()[-1] == " F Fix…  X Replace…  l Log  d Details  esc Back  ? Help"
        await it.pilot.resize_terminal(80, 24)
        await it.until(lambda: it.text.splitlines()[-1].endswith("y Copy  esc Back  ? Help     ▏^p palette"))
        await it.pilot.resize_terminal(30, 20)
        await it.until(lambda: it.text.splitlines()[-1] == " F Fix…  esc Back  ? Help")
