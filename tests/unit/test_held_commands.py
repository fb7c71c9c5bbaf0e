"""Scripts are not given a command that a person has to check first."""

import pytest

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.guidance.next_step import make_manual_step
from etcdtui.guidance.step_text import commands_to_json
from etcdtui.procedures.engine.remaining_tasks import build_task_facts, read_tasks
from etcdtui.procedures.reports.findings_json import step_to_json
from etcdtui.text import sanitize


@pytest.mark.parametrize(("is_held", "expected"), [(True, None), (False, "rm old")])
def test_json_lists_every_command_but_offers_none_that_is_held(is_held, expected):
    message = sanitize(Advice("If you do not need it:", ShellCommand("rm old", is_held=is_held)))
    (task,) = read_tasks(build_task_facts(message))
    for fields in (step_to_json(make_manual_step(message)), commands_to_json(task.message)):
        assert (fields["command"], fields["commands"]) == (expected, ["rm old"])
