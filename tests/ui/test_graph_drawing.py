"""Properties of one graph: its axes fit the data, its labels stay apart, and every line is visible."""

import random
import re
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdtui.model.cluster.measurements.history import GraphMetric, Series, TimelineEvent
from etcdtui.model.cluster.measurements.metric_display import LATENCY_THRESHOLDS
from etcdtui.ui.graphs.axes import fit_value_axis
from etcdtui.ui.graphs.legend import LegendEntry, abbreviate_names, render_heading
from etcdtui.ui.graphs.plot import Graph, draw_graph
from etcdtui.ui.rendering.styled_text import LINE_ROLES, Line, Role, measure_width, plain_line, to_plain_text
from tests.support.tiers import parametrize_by_tier

END = 1_800_000_000.0
GIB = 2.0**30
NUMBER = r"\d+(\.\d+)?[BKMG]?"
LABEL_PATTERN = re.compile(rf"{NUMBER}|\d\d:\d\d(:\d\d)?|[EPA]+|log|↑|slow|advised|alert|quota")


def make_random_graph(rng: random.Random) -> Graph:
    metric, span = rng.choice(list(GraphMetric)), rng.choice((60, 120, 600, 3600, 86400))
    typical = {GraphMetric.DATABASE: GIB, GraphMetric.REQUESTS: 50}.get(metric, 0.01) * 10 ** rng.uniform(
        -2, 1
    )
    spread, step = rng.choice((0, 0.01, 0.3, 1.5)), span / 40
    lines = []
    for member_index in range(rng.randint(1, 5)):
        points = tuple((END - span + n * step, typical * 10 ** rng.uniform(0, spread)) for n in range(41))
        lines.append((member_index, Series(step, points)))
    limits = (("quota", 8 * GIB),) if metric is GraphMetric.DATABASE else LATENCY_THRESHOLDS.get(metric, ())
    events = tuple(
        TimelineEvent(END - rng.uniform(0, span), rng.random() < 0.5, "x") for _ in range(rng.randint(0, 6))
    )
    return Graph(metric, tuple(lines), limits, events, END - span, END, use_braille=True)


def keep_roles(line: Line, *roles: Role) -> str:
    return "".join(text if role in roles else " " * len(text) for text, role in line)


@parametrize_by_tier("seed", range(8), quick=[0])
def test_random_graphs_show_every_member_and_only_whole_separate_labels(seed: int) -> None:
    rng = random.Random(seed)
    for _ in range(25):
        graph, width, height = make_random_graph(rng), rng.randint(30, 200), rng.randint(3, 42)
        lines = draw_graph(graph, width, height)
        assert [measure_width(line) for line in lines] == [width] * height
        assert {role for line in lines for _, role in line} >= set(LINE_ROLES[: len(graph.lines)])
        labels = [word for line in lines for word in keep_roles(line, Role.MUTED, Role.LIMIT).split()]
        assert all(map(LABEL_PATTERN.fullmatch, labels)), labels
        ticks = [text.partition("┤")[0] for text in map(to_plain_text, lines) if "┤" in text]
        assert len(set(ticks)) == len(ticks) >= 2


@given(st.sampled_from(GraphMetric), st.floats(1e-3, 1e3), st.floats(1, 1e4), st.integers(2, 42))
def test_value_axis_includes_the_data_and_reaches_little_beyond_it(
    metric: GraphMetric, lowest: float, ratio: float, rows: int
) -> None:
    lowest *= {GraphMetric.DATABASE: GIB, GraphMetric.REQUESTS: 1000}.get(metric, 1)
    axis = fit_value_axis(metric, lowest, lowest * ratio, rows)
    assert axis.low <= lowest * 1.000001 and lowest * ratio <= axis.high * 1.000001
    assert axis.high <= 2.6 * lowest * ratio
    assert len({label for _, label in axis.ticks}) == len(axis.ticks)


def test_small_growth_of_a_database_fills_the_graph_and_the_quota_is_named() -> None:
    series = Series(10, tuple((END - 120 + n * 10, (2.0 + n / 120) * GIB) for n in range(13)))
    graph = Graph(GraphMetric.DATABASE, ((0, series),), (("quota", 8 * GIB),), (), END - 120, END, True)
    lines = draw_graph(graph, 60, 12)
    assert sum(bool(keep_roles(line, Role.FIRST_LINE).strip()) for line in lines) >= 8
    assert "↑ quota 8.0G" in to_plain_text(lines[0])


def test_row_of_a_limit_is_labelled_with_the_limit_and_not_with_a_nearby_tick() -> None:
    series = Series(10, ((END - 10, 0.001), (END, 0.9)))
    graph = Graph(GraphMetric.PEER, ((0, series),), (("alert", 0.15),), (), END - 120, END, True)
    (row,) = [text for text in map(to_plain_text, draw_graph(graph, 60, 6)) if "alert" in text]
    assert row.startswith("  150┤")


@pytest.mark.parametrize("member_count", [2, 3, 5])
def test_identical_lines_get_equal_shares_of_the_cells(member_count: int) -> None:
    series = Series(10, tuple((END - 120 + n * 10, 0.004) for n in range(13)))
    members = tuple((index, series) for index in range(member_count))
    lines = draw_graph(Graph(GraphMetric.FSYNC, members, (), (), END - 120, END, True), 66, 8)
    shares = [
        sum(len(text) for line in lines for text, role in line if role is wanted) for wanted in LINE_ROLES
    ]
    assert min(shares[:member_count]) >= 60 // member_count - 3


@pytest.mark.tier("ci")
@given(
    st.text("ab-.1", max_size=25),
    st.lists(st.text("ab-012", min_size=1, max_size=10), min_size=1, max_size=9, unique=True),
    st.text("ab-.", max_size=25),
    st.integers(30, 200),
)
def test_legend_fits_its_width_and_shortened_names_stay_distinct(
    prefix: str, middles: list[str], suffix: str, width: int
) -> None:
    names = [f"{prefix}{middle}{suffix}" for middle in middles]
    labels = abbreviate_names(names, width // 10)
    assert len(set(labels)) == len(names)
    for name, label in zip(names, labels, strict=True):
        assert re.fullmatch(".*".join(map(re.escape, label.split("…"))), name)
    entries = [LegendEntry(index, name, ("12.5", Role.PLAIN)) for index, name in enumerate(names)]
    lines = render_heading(plain_line("Commit p99, ms"), entries, width, 2, use_braille=True)
    assert len(lines) <= 2 and max(map(measure_width, lines)) <= width


def test_legend_of_five_long_names_keeps_every_value_on_one_line() -> None:
    names = [f"production-cluster-in-the-eastern-region-control-plane-{number}" for number in range(5)]
    entries = [LegendEntry(index, name, ("12.5", Role.PLAIN)) for index, name in enumerate(names)]
    _, legend = render_heading(plain_line("Commit p99, ms"), entries, 54, 2, use_braille=True)
    assert to_plain_text(legend) == "  ".join(f"…{number} 12.5" for number in range(5))


def test_highlighted_member_is_the_only_line_in_colour_where_lines_overlap() -> None:
    series = Series(10, tuple((END - 60 + n * 10, 0.005) for n in range(7)))
    graph = Graph(GraphMetric.READ, ((0, series), (1, series)), (), (), END - 60, END, use_braille=True)
    lines = draw_graph(replace(graph, highlighted_index=1), 60, 8)
    assert {role for line in lines for _, role in line} & set(LINE_ROLES) == {LINE_ROLES[1]}
