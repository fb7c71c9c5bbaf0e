"""The export of the README's pictures puts every character in its cell."""

from xml.etree import ElementTree

from screenshots.cell_shapes import CELL_HEIGHT, CELL_WIDTH, draw_shape
from screenshots.svg_export import MARGIN, Cell, Screenshot, capture_screen, remove_text, render_svg
from tests.support.ui import fakes
from tests.support.ui.driver import drive_app

SVG = "{http://www.w3.org/2000/svg}"


async def test_each_letter_and_symbol_of_a_screen_is_placed_in_its_own_cell() -> None:
    async with drive_app(fakes.make_hostile_view(), (120, 36)) as driver:
        screenshot = capture_screen(driver.app)
    assert {len(row) for row in screenshot.rows} == {120}
    document = ElementTree.fromstring(render_svg(screenshot))
    placed = {}
    for element in (*document.iter(f"{SVG}text"), *document.iter(f"{SVG}use")):
        text = element.text or chr(int(element.attrib["href"].removeprefix("#u"), 16))
        row = (int(element.attrib["y"]) - MARGIN) // CELL_HEIGHT
        for x, character in zip(element.attrib["x"].split(), text, strict=False):
            is_centred = "text-anchor" in element.attrib
            placed[int(float(x) - MARGIN - is_centred) // CELL_WIDTH, row] = character
    assert placed == {
        (column, row): cell.text[0]
        for row, cells in enumerate(screenshot.rows)
        for column, cell in enumerate(cells)
        if cell.text.strip(" ─")
    }


def test_lines_blocks_and_braille_need_no_font() -> None:
    assert all(map(draw_shape, "│┃┤┬└╭╌╎━▁█▏░⠁⣿"))
    assert [draw_shape(dots).count("<circle") for dots in "⠁⠇⣿"] == [1, 3, 8]


def test_removing_text_leaves_the_frame_in_place() -> None:
    row = [Cell(character, "#fff", "#000") for character in "│ /lab/etc /lab/var │ x"]
    (shortened,) = remove_text(Screenshot([row], "#000"), "/lab").rows
    assert "".join(cell.text for cell in shortened) == "│ /etc /var         │ x"
