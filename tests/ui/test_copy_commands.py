"""A long command stays valid on a narrow screen, and y copies it without its sentence."""

import subprocess

import pytest

from etcdtui.advice_text import Advice, ShellCommand, attach_command
from etcdtui.errors import NotAllowed
from etcdtui.ui.rendering.command_lines import break_command
from etcdtui.ui.rendering.styled_text import Paragraph, join_commands, plain_line
from tests.support.ui import fakes
from tests.support.ui.driver import drive_app


@pytest.mark.parametrize("width", [10, 25, 40])
def test_broken_command_gives_a_shell_the_same_arguments(width: int) -> None:
    command = r"""printf '[%s]' -p='{"a": "b  c"}' "d \" e" f\ g $(echo h i) | cat  # a long comment"""
    lines = break_command(command, width)
    output = subprocess.check_output(["sh", "-c", "\n    ".join(lines)], text=True)
    assert len(lines) > 1 and output == '[-p={"a": "b  c"}][d " e][f g][h][i]'


async def test_refusal_shows_its_command_on_separate_lines_and_copies_it_whole() -> None:
    command = "oc get pods -A --field-selector spec.nodeName=ip-10-0-12-74.ec2.internal | grep -E 'ovn|sdn'"
    async with drive_app(fakes.make_healthy_view(), (80, 24)) as driver:
        driver.app.show_error(NotAllowed("It is not Ready.", attach_command("Find the pod", command)))
        await driver.wait_for_text("$ oc get pods -A")
        await driver.press("y")
        assert " \\ " in driver.text and driver.app.clipboard == command


@pytest.mark.parametrize(("is_held", "expected"), [(False, "a\n"), (True, "")])
def test_pasting_runs_no_alternative_and_no_held_command(is_held: bool, expected: str) -> None:
    advice = Advice("Run:", ShellCommand("echo a", is_held=is_held), "Or:", ShellCommand("echo b\necho c"))
    copied = join_commands([Paragraph(plain_line(advice))])
    assert subprocess.check_output(["sh", "-c", copied], text=True) == expected
    assert copied.endswith("echo a\n# echo b\n# echo c")
