"""The screen says each thing once, and gives its space to what is wrong now."""

import re
from dataclasses import replace

import pytest

from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.engine.procedure import Step
from etcdtui.procedures.states import StepState
from etcdtui.ui.dashboard.detail_text import Detail, render_detail
from etcdtui.ui.rendering.styled_text import Paragraph, Role, to_plain_text
from tests.support.clusters.profiles import MEMBER_IDS, THIRD_ID, add_profile, make_log, make_member_profile
from tests.support.ui import fakes
from tests.support.ui.dashboard_views import make_wiped_member_view, with_regular_backups
from tests.support.ui.driver import Size, drive_app
from tests.support.ui.fake_probes import CRASHED, WIPED_PROBE, make_inspection
from tests.support.ui.frames import assert_frame

pytestmark = pytest.mark.tier("ci")


async def test_marked_member_that_crashes_is_shown_without_scrolling_or_cutting() -> None:
    async with drive_app(with_regular_backups(make_wiped_member_view(), 1), (120, 36)) as driver:
        await driver.press("x")
        dashboard = driver.app.dashboard
        assert dashboard.findings.max_scroll_y == dashboard.detail.max_scroll_y == 0
        assert "…" not in driver.text.replace("Restore…", "")
        assert_frame(driver.app, "marked-crashing-120x36")


async def test_detail_does_not_repeat_a_finding_that_also_names_its_member() -> None:
    host = replace(make_inspection(CRASHED), name="masternode2", hostname="masternode2")
    probes = {MEMBER_IDS[1]: replace(WIPED_PROBE, own_host=host), THIRD_ID: WIPED_PROBE}
    async with drive_app(replace(fakes.make_no_quorum_view(), probes=probes), (160, 50)) as driver:
        await driver.press("home", "down", "down")
        assert "╭─ masternode3 ─" in driver.text and "Also on masternode3" in driver.text
        assert driver.text.count("its data was deleted") == 1 and "✗ Down 12 s" in driver.text


@pytest.mark.parametrize("size", [(120, 36), (160, 50)])
async def test_panes_are_in_the_order_of_their_keys(size: Size) -> None:
    async with drive_app(size=size) as driver:
        assert re.findall(r"^╭─ (\d)", driver.text, re.MULTILINE) == list("123456")


def test_detail_uses_every_line_and_cuts_passed_checks_first() -> None:
    passed = Paragraph((("✓ ", Role.GOOD), ("fine " * 12, Role.PLAIN)), 2)
    failed = Paragraph((("✗ ", Role.BAD), ("wrong " * 12, Role.PLAIN)), 2)
    lines = render_detail(Detail("", [], [passed, passed, failed], [failed]), 30, 8)
    texts = [to_plain_text(line) for line in lines]
    assert len(texts) == 8
    assert " ".join(texts).count("wrong") == 12 and texts[-4].endswith("…")


async def test_slowness_that_spreads_to_all_members_is_one_event() -> None:
    stalls = {"log": make_log([20, 50, 80], 3)}
    async with drive_app(add_profile(make_member_profile(THIRD_ID, **stalls))) as driver:
        for symptom in ({"fsync": 0.04}, stalls):
            await driver.show_view(add_profile(*(make_member_profile(id_, **symptom) for id_ in MEMBER_IDS)))
        await driver.press("6")
        faults = [event.text for event in driver.app.dashboard.events_pane.events if event.is_fault]
        assert faults == ["All members have slow disks"]


@pytest.mark.parametrize("size", [(80, 24), (120, 36)])
async def test_phase_that_is_not_needed_gives_its_reason_instead_of_its_steps(size: Size) -> None:
    steps = [
        Step(key=f"part {n}", title=f"Part {n}", explanation="", phase="Take a backup") for n in range(7)
    ]
    plan = replace(
        fakes.make_backup_plan(), steps=(*steps, Step(key="last", title="Remove it", explanation=""))
    )
    reasons = ["Skipped: Using the backup 2024-11-23_065800 (2 min old).", *["no backup was taken."] * 6]
    async with drive_app(size=size, procedures=fakes.FakeProcedures(plan)) as driver:
        await driver.start_plan()
        skipped = [
            StepChanged(step.key, StepState.SKIPPED, reason, not_needed=True)
            for step, reason in zip(steps, reasons, strict=True)
        ]
        await driver.emit([*skipped, StepChanged("last", StepState.RUNNING)])
        assert "Using the backup 2024-11-23_065800" in driver.text and "Part" not in driver.text
        assert_frame(driver.app, f"skipped-phase-{size[0]}x{size[1]}")
