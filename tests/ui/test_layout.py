"""The panes fill the screen, and a larger terminal never shows fewer panes or columns."""

from dataclasses import replace
from itertools import combinations

from hypothesis import given
from hypothesis import strategies as st
from rich.cells import cell_len
from textual.geometry import Size

from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.ui.dashboard import layout
from etcdtui.ui.dashboard.latency import COLUMN_MIN_PANE_WIDTHS, render_latency_table
from etcdtui.ui.dashboard.layout import DETAIL, GRAPHS, PaneContents, arrange_panes
from etcdtui.ui.rendering.long_names import fit_name_to_width, shorten_names
from etcdtui.ui.rendering.styled_text import measure_width, to_plain_text
from etcdtui.ui.restore.choice import arrange_areas
from etcdtui.ui.widgets.column_fit import COLUMN_GAP, ColumnLimits, fit_columns
from tests.support.ui.dashboard_views import LONG_NAMES, make_crowded_view
from tests.support.ui.fakes import NOW

WIDTHS, HEIGHTS, GROWTH = st.integers(40, 240), st.integers(8, 70), st.integers(0, 40)
SELECTED = st.sampled_from(layout.STACKED_PANES)


@st.composite
def make_contents(draw: st.DrawFn) -> PaneContents:
    urgent_lines = draw(st.integers(0, 30))
    return PaneContents(
        member_lines=draw(st.integers(0, 14)),
        latency_lines=draw(st.integers(0, 10)),
        backup_rows=draw(st.integers(0, 200)),
        finding_lines=draw(st.integers(urgent_lines // 2, 40)),
        urgent_lines=urgent_lines,
        backup_columns=draw(st.integers(0, 180)),
        narrow_finding_lines=draw(st.integers(urgent_lines, 40)),
        event_lines=draw(st.integers(0, 40)),
        narrow_event_lines=draw(st.integers(0, 40)),
        fault_detail_lines=draw(st.integers(0, 40)),
        has_failed_member=draw(st.booleans()),
        has_past_fault=draw(st.booleans()),
    )


@st.composite
def make_column(draw: st.DrawFn) -> ColumnLimits:
    minimum = draw(st.integers(1, 10))
    full, preferred = (draw(st.integers(minimum, 60)) for _ in range(2))
    return ColumnLimits(full, preferred, minimum, draw(st.integers(0, 8)))


@given(WIDTHS, HEIGHTS, make_contents(), SELECTED)
def test_panes_cover_every_cell_exactly_once(
    width: int, height: int, contents: PaneContents, selected: int
) -> None:
    areas = arrange_panes(width, height, contents, selected=selected)
    assert {layout.MEMBERS, selected} <= set(areas)
    for y in range(height):
        row = sorted(
            (area.x, area.x + area.width) for area in areas.values() if area.y <= y < area.y + area.height
        )
        assert [start for start, _ in row] + [width] == [0] + [end for _, end in row]
    assert max(area.y + area.height for area in areas.values()) == height


@given(WIDTHS, HEIGHTS, GROWTH, GROWTH, make_contents(), SELECTED)
def test_larger_terminal_keeps_every_pane_and_member_row(
    width: int, height: int, wider: int, taller: int, contents: PaneContents, selected: int
) -> None:
    small = arrange_panes(width, height, contents, selected=selected)
    large = arrange_panes(width + wider, height + taller, contents, selected=selected)
    assert set(small) <= set(large)
    assert small[layout.MEMBERS].height <= large[layout.MEMBERS].height


@given(WIDTHS, GROWTH)
def test_guaranteed_width_is_available_on_every_wider_screen(width: int, wider: int) -> None:
    guaranteed = layout.calculate_guaranteed_width(width)
    assert (
        guaranteed
        <= layout.calculate_guaranteed_width(width + wider)
        <= layout.calculate_stack_width(width + wider)
    )


@given(WIDTHS, HEIGHTS, make_contents(), SELECTED)
def test_graphs_never_displace_another_pane_or_an_urgent_finding(
    width: int, height: int, contents: PaneContents, selected: int
) -> None:
    areas = arrange_panes(width, height, contents, selected=selected)
    if layout.GRAPHS in areas:
        assert set(layout.STACKED_PANES) <= set(areas)
        assert areas[layout.GRAPHS].height >= layout.MIN_GRAPH_LINES
        shown_lines = areas[layout.FINDINGS].height - layout.BORDER_LINES
        assert shown_lines >= min(contents.urgent_lines, contents.finding_lines)


@given(st.integers(80, 240), st.integers(0, 180))
def test_backups_have_at_least_the_room_that_they_use_at_80_columns(width: int, backup_columns: int) -> None:
    stack_width = layout.calculate_stack_width(width, backup_columns)
    assert stack_width >= min(backup_columns, 80)
    assert stack_width == width or width - stack_width >= layout.MIN_DETAIL_COLUMNS


@given(WIDTHS, HEIGHTS, make_contents(), SELECTED, st.integers(1, 3))
def test_notice_gets_free_lines_and_shrinks_only_the_graphs_if_they_are_shown(
    width: int, height: int, contents: PaneContents, selected: int, notice_lines: int
) -> None:
    before = arrange_panes(width, height, contents, selected=selected)
    areas = arrange_panes(width, height, contents, selected=selected, notice_lines=notice_lines)
    assert max(area.y + area.height for area in areas.values()) == height - notice_lines
    if layout.GRAPHS in before:
        assert {pane for pane in before if before[pane].height != areas[pane].height} - {DETAIL} == {GRAPHS}


@given(WIDTHS, HEIGHTS, st.lists(st.integers(0, 60), max_size=4), st.integers(1, 200), st.booleans())
def test_panes_of_a_restore_page_cover_it_without_overlapping(
    width: int, height: int, pane_rows: list[int], list_size: int, may_scroll: bool
) -> None:
    counters = [lambda _, rows=rows: rows for rows in (list_size, *pane_rows)]
    areas = arrange_areas(Size(width, height), counters, list_size, may_scroll=may_scroll)
    assert 0 in areas and sum(area.area for area in areas.values()) == width * height
    assert not any(first.intersection(second).area for first, second in combinations(areas.values(), 2))


def test_maximised_pane_hides_all_other_panes() -> None:
    assert arrange_panes(160, 50, PaneContents(), maximised=layout.BACKUPS) == {
        layout.BACKUPS: (0, 0, 160, 50)
    }


@given(st.lists(make_column(), min_size=1, max_size=11), WIDTHS, GROWTH)
def test_wider_table_keeps_every_column(columns: list[ColumnLimits], width: int, wider: int) -> None:
    narrow, wide = (dict(fit_columns(columns, size, size)) for size in (width, width + wider))
    assert set(narrow) <= set(wide)
    assert {index for index, column in enumerate(columns) if not column.drop_rank} <= set(narrow)
    fits = sum(narrow.values()) + COLUMN_GAP * (len(narrow) - 1) <= width
    assert fits or all(cells == columns[index].minimum for index, cells in narrow.items())


def test_latency_table_fits_every_width_and_is_complete_beside_the_detail_pane() -> None:
    health = assess_cluster_health(make_crowded_view())
    for width in range(36, 200):
        assert all(measure_width(line) <= width for line in render_latency_table(health, NOW, width))
    titles, *_ = render_latency_table(
        health, NOW, layout.MIN_STACK_COLUMNS - 5
    )  # borders, padding and a scrollbar
    assert to_plain_text(titles).split() == list(COLUMN_MIN_PANE_WIDTHS)


@given(st.text("ab-主🦊", max_size=70), st.integers(1, 60))
def test_shortened_name_has_exactly_the_given_width(name: str, width: int) -> None:
    assert cell_len(fit_name_to_width(name, width)) == width


@given(
    st.text("ab-.1主", max_size=25),
    st.lists(st.text("ab-.012主", max_size=30), min_size=1, max_size=9, unique=True),
    st.text("ab-.1", max_size=25),
    st.integers(3, 40),
)
def test_names_shortened_as_a_set_fit_and_stay_distinct(
    prefix: str, middles: list[str], suffix: str, width: int
) -> None:
    names = tuple(f"{prefix}{middle}{suffix}" for middle in middles)
    labels = shorten_names(names, width)
    assert len(set(labels)) == len(names)
    assert max(map(cell_len, labels)) <= width


def test_shortened_names_stay_distinct_when_they_differ_at_the_end() -> None:
    assert len({fit_name_to_width(name, 8) for name in LONG_NAMES}) == len(LONG_NAMES)


def test_failed_member_gives_the_spare_lines_to_the_findings_and_the_detail() -> None:
    usual = arrange_panes(160, 48, PaneContents())
    outage = arrange_panes(160, 48, PaneContents(has_failed_member=True, fault_detail_lines=24))
    assert outage[GRAPHS].height < usual[GRAPHS].height
    assert outage[DETAIL].height == 24 + layout.BORDER_LINES > usual[DETAIL].height


def test_findings_about_a_failed_member_take_lines_from_its_past() -> None:
    contents = PaneContents(
        backup_rows=1, finding_lines=3, urgent_lines=2, event_lines=4, narrow_event_lines=4
    )
    contents = replace(contents, has_failed_member=True, has_past_fault=True, empty_panes=(layout.LATENCY,))
    assert arrange_panes(80, 20, contents)[layout.FINDINGS].height == 3 + layout.BORDER_LINES


def test_graphs_move_beside_the_detail_of_a_fault_that_they_would_cut() -> None:
    areas = arrange_panes(120, 34, PaneContents(backup_rows=1, has_failed_member=True, fault_detail_lines=20))
    assert areas[GRAPHS].width == areas[DETAIL].x
    assert areas[DETAIL].height >= 20 + layout.BORDER_LINES


@given(WIDTHS, HEIGHTS, make_contents(), SELECTED)
def test_panes_are_numbered_from_the_top(
    width: int, height: int, contents: PaneContents, selected: int
) -> None:
    areas = arrange_panes(width, height, contents, selected=selected)
    tops = [areas[pane].y for pane in sorted(areas) if pane != DETAIL]
    assert tops == sorted(tops)


@given(WIDTHS, HEIGHTS, make_contents())
def test_findings_never_scroll_above_an_empty_row_of_the_events(
    width: int, height: int, contents: PaneContents
) -> None:
    areas = arrange_panes(width, height, contents)
    if layout.EVENTS in areas and areas[layout.FINDINGS].height < contents.finding_lines + 2:
        assert areas[layout.EVENTS].height <= max(contents.event_lines, contents.narrow_event_lines, 1) + 2


@given(WIDTHS, HEIGHTS, make_contents())
def test_graphs_leave_room_for_all_findings_beside_a_failed_member(
    width: int, height: int, contents: PaneContents
) -> None:
    areas = arrange_panes(width, height, replace(contents, has_failed_member=True))
    if GRAPHS in areas:
        shown_lines = areas[layout.FINDINGS].height - layout.BORDER_LINES
        assert shown_lines >= min(contents.finding_lines, contents.narrow_finding_lines)
