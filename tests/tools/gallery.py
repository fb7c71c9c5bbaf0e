"""Draws every screen that has a stored frame: ``python -m tests.tools.gallery [NAME…]``.

The tool runs the UI tests that call ``assert_frame``. In place of each comparison, it captures the screen at
three sizes in both themes. The contact sheets are SVG files, or PNG files if ``rsvg-convert`` is installed.
"""

import argparse
import ast
import inspect
import re
import shutil
import subprocess
import sys
from collections.abc import Sequence
from html import escape
from pathlib import Path
from types import CodeType, ModuleType
from typing import Any

import pytest
from textual.app import App
from textual.pilot import Pilot
from textual.screen import SystemModalScreen

from etcdtui.ui.theme import THEMES
from screenshots.svg_export import Screenshot, capture_screen, render_svg
from tests.support.ui.frames import FRAMES_DIRECTORY
from tests.support.ui.timers import wait_until_idle

SHEET_GRIDS = {(80, 24): (2, 4), (120, 36): (2, 2), (200, 55): (1, 2)}  # columns and rows for each size
CAPTION_PIXELS, GAP_PIXELS = 26, 8

Size = tuple[int, int]


def get_scene_name(frame_name: str) -> str:
    return re.sub(r"-\d+x\d+$", "", frame_name)


class Gallery:
    """A pytest plugin that captures the scenes with these frame names."""

    def __init__(self, frame_names: Sequence[str], sizes: Sequence[Size], themes: Sequence[str]) -> None:
        self.frame_names, self.sizes, self.themes = frame_names, sizes, themes
        self.missing_scenes = set(map(get_scene_name, frame_names))
        self.screenshots: dict[tuple[Size, str], dict[str, Screenshot]] = {}

    def pytest_collection_modifyitems(self, items: list[pytest.Function]) -> None:
        """Keep the tests that reach a wanted frame, directly or through a function of their module."""
        names_by_module = {
            module: self._redirect_module(module) for module in {item.module for item in items}
        }
        items[:] = [
            item
            for item in items
            if names_by_module[item.module] & {item.originalname, *item.function.__code__.co_names}
        ]

    def _redirect_module(self, module: ModuleType) -> set[str]:
        """Make the module's coroutines await ``capture`` in place of ``assert_frame``, which cannot wait.

        Return the names of the coroutines that may reach a wanted frame.
        """
        tree = ast.parse(inspect.getsource(module))
        changed_names, wanted_names = set(), set()
        for function in (node for node in tree.body if isinstance(node, ast.AsyncFunctionDef)):
            for statement in ast.walk(function):
                match statement:
                    case ast.Expr(ast.Call(ast.Name("assert_frame") as callee, [_, frame_name]) as call):
                        callee.id = "capture_for_gallery"
                        statement.value = ast.copy_location(ast.Await(call), call)
                        changed_names.add(function.name)
                        if any(map(_make_name_pattern(frame_name).fullmatch, self.frame_names)):
                            wanted_names.add(function.name)
        for code in compile(tree, module.__file__, "exec").co_consts:
            if isinstance(code, CodeType) and code.co_name in changed_names:
                inspect.unwrap(getattr(module, code.co_name)).__code__ = code
        module.capture_for_gallery = self.capture
        return wanted_names

    async def capture(self, app: App[Any], frame_name: str) -> None:
        """Capture a scene once, and restore the size and the theme so that the test can continue."""
        scene = get_scene_name(frame_name)
        if scene not in self.missing_scenes:
            return
        original_size, original_theme = tuple(app.size), app.theme
        sizes = list(self.sizes)
        for theme in self.themes:
            for size in sizes:
                await _show(app, size, THEMES[theme].name)
                self.screenshots.setdefault((size, theme), {})[scene] = capture_screen(app)
            sizes.reverse()  # saves one resize
        await _show(app, original_size, original_theme)
        self.missing_scenes.remove(scene)


def _make_name_pattern(expression: ast.expr) -> re.Pattern[str]:
    """Return a pattern for the strings that this expression can produce."""
    parts = expression.values if isinstance(expression, ast.JoinedStr) else [expression]
    return re.compile(
        "".join(re.escape(part.value) if isinstance(part, ast.Constant) else ".*" for part in parts)
    )


async def _show(app: App[Any], size: Size, theme: str) -> None:
    pilot = Pilot(app)
    app.theme = theme
    if app.size != size:
        await pilot.resize_terminal(*size)
    await pilot.pause()
    if isinstance(app.screen, SystemModalScreen):  # Textual does not restyle an open palette
        app.stylesheet.update(app.screen)
        await pilot.pause()
    await wait_until_idle()


def render_sheet(scenes: Sequence[tuple[str, Screenshot]], columns: int) -> str:
    """Return one SVG document with the screenshots in a grid, each below its name."""
    width, height = scenes[0][1].size
    step_x, step_y = width + GAP_PIXELS, height + CAPTION_PIXELS
    elements = []
    for index, (name, screenshot) in enumerate(scenes):
        x, y = index % columns * step_x, index // columns * step_y + CAPTION_PIXELS
        elements.append(f'<text x="{x + 8}" y="{y - 7}" font-size="16" fill="white">{escape(name)}</text>')
        elements.append(f'<g transform="translate({x} {y})">{render_svg(screenshot)}</g>')
    rows = -(-len(scenes) // columns)
    size = f'width="{min(columns, len(scenes)) * step_x}" height="{rows * step_y}"'
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="sans-serif">'
        f'<rect {size} fill="#5c6370"/>{"".join(elements)}</svg>'
    )


def write_sheets(gallery: Gallery, directory: Path) -> None:
    directory.mkdir(parents=True, exist_ok=True)
    for (size, theme), screenshots in gallery.screenshots.items():
        columns, rows = SHEET_GRIDS[size]
        prefix = f"{size[0]}x{size[1]}-{theme}"
        for old_sheet in directory.glob(f"{prefix}-[0-9][0-9].*"):
            old_sheet.unlink()
        scenes = sorted(screenshots.items())
        for number, first in enumerate(range(0, len(scenes), columns * rows), 1):
            sheet_scenes = scenes[first : first + columns * rows]
            svg = render_sheet(sheet_scenes, columns).encode()
            path = directory / f"{prefix}-{number:02}.svg"
            if shutil.which("rsvg-convert"):
                path = path.with_suffix(".png")
                subprocess.run(["rsvg-convert", "--output", path], input=svg, check=True)
            else:
                path.write_bytes(svg)
            print(path, *(name for name, _ in sheet_scenes))


def main() -> int:
    sizes = {f"{width}x{height}": (width, height) for width, height in SHEET_GRIDS}
    parser = argparse.ArgumentParser(prog="python -m tests.tools.gallery", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help="draw only frames whose name contains this")
    parser.add_argument("--size", action="append", choices=sizes, help="default: all")
    parser.add_argument("--theme", action="append", choices=THEMES, help="default: both")
    parser.add_argument("--output", type=Path, default=Path("build/gallery"), help="default: %(default)s")
    options = parser.parse_args()
    stored_names = [path.stem for path in FRAMES_DIRECTORY.glob("*.txt")]
    frame_names = [name for name in stored_names if any(part in name for part in options.names or [""])]
    if not frame_names:
        parser.error(f"no frame in {FRAMES_DIRECTORY} has such a name")
    gallery = Gallery(
        frame_names, [sizes[size] for size in options.size or sizes], options.theme or list(THEMES)
    )
    test_files = [
        str(path)
        for path in sorted(FRAMES_DIRECTORY.parent.rglob("test_*.py"))
        if "assert_frame" in path.read_text(encoding="utf-8")
    ]
    pytest.main(
        ["-q", "--tier", "all", "--tb=line", "-p", "no:cacheprovider", *test_files], plugins=[gallery]
    )
    write_sheets(gallery, options.output)
    if gallery.missing_scenes:
        print("No test reached these frames:", *sorted(gallery.missing_scenes), file=sys.stderr)
    return 1 if gallery.missing_scenes else 0


if __name__ == "__main__":
    sys.exit(main())
