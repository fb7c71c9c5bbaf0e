"""Findings and advice name only keys and commands that exist."""

from __future__ import annotations

import ast
import re
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from etcdtui.guidance.hints import DASHBOARD_HINTS, ReadKey
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.manual.pages import find_page
from etcdtui.model.cluster.view import ClusterView
from etcdtui.ui import keys as bindings
from etcdtui.ui.commands import COMMANDS
from tests.ui import fakes
from tests.ui.driving import driven

MODEL = Path(__file__).parents[2] / "etcdtui" / "model"
KEY = re.compile(r"(?:^|\(|: |\b[Pp]ress )([A-Za-z?]|[Ee]nter)(?:: |\)| on | to | for |[.,]|$)")
COMMAND = re.compile(r"(?<![\w/]):([a-z]{3,})")
REFUSED = {key for cmd in COMMANDS if cmd.changes_cluster for key in (f":{cmd.name}", *cmd.key.split(","))}
REFUSED -= {"", "space"}


def sentences() -> Iterator[str]:
    for file in MODEL.rglob("*.py"):
        for node in ast.walk(ast.parse(file.read_text(encoding="utf-8"))):
            if isinstance(node, ast.Constant) and isinstance(node.value, str) and " " in node.value:
                yield node.value


def test_keys_and_commands_in_findings_and_advice_exist() -> None:
    shown = [*bindings.DASHBOARD, *bindings.MEMBERS, *bindings.BACKUPS]
    keys = {key for one in shown for key in bindings.format_keys(one).split()} | {"enter"}
    texts = [*sentences(), *(f"({key.key})" for key in ReadKey)]
    named = {key.replace("Enter", "enter") for text in texts for key in KEY.findall(text)}
    typed = {command for text in texts for command in COMMAND.findall(text)}
    assert {"m", "enter"} <= named <= keys
    assert {"hashes"} <= typed <= {command.name for command in COMMANDS}
    assert not (named | {f":{command}" for command in typed}) & REFUSED, (
        "write keys must go through WriteKey, which knows about read-only mode"
    )


@pytest.mark.parametrize("key", WriteKey)
def test_a_write_key_is_one_that_read_only_mode_refuses(key: WriteKey) -> None:
    # :guard also opens in read-only mode, and explains there that it cannot change anything.
    assert key.key in REFUSED | {":guard"}
    assert DASHBOARD_HINTS.format_write_key(key, True) not in REFUSED and find_page(key.page)


@pytest.mark.parametrize(
    "situation", [fakes.healthy, fakes.one_down, fakes.no_quorum, fakes.slow, fakes.only_api, fakes.old_news]
)
async def test_in_read_only_mode_no_page_names_a_key_that_is_refused(
    situation: Callable[[], ClusterView],
) -> None:
    letters = "".join(key for key in REFUSED if len(key) == 1)
    advised = re.compile(
        rf"(?:→ |: |\(|  |[Pp]ress )([{letters}])(?:: | on | to | for |\)|\.)|(:[a-z]{{3,}})"
    )
    cluster = fakes.FakeCluster(situation(), read_only=True)
    async with driven(cluster=cluster, size=(120, 60)) as it:
        for keys in (
            (),
            ("enter",),
            ("d",),
            ("escape", "colon", *"marks", "enter"),
            ("escape", "question_mark"),
        ):
            await it.press(*keys)
            named = {key or command for key, command in advised.findall(it.text)}
            assert not named & REFUSED, it.text
        assert "READ-ONLY  start without --read-only" in it.text
        assert (
            "Back up the cluster" not in it.text and "Check whether this node can be rebooted now" in it.text
        )
