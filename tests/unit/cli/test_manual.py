"""The README and the manual: their format, their links, `etcdtui help`, and consistency with the program."""

import argparse
import contextlib
import os
import pty
import re
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import fields
from pathlib import Path

import pytest

from etcdtui.cli import main
from etcdtui.cli.backup.prometheus_metrics import _METRIC_HELP
from etcdtui.cli.health.status_text import status_to_json
from etcdtui.config import clusters
from etcdtui.drill.catalogue import DRILLS
from etcdtui.errors import ConfigError
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.lab.__main__ import build_lab_parser
from etcdtui.manual.pages import JOB_TOPICS, PAGES_DIRECTORY, TOPIC_GROUPS, find_page, list_pages
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.backups.manifest import manifest_to_json
from etcdtui.model.cluster.alerts import Alert
from etcdtui.model.cluster.health import MemberState
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.openshift.paths import Layout
from etcdtui.stores import factory
from etcdtui.ui.commands import COMMANDS as DASHBOARD_COMMANDS
from tests.search.properties import Property
from tests.support.backups.sample_manifest import FULL_MANIFEST
from tests.support.clusters.api_facts import without_parts
from tests.support.clusters.views import make_down_endpoint, make_endpoint, make_view_with_endpoints

README = Path(__file__).parents[3] / "README.md"
PACKAGE_DIRECTORY = PAGES_DIRECTORY.parent
PAGES = list_pages()
CONTRIBUTING = README.with_name("CONTRIBUTING.md")
DESIGN = README.with_name("DESIGN.md")
CODE_READMES = sorted(
    path
    for directory in (PACKAGE_DIRECTORY, README.with_name("tests"))
    for path in directory.rglob("README.md")
    if path.parent != PAGES_DIRECTORY and not path.is_relative_to(README.with_name("tests") / "data")
)
DOCUMENT_FILES = [
    *CODE_READMES,
    PAGES_DIRECTORY / "README.md",
    README,
    CONTRIBUTING,
    DESIGN,
    README.with_name("CHANGELOG.md"),
    *(PAGES_DIRECTORY / f"{page.topic}.md" for page in PAGES),
]
LINK_PATTERN = re.compile(r"\[[^\]]+\]\(([^)\s]+)\)")
MAX_PAGE_COLUMNS = 80  # pages are printed to a pipe without wrapping
MAX_OPENING_LINES = 10
MAX_MANUAL_WORDS = 44_500
# The index lists these under "Reference", but each also describes a job.
OTHER_JOB_TOPICS = ("alerts", "slowness", "api-down", "certificates", "bare-metal", "stores", "schedule")


def name_document(file: Path) -> str:
    return str(file.relative_to(README.parent))


for_every_file = pytest.mark.parametrize("file", DOCUMENT_FILES, ids=name_document)
for_every_page = pytest.mark.parametrize("page", PAGES, ids=lambda page: page.topic)


def extract_code_snippets(text: str) -> list[str]:
    """Return every inline code span and every line of a code block."""
    blocks = re.findall(r"^```\w*\n(.*?)^```", text, re.DOTALL | re.MULTILINE)
    prose = re.sub(r"^```.*?^```", "", text, flags=re.DOTALL | re.MULTILINE)
    return [*re.findall(r"`([^`\n]+)`", prose), *(line for block in blocks for line in block.splitlines())]


def extract_first_column_names(text: str) -> list[str]:
    """Return the names in backticks from the first column of every table."""
    rows = re.findall(r"^\| *(`[^|]+`) *\|", text, re.MULTILINE)
    return [name for row in rows for name in re.findall(r"`([^`]+)`", row)]


def extract_section(text: str, title: str) -> str:
    return text.split(f"\n## {title}\n")[1].split("\n## ")[0]


# -- format and links


def test_index_lists_every_page_file_once():
    names = {path.stem for path in PAGES_DIRECTORY.glob("*.md")} - {"README"}
    assert sorted(page.topic for page in PAGES) == sorted(names)


def test_readme_is_short():
    assert len(README.read_text(encoding="utf-8").splitlines()) <= 150


def test_contents_of_the_manual_list_the_pages_like_the_index():
    text = (PAGES_DIRECTORY / "README.md").read_text(encoding="utf-8")
    assert re.findall(r"^## (.+)$", text, re.MULTILINE) == list(TOPIC_GROUPS)
    for heading, topics in TOPIC_GROUPS.items():
        assert LINK_PATTERN.findall(extract_section(text, heading)) == [f"{topic}.md" for topic in topics]


@for_every_page
def test_page_has_a_title_and_fits_in_80_columns(page):
    text = page.text
    assert text.startswith("# ") and text.endswith("\n")
    assert [line for line in text.splitlines() if len(line) > MAX_PAGE_COLUMNS] == []


@pytest.mark.parametrize("topic", [*JOB_TOPICS, *OTHER_JOB_TOPICS])
def test_page_of_a_job_has_only_a_few_lines_of_steps_before_its_first_section(topic):
    _title, *lines = filter(None, find_page(topic).opening_text.splitlines())
    assert lines[0].startswith("1. ")
    assert len(lines) <= MAX_OPENING_LINES


def test_manual_is_below_its_word_limit():
    word_count = sum(len(path.read_text(encoding="utf-8").split()) for path in PAGES_DIRECTORY.glob("*.md"))
    assert word_count < MAX_MANUAL_WORDS


@for_every_file
def test_relative_links_point_to_existing_files_and_headings(file):
    for link in LINK_PATTERN.findall(file.read_text(encoding="utf-8")):
        if "://" in link:
            continue
        path, _, anchor = link.partition("#")
        target = file.parent / path if path else file
        assert target.is_file(), link
        if anchor:
            titles = re.findall(r"^#+ (.+)$", target.read_text(encoding="utf-8"), re.MULTILINE)
            anchors = {re.sub(r"[^\w -]", "", title).strip().lower().replace(" ", "-") for title in titles}
            assert anchor in anchors


# -- the help command


@for_every_page
def test_help_prints_the_page_unchanged(page, capsys):
    assert main.main(["help", page.topic]) == 0
    assert capsys.readouterr().out == page.text


@pytest.mark.parametrize("name", [*Alert, "etcdGRPCRequestsSlow", "etcdBackendQuotaLowSpace"])
def test_alert_name_opens_the_alerts_page(name):
    spellings = (name, name.upper(), name.removeprefix("etcd"))
    assert {find_page(spelling).topic for spelling in spellings} == {"alerts"}


def test_help_lists_the_pages_in_groups(capsys):
    assert main.main(["help"]) == 0
    groups = capsys.readouterr().out.split("\n\n")[1:-1]
    assert [[line.split() for line in group.splitlines()] for group in groups] == [
        [heading.split(), *([topic, *find_page(topic).title.split()] for topic in topics)]
        for heading, topics in TOPIC_GROUPS.items()
    ]
    assert groups[0].startswith("Getting started\n  start ")


@pytest.mark.tier("ci")
def test_every_help_topic_that_the_program_suggests_exists():
    hint_pattern = re.compile(
        r"""(?:etcdtui help |:help |"etcdtui", "help", ")([a-z-]+)|format_help_command\(['"]([\w-]+)"""
    )
    topics = {key.page for key in WriteKey}
    for path in (*PACKAGE_DIRECTORY.rglob("*.py"), *DOCUMENT_FILES):
        topics |= {match[1] or match[2] for match in hint_pattern.finditer(path.read_text(encoding="utf-8"))}
    assert {"install", "restore"} <= topics
    for topic in topics:
        find_page(topic)


@pytest.mark.parametrize(
    ("topic", "expected_hint"),
    [
        ("stors", "Did you mean 'stores'?"),
        ("\x1b[2J", "Pages: "),
    ],
)
def test_unknown_help_topic_is_a_usage_error_that_suggests_existing_pages(topic, expected_hint, capsys):
    assert main.main(["help", topic]) == 64
    output = capsys.readouterr()
    assert expected_hint in output.err and not output.out and "\x1b" not in output.err


def test_help_exits_without_an_error_when_its_output_pipe_is_closed():
    argv = [sys.executable, "-m", "etcdtui", "help", "restore"]
    with subprocess.Popen(argv, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        assert process.stdout is not None and process.stderr is not None
        process.stdout.close()
        assert process.stderr.read() == b""
    assert process.returncode == 0


@pytest.fixture
def show_on_terminal(monkeypatch):
    """Return a function that runs `etcdtui help start` on a terminal, and returns what that shows."""
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.delenv("PAGER", raising=False)
    monkeypatch.delenv("NO_COLOR", raising=False)
    monkeypatch.delenv("LESS", raising=False)

    def show(**environment: str) -> str:
        screen, device = pty.openpty()
        argv = [sys.executable, "-m", "etcdtui", "help", "start"]
        with subprocess.Popen(argv, stdin=device, stdout=device, env=os.environ | environment) as process:
            os.close(device)
            output = b""
            with contextlib.suppress(OSError):  # Linux reports the end of a terminal's output as an error
                while piece := os.read(screen, 4096):
                    output += piece
        os.close(screen)
        assert process.returncode == 0
        return output.decode().replace("\r\n", "\n")

    return show


@pytest.mark.tier("ci")
def test_help_on_a_terminal_goes_through_the_pager_with_styles_that_less_shows(show_on_terminal):
    output = show_on_terminal(PAGER='echo "options: $LESS"; cat', MANPAGER="false")
    assert re.match(r"options: -R.*\n\x1b\[", output) and "Getting started" in output


@pytest.mark.tier("ci")
def test_help_on_a_terminal_is_rendered_with_link_targets_and_whole_commands(show_on_terminal):
    text = show_on_terminal(PAGER="cat", NO_COLOR="1", COLUMNS="24")
    assert not re.search(r"[`#*\x1b]|\.md", text)
    assert "Install etcdtui (help install)" in " ".join(text.split())
    assert [line for line in text.splitlines() if len(line) > 24] == ["etcdtui --ssh core@masternode1"]


def test_help_in_a_pipe_starts_no_pager(monkeypatch, capfd):
    monkeypatch.setenv("PAGER", "head -n 1")
    assert main.main(["help", "start"]) == 0
    assert capfd.readouterr().out == find_page("start").text


@pytest.mark.tier("ci")
def test_manual_package_is_not_imported_at_startup():
    script = (
        "import sys, etcdtui.cli.main as m; m.build_parser(); "
        "print([n for n in sys.modules if 'manual' in n])"
    )
    result = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True)
    assert result.stdout.strip() == "['etcdtui.cli.manual']"


# -- consistency with the program


def iter_subparsers(parser: argparse.ArgumentParser) -> Iterator[tuple[str, argparse.ArgumentParser]]:
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            yield from action.choices.items()


COMMANDS = dict(iter_subparsers(main.build_parser()))
LAB_COMMANDS = dict(iter_subparsers(build_lab_parser("etcdtui lab")))
KNOWN_FLAGS = {
    flag
    for parser in (main.build_parser(), *COMMANDS.values(), *LAB_COMMANDS.values())
    for flag in parser._option_string_actions
}


@for_every_file
def test_documented_commands_and_options_exist(file):
    # The changelog and the upgrade steps name the options that were removed.
    known_flags = KNOWN_FLAGS | ({"--era"} if file.name in ("CHANGELOG.md", "upgrading.md") else set())
    for snippet in extract_code_snippets(file.read_text(encoding="utf-8")):
        command_match = re.search(r"(?:^|/)(?:etcdtui)(?: ([a-z]+)(?: |$)| |$)(.*)", snippet)
        if command_match is None and not snippet.startswith("--"):
            continue  # a command of another program
        if command_match is not None and command_match[1]:
            assert command_match[1] in COMMANDS, snippet
        if command_match is not None and command_match[1] == "lab":
            assert command_match[2].split()[:1] in ([], *([name] for name in LAB_COMMANDS)), snippet
        assert set(re.findall(r"(?<!\S)--[a-z][a-z-]*", snippet)) <= known_flags, snippet


def test_documented_configuration_options_match_the_code():
    def collect_field_names(*classes: type) -> set[str]:
        return {field.name for config_class in classes for field in fields(config_class)}

    manual_text = "".join(find_page(topic).text for topic in ("configuration", "access", "stores"))
    known_options = collect_field_names(
        clusters.ClusterConfig, clusters.SshOptions, clusters.ConfiguredHost, Layout, factory.BackupsConfig
    )
    known_options |= collect_field_names(*map(factory.load_settings_class, factory.SETTINGS_CLASS_NAMES))
    known_options |= {f"age_{name}" for name in collect_field_names(factory.Encryption)} | {"kind", "keep"}
    environment_variables = extract_first_column_names(extract_section(manual_text, "Environment variables"))
    retention_settings = extract_first_column_names(extract_section(manual_text, "Retention"))
    documented_names = set(extract_first_column_names(manual_text))
    documented_options = documented_names - {*environment_variables, *retention_settings}
    assert documented_options <= known_options
    undocumented_options = {
        name
        for name in known_options
        - {"discover", "former_names", "api_cluster", "unqualified_name", "flags_name", "other_directories"}
        - {"entry_directory", "host_minimum"}
        if not re.search(rf"\b{name}\b", manual_text)
    }
    assert not undocumented_options


@for_every_page
def test_configuration_examples_load_without_errors(page, tmp_path):
    for number, block in enumerate(re.findall(r"^```toml\n(.*?)^```", page.text, re.DOTALL | re.MULTILINE)):
        file = tmp_path / f"{number}.toml"
        file.write_text(block, encoding="utf-8")
        try:
            clusters.load_config(file)
        except ConfigError as error:
            pytest.fail(f"{block}\n{error}")


def test_documented_json_fields_and_metrics_match_the_code():
    view = make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_down_endpoint(3))
    status = status_to_json(assess_cluster(without_parts(view, ApiPart.PODS)))
    status_section = extract_section(find_page("json").text, "Status")
    assert set(extract_first_column_names(status_section)) == set(status)
    entry_fields = re.findall(r"Each entry in `(\w+)` has(.*?)\.\n", status_section, re.DOTALL)
    assert len(entry_fields) == 8
    for name, description in entry_fields:
        if status[name]:
            assert set(re.findall(r"`(\w+)`", description)) == set(status[name][0]), name
    manifest_section = extract_section(find_page("json").text, "Backup manifest")
    assert set(extract_first_column_names(manifest_section)) == set(manifest_to_json(FULL_MANIFEST))
    metrics = re.findall(r"^- `(\w+)`", find_page("schedule").text, re.MULTILINE)
    assert set(metrics) == set(_METRIC_HELP)


def test_documented_member_states_and_drills_match_the_code():
    states_section = extract_section(find_page("dashboard").text, "Member states")
    assert extract_first_column_names(states_section) == list(MemberState)
    documents = "".join(file.read_text(encoding="utf-8") for file in DOCUMENT_FILES)
    assert set(re.findall(r"--drill ([a-z-]+)", documents)) <= {"list", *(drill.name for drill in DRILLS)}


def test_keys_page_lists_every_dashboard_command_with_its_key():
    rows = re.findall(r"^:(\w+)( \S+)?(?: +(\S|Enter)(?:  |$))?", find_page("keys").text, re.MULTILINE)
    symbols = {"at": "@", "question_mark": "?", "x,space": "x"}
    keys = {command.name: symbols.get(command.key, command.key) for command in DASHBOARD_COMMANDS}
    keys["diagnose"] = "Enter"  # bound by the member list
    assert sorted((name, bool(argument), key) for name, argument, key in rows) == sorted(
        (command.name, bool(command.example_argument), keys[command.name]) for command in DASHBOARD_COMMANDS
    )


# -- the architecture notes


def read_code_notes() -> str:
    """Return the design rules, and the sections of CONTRIBUTING.md that refer to the source code."""
    text = CONTRIBUTING.read_text(encoding="utf-8")
    return (
        extract_section(text, "Architecture")
        + extract_section(text, "Adding a feature")
        + DESIGN.read_text("utf-8")
    )


def test_architecture_notes_list_exactly_the_packages_that_exist():
    packages = {f"{path.parent.name}/" for path in PACKAGE_DIRECTORY.glob("*/__init__.py")}
    assert set(extract_first_column_names(read_code_notes())) == packages


def test_paths_in_the_architecture_notes_exist():
    paths = re.findall(r"`([a-z0-9_/]+(?:/|\.py|\.sh))`", read_code_notes())
    assert [
        path
        for path in paths
        if not (PACKAGE_DIRECTORY / path).exists() and not (README.parent / path).exists()
    ] == []


def test_properties_that_the_design_names_are_checked_by_the_searches():
    invariants = DESIGN.read_text(encoding="utf-8").split("## The invariants")[1]
    assert set(re.findall(r"`(\w+(?:-\w+)+)`", invariants)) - set(Property) == {"lint-imports"}


def test_tests_that_the_design_names_are_in_the_files_that_it_names():
    text = DESIGN.read_text(encoding="utf-8")
    named = re.findall(r"`(test_\w+)` in\s`([\w/.]+)`", text)
    assert named and len(named) == text.count("`test_")
    assert [name for name, path in named if f"def {name}(" not in (README.parent / path).read_text()] == []


@pytest.mark.parametrize("file", [CONTRIBUTING, DESIGN, *CODE_READMES], ids=name_document)
def test_paths_in_the_notes_for_contributors_exist(file):
    paths = re.findall(r"`((?:tests|etcdtui)/[\w/.-]+|[\w/]+\.(?:py|sh))`", file.read_text(encoding="utf-8"))
    roots = (file.parent, PACKAGE_DIRECTORY, README.parent)
    assert [path for path in paths if not any((root / path).exists() for root in roots)] == []


@pytest.mark.tier("ci")
def test_names_in_the_architecture_notes_are_defined_in_the_code():
    paths = (*PACKAGE_DIRECTORY.rglob("*.py"), *(README.parent / "tests" / "sim").rglob("*.py"))
    source = "".join(path.read_text(encoding="utf-8") for path in paths)
    defined_names = set(re.findall(r"\b(?:def|class) (\w+)", source))
    constants_and_fields = re.findall(r"^(?:[A-Z_]+(?= = |: )|    \w+(?=: ))", source, re.MULTILINE)
    defined_names |= {name.strip() for name in constants_and_fields}
    quoted_names = [
        name
        for name in re.findall(r"`(\w{2,}(?:\.\w+)?)`", read_code_notes())
        if not name.endswith((".py", ".toml", "_"))  # files and prefixes
        and not name.startswith("test_")
    ]
    assert len(quoted_names) > 40
    other_words = {"kubectl", "oc", "proven", *Property}
    assert {part for name in quoted_names for part in name.split(".")} - defined_names <= other_words
