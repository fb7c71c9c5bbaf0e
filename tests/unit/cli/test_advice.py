"""Advice on the command line names a command, never a key."""

from __future__ import annotations

import ast
import re
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest

from etcdtui.cli.main import COMMANDS, build_parser, main
from etcdtui.cli.options import list_cluster_options
from etcdtui.guidance.current_hints import format_cli_command, format_key, get_hint_style, use_hint_style
from etcdtui.guidance.hints import HintStyle, ReadKey
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.diagnosis.causes import Cause, format_default_step
from etcdtui.ui.commands import find_command_by_name

PACKAGE = Path(__file__).parents[3] / "etcdtui"
PRINTED_PACKAGES = ("model", "procedures", "monitoring", "remote", "openshift", "stores", "config")
FILES = [file for package in PRINTED_PACKAGES for file in sorted((PACKAGE / package).rglob("*.py"))]
# Only the dashboard plans a replacement.
NOT_PRINTED = (
    "replace/replace_plan.py",
    "replace/machine_steps.py",
    "replace/verdict.py",
    "replace/reasons.py",
)
KEY_PATTERN = re.compile(
    r"(?:^|\(|: |\. |, or |, then |\b[Pp]ress |with )"
    r"(?:[B-HJ-Zb-z]|enter|esc)(?:: |\)| on | in its|\.(?: |$)|,|$| shows)"
    r"|\b[Pp]ress (?:[A-Za-z]|[Ee]nter|[Ee]sc)\b"
    r"|(?<![\w/]):[a-z]{3,}\b(?! in the dashboard| and :)"
)
COMMAND_PATTERN = re.compile(rf"\betcdtui (?:{'|'.join(set(COMMANDS) - {'help', 'lab', 'demo'})})\b")


def fill_placeholder(part: ast.expr) -> str:
    if isinstance(part, ast.Constant):
        return part.value
    return "" if isinstance(part.value, ast.IfExp) else "node1"


def list_strings(file: Path) -> Iterator[str]:
    """Yield the strings of a file, with a node's name for each placeholder.

    Docstrings, regular expressions and texts for the dashboard are left out.
    """
    tree = ast.parse(file.read_text(encoding="utf-8"))
    skipped: set[ast.AST] = set()
    for node in ast.walk(tree):
        if isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant):
            skipped.add(node.value)
        if isinstance(node, ast.Call) and ast.unparse(node.func).startswith("re."):
            skipped.update(ast.walk(node))
        if isinstance(node, ast.Call) and ast.unparse(node.func).split(".")[-1] in (
            "choose_wording",
            "format_key_hint",
        ):
            skipped.update(ast.walk(node.args[0]))
        if node in skipped:
            continue
        if isinstance(node, ast.JoinedStr):
            skipped.update(node.values)
            yield "".join(map(fill_placeholder, node.values))
        elif isinstance(node, ast.Constant) and isinstance(node.value, str):
            yield node.value


def list_printed_messages() -> set[str]:
    return {
        message
        for file in FILES
        if not str(file).endswith(NOT_PRINTED)
        for message in list_strings(file)
        if " " in message.strip() and not re.search(r"\n|\(\?", message) and not message.startswith(":leader")
    }


def test_printed_messages_do_not_hard_code_dashboard_keys() -> None:
    assert all(
        map(KEY_PATTERN.search, ("Press F to start etcd.", "Wait (r).", "Stopped. :resume continues."))
    )
    with_keys = [message for message in list_printed_messages() if KEY_PATTERN.search(message)]
    assert [message for message in with_keys if "its details in the dashboard" not in message] == []


def test_printed_messages_do_not_hard_code_suggested_commands() -> None:
    """Otherwise the suggested command would act on the default cluster."""
    assert {message for message in list_printed_messages() if COMMAND_PATTERN.search(message)} == {
        "etcdtui restore",  # the first line of a script's output
    }


def fill_argument(part: ast.expr) -> str:
    return fill_placeholder(part) if isinstance(part, ast.Constant) else "node1"


def list_named_commands(file: Path) -> Iterator[list[str]]:
    """Yield the arguments of each literal command in a hint, with a node's name for each variable."""
    for node in ast.walk(ast.parse(file.read_text(encoding="utf-8"))):
        if isinstance(node, ast.Call) and ast.unparse(node.func).split(".")[-1] in (
            "format_cli_command",
            "format_key_hint",
        ):
            parts = node.args[1:] if ast.unparse(node.func).split(".")[-1] == "format_key_hint" else node.args
            if (
                parts
                and isinstance(parts[0], ast.Constant)
                and not fill_placeholder(parts[0]).startswith(":")
            ):
                yield [*fill_placeholder(parts[0]).split(), *map(fill_argument, parts[1:])]


def test_suggested_commands_have_their_required_arguments() -> None:
    named = [args for file in (*FILES, *PACKAGE.glob("cli/**/*.py")) for args in list_named_commands(file)]
    assert len(named) > 30
    for args in named:
        build_parser(args).parse_args(args)


def test_no_key_or_command_hint_is_formatted_at_import_time() -> None:
    hint_pattern = re.compile(
        r"\{(?:Read|Write)Key\."
        r"|\b(?:choose_wording|format_(?:key|diagnosis|repair)_hint|format_(?:cli|help)_command)\("
    )
    statements = [
        ast.unparse(statement)
        for file in FILES
        for statement in ast.parse(file.read_text(encoding="utf-8")).body
        if isinstance(statement, ast.Assign | ast.AnnAssign)
    ]
    assert list(filter(hint_pattern.search, statements)) == []


@pytest.mark.parametrize("key", [*ReadKey, *WriteKey])
def test_every_dashboard_key_maps_to_an_existing_command_on_the_command_line(key: ReadKey | WriteKey) -> None:
    with use_hint_style(()):
        first, second, *_ = format_key(key).split()
    assert second in COMMANDS if first == "etcdtui" else find_command_by_name(first.removeprefix(":"))


def test_default_next_steps_name_no_dashboard_key_on_the_command_line() -> None:
    assert (
        format_default_step(Cause.HOST_OVERLOADED, HintStyle())
        == "Wait, then diagnose again (r). Do not restart etcd"
    )
    steps = [format_default_step(cause, HintStyle(())) for cause in Cause]
    assert [step for step in steps if KEY_PATTERN.search(step)] == []


@pytest.mark.parametrize(
    ("advise", "dashboard", "command_line"),
    [
        (
            lambda: get_hint_style().advise_repair("start etcd", False, "m-1.example"),
            "Press F on m-1.example to start etcd.",
            "To start etcd, run: etcdtui fix m-1.example",
        ),
        (
            lambda: get_hint_style().advise_repair("start etcd", True, "m2"),
            "Press Enter on m2 to see how to start etcd.",
            "To see how to start etcd, run: etcdtui diagnose m2",
        ),
        (
            lambda: get_hint_style().advise_diagnosis("m2", "Do not remove it."),
            "Press Enter on m2 to diagnose it. Do not remove it.",
            "Do not remove it. To see why, run: etcdtui diagnose m2",
        ),
        (
            lambda: get_hint_style().advise_diagnosis("m2 (10.0.0.2)"),
            "Press Enter on m2 (10.0.0.2) to diagnose it.",
            "To see why, run: etcdtui diagnose 'm2 (10.0.0.2)'",
        ),
        (
            lambda: get_hint_style().format_instruction(WriteKey.BACKUP, "take one", False),
            "Press b to take one.",
            "To take one, run: etcdtui backup",
        ),
        (
            lambda: get_hint_style().format_instruction(WriteKey.BACKUP, "take one", True),
            "Run :help backup to see how to take one.",
            "To see how to take one, run: etcdtui help backup",
        ),
        (lambda: format_key(WriteKey.ABANDON), ":resume", ":resume in the dashboard"),
    ],
)
def test_advice_names_a_key_in_the_dashboard_and_a_command_on_the_command_line(
    advise, dashboard: str, command_line: str
) -> None:
    with use_hint_style(()):
        assert advise() == command_line
        with use_hint_style(None):
            assert advise() == dashboard
    assert advise() == dashboard


@pytest.mark.parametrize(
    "cluster_options",
    [
        ("--config", "/my clusters.toml", "--cluster", "west"),
        ("--ssh", "core@m1"),
        ("--kubeconfig", "k", "--context", "west"),
    ],
)
@pytest.mark.parametrize(
    "advise",
    [
        lambda: get_hint_style().advise_repair("start etcd", False, "m2"),
        lambda: get_hint_style().advise_diagnosis("m2"),
        lambda: get_hint_style().format_instruction(WriteKey.BACKUP, "take one", False),
        lambda: f"Read it: {format_key(ReadKey.JOURNAL)}",
        lambda: f"Continue it: {format_cli_command('resume', 'run-1')}",
    ],
)
def test_suggested_command_targets_the_selected_cluster(advise, cluster_options: tuple[str, ...]) -> None:
    with use_hint_style(cluster_options):
        args = shlex.split(advise().partition(": etcdtui ")[2])
    assert list_cluster_options(build_parser(args).parse_args(args)) == cluster_options
    assert cluster_options[0] not in advise()


def test_usage_error_repeats_the_cluster_options_in_its_suggestions(
    capsys: pytest.CaptureFixture[str],
) -> None:
    assert main(["restore", "--cluster", "west"]) == 64
    stderr = capsys.readouterr().err
    assert (
        "etcdtui --cluster west restore --dry-run" in stderr and "Start etcdtui --cluster west and" in stderr
    )
