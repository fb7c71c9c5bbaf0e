"""Advice on the command line names a command, never a key."""

from __future__ import annotations

import ast
import re
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest

from etcdtui.cli.advice import DASHBOARD, aim_advice, name_commands
from etcdtui.cli.main import COMMANDS, _parser, main
from etcdtui.cli.options import list_where
from etcdtui.model.write_keys import WriteKey
from etcdtui.ui.commands import find_name

PACKAGE = Path(__file__).parents[3] / "etcdtui"
PRINTED = ("model", "procedures", "monitoring", "remote", "openshift", "stores", "config")
# Only the dashboard plans a replacement.
NOT_PRINTED = ("replace/plan.py", "replace/verdict.py", "replace/reasons.py", "model/write_keys.py")
KEY = re.compile(
    r"(?:^|\(|: |\. |, or |, then |\b[Pp]ress |with )"
    r"(?:[B-HJ-Zb-z]|enter|esc)(?:: |\)| on | in its|\.(?: |$)|,|$| shows)"
    rf"|(?<![\w/]):[a-z]{{3,}}\b(?! {DASHBOARD}| and :)"
)


def fill_in(part: ast.expr) -> str:
    if isinstance(part, ast.Constant):
        return part.value
    return "" if isinstance(part.value, ast.IfExp) else "node1"


def list_sentences(file: Path) -> Iterator[str]:
    """Strings of several words, with a node's name for what is filled in; no docstrings and patterns."""
    tree = ast.parse(file.read_text(encoding="utf-8"))
    skipped: set[ast.AST] = set()
    for node in ast.walk(tree):
        if isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant):
            skipped.add(node.value)
        if isinstance(node, ast.Call) and ast.unparse(node.func).startswith("re."):
            skipped.update(ast.walk(node))
        if node in skipped:
            continue
        if isinstance(node, ast.JoinedStr):
            skipped.update(node.values)
            yield "".join(map(fill_in, node.values))
        elif isinstance(node, ast.Constant) and isinstance(node.value, str):
            yield node.value


def test_no_sentence_of_the_program_names_a_key_on_the_command_line() -> None:
    files = [file for folder in PRINTED for file in (PACKAGE / folder).rglob("*.py")]
    written = {
        sentence
        for file in files
        if not str(file).endswith(NOT_PRINTED)
        for sentence in list_sentences(file)
        if " " in sentence.strip()
        and not re.search(r"\n|\(\?", sentence)
        and not sentence.startswith(":leader")
    }
    advice = [sentence for sentence in written if KEY.search(sentence)]
    assert len(advice) > 50, "keys are recognised"
    printed = [name_commands(sentence) for sentence in advice]
    assert [sentence for sentence in printed if KEY.search(sentence)] == []
    text = "\n".join(printed)
    assert set(re.findall(r"(?:: |\()etcdtui ([a-z]+)", text)) <= set(COMMANDS)
    assert all(map(find_name, re.findall(rf":([a-z]+) {DASHBOARD}", text)))
    assert [name_commands(sentence) for sentence in printed] == printed


@pytest.mark.parametrize("read_only", [False, True])
@pytest.mark.parametrize("key", WriteKey)
def test_a_key_that_is_filled_into_a_sentence_becomes_a_command(key: WriteKey, read_only: bool) -> None:
    shown = key.shown(read_only)
    sentences = [f"Do that first ({shown}).", f"Take a backup: {shown}"]
    if key is WriteKey.MARK:
        sentences = [f"Replace it: {key.key} on its row, then {WriteKey.REPLACE_MARKED.key}"]
    if key in (WriteKey.BACKUP, WriteKey.UPLOAD, WriteKey.REPAIR):
        sentences.append(key.to("do it", read_only, on="node1" if key is WriteKey.REPAIR else ""))
    assert [said for said in map(name_commands, sentences) if KEY.search(said)] == []


@pytest.mark.parametrize(
    ("written", "printed"),
    [
        ("F on m-1.example: start etcd.", "Start etcd: etcdtui fix m-1.example"),
        ("m2 comes first. F on m2: start etcd.", "m2 comes first. Start etcd: etcdtui fix m2"),
        ("enter: diagnose m2. Do not remove it.", "See why: etcdtui diagnose m2. Do not remove it."),
        ("b: take one and copy it off.", "Take one and copy it off: etcdtui backup"),
        ("Stopped. :resume continues there.", "Stopped. etcdtui resume continues there."),
        ("Abandon this run (:resume).", "Abandon this run (:resume in the dashboard)."),
        ("Start m2: F on its row (no data loss).", "Start m2: etcdtui fix NODE (no data loss)."),
        ("Repair m2 and m3: enter on each row.", "Repair m2 and m3: etcdtui diagnose."),
        ("F: start etcd.", "Start etcd: etcdtui fix NODE"),
        ("Stopped at “Mode: R”. :resume continues.", "Stopped at “Mode: R”. etcdtui resume continues."),
        ("enter: details", ""),
    ],
)
def test_advice_keeps_its_meaning_and_its_node(written: str, printed: str) -> None:
    assert name_commands(written) == printed


@pytest.mark.parametrize(
    "text",
    [
        "system:backups may not list /a/:space",
        "https://[::1]:2379 refuses",
        "chown -R core:core b",
        'its log: {"key":"a :space", "state": F}, state: F',
        "    log: enter: details (R)",
        "Last output: “state: X, see :help”.",
    ],
)
def test_names_addresses_and_commands_stay_as_they_are(text: str) -> None:
    assert name_commands(text) == text


@pytest.mark.parametrize(
    "where",
    [
        ("--config", "/my clusters.toml", "--cluster", "west"),
        ("--ssh", "core@m1"),
        ("--kubeconfig", "k", "--context", "west"),
    ],
)
@pytest.mark.parametrize(
    "advice", ["F on m2: start etcd.", "enter: diagnose m2.", "b: take one.", "Go on: etcdtui resume run-1"]
)
def test_advised_command_reaches_the_cluster_that_was_asked(advice: str, where: tuple[str, ...]) -> None:
    with aim_advice(where):
        printed = name_commands(advice)
        assert name_commands(printed) == printed
    words = shlex.split(printed.partition(": etcdtui ")[2])
    assert list_where(_parser(words).parse_args(words)) == where
    assert where[0] not in name_commands(advice)


def test_advice_of_a_command_carries_its_options(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["restore", "--cluster", "west"]) == 64
    said = capsys.readouterr().err
    assert "etcdtui --cluster west restore --dry-run" in said and "etcdtui --cluster west," in said
