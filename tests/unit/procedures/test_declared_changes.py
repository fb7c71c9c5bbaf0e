"""Every step that runs something declares what it changes, so that the plan can show it."""

import ast
from pathlib import Path

from etcdtui import procedures

RUNS = {"HostCommand", "HostJob", "LocalWork"}


def running_steps():
    """Yield the location and keywords of each Step that runs something.

    They are read from the source, because no single plan has all steps.
    """
    for path in sorted(Path(procedures.__path__[0]).rglob("*.py")):
        for call in ast.walk(ast.parse(path.read_text("utf-8"))):
            if not isinstance(call, ast.Call) or getattr(call.func, "id", "") != "Step":
                continue
            words = {word.arg: word.value for word in call.keywords}
            actions = ast.walk(words["action"]) if "action" in words else ()
            if RUNS & {getattr(node, "id", "") for node in actions}:
                yield f"{path.name}:{call.lineno}", words


def test_a_step_that_runs_something_declares_what_it_changes():
    found = dict(running_steps())
    assert len(found) > 50
    assert [place for place, words in found.items() if "changes" not in words] == []
