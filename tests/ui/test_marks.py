"""Marking a member removes nothing. It shows, live, whether the member can be removed safely."""

from dataclasses import replace

import pytest
from textual import events

from etcdtui.errors import NotAllowed
from etcdtui.model.cluster.platform import OperatorMemberReport
from etcdtui.model.cluster.probes.probe import ContainerInfo, HostInspection, LogSignature, MemberProbeResult
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.member.leadership import LeadershipRequest
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.ui.members.marks import Mark, MarkedMembers, render_mark_verdicts
from etcdtui.ui.rendering.styled_text import to_plain_text
from tests.support.clusters.api_facts import (
    change_facts,
    with_facts,
)
from tests.support.clusters.host_evidence import SOUND_HOST_EVIDENCE
from tests.support.clusters.views import NOW, make_down_endpoint, make_endpoint, make_member
from tests.support.ui import fakes
from tests.support.ui.driver import AppDriver, Size, drive_app, in_tier
from tests.support.ui.frames import assert_frame

pytestmark = pytest.mark.tier("ci")

THIRD_MEMBER_ID = 0xA3
SAFE_MESSAGE = "Safe to remove masternode3: quorum holds."
DAMAGED_PROBE = MemberProbeResult(
    duration=0.1,
    host_evidence=SOUND_HOST_EVIDENCE,
    own_host=HostInspection(
        "masternode3",
        "masternode3",
        has_manifest=True,
        runtime_responded=True,
        containers=(
            ContainerInfo(
                "c1",
                "exited",
                attempt=5,
                exit_code=2,
                signatures=(LogSignature("damaged", "its database is damaged", "panic: freepages", 90),),
            ),
        ),
    ),
)
STOPPED_PROBE = replace(
    DAMAGED_PROBE,
    own_host=HostInspection(
        "masternode3",
        has_manifest=True,
        runtime_responded=True,
        containers=(ContainerInfo("c1", "exited", 0, 143),),
    ),
)


@pytest.fixture(autouse=True)
def damaged_member(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make every probe report damaged data, which only a replacement can fix."""
    monkeypatch.setattr(fakes.FakeCluster, "probe_member", lambda self, member_id, on_progress: DAMAGED_PROBE)


def make_reported_down_view() -> ClusterView:
    """Return a view with one member down, which the operator reports too."""
    view = fakes.make_member_down_view()
    assert view.api.value is not None
    report = OperatorMemberReport(
        2, 3, "2 of 3 members are available, masternode3 is unhealthy", view.now - 20
    )
    return with_facts(view, member_report=report)


def mark_members(view: ClusterView, *ids: int) -> MarkedMembers:
    marks = MarkedMembers()
    for member_id in ids:
        marks.toggle(member_id, next(m.label for m in view.members.value.members if m.id == member_id))  # type: ignore[union-attr]
    return marks


def without_members(view: ClusterView, *ids: int) -> ClusterView:
    member_list = view.members.value
    assert member_list is not None
    remaining = tuple(m for m in member_list.members if m.id not in ids)
    return replace(
        view,
        members=Reading(MemberList(member_list.cluster_id, remaining, remaining[0].id), view.now),
        endpoints=tuple(e for e in view.endpoints if e.member_id not in ids),
    )


async def mark_third_member(driver: AppDriver, key: str = "x") -> None:
    await driver.press("G", key)


@pytest.mark.parametrize("key", [in_tier("quick", "x"), "space"])
async def test_same_key_marks_and_unmarks_a_member(key: str) -> None:
    async with drive_app(make_reported_down_view()) as driver:
        await mark_third_member(driver, key)
        assert "▸x masternode3" in driver.text
        await driver.wait_until(lambda: SAFE_MESSAGE in driver.text)
        await driver.press("escape", "escape")
        assert SAFE_MESSAGE in driver.text, "escape does not remove a mark"
        await driver.press(key)
        assert SAFE_MESSAGE not in driver.text
        assert driver.procedures.requests == [], "a mark plans nothing"


@pytest.mark.parametrize("size", [in_tier("quick", (80, 24)), (160, 50)])
async def test_marked_member_is_safe_to_remove_until_another_member_fails(size: Size) -> None:
    async with drive_app(make_reported_down_view(), size) as driver:
        await mark_third_member(driver)
        await driver.wait_for_text(SAFE_MESSAGE)
        assert_frame(driver.app, f"marked-{size[0]}x{size[1]}")
        await driver.show_view(fakes.with_unresponsive_member(make_reported_down_view(), 1))
        assert "for a quorum" in driver.text and SAFE_MESSAGE not in driver.text


async def test_restart_is_recommended_over_replacement_for_a_stopped_member(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(fakes.FakeCluster, "probe_member", lambda self, member_id, on_progress: STOPPED_PROBE)
    down = make_reported_down_view()
    assert down.api.value is not None
    pods = tuple(replace(pod, waiting="", restarts=0) for pod in down.api.value.pods)
    async with drive_app(with_facts(down, pods=pods)) as driver:
        await mark_third_member(driver)
        await driver.wait_for_text("▲ Not recommended: etcd on masternode3 stopped")
        text = driver.words
        assert "F on masternode3 to start the kubelet" in text and "X to plan replacement anyway" in text
        assert SAFE_MESSAGE not in text


async def test_refusal_of_the_planner_is_shown_and_a_warning_is_the_first_line_of_the_plan() -> None:
    warned = replace(fakes.make_backup_plan(), warning="masternode3 only stopped.")
    procedures = fakes.FakeProcedures(warned, NotAllowed("masternode3 answers after all.", "Examine it."))
    async with drive_app(make_reported_down_view(), procedures=procedures) as driver:
        await driver.press("G", "x", "X")
        assert driver.screen_name == "ErrorScreen" and "masternode3 answers after all." in driver.text
        procedures.refusal = None
        await driver.press("escape", "X")
        assert "▲ NOT RECOMMENDED: masternode3 only stopped." in driver.text.splitlines()[1]
        assert "Back up anyway…" in driver.text


async def test_refusal_to_remove_a_member_is_shown_in_full_and_listed_by_the_marks_command() -> None:
    async with drive_app(make_reported_down_view()) as driver:
        await driver.run_command("marks")
        assert "No member is marked." in driver.text
        await driver.press("escape", "g", "x")
        assert "✗ Cannot remove masternode1: quorum would be lost (masternode3 is down)." in driver.words
        assert_frame(driver.app, "marked-refused-80x24")
        await driver.run_command("marks")
        assert "✗ refused  masternode1" in driver.text


@pytest.mark.tier("quick")
async def test_removal_is_refused_when_the_data_of_a_paused_dashboard_is_too_old() -> None:
    async with drive_app(make_reported_down_view()) as driver:
        await mark_third_member(driver)
        await driver.press("p")
        driver.time[0] += 20
        driver.app.update_state()
        await driver.settle()
        assert "the data about the members is" in driver.words


async def test_mark_survives_an_unknown_member_list_and_is_dropped_when_its_member_is_removed() -> None:
    async with drive_app(make_reported_down_view()) as driver:
        await mark_third_member(driver)
        await driver.show_view(replace(make_reported_down_view(), members=Reading()))
        await driver.show_view(make_reported_down_view())
        await driver.wait_for_text(SAFE_MESSAGE)
        await driver.show_view(without_members(make_reported_down_view(), THIRD_MEMBER_ID))
        assert "masternode3 is no longer a member" in driver.text
        await driver.show_view(make_reported_down_view())
        assert driver.app.state is not None
        assert driver.app.state.marks == (), "it does not come back with the member"


async def test_member_cannot_be_marked_before_the_member_list_is_known() -> None:
    view = fakes.make_member_down_view()
    assert view.members.value is not None
    unlisted = tuple(replace(m, listed=False) for m in view.members.value.members)
    member_list = replace(view.members.value, members=unlisted)
    async with drive_app(replace(view, members=Reading(member_list, view.now))) as driver:
        await driver.press("g", "x")
        assert "The member list is still unknown." in driver.text
        assert driver.app.state is not None and driver.app.state.marks == ()


async def test_failed_member_is_replaced_first_when_several_are_marked() -> None:
    async with drive_app(make_reported_down_view()) as driver:
        await driver.press("g", "x")  # healthy, so it must stay while the third is down
        await mark_third_member(driver)
        await driver.wait_until(lambda: "Waiting: " in driver.text and SAFE_MESSAGE in driver.text)
        assert_frame(driver.app, "marked-two-80x24")
        await driver.press("X")
        await driver.wait_for_screen("ProcedureScreen")
        assert driver.procedures.requests == [ReplaceRequest(0xA3, (0xA3, 0xA1))]
        text = driver.app.controller.run.procedure.reasons[-1]  # type: ignore[union-attr]
        assert text == "One at a time: masternode1 waits until masternode3 is replaced."


async def test_replace_key_on_a_member_page_targets_that_member() -> None:
    async with drive_app(make_reported_down_view()) as driver:
        await mark_third_member(driver)
        await driver.press("g", "enter")
        assert driver.screen_name == "MemberScreen"
        await driver.press("X")
        await driver.wait_until(lambda: driver.procedures.requests)
        assert driver.procedures.requests == [ReplaceRequest(0xA1, (0xA1, 0xA3))]


async def test_replacement_is_not_offered_when_another_etcd_has_the_members_address() -> None:
    foreign_status = replace(fakes.make_status(THIRD_MEMBER_ID), cluster_id=0xBAD, member_id=0xBAD)
    view = fakes.with_endpoint(fakes.make_healthy_view(), 2, status=Reading(foreign_status, fakes.NOW - 0.4))
    async with drive_app(view) as driver:
        assert "✗ other cluster" in driver.text
        await driver.press("G", "x")
        assert "Cannot remove masternode3: masternode3 is not at its address" in driver.words
        await driver.press("enter")
        await driver.wait_for_text("Stop it before clients write to it")
        assert "(press X)" not in driver.text


async def test_mark_command_takes_only_a_known_name_and_replace_plans_that_member() -> None:
    async with drive_app(make_reported_down_view()) as driver:
        await driver.run_command("mark [/red]")
        assert "No node or member is called '[/red]'" in driver.text
        assert "masternode1, masternode2, masternode3" in driver.words
        await driver.press("escape")
        await driver.run_command("mark masternode3")
        await driver.wait_until(lambda: SAFE_MESSAGE in driver.text)
        await driver.run_command("replace")
        await driver.wait_for_screen("ProcedureScreen")
        assert driver.procedures.requests == [ReplaceRequest(0xA3, (0xA3,))]


async def test_read_only_mode_hides_write_commands_from_the_palette() -> None:
    cluster = fakes.FakeCluster(make_reported_down_view(), read_only=True)
    async with drive_app(cluster=cluster) as driver:
        for text in ("mark a member", "replace a failed", "make this member"):
            await driver.press("ctrl+p")
            driver.app.post_message(events.Paste(text))
            await driver.wait_until(lambda: text in driver.text)  # noqa: B023
            assert "for replacement" not in driver.text
            assert "shows the plan" not in driver.text
            await driver.press("escape", "escape")


async def test_leadership_moves_to_the_selected_or_named_member() -> None:
    async with drive_app() as driver:
        await driver.press("j", "L", "escape")
        await driver.run_command("lead masternode3")
        assert driver.screen_name == "ProcedureScreen"
        assert driver.procedures.requests == [LeadershipRequest(0xA2), LeadershipRequest(0xA3)]


@pytest.mark.parametrize("size", [(80, 24), in_tier("all", (160, 50))])
async def test_hostile_member_names_are_shown_as_plain_text(size: Size) -> None:
    async with drive_app(fakes.make_hostile_view(), size) as driver:
        for _ in fakes.HOSTILE_TEXTS:
            await driver.press("x", "j")
        assert "\x1b" not in driver.text
        assert "\u202e" not in driver.text
        assert ("refused" if size == (80, 24) else "Cannot remove [/red]") in driver.text
        await driver.run_command("marks")
        assert "[/red]" in driver.text


async def test_removal_verdicts_of_nine_marked_members_fit_80x24() -> None:
    names = [f"master-{n}.ocp4.example.com" for n in range(9)]
    async with drive_app(fakes.make_healthy_view(names)) as driver:
        for _ in names:
            await driver.press("x", "j")
        verdict_lines = [
            line for line in driver.text.splitlines() if "is healthy: nothing to replace." in line
        ]
        assert len(verdict_lines) == 9
        await driver.press("G")
        assert "▸x master-8" in driver.text, "the cursor's row is in sight above the verdicts"


async def test_crowded_members_pane_shows_the_whole_removal_verdict_and_the_cursor() -> None:
    async with drive_app(fakes.make_no_quorum_view()) as driver:
        await driver.press("g", "j", "x", "j", "x")
        assert "▸x masternode3" in driver.text
        pane = [line.strip("│▃▅▆▇▂▁█ ") for line in driver.text.splitlines() if line.startswith("│  ")]
        text = " ".join(" ".join(pane).split())
        assert "Cannot remove masternode2: the cluster has no quorum" in text


@pytest.mark.tier("quick")
def test_removable_member_is_listed_first() -> None:
    view = make_reported_down_view()

    def order(*ids: int) -> list[int]:
        return [mark.target for mark in mark_members(view, *ids).judge_all(view, view.now)]

    assert order(0xA1, 0xA3, 0xA2) == [0xA3, 0xA1, 0xA2]
    assert order(0xA1, 0xA2) == [0xA1, 0xA2], "if none is removable, the order of marking stays"


@pytest.mark.tier("quick")
def test_second_probe_of_a_marked_member_does_not_start_while_the_first_is_running() -> None:
    """Otherwise the older probe could finish last, and its result would stay."""
    view = make_reported_down_view()
    marks = mark_members(view, THIRD_MEMBER_ID)
    assert marks.claim_due_probes(marks.judge_all(view, view.now), 100.0) == [THIRD_MEMBER_ID]
    marks.record_probe(THIRD_MEMBER_ID, DAMAGED_PROBE)
    verdicts = marks.judge_all(view, view.now)
    assert marks.claim_due_probes(verdicts, 120.0) == [THIRD_MEMBER_ID]
    assert marks.claim_due_probes(verdicts, 140.0) == []
    marks.toggle(THIRD_MEMBER_ID, "masternode3")
    marks.toggle(THIRD_MEMBER_ID, "masternode3")
    marks.record_probe(THIRD_MEMBER_ID, STOPPED_PROBE)
    assert marks.claim_due_probes(marks.judge_all(view, view.now), 141.0) == [THIRD_MEMBER_ID]


@pytest.mark.tier("quick")
def test_removal_of_every_marked_member_is_refused_without_quorum() -> None:
    view = fakes.make_no_quorum_view()
    verdicts = mark_members(view, 0xA1, 0xA2).judge_all(view, view.now)
    assert [mark.verdict_label for mark in verdicts] == ["refused", "refused"]
    assert all("no quorum" in mark.judgement.message for mark in verdicts), "none waits for another"


@pytest.mark.tier("quick")
def test_removal_verdict_does_not_ask_to_mark_a_member_that_is_already_marked() -> None:
    message = "3 of 5 members are available, masternode4 is unhealthy, masternode5 is unhealthy"
    report = OperatorMemberReport(3, 5, message, NOW - 20)
    five = [make_member(number) for number in range(1, 6)]
    down = make_reported_down_view()
    assert down.api.value is not None
    view = replace(
        down,
        now=NOW,
        api=Reading(change_facts(down.api.value, member_report=report), NOW - 3),
        members=Reading(MemberList(0xC1, tuple(five), 0xA1), NOW - 1),
        endpoints=(*map(make_endpoint, (1, 2, 3)), *map(make_down_endpoint, (4, 5))),
    )

    def judge(*ids: int) -> tuple[Mark, ...]:
        marks = mark_members(view, *ids)
        marks.record_probe(0xA4, DAMAGED_PROBE)
        return marks.judge_all(view, view.now)

    (alone,) = judge(0xA4)
    assert "Also mark masternode5" in alone.judgement.message
    first, second = judge(0xA4, 0xA5)
    assert "mark masternode5" not in first.judgement.message
    assert "masternode5 is removed right after it" in first.judgement.message
    assert second.verdict_label == "waits"


@pytest.mark.tier("quick")
@pytest.mark.parametrize("width", [20, 40, 76, 200])
@pytest.mark.parametrize("max_lines", [1, 2, 4, 9])
def test_removal_verdict_stays_readable_at_any_pane_size(width: int, max_lines: int) -> None:
    view = make_reported_down_view()
    marks = mark_members(view, 0xA3)
    marks.record_probe(0xA3, DAMAGED_PROBE)
    lines = render_mark_verdicts(marks.judge_all(view, view.now), width, max_lines)
    assert 0 < len(lines) <= max_lines
    text = " ".join(" ".join(to_plain_text(line) for line in lines).split())
    assert "allowed" in text or "Safe to remove masternode3" in text
    assert all(len(to_plain_text(line)) <= width for line in lines)


@pytest.mark.tier("quick")
def test_removal_verdicts_that_do_not_fit_list_the_members_and_point_to_the_marks_command() -> None:
    view = fakes.make_no_quorum_view()
    verdicts = mark_members(view, 0xA2, 0xA3).judge_all(view, view.now)
    (line,) = render_mark_verdicts(verdicts, 76, 1)
    assert "refused: masternode2, masternode3  see :marks" in to_plain_text(line)
