"""Findings and advice name only keys and commands that exist."""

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
from tests.support.ui import fakes
from tests.support.ui.driver import drive_app, in_tier

MODEL_DIRECTORY = Path(__file__).parents[2] / "etcdtui" / "model"
KEY_PATTERN = re.compile(r"(?:^|\(|: |\b[Pp]ress )([A-Za-z?]|[Ee]nter)(?:: |\)| on | to | for |[.,]|$)")
COMMAND_PATTERN = re.compile(r"(?<![\w/?]):([a-z]{3,})")  # "(?:" is in a regular expression
WRITE_KEYS = {key for cmd in COMMANDS if cmd.changes_cluster for key in (f":{cmd.name}", *cmd.key.split(","))}
WRITE_KEYS -= {"", "space"}


def iter_model_texts() -> Iterator[str]:
    for file in MODEL_DIRECTORY.rglob("*.py"):
        for node in ast.walk(ast.parse(file.read_text(encoding="utf-8"))):
            if isinstance(node, ast.Constant) and isinstance(node.value, str) and " " in node.value:
                yield node.value


@pytest.mark.tier("ci")
def test_keys_and_commands_in_findings_and_advice_exist() -> None:
    all_bindings = [*bindings.DASHBOARD, *bindings.MEMBERS, *bindings.MEMBER, *bindings.BACKUPS]
    keys = {bindings.format_key(binding) for binding in (*bindings.GLOBAL, *all_bindings)} | {"enter"}
    texts = [*iter_model_texts(), *(f"({key.key})" for key in ReadKey)]
    named = {key.replace("Enter", "enter") for text in texts for key in KEY_PATTERN.findall(text)}
    typed = {command for text in texts for command in COMMAND_PATTERN.findall(text)}
    assert {"l", "enter"} <= named <= keys
    assert {"hashes"} <= typed <= {command.name for command in COMMANDS}
    assert not (named | {f":{command}" for command in typed}) & WRITE_KEYS, (
        "write keys must go through WriteKey, which knows about read-only mode"
    )


@pytest.mark.parametrize("key", WriteKey)
def test_every_write_key_is_refused_in_read_only_mode(key: WriteKey) -> None:
    # :guard also opens in read-only mode, and explains there that it cannot change anything.
    assert key.key in WRITE_KEYS | {":guard"}
    assert DASHBOARD_HINTS.format_write_key(key, True) not in WRITE_KEYS and find_page(key.page)


@pytest.mark.parametrize(
    "situation",
    [
        fakes.make_member_down_view,
        in_tier("ci", fakes.make_no_quorum_view),
        in_tier("ci", fakes.make_healthy_view),
        in_tier("ci", fakes.make_slow_disk_view),
        in_tier("ci", fakes.make_api_only_view),
        in_tier("ci", fakes.make_stale_view),
    ],
)
async def test_no_page_suggests_a_write_key_in_read_only_mode(situation: Callable[[], ClusterView]) -> None:
    letters = "".join(key for key in WRITE_KEYS if len(key) == 1)
    advised = re.compile(
        rf"(?:→ |: |\(|  |[Pp]ress )([{letters}])(?:: | on | to | for |\)|\.)|(:[a-z]{{3,}})"
    )
    cluster = fakes.FakeCluster(situation(), read_only=True)
    async with drive_app(cluster=cluster, size=(120, 60)) as driver:
        for keys in (
            (),
            ("enter",),
            ("d",),
            ("escape", "colon", *"marks", "enter"),
            ("escape", "question_mark"),
        ):
            await driver.press(*keys)
            named = {key or command for key, command in advised.findall(driver.text)}
            assert not named & WRITE_KEYS, driver.text
        assert "READ-ONLY  start without --read-only" in driver.text
        assert (
            "Back up the cluster" not in driver.text
            and "Check whether this node can be rebooted now" in driver.text
        )
