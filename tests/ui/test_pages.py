"""Pages above the dashboard come to the front, and never show old numbers as current."""

from __future__ import annotations

from dataclasses import replace

import pytest

from etcdtui.model.sources.problems import Fault
from etcdtui.ui.members.screen import PROBE_INTERVAL
from tests.ui import fakes
from tests.ui.driving import driven


async def test_a_new_plan_comes_up_before_the_page_that_covers_the_old_one() -> None:
    async with driven() as it:
        await it.press("b")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        await it.press("question_mark", "colon", *"defrag", "enter")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        assert len(it.procedures.asked) == 2


async def test_a_covered_member_page_asks_no_host() -> None:
    async with driven(fakes.one_down()) as it:
        await it.press("G", "enter")
        page = it.app.screen
        await it.until(lambda: "checked 0 s ago" in it.text)
        await it.press("question_mark")
        it.time[0] += 2 * PROBE_INTERVAL
        page._refresh_diagnosis()  # type: ignore[attr-defined]
        assert it.cluster.calls.count("probe a3") == 1
        await it.press("escape")
        await it.until(lambda: it.cluster.calls.count("probe a3") == 2)


async def test_a_diagnosis_is_of_now_while_the_dashboard_is_paused() -> None:
    async with driven() as it:
        await it.press("p", "G")
        await it.look(fakes.one_down())
        assert "PAUSED" in it.text and "DEGRADED" not in it.text
        await it.press("d")
        assert it.screen_name == "MemberScreen"
        assert "✗ down" in it.text.splitlines()[0] and "PAUSED" not in it.text


async def test_a_page_with_paused_numbers_says_so() -> None:
    async with driven() as it:
        await it.press("p", "2", "enter")
        assert it.screen_name == "DocumentScreen"
        assert "PAUSED" in it.text.splitlines()[0]


async def test_a_finding_that_is_over_says_so() -> None:
    async with driven(fakes.by_etcdctl()) as it:
        finding = next(f for f in it.app.state.findings if f.member_id is None)  # type: ignore[union-attr]
        it.app.dashboard.findings.move_cursor_to(finding.key)
        await it.press("4", "enter")
        assert it.screen_name == "DocumentScreen" and "no longer applies" not in it.text
        it.app.collect_findings = lambda view, health: ()
        await it.look(fakes.healthy())
        assert "no longer applies" in it.text.splitlines()[0]


async def test_latencies_that_were_hidden_are_those_of_now() -> None:
    async with driven(fakes.one_down()) as it:
        await it.press("f")
        assert not it.app.dashboard.latency.display
        await it.look(fakes.slow())
        await it.press("f")
        assert "202    180    223" in it.text


async def test_a_click_on_the_header_of_a_table_selects_no_row() -> None:
    names = [f"master-{n}" for n in range(30)]
    async with driven(fakes.healthy(names)) as it:
        await it.press("G")
        table = it.app.dashboard.members
        assert table.scroll_offset.y > 0
        before = table.cursor
        await it.pilot.click("#members", offset=(6, 1))
        await it.settle()
        assert table.cursor == before


async def test_what_is_to_be_typed_stands_below_however_many_facts() -> None:
    plan = fakes.backup_plan(phrase=True)
    take = plan.get_step("take")
    facts = tuple((f"Fact {n}", "A long fact that takes more than one line. " * 3) for n in range(8))
    gate = replace(take.gate, facts=facts, command="etcdctl member remove a3")
    steps = tuple(replace(take, gate=gate) if step is take else step for step in plan.steps)
    async with driven(procedures=fakes.FakeProcedures(replace(plan, steps=steps))) as it:
        await it.press("b")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        await it.press("enter")
        await it.emit(fakes.to_the_gate())
        assert "Type prod and press Enter:" in it.text


async def test_the_help_begins_with_the_keys_of_the_page_it_was_opened_from() -> None:
    async with driven() as it:
        await it.press("J", "question_mark")
        lines = it.text.splitlines()
        assert "On this page" in lines[2] and "Export an incident report" in it.text
        await it.press("escape", "escape", "b")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        await it.press("question_mark")
        here = it.text.partition("Everywhere")[0]
        assert "Start, or confirm the step" in here and "Run the step again" not in here


async def test_a_resize_behind_another_page_leaves_no_trace() -> None:
    async with driven() as it:
        before = it.text
    async with driven(size=(160, 50)) as it:
        await it.press("question_mark")
        for size in ((60, 20), (80, 24)):
            await it.pilot.resize_terminal(*size)
            await it.settle()
        await it.press("escape")
        await it.look(fakes.healthy())
        assert it.text == before


async def test_the_cursor_stays_on_the_member_that_a_key_was_used_for() -> None:
    async with driven(fakes.one_down()) as it:
        assert "▸ masternode3" in it.text
        await it.press("d", "escape")
        await it.look(fakes.silenced(fakes.one_down(), 0, fault=Fault.REFUSED))
        assert "▸ masternode3" in it.text, "the next key should act on the same member"


async def test_the_cursor_stays_where_it_was_put_when_another_member_fails() -> None:
    async with driven() as it:
        await it.press("j")
        await it.look(fakes.one_down())
        assert "▸ masternode2" in it.text


async def test_the_pane_that_is_read_stays_when_more_goes_wrong() -> None:
    async with driven() as it:
        latency = it.app.dashboard.latency
        await it.press("tab")
        assert latency.has_focus
        await it.look(fakes.no_quorum())
        assert latency.has_focus and latency.display


async def test_a_key_that_a_finding_names_works_on_its_page() -> None:
    async with driven() as it:
        finding = next(f for f in it.app.state.findings if f.next_step.startswith("Press b "))  # type: ignore[union-attr]
        it.app.dashboard.findings.move_cursor_to(finding.key)
        await it.press("4", "enter")
        assert it.screen_name == "DocumentScreen"
        await it.press("b")
        await it.until(lambda: it.screen_name == "ProcedureScreen")


async def test_the_cursor_does_not_move_when_a_member_recovers() -> None:
    async with driven() as it:
        await it.look(fakes.one_down())
        await it.look(fakes.healthy())
        assert "▸ masternode3" in it.text


@pytest.mark.parametrize("pane", ["1", "4"])
async def test_read_only_a_page_says_why_such_a_key_does_nothing(pane: str) -> None:
    async with driven(cluster=fakes.FakeCluster(fakes.one_down(), read_only=True)) as it:
        await it.press(pane, "enter", "b")
        assert it.screen_name != "DashboardScreen" and not it.procedures.asked
        (said,) = it.app._notifications
        assert "read-only" in said.message
