"""Long names and the demo's paths are short in prose, and whole wherever they are typed or confirmed."""

import re
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.advice_text import attach_command
from etcdtui.guidance.next_step import NextStep, NextStepKind, make_manual_step
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.procedures.engine.procedure import Gate, StepChange
from etcdtui.procedures.states import GateKind
from etcdtui.ui.finding_text import shorten_finding
from etcdtui.ui.rendering.host_roots import hide_host_roots
from tests.support.ui import fakes
from tests.support.ui.driver import drive_app

NAMES = [f"production-x7k2p-master-{number}" for number in range(3)]
NAME = NAMES[2]
LAB = Path("/tmp/etcdtui-1234abcd")


def shorten(step: NextStep) -> str:
    finding = Finding(FindingCode.MEMBER_FAILED, "key", Severity.WARNING, "", step=step)
    return shorten_finding(finding, {NAME: "m-2"}).next_step


@pytest.mark.parametrize("kind", NextStepKind)
def test_only_a_diagnosis_or_a_repair_has_short_names_and_never_in_its_command(kind: NextStepKind) -> None:
    shown = "m-2" if kind in (NextStepKind.DIAGNOSE, NextStepKind.REPAIR) else NAME
    step = NextStep(kind, attach_command(f"Check {NAME}", f"ping {NAME}"))
    assert shorten(step) == f"Check {shown}: ping {NAME}"


def test_demo_directory_is_hidden_in_prose_but_not_in_a_command() -> None:
    command = f"etcdtui --config {LAB}/clusters.toml verify {LAB}/backups/1"
    step = make_manual_step(f"It is in {LAB}/backups/1 and {LAB}/state/1. Try", command)
    with hide_host_roots(LAB / "nodes"):
        assert shorten(step) == f"It is in <demo>/backups/1 and <demo>/state/1. Try: {command}"
    assert shorten(step) == step.message


async def test_member_page_has_a_short_title_and_names_the_leader() -> None:
    async with drive_app(fakes.make_healthy_view(NAMES), (160, 50)) as driver:
        await driver.press("1", "G", "enter")
        await driver.wait_for_text("Member ID")
        assert driver.text.split()[0] == "master-2"
        assert re.search(rf"Name +{NAME}", driver.text) and re.search(r"Leader +master-0", driver.text)


async def test_plan_keeps_the_whole_name_in_its_target_command_and_phrase() -> None:
    plan = fakes.make_backup_plan()
    step = next(step for step in plan.steps if step.argv)
    explanation = f"Copies {LAB}/nodes/a/var/db to {LAB}/backups."
    steps = (
        replace(step, key="a", title=f"Check {NAME}", explanation=explanation, gate=Gate(), changes=()),
        replace(
            step,
            key="b",
            title=f"Wipe {NAME}",
            gate=Gate(GateKind.PHRASE, phrase=NAME),
            action=replace(step.action, argv=("wipe", NAME)),
        ),
        replace(step, key="c", title=f"Stop {NAME}", gate=Gate(), changes=(StepChange("it is stopped"),)),
    )
    plan = replace(plan, title=f"Replace {NAME}", summary=(("Member", NAME),), steps=steps)
    with hide_host_roots(LAB / "nodes"):
        async with drive_app(
            fakes.make_healthy_view(NAMES), (160, 50), procedures=fakes.FakeProcedures(plan)
        ) as driver:
            await driver.open_plan()
            assert "1  Check master-2" in driver.text and "/var/db to <demo>/backups." in driver.text
            for start in ("Replace ", "Member    ", "2  Wipe ", "3  Stop ", "$ wipe ", "You type  “"):
                assert start + NAME in driver.text
