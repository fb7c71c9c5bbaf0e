"""The two themes: their contrast, switching, and remembering the choice."""

import os
from collections.abc import Callable
from itertools import combinations
from pathlib import Path

import pytest
from rich.style import Style
from textual.color import Color
from textual.theme import Theme

from etcdtui.config.theme_choice import THEME_FILE_VARIABLE, get_theme_path
from etcdtui.ui.logs.viewer_app import LogViewerApp
from etcdtui.ui.rendering.styled_text import LINE_ROLES, Role, make_palette
from etcdtui.ui.terminal_app import TerminalApp
from etcdtui.ui.theme import DARK_THEME, LIGHT_THEME, THEMES
from tests.support.ui.driver import drive_app
from tests.support.ui.frames import assert_frame

MIN_TEXT_CONTRAST = 4.5  # WCAG 2, level AA
TEXT_ROLES = (Role.MUTED, Role.GOOD, Role.ADVICE, Role.WARN, Role.BAD, Role.KEY, *LINE_ROLES)
each_theme = pytest.mark.parametrize("theme", THEMES.values(), ids=list(THEMES))


def measure_contrast(first: Color, second: Color) -> float:
    def measure_luminance(colour: Color) -> float:
        linear = [c / 12.92 if c <= 0.04045 else ((c + 0.055) / 1.055) ** 2.4 for c in colour.normalized]
        return 0.2126 * linear[0] + 0.7152 * linear[1] + 0.0722 * linear[2]

    darker, lighter = sorted(map(measure_luminance, (first, second)))
    return (lighter + 0.05) / (darker + 0.05)


def get_colours(style: Style) -> tuple[Color, Color]:
    return Color.from_rich_color(style.color), Color.from_rich_color(style.bgcolor)


def get_variables(theme: Theme) -> dict[str, str]:
    return theme.to_color_system().generate() | theme.variables


@each_theme
def test_all_text_is_readable_on_every_background(theme: Theme) -> None:
    variables = get_variables(theme)
    palette = make_palette(variables)
    backgrounds = [Color.parse(variables[name]) for name in ("background", "surface", "panel")]
    backgrounds += [get_colours(cursor)[1] for cursor in (palette.cursor, palette.unfocused_cursor)]
    colours = {role: get_colours(palette[role])[0] for role in TEXT_ROLES}
    colours[Role.PLAIN] = Color.parse(variables["foreground"])
    too_faint = [
        (role, background.hex)
        for role, colour in colours.items()
        for background in backgrounds
        if measure_contrast(colour, background) < MIN_TEXT_CONTRAST
    ]
    assert not too_faint
    for role in (Role.BADGE, Role.NOTICE, Role.ACTIVE_TAB):
        assert measure_contrast(*get_colours(palette[role])) >= MIN_TEXT_CONTRAST


@each_theme
def test_graph_lines_stand_out_from_labels_markers_and_each_other(theme: Theme) -> None:
    palette, background = make_palette(get_variables(theme)), Color.parse(theme.background)
    contrast = {
        role: measure_contrast(get_colours(palette[role])[0], background)
        for role in (*LINE_ROLES, Role.MUTED, Role.LIMIT, Role.GRID)
    }
    assert min(contrast[role] for role in LINE_ROLES) > max(contrast[Role.MUTED], contrast[Role.LIMIT])
    assert contrast[Role.LIMIT] >= MIN_TEXT_CONTRAST > 1.5 * contrast[Role.GRID]
    for first, second in combinations((get_colours(palette[role])[0] for role in LINE_ROLES), 2):
        assert max(abs(a - b) for a, b in zip(first.rgb, second.rgb, strict=True)) >= 60


@pytest.mark.tier("ci")
@each_theme
async def test_only_the_focused_pane_has_a_strong_border(theme: Theme) -> None:
    async with drive_app(size=(160, 50)) as driver:
        driver.app.theme = theme.name
        await driver.settle()
        panes = list(driver.app.screen.query(".pane"))
        background = Color.parse(theme.background)
        strong = [pane for pane in panes if measure_contrast(pane.styles.border_left[1], background) > 2]
        assert len(panes) > 1 and strong == [driver.app.focused]


@pytest.mark.tier("ci")
async def test_theme_command_switches_the_colours_and_later_starts_keep_them() -> None:
    async with drive_app() as driver:
        dark_palette = driver.app.palette
        await driver.run_command("theme")
        assert driver.app.theme == LIGHT_THEME.name and driver.app.palette != dark_palette
        assert TerminalApp().theme == LogViewerApp(pytest.fail).theme == LIGHT_THEME.name
        await driver.run_command("theme light")
        assert driver.app.theme == LIGHT_THEME.name
        await driver.run_command("theme")
        assert driver.app.palette == dark_palette and TerminalApp().theme == DARK_THEME.name
        await driver.run_command("theme nord")
        assert_frame(driver.app, "unknown-theme-80x24")


def test_choice_is_kept_in_the_state_directory(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.delenv(THEME_FILE_VARIABLE)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    assert get_theme_path() == tmp_path / "etcdtui" / "theme"


@pytest.mark.parametrize(
    "damage", [Path.mkdir, os.mkfifo, Path.touch, lambda path: path.write_bytes(b"\xff\x00" * 100_000)]
)
async def test_broken_theme_file_gives_the_dark_theme(damage: Callable[[Path], object]) -> None:
    damage(get_theme_path())
    assert TerminalApp().theme == DARK_THEME.name


@pytest.mark.tier("ci")
async def test_theme_that_cannot_be_saved_still_applies(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    (tmp_path / "file").touch()
    monkeypatch.setenv(THEME_FILE_VARIABLE, str(tmp_path / "file" / "theme"))
    async with drive_app() as driver:
        await driver.run_command("theme")
        await driver.wait_for_text("The theme applies only")
        assert driver.app.theme == LIGHT_THEME.name


@pytest.mark.parametrize(
    ("requested", "expected"), [("nord", "nord"), ("etcdtui", "etcdtui"), ("no-such-theme", "etcdtui-light")]
)
async def test_known_theme_in_the_environment_overrides_the_saved_one(
    monkeypatch: pytest.MonkeyPatch, requested: str, expected: str
) -> None:
    get_theme_path().write_text("light\n")
    monkeypatch.setenv("TEXTUAL_THEME", requested)
    assert TerminalApp().theme == expected


@pytest.mark.tier("ci")
async def test_palette_has_one_line_for_each_command_and_puts_a_typed_name_first() -> None:
    async with drive_app() as driver:
        await driver.press("ctrl+p")
        await driver.wait_for_text("diagnose ")
        assert_frame(driver.app, "palette-80x24")
        await driver.press(*"theme")
        await driver.press("enter")
        await driver.wait_until(lambda: driver.app.theme == LIGHT_THEME.name)
