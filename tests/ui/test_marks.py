"""Marking a member removes nothing. It shows, live, whether the member can be removed safely."""

from __future__ import annotations

from dataclasses import replace

import pytest
from textual import events

from etcdtui.errors import NotAllowed
from etcdtui.model.cluster.platform import OperatorMemberReport
from etcdtui.model.cluster.probe import ContainerInfo, HostInspection, LogSignature, MemberProbeResult
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.member.leadership import LeadershipRequest
from etcdtui.procedures.node_csrs.csr_plan import CsrRequest
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.ui.members.marks import Mark, MarkedMembers, render_mark_verdicts
from etcdtui.ui.rendering.styled_text import to_plain_text
from tests.ui import fakes
from tests.ui.driving import Driven, driven
from tests.ui.frames import assert_frame
from tests.views import NOW, endpoint, gone, member

pytestmark = pytest.mark.long

THIRD = 0xA3
SAFE = "Safe to remove masternode3: quorum holds."
DAMAGED = MemberProbeResult(
    duration=0.1,
    own_host=HostInspection(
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
STOPPED = replace(
    DAMAGED,
    own_host=HostInspection(
        "masternode3",
        has_manifest=True,
        runtime_responded=True,
        containers=(ContainerInfo("c1", "exited", 0, 143),),
    ),
)


@pytest.fixture(autouse=True)
def damaged(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make every probe report damaged data, which only a replacement can fix."""
    monkeypatch.setattr(fakes.FakeCluster, "probe_member", lambda self, member_id, on_progress: DAMAGED)


def one_down() -> ClusterView:
    """Return a view with one member down, which the operator reports too."""
    view = fakes.one_down()
    assert view.api.value is not None
    told = OperatorMemberReport(2, 3, "2 of 3 members are available, masternode3 is unhealthy", view.now - 20)
    return replace(view, api=replace(view.api, value=replace(view.api.value, member_report=told)))


def marked(view: ClusterView, *ids: int) -> MarkedMembers:
    marks = MarkedMembers()
    for one in ids:
        marks.toggle(one, next(m.label for m in view.members.value.members if m.id == one))  # type: ignore[union-attr]
    return marks


def without(view: ClusterView, *ids: int) -> ClusterView:
    told = view.members.value
    assert told is not None
    left = tuple(m for m in told.members if m.id not in ids)
    return replace(
        view,
        members=Reading(MemberList(told.cluster_id, left, left[0].id), view.now),
        endpoints=tuple(e for e in view.endpoints if e.member_id not in ids),
    )


async def mark_the_third(it: Driven, key: str = "x") -> None:
    await it.press("G", key)


@pytest.mark.parametrize("key", ["x", "space"])
async def test_the_same_key_marks_and_unmarks(key: str) -> None:
    async with driven(one_down()) as it:
        await mark_the_third(it, key)
        assert "▸x masternode3" in it.text
        await it.until(lambda: SAFE in it.text)
        await it.press("escape", "escape")
        assert SAFE in it.text, "escape does not remove a mark"
        await it.press(key)
        assert SAFE not in it.text
        assert it.procedures.asked == [], "a mark plans nothing"


@pytest.mark.parametrize("size", [(80, 24), (160, 50)])
async def test_mark_and_verdict_at_every_size(size: tuple[int, int]) -> None:
    async with driven(one_down(), size) as it:
        await mark_the_third(it)
        await it.until(lambda: SAFE in it.text)
        assert_frame(it.app, f"marked-{size[0]}x{size[1]}")


async def test_a_member_that_only_stopped_is_better_started(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(fakes.FakeCluster, "probe_member", lambda self, member_id, on_progress: STOPPED)
    down = one_down()
    assert down.api.value is not None
    pods = tuple(replace(pod, waiting="", restarts=0) for pod in down.api.value.pods)
    async with driven(replace(down, api=replace(down.api, value=replace(down.api.value, pods=pods)))) as it:
        await mark_the_third(it)
        await it.until(lambda: "▲ Not recommended: etcd on masternode3 stopped" in it.text)
        said = " ".join(it.text.replace("│", " ").split())
        assert "F on masternode3 to restart the kubelet" in said and "X to plan replacement anyway" in said
        assert SAFE not in said


async def test_the_plan_says_first_what_speaks_against_it() -> None:
    warned = replace(fakes.backup_plan(), warning="masternode3 only stopped.")
    async with driven(one_down(), procedures=fakes.FakeProcedures(warned)) as it:
        await mark_the_third(it)
        await it.press("X")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        first = it.text.splitlines()[1]
        assert "▲ NOT RECOMMENDED: masternode3 only stopped." in first
        assert "Back up anyway…" in it.text


async def test_a_refusal_is_read_in_full() -> None:
    async with driven(one_down()) as it:
        await it.press("g", "x")
        words = " ".join(it.text.replace("│", " ").split())
        assert "✗ Cannot remove masternode1: quorum would be lost (masternode3 is down)." in words
        assert_frame(it.app, "marked-refused-80x24")


async def test_the_verdict_is_live() -> None:
    async with driven(one_down()) as it:
        await mark_the_third(it)
        await it.until(lambda: SAFE in it.text)
        await it.look(fakes.silenced(one_down(), 1))
        assert "for a quorum" in it.text
        assert SAFE not in it.text


async def test_a_held_picture_grows_too_old_to_allow_anything() -> None:
    async with driven(one_down()) as it:
        await mark_the_third(it)
        await it.press("p")
        it.time[0] += 20
        it.app.update_state()
        await it.settle()
        assert "old; press r to refresh" in " ".join(it.text.split())


async def test_a_mark_goes_with_its_member_and_that_is_said() -> None:
    async with driven(one_down()) as it:
        await mark_the_third(it)
        await it.look(without(one_down(), THIRD))
        assert "masternode3 is no longer a member" in it.text
        await it.look(one_down())
        assert it.app.state is not None
        assert it.app.state.marks == (), "it does not come back with the member"


async def test_who_is_only_supposed_is_not_marked() -> None:
    view = fakes.one_down()
    assert view.members.value is not None
    supposed = tuple(replace(m, listed=False) for m in view.members.value.members)
    told = replace(view.members.value, members=supposed)
    async with driven(replace(view, members=Reading(told, view.now))) as it:
        await it.press("g", "x")
        assert "The member list is not known yet." in it.text
        assert it.app.state is not None and it.app.state.marks == ()


async def test_a_list_that_is_not_known_takes_no_mark_away() -> None:
    async with driven(one_down()) as it:
        await mark_the_third(it)
        await it.look(replace(one_down(), members=Reading()))
        await it.look(one_down())
        await it.until(lambda: SAFE in it.text)


async def test_several_are_marked_and_one_goes_first() -> None:
    async with driven(one_down()) as it:
        await it.press("g", "x")  # healthy, so it must stay while the third is down
        await mark_the_third(it)
        await it.until(lambda: "Waiting: " in it.text and SAFE in it.text)
        assert_frame(it.app, "marked-two-80x24")
        await it.press("X")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        assert it.procedures.asked == [ReplaceRequest(0xA3, (0xA3, 0xA1))]
        said = it.app.controller.run.procedure.reasons[-1]  # type: ignore[union-attr]
        assert said == "One at a time: masternode1 waits until masternode3 is replaced."


async def test_the_plan_from_the_page_of_a_member_is_about_that_member() -> None:
    async with driven(one_down()) as it:
        await mark_the_third(it)
        await it.press("g", "enter")
        assert it.screen_name == "MemberScreen"
        await it.press("X")
        await it.until(lambda: it.procedures.asked)
        assert it.procedures.asked == [ReplaceRequest(0xA1, (0xA1, 0xA3))]


async def test_a_member_at_whose_address_another_etcd_answers() -> None:
    told = replace(fakes.status(THIRD), cluster_id=0xBAD, member_id=0xBAD)
    view = fakes.with_endpoint(fakes.healthy(), 2, status=Reading(told, fakes.NOW - 0.4))
    async with driven(view) as it:
        assert "✗ other cluster" in it.text
        await it.press("G", "x")
        said = " ".join(it.text.replace("│", " ").split())
        assert "Cannot remove masternode3: masternode3 is not at its address" in said
        await it.press("enter")
        await it.until(lambda: "Stop it before clients write to it" in it.text)
        assert "(press X)" not in it.text


async def test_the_guide_by_its_command() -> None:
    async with driven(one_down()) as it:
        await it.press("colon", *"mark masternode3", "enter")
        await it.until(lambda: SAFE in it.text)
        await it.press("colon", *"replace", "enter")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        assert it.procedures.asked == [ReplaceRequest(0xA3, (0xA3,))]


async def test_nobody_is_replaced_who_is_not_marked() -> None:
    async with driven(one_down()) as it:
        await it.press("X")
        assert "No member is marked." in it.text
        assert "Press x on the failed member" in it.text
        assert it.procedures.asked == []


async def test_what_the_guide_refuses_is_told() -> None:
    procedures = fakes.FakeProcedures(refusal=NotAllowed("masternode3 answers after all.", "Examine it."))
    async with driven(one_down(), procedures=procedures) as it:
        await mark_the_third(it)
        await it.press("X")
        await it.until(lambda: it.screen_name == "ErrorScreen")
        assert "masternode3 answers after all." in it.text


async def test_an_unknown_name_is_refused() -> None:
    async with driven() as it:
        await it.press("colon", *"mark [/red]", "enter")
        assert "No member is called '[/red]'" in it.text
        assert "masternode1, masternode2, masternode3" in " ".join(it.text.split())


async def test_all_verdicts_in_full() -> None:
    async with driven(one_down()) as it:
        await it.press("colon", *"marks", "enter")
        assert "No member is marked." in it.text
        await it.press("escape", "g", "x", "colon", *"marks", "enter")
        assert "✗ refused  masternode1" in it.text


@pytest.mark.parametrize(
    ("key", "words"),
    [
        ("x", "mark a member for replacement"),
        ("space", "mark a member for replacement"),
        ("X", "replace the marked member"),
        ("L", "make this member the leader"),
        ("b", "back up the cluster"),
    ],
)
async def test_read_only_by_key(key: str, words: str) -> None:
    cluster = fakes.FakeCluster(one_down(), read_only=True)
    async with driven(cluster=cluster) as it:
        assert "x Mark" not in it.text
        await it.press("G", key)
        assert "prod is open read-only." in it.text
        assert all(word in it.text for word in ("Disabled:", *words.split()))
        assert it.screen_name == "DashboardScreen"
        assert "Press X" not in it.text
        assert it.procedures.asked == []


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("mark masternode3", "mark a member for replacement"),
        ("replace", "replace the marked member"),
        ("lead masternode2", "make this member the leader"),
        ("requests", "review and approve the nodes' certificate requests"),
        ("resume", "resume or abandon an interrupted run"),
    ],
)
async def test_read_only_by_command(line: str, words: str) -> None:
    cluster = fakes.FakeCluster(one_down(), read_only=True)
    async with driven(cluster=cluster) as it:
        await it.press("colon", *line, "enter")
        assert it.screen_name == "ErrorScreen"
        assert "prod is open read-only." in it.text
        assert all(word in it.text for word in ("Disabled:", *words.split()))
        assert it.procedures.asked == []


async def test_read_only_by_palette() -> None:
    cluster = fakes.FakeCluster(one_down(), read_only=True)
    async with driven(cluster=cluster) as it:
        for words in ("mark a member", "replace the marked", "make this member"):
            await it.press("ctrl+p")
            it.app.post_message(events.Paste(words))
            await it.until(lambda: words in it.text)  # noqa: B023
            await it.until(lambda: not any(search.is_running for search in it.app.workers))
            assert "for replacement" not in it.text
            assert "shows the plan" not in it.text
            await it.press("escape", "escape")


async def test_the_leadership_of_the_row_or_the_name() -> None:
    async with driven() as it:
        await it.press("j", "L")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        assert it.procedures.asked == [LeadershipRequest(0xA2)]
    async with driven() as it:
        await it.press("colon", *"lead masternode3", "enter")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        assert it.procedures.asked == [LeadershipRequest(0xA3)]


async def test_certificate_requests_by_name() -> None:
    async with driven() as it:
        await it.press("colon", *"requests", "enter")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        assert it.procedures.asked == [CsrRequest()]


@pytest.mark.parametrize("size", [(80, 24), (160, 50)])
async def test_nasty_names_are_text(size: tuple[int, int]) -> None:
    async with driven(fakes.nasty(), size) as it:
        for _ in fakes.NASTY:
            await it.press("x", "j")
        assert "\x1b" not in it.text
        assert "\u202e" not in it.text
        assert "refused" in it.text
        await it.press("colon", *"marks", "enter")
        assert "[/red]" in it.text


async def test_nine_marks_at_80x24_hide_no_decision() -> None:
    names = [f"master-{n}.ocp4.example.com" for n in range(9)]
    async with driven(fakes.healthy(names)) as it:
        for _ in names:
            await it.press("x", "j")
        told = [line for line in it.text.splitlines() if "is healthy: nothing to replace." in line]
        assert len(told) == 9
        await it.press("G")
        assert "▸x master-8" in it.text, "the cursor's row is in sight above the verdicts"


async def test_little_room_cuts_no_verdict_and_hides_no_cursor() -> None:
    async with driven(fakes.no_quorum()) as it:
        await it.press("g", "j", "x", "j", "x")
        assert "▸x masternode3" in it.text
        pane = [line.strip("│▃▅▆▇▂▁█ ") for line in it.text.splitlines() if line.startswith("│  ")]
        told = " ".join(" ".join(pane).split())
        assert "Cannot remove masternode2: the cluster has no quorum" in told


def test_the_first_that_may_go_comes_first() -> None:
    view = one_down()

    def order(*ids: int) -> list[int]:
        return [mark.member_id for mark in marked(view, *ids).judge_all(view, view.now)]

    assert order(0xA1, 0xA3, 0xA2) == [0xA3, 0xA1, 0xA2]
    assert order(0xA1, 0xA2) == [0xA1, 0xA2], "if none is removable, the order of marking stays"


def test_a_marked_member_is_examined_once_at_a_time() -> None:
    """Otherwise the older probe could finish last, and its result would stay."""
    view = one_down()
    marks = marked(view, THIRD)
    assert marks.claim_due_probes(marks.judge_all(view, view.now), 100.0) == [THIRD]
    marks.record_probe(THIRD, DAMAGED)
    judged = marks.judge_all(view, view.now)
    assert marks.claim_due_probes(judged, 120.0) == [THIRD]
    assert marks.claim_due_probes(judged, 140.0) == []
    marks.toggle(THIRD, "masternode3")
    marks.toggle(THIRD, "masternode3")
    marks.record_probe(THIRD, STOPPED)
    assert marks.claim_due_probes(marks.judge_all(view, view.now), 141.0) == [THIRD]


def test_where_nobody_may_go_each_is_refused_for_its_own_reason() -> None:
    view = fakes.no_quorum()
    judged = marked(view, 0xA1, 0xA2).judge_all(view, view.now)
    assert [mark.verdict_label for mark in judged] == ["refused", "refused"]
    assert all("no quorum" in mark.judgement.message for mark in judged), "none waits for another"


def test_nobody_is_asked_to_mark_whom_he_has_marked_already() -> None:
    five = [member(number) for number in range(1, 6)]
    down = one_down()
    assert down.api.value is not None
    view = replace(
        down,
        now=NOW,
        api=Reading(replace(down.api.value, member_report=None), NOW - 3),
        members=Reading(MemberList(0xC1, tuple(five), 0xA1), NOW - 1),
        endpoints=(endpoint(1), endpoint(2), endpoint(3), gone(4), gone(5)),
    )

    def judged(*ids: int) -> tuple[Mark, ...]:
        marks = marked(view, *ids)
        marks.record_probe(0xA4, DAMAGED)
        return marks.judge_all(view, view.now)

    (alone,) = judged(0xA4)
    assert "Also mark masternode5" in alone.judgement.message
    first, second = judged(0xA4, 0xA5)
    assert "mark masternode5" not in first.judgement.message
    assert "masternode5 is removed right after it" in first.judgement.message
    assert second.verdict_label == "waits"


@pytest.mark.parametrize("width", [20, 40, 76, 200])
@pytest.mark.parametrize("most", [1, 2, 4, 9])
def test_what_decides_is_never_cut(width: int, most: int) -> None:
    view = one_down()
    marks = marked(view, 0xA3)
    marks.record_probe(0xA3, DAMAGED)
    lines = render_mark_verdicts(marks.judge_all(view, view.now), width, most)
    assert 0 < len(lines) <= most
    shown = " ".join(" ".join(to_plain_text(line) for line in lines).split())
    assert "allowed" in shown or "Safe to remove masternode3" in shown
    assert all(len(to_plain_text(line)) <= width for line in lines)


def test_verdicts_without_room_are_named_and_say_where_the_reasons_are() -> None:
    view = fakes.no_quorum()
    judged = marked(view, 0xA2, 0xA3).judge_all(view, view.now)
    (line,) = render_mark_verdicts(judged, 76, 1)
    assert "refused: masternode2, masternode3  see :marks" in to_plain_text(line)
