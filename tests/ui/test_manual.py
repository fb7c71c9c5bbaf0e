"""The manual on the screen: pages open, links work, and every key and command that they name exists."""

from __future__ import annotations

import re
from collections import Counter

import pytest
from rich.cells import cell_len
from textual.binding import Binding
from textual.content import Content

from etcdtui.manual.pages import FORMER_TOPICS, find_page, list_pages
from etcdtui.ui import keys
from etcdtui.ui.commands import COMMANDS
from etcdtui.ui.documents.page_text import PageLayout
from tests.ui.driving import Driven, driven, until

TOPICS = [page.topic for page in list_pages()]
HIGH = (80, 36)


async def test_every_page_opens_by_its_name() -> None:
    async with driven() as it:
        await it.press("colon", *"help", "space", *"backup", "enter")
        await it.until(lambda: find_page("backup").title in it.text)
        for topic in TOPICS:
            it.app.action_help(topic)
            await until(it.pilot, lambda: find_page(topic).title in it.text)  # noqa: B023
            it.app.pop_screen()


async def test_former_topic_opens_at_its_section() -> None:
    async with driven() as it:
        for topic, (_, heading) in FORMER_TOPICS.items():
            it.app.action_help(topic)
            await until(it.pilot, lambda: heading in map(str.strip, it.text.splitlines()))  # noqa: B023
            it.app.pop_screen()


async def test_from_the_help_to_a_page_and_its_links() -> None:
    async with driven() as it:
        await it.press("question_mark", "m", *["j"] * TOPICS.index("keys"), "enter")
        await it.until(lambda: "Keys and commands" in it.text)
        await click(it, "repair")
        await it.until(lambda: find_page("diagnosis").title in it.text)
        await it.press("escape")
        assert "Keys and commands" in it.text
        await it.press("G")
        assert "Keys and commands" not in it.text
        await it.press("escape", "escape", "escape")
        assert it.screen_name == "DashboardScreen"


@pytest.mark.parametrize(
    ("topic", "link", "leads_to"),
    [("drills", "extra", "install"), ("restore", "quorum restore", "restore")],
)
async def test_a_link_shows_its_section(topic: str, link: str, leads_to: str) -> None:
    async with driven(size=HIGH) as it:
        it.app.action_help(topic)
        await it.until(lambda: link in it.text)
        await click(it, link)
        await it.until(lambda: link.capitalize() in it.text and find_page(leads_to).title not in it.text)


async def test_a_web_address_is_copied() -> None:
    async with driven(size=HIGH) as it:
        it.app.action_help("stores")
        await it.until(lambda: find_page("stores").title in it.text)
        await it.press("G")
        await click(it, "age: ")
        assert it.app.clipboard == "https://age-encryption.org"


async def click(it: Driven, words: str) -> None:
    """Click on the first letter of a text that is on the screen."""
    row, line = next((row, line) for row, line in enumerate(it.text.splitlines()) if words in line)
    await it.pilot.click(offset=(line.index(words), row))
    await it.settle()


@pytest.mark.parametrize("width", [60, 77, 157])
def test_lines_wrap_and_lose_nothing(width: int) -> None:
    for topic in TOPICS:
        shown = laid_out(find_page(topic).text, width)
        assert max(map(cell_len, shown.splitlines())) <= width, topic
        told = re.sub(r"\]\([^)]*\)|^```.*", "", find_page(topic).text, flags=re.MULTILINE)
        assert not Counter(filter(str.isalnum, told)) - Counter(shown), topic


def test_markdown_is_shown_without_its_signs() -> None:
    text = "# A\n\n**b** `c`\n[d](e)\n\n9. f\n10. g\n    - h\n\n| i | j |\n|---|---|\n| k\\|l | m |\n"
    assert laid_out(text, 40) == "A\n\nb c d\n\n 9. f\n10. g\n    • h\n\ni     j\nk|l   m"


def laid_out(markdown: str, width: int) -> str:
    return PageLayout(markdown, lambda code, _: Content(code)).lay_out(width).plain


async def test_an_unknown_page_names_another_one() -> None:
    async with driven() as it:
        await it.press("colon", *"help", "space", *"stors", "enter")
        assert "Did you mean 'stores'?" in it.text


@pytest.mark.parametrize("topic", TOPICS)
async def test_keys_and_commands_exist(topic: str) -> None:
    text = find_page(topic).text
    verbs = {command.name for command in COMMANDS}
    assert set(re.findall(r"`:([a-z]+)", text)) <= verbs
    known = {word for found in _bindings() for word in keys.format_keys(found).split()}
    known |= {word for keys, _ in keys.LISTS for word in keys.split()} | {"ctrl+p"}
    for table in re.findall(r"^\| key .*?(?=^$|\Z)", text, re.DOTALL | re.MULTILINE):
        for cell in re.findall(r"^\| *(`[^|]+) *\|", table, re.MULTILINE):
            assert set(re.findall(r"`([^`]+)`", cell)) <= known, cell


def _bindings() -> list[Binding]:
    lists = [value for value in vars(keys).values() if isinstance(value, list)]
    return [found for each in lists for found in each if isinstance(found, Binding)]
