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
from etcdtui.lab.__main__ import build_lab_parser
from etcdtui.manual.pages import PAGES_DIRECTORY, find_page, list_pages
from etcdtui.model.backups.manifest import manifest_to_json
from etcdtui.model.cluster.health import MemberState, assess_cluster_health
from etcdtui.model.findings.alerts import Alert
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.openshift.paths import Layout
from etcdtui.stores import factory
from tests.support.backups.manifest import FULL
from tests.views import endpoint, gone, with_endpoints

README = Path(__file__).parents[3] / "README.md"
PAGES = list_pages()
CONTRIBUTING = README.with_name("CONTRIBUTING.md")
FILES = [
    README,
    CONTRIBUTING,
    README.with_name("CHANGELOG.md"),
    *(PAGES_DIRECTORY / f"{each.topic}.md" for each in PAGES),
]
LINK = re.compile(r"\[[^\]]+\]\(([^)\s]+)\)")
WIDE = 80  # columns of a terminal, for the pages are printed as they stand

every_file = pytest.mark.parametrize("file", FILES, ids=lambda file: file.stem)
every_page = pytest.mark.parametrize("shown", PAGES, ids=lambda shown: shown.topic)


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


def test_the_readme_is_short_and_names_every_page() -> None:
    text = README.read_text(encoding="utf-8")
    assert len(text.splitlines()) <= 150
    listed = re.findall(r"^\| \[[^\]]+\]\(etcdtui/manual/([a-z]+)\.md\)", text, re.MULTILINE)
    assert sorted(listed) == [each.topic for each in PAGES]


@every_page
def test_a_page_fits_a_terminal(shown: object) -> None:
    text = find_page(shown.topic).text  # type: ignore[attr-defined]
    assert text.startswith("# ") and text.endswith("\n")
    assert [line for line in text.splitlines() if len(line) > WIDE] == []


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
def test_help_prints_a_page_as_it_stands(shown: object, capsys: pytest.CaptureFixture[str]) -> None:
    assert main.main(["help", shown.topic]) == 0  # type: ignore[attr-defined]
    assert capsys.readouterr().out == shown.text  # type: ignore[attr-defined]


@pytest.mark.parametrize("name", [*Alert, "etcdGRPCRequestsSlow", "etcdBackendQuotaLowSpace"])
def test_help_leads_from_an_alert_to_its_page(name: str) -> None:
    assert {find_page(word).topic for word in (name, name.upper(), name.removeprefix("etcd"))} == {"alerts"}


def test_help_lists_all_pages(capsys: pytest.CaptureFixture[str]) -> None:
    assert main.main(["help"]) == 0
    out = capsys.readouterr().out
    assert all(f"  {each.topic} " in out and each.title in out for each in PAGES)


@pytest.mark.parametrize(
    ("word", "said"),
    [("stors", "Did you mean 'stores'?"), ("promql", "'schedule' says most"), ("\x1b[2J", "Pages: ")],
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
        "import sys, etcdtui.cli.main as m; m._parser(); print([n for n in sys.modules if 'manual' in n])"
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

    told = "".join(find_page(topic).text for topic in ("configuration", "reach", "stores"))
    known = names(
        clusters.ClusterConfig, clusters.SshOptions, clusters.ConfiguredHost, Layout, factory.BackupsConfig
    )
    known |= names(*map(factory.load_settings_class, factory.SETTINGS_CLASS_NAMES))
    known |= {f"age_{name}" for name in names(factory.Encryption)} | {"kind", "keep"}
    tables = section(find_page("configuration").text, "Environment")
    options = {name for name in first_cells(told.replace(tables, ""))}
    assert options <= known
    missing = {
        name
        for name in known
        - {"discover", "former_names", "api_cluster", "released_name", "flags_name", "other_directories"}
        if not re.search(rf"\b{name}\b", told)
    }
    assert not missing


@every_page
def test_examples_of_the_configuration_can_be_read(shown: object, tmp_path: Path) -> None:
    for number, block in enumerate(re.findall(r"^```toml\n(.*?)^```", shown.text, re.DOTALL | re.MULTILINE)):  # type: ignore[attr-defined]
        file = tmp_path / f"{number}.toml"
        file.write_text(block, encoding="utf-8")
        try:
            clusters.load_config(file)
        except ConfigError as error:
            pytest.fail(f"{block}\n{error}")


def test_fields_for_programs_are_those_there_are() -> None:
    view = with_endpoints(endpoint(1), endpoint(2), gone(3))
    health = assess_cluster_health(view)
    told, text = (
        status_to_json(view, health, collect_findings(view, health)),
        section(find_page("json").text, "Status"),
    )
    assert set(first_cells(text)) == set(told)
    for name, written in re.findall(r"Each of `(\w+)`:(.*?)\.\n", text, re.DOTALL):
        if told[name]:
            assert set(re.findall(r"`(\w+)`", written)) == set(told[name][0]), name
    assert set(first_cells(section(find_page("json").text, "The manifest of a backup"))) == set(
        manifest_to_json(FULL)
    )
    metrics = re.findall(r"^- `(\w+)`", find_page("schedule").text, re.MULTILINE)
    assert set(metrics) == {*_BACKUP_METRIC_HELP, *_REHEARSAL_METRICS}


def test_states_and_drills_are_those_there_are() -> None:
    assert first_cells(section(find_page("dashboard").text, "States of a member")) == list(MemberState)
    drills = [line.strip() for line in format_drill_list(DRILLS) if line.startswith("  ")]
    assert "\n".join(drills) in find_page("drills").text


def test_how_it_is_built_names_every_folder_and_no_other() -> None:
    text = find_page("architecture").text
    package = PAGES_DIRECTORY.parent
    folders = {f"{path.parent.name}/" for path in package.glob("*/__init__.py")}
    assert set(first_cells(section(text, "Folders"))) == folders
    files = re.findall(
        r"`([a-z_/]+(?:/|\.py))`", text + section(CONTRIBUTING.read_text(encoding="utf-8"), "To add")
    )
    assert [name for name in files if not (package / name).exists()] == []
