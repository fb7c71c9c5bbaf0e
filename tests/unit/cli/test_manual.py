"""The README and the manual: short, linked, printed by `etcdtui help`, and true to the program."""

from __future__ import annotations

import argparse
import re
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import fields
from pathlib import Path

import pytest

from etcdtui.cli import main
from etcdtui.cli.backup.prometheus_metrics import _BACKUP_METRIC_HELP, _REHEARSAL_METRICS
from etcdtui.cli.status_text import status_to_json
from etcdtui.config import clusters
from etcdtui.drill.catalogue import DRILLS
from etcdtui.drill.drill_text import format_drill_list
from etcdtui.errors import ConfigError
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.lab.__main__ import build_lab_parser
from etcdtui.manual.pages import (
    FORMER_TOPICS,
    PAGES_DIRECTORY,
    TOPIC_GROUPS,
    ManualPage,
    find_page,
    list_pages,
)
from etcdtui.model.backups.manifest import manifest_to_json
from etcdtui.model.cluster.health import MemberState, assess_cluster_health
from etcdtui.model.findings.alerts import Alert
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.openshift.paths import Layout
from etcdtui.stores import factory
from tests.support.backups.sample_manifest import FULL_MANIFEST
from tests.support.clusters.views import make_down_endpoint, make_endpoint, make_view_with_endpoints

README = Path(__file__).parents[3] / "README.md"
PACKAGE = PAGES_DIRECTORY.parent
PAGES = list_pages()
CONTRIBUTING = README.with_name("CONTRIBUTING.md")
FILES = [
    README,
    CONTRIBUTING,
    README.with_name("CHANGELOG.md"),
    *(PAGES_DIRECTORY / f"{each.topic}.md" for each in PAGES),
]
LINK = re.compile(r"\[[^\]]+\]\(([^)\s]+)\)")
MAX_PAGE_COLUMNS = 80  # pages are printed to the terminal without wrapping

# Every topic that an earlier version had. Never remove one from this list.
EARLIER_TOPICS = """
    alerts architecture backup commands configuration cronjob dashboard diagnosis doctor drills figures files
    install json keys maintenance manifest objects operator reach recover releases replace restore resume
    retention safety schedule slowness space stores terms testing verify
""".split()  # noqa: SIM905

every_file = pytest.mark.parametrize("file", FILES, ids=lambda file: file.stem)
every_page = pytest.mark.parametrize("page", PAGES, ids=lambda page: page.topic)


def code(text: str) -> list[str]:
    """What stands in code, piece by piece: within a line, and each line of an example."""
    blocks = re.findall(r"^```\w*\n(.*?)^```", text, re.DOTALL | re.MULTILINE)
    prose = re.sub(r"^```.*?^```", "", text, flags=re.DOTALL | re.MULTILINE)
    return [*re.findall(r"`([^`\n]+)`", prose), *(line for block in blocks for line in block.splitlines())]


def first_cells(text: str) -> list[str]:
    """The names that begin the rows of its tables."""
    rows = re.findall(r"^\| *(`[^|]+`) *\|", text, re.MULTILINE)
    return [name for row in rows for name in re.findall(r"`([^`]+)`", row)]


def section(text: str, title: str) -> str:
    return text.split(f"\n## {title}\n")[1].split("\n## ")[0]


# -- form


def test_index_lists_every_page_file_once() -> None:
    assert sorted(page.topic for page in PAGES) == sorted(path.stem for path in PAGES_DIRECTORY.glob("*.md"))


def test_readme_is_short_and_lists_the_pages_like_the_index() -> None:
    text = README.read_text(encoding="utf-8")
    assert len(text.splitlines()) <= 150
    rows = re.findall(r"^\| *([^|]*?) *\| \[\w+\]\(etcdtui/manual/(\w+)\.md\)", text, re.MULTILINE)
    assert rows == [
        (heading if topic == topics[0] else "", topic)
        for heading, topics in TOPIC_GROUPS.items()
        for topic in topics
    ]


@every_page
def test_a_page_fits_a_terminal(page: ManualPage) -> None:
    text = page.text
    assert text.startswith("# ") and text.endswith("\n")
    assert [line for line in text.splitlines() if len(line) > MAX_PAGE_COLUMNS] == []


@every_file
def test_links_hold(file: Path) -> None:
    for link in LINK.findall(file.read_text(encoding="utf-8")):
        if "://" in link:
            continue
        path, _, anchor = link.partition("#")
        target = file.parent / path if path else file
        assert target.is_file(), link
        if anchor:
            titles = re.findall(r"^#+ (.+)$", target.read_text(encoding="utf-8"), re.MULTILINE)
            assert anchor in {re.sub(r"[^\w -]", "", t).strip().lower().replace(" ", "-") for t in titles}


# -- opened on the command line


@every_page
def test_help_prints_a_page_as_it_stands(page: ManualPage, capsys: pytest.CaptureFixture[str]) -> None:
    assert main.main(["help", page.topic]) == 0
    assert capsys.readouterr().out == page.text


@pytest.mark.parametrize("name", [*Alert, "etcdGRPCRequestsSlow", "etcdBackendQuotaLowSpace"])
def test_help_leads_from_an_alert_to_its_page(name: str) -> None:
    assert {find_page(word).topic for word in (name, name.upper(), name.removeprefix("etcd"))} == {"alerts"}


def test_help_lists_the_pages_in_groups(capsys: pytest.CaptureFixture[str]) -> None:
    assert main.main(["help"]) == 0
    groups = capsys.readouterr().out.split("\n\n")[1:-1]
    assert [[line.split() for line in group.splitlines()] for group in groups] == [
        [heading.split(), *([topic, *find_page(topic).title.split()] for topic in topics)]
        for heading, topics in TOPIC_GROUPS.items()
    ]
    assert groups[0].startswith("Getting started\n  start ")


@pytest.mark.parametrize("topic", EARLIER_TOPICS)
def test_topic_of_an_earlier_version_still_opens(topic: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main.main(["help", topic]) == 0
    assert len(capsys.readouterr().out.splitlines()) > 8


@pytest.mark.parametrize("topic", FORMER_TOPICS)
def test_former_topic_prints_only_its_section(topic: str, capsys: pytest.CaptureFixture[str]) -> None:
    current_topic, heading = FORMER_TOPICS[topic]
    assert main.main(["help", topic]) == 0
    assert capsys.readouterr().out == (
        f"## {heading}\n{section(find_page(current_topic).text, heading)}\n"
        f"To read the whole page, run: etcdtui help {current_topic}\n"
    )


def test_every_topic_that_the_program_suggests_opens() -> None:
    hint_pattern = re.compile(r"(?:etcdtui |:)help ([a-z]+)|format_help_command\(['\"](\w+)")
    topics = {key.page for key in WriteKey}
    for path in (*PACKAGE.rglob("*.py"), *FILES):
        topics |= {match[1] or match[2] for match in hint_pattern.finditer(path.read_text(encoding="utf-8"))}
    assert {"install", "verify", "retention"} <= topics
    for topic in topics:
        find_page(topic)


@pytest.mark.parametrize(
    ("word", "said"),
    [
        ("stors", "Did you mean 'stores'?"),
        ("retenton", "Did you mean 'retention'?"),
        ("promql", "Try the page 'schedule'"),
        ("\x1b[2J", "Pages: "),
    ],
)
def test_an_unknown_page_names_another_one(word: str, said: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert main.main(["help", word]) == 64
    told = capsys.readouterr()
    assert said in told.err and not told.out and "\x1b" not in told.err


def test_who_reads_only_the_beginning_is_told_nothing_else() -> None:
    program = [sys.executable, "-m", "etcdtui", "help", "restore"]
    with subprocess.Popen(program, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as printing:
        assert printing.stdout is not None and printing.stderr is not None
        printing.stdout.close()
        assert printing.stderr.read() == b""
    assert printing.returncode == 0


def test_no_page_is_read_at_the_start() -> None:
    loaded = (
        "import sys, etcdtui.cli.main as m; m.build_parser(); "
        "print([n for n in sys.modules if 'manual' in n])"
    )
    done = subprocess.run([sys.executable, "-c", loaded], capture_output=True, text=True, check=True)
    assert done.stdout.strip() == "['etcdtui.cli.manual']"


# -- true to the program


def parsers(parser: argparse.ArgumentParser) -> Iterator[tuple[str, argparse.ArgumentParser]]:
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            yield from action.choices.items()


COMMANDS = dict(parsers(main.build_parser()))
LAB = dict(parsers(build_lab_parser("etcdtui lab")))
FLAGS = {
    flag
    for p in (main.build_parser(), *COMMANDS.values(), *LAB.values())
    for flag in p._option_string_actions
}


@every_file
def test_commands_and_options_exist(file: Path) -> None:
    for piece in code(file.read_text(encoding="utf-8")):
        ours = re.search(r"(?:^|/)(?:etcdtui)(?: ([a-z]+)(?: |$)| |$)(.*)", piece)
        if ours is None and not piece.startswith("--"):
            continue  # of another program
        if ours is not None and ours[1]:
            assert ours[1] in COMMANDS, piece
        if ours is not None and ours[1] == "lab":
            assert ours[2].split()[:1] in ([], *([name] for name in LAB)), piece
        assert set(re.findall(r"(?<!\S)--[a-z][a-z-]*", piece)) <= FLAGS, piece


def test_options_of_the_configuration_are_those_there_are() -> None:
    def names(*kinds: type) -> set[str]:
        return {field.name for kind in kinds for field in fields(kind)}

    told = "".join(find_page(topic).text for topic in ("configuration", "stores"))
    known = names(
        clusters.ClusterConfig, clusters.SshOptions, clusters.ConfiguredHost, Layout, factory.BackupsConfig
    )
    known |= names(*map(factory.load_settings_class, factory.SETTINGS_CLASS_NAMES))
    known |= {f"age_{name}" for name in names(factory.Encryption)} | {"kind", "keep"}
    variables = first_cells(section(told, "Environment variables"))
    retention_settings = first_cells(section(told, "Retention"))
    options = set(first_cells(told)) - {*variables, *retention_settings}
    assert options <= known
    missing = {
        name
        for name in known
        - {"discover", "former_names", "api_cluster", "released_name", "flags_name", "other_directories"}
        if not re.search(rf"\b{name}\b", told)
    }
    assert not missing


@every_page
def test_examples_of_the_configuration_can_be_read(page: ManualPage, tmp_path: Path) -> None:
    for number, block in enumerate(re.findall(r"^```toml\n(.*?)^```", page.text, re.DOTALL | re.MULTILINE)):
        file = tmp_path / f"{number}.toml"
        file.write_text(block, encoding="utf-8")
        try:
            clusters.load_config(file)
        except ConfigError as error:
            pytest.fail(f"{block}\n{error}")


def test_fields_for_programs_are_those_there_are() -> None:
    view = make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_down_endpoint(3))
    health = assess_cluster_health(view)
    told, text = (
        status_to_json(view, health, collect_findings(view, health)),
        section(find_page("json").text, "Status"),
    )
    assert set(first_cells(text)) == set(told)
    entry_fields = re.findall(r"Each entry in `(\w+)` has(.*?)\.\n", text, re.DOTALL)
    assert len(entry_fields) == 6
    for name, written in entry_fields:
        if told[name]:
            assert set(re.findall(r"`(\w+)`", written)) == set(told[name][0]), name
    assert set(first_cells(section(find_page("json").text, "Backup manifest"))) == set(
        manifest_to_json(FULL_MANIFEST)
    )
    metrics = re.findall(r"^- `(\w+)`", find_page("schedule").text, re.MULTILINE)
    assert set(metrics) == {*_BACKUP_METRIC_HELP, *_REHEARSAL_METRICS}


def test_states_and_drills_are_those_there_are() -> None:
    assert first_cells(section(find_page("dashboard").text, "Member states")) == list(MemberState)
    drills = [line.strip() for line in format_drill_list(DRILLS) if line.startswith("  ")]
    assert "\n".join(drills) in find_page("drills").text


# -- the architecture notes


def read_code_notes() -> str:
    """Return the sections of CONTRIBUTING.md that refer to the source code."""
    text = CONTRIBUTING.read_text(encoding="utf-8")
    return section(text, "Architecture") + section(text, "Adding a feature")


def test_architecture_notes_list_exactly_the_packages_that_exist() -> None:
    packages = {f"{path.parent.name}/" for path in PACKAGE.glob("*/__init__.py")}
    assert set(first_cells(read_code_notes())) == packages


def test_paths_in_the_architecture_notes_exist() -> None:
    paths = re.findall(r"`([a-z0-9_/]+(?:/|\.py|\.sh))`", read_code_notes())
    assert [
        path for path in paths if not (PACKAGE / path).exists() and not (README.parent / path).exists()
    ] == []


def test_functions_and_classes_in_the_traces_exist() -> None:
    source = "".join(path.read_text(encoding="utf-8") for path in PACKAGE.rglob("*.py"))
    defined_names = set(re.findall(r"\b(?:def|class) (\w+)", source))
    defined_names |= set(re.findall(r"^([A-Z_]+) = ", source, re.MULTILINE))
    traces = read_code_notes().partition("### Trace of a backup")[2].partition("### Naming conventions")[0]
    quoted_names = re.findall(r"`(\w{2,}(?:\.\w+)?)`", traces)
    assert len(quoted_names) > 40
    assert {part for name in quoted_names for part in name.split(".")} - defined_names == set()
