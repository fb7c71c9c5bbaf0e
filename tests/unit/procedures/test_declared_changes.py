"""Every step that runs something declares what it changes, so that the plan can show it."""

import ast
from pathlib import Path

from etcdtui import procedures

RUNNING_ACTIONS = {"HostCommand", "HostJob", "LocalWork"}


def find_running_steps():
    """Yield the location and keywords of each Step that runs something.

    They are read from the source, because no single plan has all steps.
    """
    for path in sorted(Path(procedures.__path__[0]).rglob("*.py")):
        for call in ast.walk(ast.parse(path.read_text("utf-8"))):
            if not isinstance(call, ast.Call) or getattr(call.func, "id", "") != "Step":
                continue
            keywords = {keyword.arg: keyword.value for keyword in call.keywords}
            actions = ast.walk(keywords["action"]) if "action" in keywords else ()
            if RUNNING_ACTIONS & {getattr(node, "id", "") for node in actions}:
                yield f"{path.name}:{call.lineno}", keywords


def test_every_step_that_runs_something_declares_its_changes():
    steps = dict(find_running_steps())
    assert len(steps) > 50
    assert [location for location, keywords in steps.items() if "changes" not in keywords] == []
