"""Rules for the messages in the source code. They share one file, so that the package is parsed once."""

import ast
import re
from collections import defaultdict
from collections.abc import Callable, Iterable
from pathlib import Path

import pytest

from etcdtui.cli.main import COMMANDS, build_parser
from etcdtui.guidance.hints import HintStyle
from etcdtui.model.diagnosis.causes import Cause, format_default_step
from tests.support.shell_commands import SHELL_COMMAND_PATTERN

pytestmark = pytest.mark.tier("ci")  # like the other linters

PACKAGE = Path(__file__).parents[2] / "etcdtui"

RETIRED_WORDS_PATTERN = re.compile(
    r"\b(?:(?:not )?well(?! as| known)|unwell|can lose (?:…|more)|debts?|owe[ds]?|owing|anew"
    r"|whole again|set aside|lies on|proven|thin(?:ned)? out|(?<!/)masters?(?!-)|mend(?:ed|s)?|mind"
    r"|the way back|goes on|outlives?|put into|bring off|brought off|dead|lives|ends the quorum|as of now"
    r"|told to stop)\b"
    r"|(?<!quorum )(?<!:)\bguard\b",
    re.IGNORECASE,
)

EXEMPT = (
    "lab/",  # imitates the output of real systems
    "procedures/journal/migration.py",  # reads the messages of older versions
)
STORED_KEYS = {
    "guard off",
    "guard on",
    "guard on first",
    "guard holds",
    "guard lifts",
    "prove anew",
    "… goes on from …",
}
"""Step keys and a typed phrase. They are not messages, and must match older records."""

PRINTED_PACKAGES = ("model/", "procedures/", "monitoring/", "remote/", "openshift/", "stores/", "config/")
# Only the dashboard plans a replacement.
NOT_PRINTED = tuple(
    f"replace/{name}.py" for name in ("replace_plan", "steps/machine_steps", "verdict", "reasons")
)
KEY_PATTERN = re.compile(
    r"(?:^|\(|: |\. |, or |, then |\b[Pp]ress |with )"
    r"(?:[B-HJ-Zb-z]|enter|esc)(?:: |\)| on | in its|\.(?: |$)|,|$| shows)"
    r"|\b[Pp]ress (?:[A-Za-z]|[Ee]nter|[Ee]sc)\b"
    r"|(?<![\w/]):[a-z]{3,}\b(?! in the dashboard| and :)"
)
COMMAND_PATTERN = re.compile(rf"\betcdtui (?:{'|'.join(set(COMMANDS) - {'help', 'lab', 'demo'})})\b")
COMMAND_HOLDER_PATTERN = re.compile(
    r"(?:\.hint|step\.message|\.instruction|\.next_step)\b|^(?:\w+\.)*format_(?:cli|help)_command\("
    r"|format_key\(\w+\.(?:RESUME|RESTORE|BACKUP|SPACE|LOGS)\)"
)
# These name a command without advising it, build one, or write a document.
MAY_MENTION_COMMANDS = (
    "lab/",
    "drill/",
    "cli/completion.py",
    "cli/manual.py",
    "monitoring/saved/",
    "monitoring/logs/saved_file.py",
    "openshift/ovn.py",
    "procedures/journal/migration.py",
    "procedures/reports/",
    "procedures/typed_command.py",
)


class Source:
    """The syntax nodes of one module, by type."""

    def __init__(self, text: str) -> None:
        self.nodes: dict[type, list] = defaultdict(list)
        for node in ast.walk(ast.parse(text)):
            self.nodes[type(node)].append(node)

    def list_calls(self, *names: str) -> list[ast.Call]:
        return [call for call in self.nodes[ast.Call] if get_name(call.func) in names]

    def list_strings(self, fill: Callable[[ast.expr], str], skipped: Iterable[ast.AST] = ()) -> list[str]:
        """Return the strings of several words, without docstrings. ``fill`` replaces placeholders."""
        skipped = {*skipped, *(statement.value for statement in self.nodes[ast.Expr])}
        joined = [node for node in self.nodes[ast.JoinedStr] if node not in skipped]
        skipped.update(part for node in joined for part in node.values)
        strings = [node.value for node in self.nodes[ast.Constant] if node not in skipped]
        strings += [
            "".join(p.value if isinstance(p, ast.Constant) else fill(p) for p in node.values)
            for node in joined
        ]
        return [text for text in strings if isinstance(text, str) and " " in text.strip()]


def get_name(node: ast.expr) -> str | None:
    return node.attr if isinstance(node, ast.Attribute) else getattr(node, "id", None)


@pytest.fixture(scope="module")
def sources() -> dict[str, Source]:
    paths = PACKAGE.rglob("*.py")
    return {path.relative_to(PACKAGE).as_posix(): Source(path.read_text(encoding="utf-8")) for path in paths}


@pytest.fixture(scope="module")
def printed_messages(sources) -> set[str]:
    """The strings that the command line can print, with a node's name for each placeholder."""
    messages: set[str] = set()
    for name, source in sources.items():
        if name.startswith(PRINTED_PACKAGES) and not name.endswith(NOT_PRINTED):
            patterns = [c for c in source.nodes[ast.Call] if get_name(getattr(c.func, "value", c)) == "re"]
            for_dashboard = [call.args[0] for call in source.list_calls("choose_wording", "format_key_hint")]
            skipped = [node for root in (*patterns, *for_dashboard) for node in ast.walk(root)]
            messages.update(
                source.list_strings(
                    lambda part: "" if isinstance(part.value, ast.IfExp) else "node1", skipped
                )
            )
    return {message for message in messages if not re.search(r"\n|\(\?|^:leader", message)}


def test_messages_contain_no_retired_terms(sources):
    violations = [
        f"{name}: {match[0]!r} in {text[:90]!r}"
        for name, source in sources.items()
        if not name.startswith(EXEMPT)
        for text in source.list_strings(lambda _: "…")
        if text not in STORED_KEYS and (match := RETIRED_WORDS_PATTERN.search(text))
    ]
    assert not violations, "\n".join(violations)


@pytest.mark.parametrize(
    ("text", "is_flagged"),
    [
        ("masternode3 is not well", True),
        ("masternode3 is healthy", False),
        ("The quorum guard is off", False),
        ("The guard is off", True),
    ],
)
def test_pattern_flags_retired_terms_and_accepts_current_terms(text, is_flagged):
    assert bool(RETIRED_WORDS_PATTERN.search(text)) is is_flagged


def test_printed_messages_do_not_hard_code_dashboard_keys(printed_messages):
    assert all(
        map(KEY_PATTERN.search, ("Press F to start etcd.", "Wait (r).", "Stopped. :resume continues."))
    )
    with_keys = filter(KEY_PATTERN.search, printed_messages)
    assert [message for message in with_keys if "its details in the dashboard" not in message] == []


def test_default_next_steps_name_no_dashboard_key_on_the_command_line():
    in_dashboard = format_default_step(Cause.HOST_OVERLOADED, HintStyle())
    assert in_dashboard == "Wait, then diagnose again (r). Do not restart etcd"
    steps = [format_default_step(cause, HintStyle(())) for cause in Cause]
    assert [step for step in steps if KEY_PATTERN.search(step)] == []


def test_printed_messages_do_not_hard_code_suggested_commands(printed_messages):
    """Otherwise the suggested command would act on the default cluster."""
    script_heading = "etcdtui restore"
    assert set(filter(COMMAND_PATTERN.search, printed_messages)) == {script_heading}


def test_sentences_contain_no_shell_commands(sources):
    """Use ``Advice`` and ``ShellCommand``, so that the command is in the JSON and can be copied."""
    found = []
    for name, source in sources.items():
        options = [
            node
            for word in source.nodes[ast.keyword]
            if word.arg in ("help", "description")
            for node in ast.walk(word)
        ]
        for text in (
            () if name.startswith(MAY_MENTION_COMMANDS) else source.list_strings(lambda _: "X", options)
        ):
            match = SHELL_COMMAND_PATTERN.search(text)
            if match and "\n" not in text and re.search(r"\w+ [\w']+[:,]? [(“`]?$", text[: match.start()]):
                found.append(f"{name}: {text}")
    assert not found, "\n".join(found)


def test_texts_that_hold_commands_are_not_flattened_by_f_strings(sources):
    """Combine them with ``Advice`` instead."""
    found = [
        f"{name}:{part.lineno}: {ast.unparse(part.value)}"
        for name, source in sources.items()
        for part in source.nodes[ast.FormattedValue]
        if not name.startswith(MAY_MENTION_COMMANDS)
        and COMMAND_HOLDER_PATTERN.search(ast.unparse(part.value))
    ]
    assert not found, "\n".join(found)


def test_msgspec_encoders_accept_texts_that_hold_commands(sources):
    for name, source in sources.items():
        for call in source.list_calls("to_builtins", "encode"):
            if ast.unparse(call.func).startswith("msgspec."):
                assert "enc_hook" in [word.arg for word in call.keywords], f"{name}:{call.lineno}"


def test_suggested_commands_have_their_required_arguments(sources):
    commands = []
    for name, source in sources.items():
        for call in source.list_calls("format_cli_command", "format_key_hint"):
            parts = call.args[1:] if get_name(call.func) == "format_key_hint" else call.args
            if name.startswith((*PRINTED_PACKAGES, "cli/")) and parts and isinstance(parts[0], ast.Constant):
                required = [part for part in parts[1:] if not ast.unparse(part).endswith("_options")]
                arguments = [part.value if isinstance(part, ast.Constant) else "node1" for part in required]
                commands.append((*parts[0].value.split(), *arguments))
    commands = [command for command in commands if not command[0].startswith(":")]
    assert len(commands) > 30
    for command in set(commands):
        build_parser(command).parse_args(command)


def test_no_key_or_command_hint_is_formatted_at_import_time(sources):
    hint_pattern = re.compile(
        r"\{(?:Read|Write)Key\."
        r"|\b(?:choose_wording|format_(?:key|diagnosis|repair)_hint|format_(?:cli|help)_command)\("
    )
    statements = [
        ast.unparse(statement)
        for name, source in sources.items()
        for statement in source.nodes[ast.Module][0].body
        if name.startswith(PRINTED_PACKAGES) and isinstance(statement, ast.Assign | ast.AnnAssign)
    ]
    assert list(filter(hint_pattern.search, statements)) == []


def list_keys_used_as_text(source: Source) -> list[str]:
    """Return each key that is passed directly to an f-string, to ``str`` or to ``format``."""
    values = [node.value for node in source.nodes[ast.FormattedValue]]
    for call in source.list_calls("str", "format"):
        values += [*call.args, *(keyword.value for keyword in call.keywords)]
    attributes = [value for value in values if isinstance(value, ast.Attribute)]
    return [ast.unparse(node) for node in attributes if get_name(node.value) in ("ReadKey", "WriteKey")]


def test_source_code_never_formats_a_key_binding_without_a_hint_style(sources):
    """Such a key would appear as "WriteKey.RESUME", which the type checker does not notice."""
    assert len(list_keys_used_as_text(Source('f"{WriteKey.RESUME}", text.format(logs=ReadKey.LOGS)'))) == 2
    assert [(name, key) for name, source in sources.items() for key in list_keys_used_as_text(source)] == []


def list_lines_with_several_causes(source: Source) -> list[int]:
    """Return the lines of the collections, mappings, calls and chains of ``or`` that enumerate causes."""
    groups = [(node, node.elts) for kind in (ast.Tuple, ast.List, ast.Set) for node in source.nodes[kind]]
    groups += [(node, node.keys) for node in source.nodes[ast.Dict]]
    groups += [(node, node.args) for node in source.nodes[ast.Call]]
    groups += [
        (node, [value.comparators[0] for value in node.values if isinstance(value, ast.Compare)])
        for node in source.nodes[ast.BoolOp]
        if isinstance(node.op, ast.Or)
    ]
    return [
        node.lineno
        for node, items in groups
        if sum(isinstance(item, ast.Attribute) and get_name(item.value) == "Cause" for item in items) > 1
    ]


def test_source_code_outside_the_rules_and_drills_never_lists_causes(sources):
    """Nothing would tell the author of a new cause to join such a list. Give the causes a ``Trait``."""
    samples = (
        "(Cause.A, Cause.B), {Cause.A: 1, Cause.B: 2}, f(Cause.A, Cause.B), c is Cause.A or c is Cause.B"
    )
    assert len(list_lines_with_several_causes(Source(samples))) == 4
    assert [
        (name, line)
        for name, source in sources.items()
        if not name.startswith(("model/diagnosis/", "drill/"))
        for line in list_lines_with_several_causes(source)
    ] == []
