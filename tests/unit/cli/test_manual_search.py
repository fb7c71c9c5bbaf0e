"""The search of the manual, and what its pages quote from the program."""

import re
from pathlib import Path

import pytest

from etcdtui.cli import main
from etcdtui.manual.pages import JOB_TOPICS, PAGES_DIRECTORY, ManualPage, read_page
from etcdtui.manual.search import compile_query, search_manual

FRAMES_DIRECTORY = Path(__file__).parents[2] / "ui" / "frames"


@pytest.mark.parametrize(
    ("words", "heading"),
    [
        ("undo", "# Undoing a restore"),
        ("How do I :undo a restore?", "# Undoing a restore"),
        ("defrag", "## Defragmentation"),
        ("quorum", "# Quorum is lost"),
        ("NOSPACE", "## A full database (NOSPACE)"),
        ("status", "# Cluster status: what HEALTHY means"),
        ("rehearse", "### Rehearsing a restore"),
        ("ProxyCommand", "## SSH"),
    ],
)
def test_help_with_words_prints_the_best_section(words, heading, capsys):
    assert main.main(["help", *words.split()]) == 0
    assert capsys.readouterr().out.splitlines()[0] == heading


def test_help_with_words_lists_the_next_best_sections(capsys):
    main.main(["help", "status"])
    assert "Other matches:\n\n- `json`: Status\n" in capsys.readouterr().out


@pytest.mark.parametrize("query", ["", " : ", ".*[", "undo zebra"])
def test_search_finds_nothing_unless_every_word_occurs_literally(query):
    assert search_manual(query) == []


def test_search_does_not_quote_example_screens():
    assert not any("can be regained" in hit.excerpt for hit in search_manual("quorum"))


def test_query_matches_only_at_the_start_of_a_word():
    assert compile_query("lock").findall("clock, blocked, Locks") == ["Lock"]


def test_section_includes_its_subsections_and_code_comments():
    section = "## B\n\n```sh\n# comment\n```\n\n### C\n\nc\n"
    assert ManualPage("a", f"# A\n\n{section}\n## D\n", "B").section_text == section


@pytest.mark.parametrize(("section", "opening"), [("", "# A\n\n## B\n\nb\n\n"), ("C", "### C\n\nc\n")])
def test_opening_ends_at_the_first_heading_after_any_text(section, opening):
    assert ManualPage("a", "# A\n\n## B\n\nb\n\n### C\n\nc\n", section).opening_text == opening


@pytest.mark.parametrize("topic", JOB_TOPICS)
def test_page_of_a_job_quotes_only_lines_of_stored_screens(topic):
    excerpt = "".join(re.findall(r"```screen\n(.*?)```", read_page(topic).text, re.DOTALL))
    assert excerpt or "```example" in read_page(topic).text  # Those are compared with the simulation.
    frames = "".join(path.read_text(encoding="utf-8") for path in FRAMES_DIRECTORY.glob("*.txt"))
    assert [line for line in excerpt.splitlines() if line.strip() not in frames] == []


def test_readme_of_each_package_starts_with_entry_points_that_exist():
    package = PAGES_DIRECTORY.parent
    for readme in set(package.rglob("README.md")) - {PAGES_DIRECTORY / "README.md"}:
        _, label, entries, *_ = readme.read_text(encoding="utf-8").split("\n\n")
        assert label == "Entry points:", readme
        for name, path in re.findall(r"`(\w+)`\s+in\s+`(\S+\.py)`", entries):
            file = readme.parent / path if (readme.parent / path).exists() else package / path
            assert re.search(rf"(def|class) {name}\b", file.read_text(encoding="utf-8")), name
