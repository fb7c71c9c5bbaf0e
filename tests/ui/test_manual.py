"""The manual on the screen: pages open, links work, and every key and command that they name exists."""

import re
from collections import Counter

import pytest
from rich.cells import cell_len
from textual.binding import Binding
from textual.content import Content

from etcdtui.manual.pages import find_page, list_pages
from etcdtui.ui import keys
from etcdtui.ui.commands import COMMANDS
from etcdtui.ui.documents.help import render_help
from etcdtui.ui.documents.page_text import PageLayout
from etcdtui.ui.documents.section_columns import arrange_sections
from etcdtui.ui.rendering.styled_text import to_plain_text
from tests.support.ui.driver import drive_app
from tests.support.ui.frames import assert_frame

TOPICS = [page.topic for page in list_pages()]
TALL_SCREEN = (80, 36)


@pytest.mark.tier("ci")
async def test_every_page_opens_by_its_name() -> None:
    async with drive_app() as driver:
        for topic in TOPICS:
            driver.app.action_help(topic)
            await driver.wait_until(lambda: find_page(topic).title in driver.text)  # noqa: B023
            driver.app.pop_screen()


@pytest.mark.tier("ci")
async def test_manual_opens_from_the_help_screen_and_escape_goes_back_after_following_a_link() -> None:
    async with drive_app(size=(80, 60)) as driver:
        await driver.press("question_mark", "m", *["j"] * TOPICS.index("keys"), "enter")
        await driver.wait_for_text("Keys and commands")
        await driver.click_text("repair")
        await driver.wait_until(lambda: find_page("diagnosis").title in driver.text)
        await driver.press("escape")
        assert "Keys and commands" in driver.text
        await driver.press("G")
        assert "Keys and commands" not in driver.text
        await driver.press("escape", "escape", "escape")
        assert driver.screen_name == "DashboardScreen"


@pytest.mark.tier("ci")
@pytest.mark.parametrize(
    ("topic", "link", "leads_to"),
    [("drills", "extra", "install"), ("restore", "choosing a backup", "restore")],
)
async def test_clicking_a_link_scrolls_to_its_section(topic: str, link: str, leads_to: str) -> None:
    async with drive_app(size=TALL_SCREEN) as driver:
        driver.app.action_help(topic)
        await driver.wait_until(lambda: link in driver.text)
        await driver.click_text(link)
        await driver.wait_until(
            lambda: link.capitalize() in driver.text and find_page(leads_to).title not in driver.text
        )


@pytest.mark.tier("ci")
async def test_clicking_a_web_link_copies_its_url() -> None:
    async with drive_app(size=TALL_SCREEN) as driver:
        driver.app.action_help("stores")
        await driver.wait_until(lambda: find_page("stores").title in driver.text)
        await driver.press("G")
        await driver.click_text("age: ")
        assert driver.app.clipboard == "https://age-encryption.org"


@pytest.mark.tier("ci")
@pytest.mark.parametrize("width", [60, 77, 157])
def test_pages_wrap_to_the_width_without_losing_text(width: int) -> None:
    for topic in TOPICS:
        rendered = render_markdown(find_page(topic).text, width)
        assert max(map(cell_len, rendered.splitlines())) <= width, topic
        source = re.sub(r"\]\([^)]*\)|^```.*", "", find_page(topic).text, flags=re.MULTILINE)
        assert not Counter(filter(str.isalnum, source)) - Counter(rendered), topic


def test_markdown_is_rendered_without_its_markup() -> None:
    text = "# A\n\n**b** `c`\n[d](e)\n\n9. f\n10. g\n    - h\n\n| i | j |\n|---|---|\n| k\\|l | m |\n"
    assert render_markdown(text, 40) == "A\n\nb c d\n\n 9. f\n10. g\n    • h\n\ni     j\nk|l   m"


def render_markdown(markdown: str, width: int) -> str:
    return PageLayout(markdown, lambda code, _: Content(code)).lay_out(width).plain


async def test_index_opens_the_selected_page() -> None:
    async with drive_app() as driver:
        await driver.press("question_mark", "m", "enter")
        assert find_page(TOPICS[0]).title in driver.text and driver.screen_name == "ManualPageScreen"


@pytest.mark.tier("ci")
async def test_help_command_opens_a_page_or_suggests_one_for_a_misspelled_name() -> None:
    async with drive_app() as driver:
        await driver.run_command("help stors")
        assert "Did you mean 'stores'?" in driver.text
        await driver.press("escape")
        await driver.run_command("help drills")
        assert find_page("drills").title in driver.text


@pytest.mark.parametrize("topic", TOPICS)
def test_keys_and_commands_named_in_the_manual_exist(topic: str) -> None:
    text = find_page(topic).text
    commands = {command.name for command in COMMANDS}
    assert set(re.findall(r"`:([a-z]+)", text)) <= commands
    known = {word for binding in _list_bindings() for word in keys.format_key(binding).split()}
    known |= {word for keys, _ in keys.LISTS for word in keys.split()} | {"ctrl+p"}
    for table in re.findall(r"^\| key .*?(?=^$|\Z)", text, re.DOTALL | re.MULTILINE):
        for cell in re.findall(r"^\| *(`[^|]+) *\|", table, re.MULTILINE):
            assert set(re.findall(r"`([^`]+)`", cell)) <= known, cell


def _list_bindings() -> list[Binding]:
    lists = [value for value in vars(keys).values() if isinstance(value, list)]
    return [binding for group in lists for binding in group if isinstance(binding, Binding)]


@pytest.mark.tier("ci")
async def test_wide_manual_previews_the_selected_page_and_lists_the_sections_of_an_open_one() -> None:
    async with drive_app(size=(120, 36)) as driver:
        driver.app.action_manual()
        await driver.settle()
        await driver.press(*["j"] * TOPICS.index("files"))
        await driver.wait_for_text("Files on this machine")
        assert_frame(driver.app, "manual-index-120x36")
        await driver.press("enter")
        await driver.wait_for_text("On this page")
        assert_frame(driver.app, "manual-page-120x36")
        await driver.click_text("Size limits")
        await driver.wait_for_text("A snapshot can have any size")


@pytest.mark.parametrize("width", [60, 116, 196])
def test_help_in_columns_keeps_every_word_and_is_shorter_on_a_wider_screen(width: int) -> None:
    paragraphs = render_help()
    lines = list(map(to_plain_text, arrange_sections(paragraphs, width)))
    words = [word for paragraph in paragraphs for word in to_plain_text(paragraph.line).split()]
    assert Counter(" ".join(lines).split()) == Counter(words) and max(map(len, lines)) <= width
    assert len(lines) < len(arrange_sections(paragraphs, width // 2))


@pytest.mark.tier("ci")
@pytest.mark.parametrize(("command", "size"), [("manual", (80, 24)), ("help stores", (160, 50))])
async def test_slash_searches_all_pages_and_enter_opens_the_selected_section(
    command: str, size: tuple[int, int]
) -> None:
    async with drive_app(size=size) as driver:
        await driver.run_command(command)
        await driver.press("slash", *"statusq", "enter")
        await driver.wait_for_text("Nothing matches")
        await driver.press("backspace", "down", "enter")
        await driver.wait_for_text("etcdtui status --json prints one object")
        assert "Manual · json" in driver.text
        await driver.press("escape")
        assert "Status · json" in driver.text


@pytest.mark.tier("ci")
@pytest.mark.parametrize(("word", "shown"), [("undo", "Undoing a restore"), ("raft_lag", "raft_lag")])
async def test_manual_command_with_a_word_scrolls_to_its_best_match(word: str, shown: str) -> None:
    async with drive_app() as driver:
        await driver.run_command(f"manual {word}")
        await driver.wait_for_text(shown)
        assert driver.screen_name == "ManualPageScreen"


@pytest.mark.tier("ci")
async def test_search_previews_only_the_opening_of_a_matching_page() -> None:
    async with drive_app(size=(160, 50)) as driver:
        await driver.run_command("manual")
        await driver.press("slash", *"doctor")
        await driver.wait_for_text("Follow the advice under each failed check")
        assert "passes when" not in driver.text
