"""Compares the screen in each situation with its stored frame."""

import shlex

import pytest

from etcdtui.errors import HostKeyUnknown
from etcdtui.monitoring.command_log import CommandRecord
from tests.support.tiers import parametrize_by_tier
from tests.support.ui import fakes
from tests.support.ui.driver import Size, drive_app, in_tier
from tests.support.ui.frames import assert_frame

SITUATIONS = {
    "healthy": fakes.make_healthy_view,
    "one-down": fakes.make_member_down_view,
    "slow": fakes.make_slow_disk_view,
    "no-quorum": fakes.make_no_quorum_view,
    "only-api": fakes.make_api_only_view,
    "just-started": fakes.make_startup_view,
    "old-news": fakes.make_stale_view,
    "by-etcdctl": fakes.make_etcdctl_view,
    "nasty": fakes.make_hostile_view,
    "nine-members": lambda: fakes.make_healthy_view([f"master-{n}.ocp4.example.com" for n in range(9)]),
}


@parametrize_by_tier("situation", SITUATIONS, quick=[0, 1, 3, 8])
async def test_dashboard_matches_its_frame_at_80x24(situation: str) -> None:
    async with drive_app(SITUATIONS[situation]()) as driver:
        assert_frame(driver.app, f"{situation}-80x24")


@pytest.mark.parametrize(
    "situation", ["healthy", "nasty", in_tier("ci", "slow"), in_tier("ci", "by-etcdctl")]
)
@pytest.mark.parametrize("size", [(120, 36), in_tier("ci", (160, 50))])
async def test_dashboard_matches_its_frame_on_larger_screens(situation: str, size: Size) -> None:
    async with drive_app(SITUATIONS[situation](), size) as driver:
        assert_frame(driver.app, f"{situation}-{size[0]}x{size[1]}")


async def test_backups_pane_backup_details_and_etcdctl_health_match_their_frames() -> None:
    async with drive_app() as driver:
        await driver.press("3")
        assert_frame(driver.app, "healthy-backups-80x24")
        await driver.press("enter")
        assert_frame(driver.app, "backup-details-80x24")
        await driver.press("escape", "H")
        await driver.wait_for_text("exit 1")
        assert_frame(driver.app, "health-80x24")


@pytest.mark.parametrize(
    "situation", [in_tier("ci", "healthy"), "one-down", "nasty", in_tier("ci", "by-etcdctl")]
)
async def test_member_details_match_their_frame(situation: str) -> None:
    async with drive_app(SITUATIONS[situation](), (80, 84)) as driver:
        await driver.press("1", "G", "d")
        assert driver.screen_name == "MemberScreen"
        await driver.wait_for_text("checked 0 s ago")
        assert_frame(driver.app, f"member-{situation}-80x84")


async def test_finding_details_match_their_frame() -> None:
    async with drive_app(fakes.make_member_down_view()) as driver:
        await driver.press("4", "enter")
        assert driver.screen_name == "MemberScreen"
        assert_frame(driver.app, "finding-details-80x24")


async def test_prompt_for_five_unknown_host_keys_matches_its_frame() -> None:
    keys = [
        HostKeyUnknown(f"192.168.50.1{n}", 22, "ssh-ed25519", f"SHA256:{letter * 43}", "line")
        for n, letter in enumerate("klmno")
    ]
    cluster = fakes.FakeCluster(fakes.make_unknown_key_view(keys[0]), keys=keys)
    async with drive_app(cluster=cluster) as driver:
        await driver.wait_for_screen("HostKeyScreen")
        assert_frame(driver.app, "host-key-80x24")


async def test_help_screen_matches_its_frame() -> None:
    async with drive_app(size=(80, 60)) as driver:
        await driver.press("question_mark")
        assert_frame(driver.app, "help-80x60")


SCRIPT = shlex.quote("umask 077\nprintf 'etcdtui look [/red]\\n'\ndate +%s\n")
PATHS = "/var/lib/etcd /home/core/assets/backup"
LIST, CAT = "sudo -n etcdctl member list -w json", "sudo -n cat '/etc/[/red] \x1b[2J'"
PROBE = (f"sudo -n sh [script etcdtui-look] {PATHS}", f"sudo -n sh -c {SCRIPT} etcdtui-look {PATHS}")
BROKEN = "The SSH connection to masternode3 broke while a command was running (EOF)."
MISSING = "cat: '/etc/[/red] \x1b[2J': No such file or directory"
LOG = [
    CommandRecord(1, fakes.NOW - 60, "masternode1", "cat", "cat"),
    CommandRecord(2, fakes.NOW - 50, "masternode1", LIST, LIST, status=0, seconds=0.034, is_read_only=True),
    CommandRecord(3, fakes.NOW - 40, "masternode3", *PROBE, seconds=10.0, error=BROKEN, repeat_count=12),
    CommandRecord(4, fakes.NOW - 30, "masternode2", CAT, CAT, status=1, seconds=1.5, error=MISSING),
]


async def test_command_log_hides_reads_by_default_and_matches_its_frames() -> None:
    async with drive_app() as driver:
        driver.cluster.log = LOG
        await driver.press("at")
        assert "member list" not in driver.text, "read-only commands are hidden"
        await driver.press("a")
        assert_frame(driver.app, "command-log-80x24")
        await driver.press("j")
        assert "broke while a command was running" in driver.text
        await driver.press("enter")
        assert_frame(driver.app, "command-log-script-80x24")
        await driver.press("escape", "G")
        assert "✗" not in driver.text.splitlines()[-2], "the last command did not fail"


@pytest.mark.parametrize("size", [(80, 24), in_tier("ci", (120, 36))])
async def test_procedure_screen_matches_its_frame_in_every_state(size: Size) -> None:
    """The states are: planned, waiting at a gate, running, failed and done."""
    dimensions = f"{size[0]}x{size[1]}"
    procedures = fakes.FakeProcedures(fakes.make_backup_plan(phrase=True))
    async with drive_app(size=size, procedures=procedures) as driver:
        await driver.open_plan()
        assert_frame(driver.app, f"procedure-plan-{dimensions}")
        await driver.press("enter")
        await driver.emit(fakes.make_events_until_gate())
        assert_frame(driver.app, f"procedure-gate-{dimensions}")
        driver.time[0] += 2
        await driver.press(*"prod", "enter")
        await driver.emit(fakes.make_running_events())
        assert_frame(driver.app, f"procedure-running-{dimensions}")
        await driver.emit([fakes.make_success_events()[0], *fakes.make_failure_events()])
        assert_frame(driver.app, f"procedure-failed-{dimensions}")
        await driver.emit(fakes.make_success_events())
        assert_frame(driver.app, f"procedure-done-{dimensions}")


async def test_no_color_removes_all_colour_and_keeps_the_cursor_visible(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv("NO_COLOR", "")
    async with drive_app(fakes.make_slow_disk_view()) as driver:
        assert_frame(driver.app, "no-color-80x24")
        strips = driver.app.screen._compositor.render_strips()
        styles = [segment.style for strip in strips for segment in strip if segment.style]
        assert styles
        assert not [style for style in styles if style.color is not None and not style.color.is_default]
        assert not [style for style in styles if style.bgcolor is not None and not style.bgcolor.is_default]
        assert any(style.reverse for style in styles), "the cursor must be seen without colour"
