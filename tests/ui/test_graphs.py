"""The graphs: what they show, where they appear, and their keys."""

from dataclasses import replace

import pytest
from textual import events

from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.measurements.history import (
    FAILED_READ,
    GraphMetric,
    MetricHistory,
    Series,
    TimelineEvent,
)
from etcdtui.model.cluster.measurements.metric_display import METRIC_TITLES
from etcdtui.model.cluster.measurements.prometheus_data import (
    HOUR,
    STEP_SECONDS_BY_SPAN,
    FiringAlert,
    PrometheusData,
)
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.ui.graphs.grid import SPAN_SECONDS, GraphOptions, list_page_metrics, render_graphs
from etcdtui.ui.graphs.pane import TAB_LABELS
from etcdtui.ui.rendering.ascii import to_ascii
from etcdtui.ui.rendering.styled_text import to_plain_text
from etcdtui.ui.screen_state import ScreenState
from tests.support.tiers import parametrize_by_tier
from tests.support.ui import fakes
from tests.support.ui.driver import Size, drive_app
from tests.support.ui.frames import assert_frame

TYPICAL_VALUES = dict(zip(GraphMetric, (0.002, 0.004, 0.007, 0.003, 40.0, 2.0**30), strict=True))


def make_view() -> ClusterView:
    """masternode3 gets slow, is silent from 40 to 20 seconds ago, and masternode2 is elected."""
    view, history = fakes.make_healthy_view(), MetricHistory()
    for ago in range(100, -1, -2):
        for number in (1, 2, 3):
            for metric, typical in TYPICAL_VALUES.items():
                value = typical * number * (30 if number == 3 and ago < 60 and typical < 1 else 1)
                if number == 3 and 20 <= ago <= 40 and metric is GraphMetric.READ:
                    value = FAILED_READ
                history = history.add_sample(metric, f"masternode{number}", view.now - ago, value)
    return replace(view, history=history.add_events([TimelineEvent(view.now - 38, True, "masternode2")]))


def add_prometheus_history(
    view: ClusterView, *spans: float, name: str = "etcdHighFsyncDurations"
) -> ClusterView:
    """From Prometheus: the disk of masternode3 got slow 40 minutes ago, and masternode1 was elected."""
    readings = {}
    for span in spans:
        series = {}
        for number in (1, 2, 3):
            for metric in tuple(GraphMetric)[1:]:
                slow = 50 if number == 3 and metric is GraphMetric.FSYNC else 1
                points = tuple(
                    (view.now - ago, TYPICAL_VALUES[metric] * number * (slow if ago < 2400 else 1))
                    for ago in range(int(span), -1, -STEP_SECONDS_BY_SPAN[span])
                )
                series[metric, f"masternode{number}"] = Series(STEP_SECONDS_BY_SPAN[span], points)
        readings[span] = Reading(
            MetricHistory(series, (TimelineEvent(view.now - 1800, True, "masternode1"),)), view.now
        )
    alerts = (FiringAlert(view.now - 2340, name, "warning", ("masternode3",)),)
    return replace(view, prometheus=PrometheusData(Reading(alerts, view.now), readings))


def draw_graphs(view: ClusterView, options: GraphOptions, width: int = 76, height: int = 19) -> list[str]:
    return [
        to_plain_text(line).rstrip()
        for line in render_graphs(ScreenState(view, assess_cluster_health(view)), options, width, height)
    ]


@parametrize_by_tier("size", [(80, 24), (160, 50)], quick=[0])
async def test_graphs_match_their_frames(size: Size) -> None:
    async with drive_app(make_view(), size) as driver:
        if size == (160, 50):
            assert_frame(driver.app, "graphs-first-screen-160x50")
        await driver.press("5")
        assert_frame(driver.app, f"graphs-{size[0]}x{size[1]}")


@pytest.mark.tier("ci")
async def test_graph_lines_are_drawn_with_digits_when_colour_is_off(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("NO_COLOR", "1")
    async with drive_app(make_view()) as driver:
        await driver.press("5")
        assert all(symbol * 5 in driver.text for symbol in "123×") and "?" not in to_ascii(
            driver.app.dashboard.graphs.text
        )
        assert_frame(driver.app, "graphs-no-color-80x24")


@pytest.mark.tier("ci")
async def test_arrow_keys_cycle_through_metrics_and_t_through_time_spans() -> None:
    async with drive_app(make_view()) as driver:
        await driver.press("2", "f")
        for title in METRIC_TITLES.values():
            assert title in driver.text
            await driver.press("right")
        await driver.press("left")
        assert METRIC_TITLES[GraphMetric.DATABASE] in driver.text
        for span in ("10 min", "1 h", "2 min"):
            await driver.press("t")
            assert f"last {span} " in driver.text


@pytest.mark.tier("ci")
async def test_clicks_choose_a_graph_and_its_time_span_and_the_wheel_stops_at_the_first_page() -> None:
    async with drive_app(make_view()) as driver:
        await driver.press("5")
        for metric, label in reversed(TAB_LABELS.items()):
            await driver.click_text(f"{label} │" if metric is not GraphMetric.DATABASE else f"{label}  ─")
            assert METRIC_TITLES[metric] in driver.text
        await driver.click_text("last 2 min")
        assert "last 10 min" in driver.text
        pane = driver.app.dashboard.graphs
        for wheel_event, metric in (
            (events.MouseScrollUp, GraphMetric.READ),
            (events.MouseScrollDown, GraphMetric.FSYNC),
            (events.MouseScrollUp, GraphMetric.READ),
        ):
            pane.post_message(wheel_event(pane, 10, 5, 0, 0, 0, False, False, False))
            await driver.settle()
            assert METRIC_TITLES[metric] in driver.text


@parametrize_by_tier("width", [54, 76, 116, 196], quick=[1])
def test_every_pane_height_is_filled_with_graphs_that_name_all_members(width: int) -> None:
    view = make_view()
    for height in range(6, 44):
        lines = draw_graphs(view, GraphOptions(GraphMetric.READ, 120, colour=True), width, height)
        text, graph_count = "\n".join(lines), len(list_page_metrics(GraphMetric.READ, width, height))
        assert len(lines) == height and max(map(len, lines)) <= width
        assert text.count("└") == graph_count <= text.count("masternode3 ")
        assert graph_count >= len(list_page_metrics(GraphMetric.READ, width, height - 1))
        assert graph_count >= len(list_page_metrics(GraphMetric.READ, width - 30, height))


@pytest.mark.tier("ci")
async def test_leaving_the_graphs_brings_the_panes_back_and_stops_querying_prometheus() -> None:
    async with drive_app() as driver:
        assert "history 3600" not in driver.cluster.calls
        for opening, leaving, pane in (
            ("5", "escape", "members"),
            ("5", "3", "backups"),
            ("2f", "f", "latency"),
        ):
            await driver.press(*opening)
            assert driver.cluster.calls[-1] == "history 3600"
            await driver.press(leaving)
            assert driver.app.focused.id == pane and driver.app.dashboard.members.display
            assert not driver.app.dashboard.graphs.display and driver.cluster.calls[-1] == "history 0"


@pytest.mark.tier("ci")
async def test_started_procedure_is_added_to_the_timeline() -> None:
    async with drive_app(make_view()) as driver:
        await driver.open_plan()
        assert len(driver.app.read_current_state().view.history.events) == 1  # a plan adds no event
        await driver.press("enter")
        assert driver.app.read_current_state().view.history.events[-1] == TimelineEvent(
            fakes.NOW, False, fakes.make_backup_plan().title
        )


def test_one_hour_graph_shows_a_single_sample_spike_and_leaves_gaps_in_the_data_empty() -> None:
    view, history = fakes.make_healthy_view(), MetricHistory()
    for ago in (*range(3000, 2000, -2), *range(1000, 0, -2)):
        history = history.add_sample(
            GraphMetric.READ, "masternode1", view.now - ago, 1.0 if ago == 500 else 0.001
        )
    lines = draw_graphs(
        replace(view, history=history), GraphOptions(GraphMetric.READ, SPAN_SECONDS[-1], colour=False)
    )
    top, bottom = (next(line[6:] for line in lines if line.startswith(f"{n:5}┤")) for n in (1000, 1))
    assert set(top.split()) == {"1"} and top.count("1") <= 2 and " " * 15 in bottom.strip()


def test_outdated_value_is_not_shown_as_the_current_value() -> None:
    view = make_view()
    lines = draw_graphs(
        replace(view, now=view.now + 60), GraphOptions(GraphMetric.FSYNC, SPAN_SECONDS[0], colour=True)
    )
    assert lines[1] == "━ masternode1 –  ━ masternode2 –  ━ masternode3 –"
    lines = draw_graphs(
        replace(fakes.make_member_down_view(), history=view.history),
        GraphOptions(GraphMetric.FSYNC, SPAN_SECONDS[0], colour=True),
    )
    assert lines[1] == "━ masternode1 4  ━ masternode2 8  ━ masternode3 –"


@pytest.mark.parametrize("size", [(1, 1), (20, 5), (36, 9), (76, 19), (116, 30), (300, 90)])
@pytest.mark.parametrize("value", [0.0, 1e-9, 1e12, FAILED_READ])
def test_graphs_fit_any_size_with_any_value(size: Size, value: float) -> None:
    view, history = fakes.make_hostile_view(), MetricHistory()
    for metric in GraphMetric:
        sample = 1.0 if value == FAILED_READ and metric is not GraphMetric.READ else value
        history = history.add_sample(metric, "former\x1b[31m", view.now, sample)
    for metric in (GraphMetric.READ, GraphMetric.REQUESTS, GraphMetric.DATABASE):
        lines = draw_graphs(
            replace(view, history=history), GraphOptions(metric, SPAN_SECONDS[0], colour=True), *size
        )
        assert "\x1b" not in "".join(lines)
        assert size[0] < 30 or (len(lines) <= size[1] and max(map(len, lines)) <= size[0])


async def test_graphs_open_with_an_hour_of_prometheus_history_and_the_t_key_loads_longer_spans() -> None:
    async with drive_app(add_prometheus_history(make_view(), HOUR)) as driver:
        await driver.press("5")
        assert_frame(driver.app, "graphs-prometheus-80x24")
        await driver.press("t", "t")
        assert driver.cluster.calls[-2:] == ["history 21600", "history 86400"]
        waiting = driver.text
        await driver.show_view(add_prometheus_history(make_view(), HOUR, 24 * HOUR))
        assert "last 24 h " in driver.text and "Querying" in waiting and "Querying" not in driver.text
        await driver.press("t")
        assert "last 2 min " in driver.text


def test_prometheus_error_is_shown_on_a_single_line_and_earlier_alerts_are_hidden() -> None:
    view = add_prometheus_history(make_view())
    failed = view.prometheus.alerts.with_problem(
        SourceFailure(Fault.UNEXPECTED_RESPONSE, "Why.\x1b[31m " * 30), view.now
    )
    lines = draw_graphs(
        replace(view, prometheus=PrometheusData(failed)),
        GraphOptions(GraphMetric.FSYNC, SPAN_SECONDS[0], colour=True),
    )
    assert [line.startswith("Why.") for line in lines] == [False] * 18 + [True]
    assert "etcdHigh" not in "".join(lines) and "\x1b" not in "".join(lines)


@pytest.mark.parametrize("size", [(36, 9), (36, 11), (76, 19), (156, 46)])
@pytest.mark.parametrize("span", [120, *STEP_SECONDS_BY_SPAN])
def test_graphs_with_only_prometheus_data_fit_any_size(size: Size, span: float) -> None:
    view = add_prometheus_history(fakes.make_healthy_view(), *STEP_SECONDS_BY_SPAN, name="etcd\x1b[31m" * 50)
    lines = draw_graphs(view, GraphOptions(GraphMetric.FSYNC, span, colour=False), *size)
    assert len(lines) <= size[1] and max(map(len, lines)) <= size[0]
    assert ("333" in "".join(lines) or size[0] < 76) and "\x1b" not in "".join(lines)


@pytest.mark.tier("ci")
async def test_dashboard_graphs_span_an_hour_only_while_an_alert_fires() -> None:
    view = add_prometheus_history(make_view(), HOUR)
    quiet = replace(view, prometheus=replace(view.prometheus, alerts=Reading((), view.now)))
    async with drive_app(view, (160, 50)) as driver:
        assert "last 1 h " in driver.text
        await driver.show_view(quiet)
        assert "last 2 min " in driver.text
        await driver.press("5")
        assert "last 1 h " in driver.text


def keep_metrics(view: ClusterView, *metrics: GraphMetric, seconds: float = 100) -> ClusterView:
    series = {
        key: series.slice_from(view.now - seconds)
        for key, series in view.history.series.items()
        if key[0] in metrics
    }
    return replace(view, history=MetricHistory(series))


@pytest.mark.parametrize("size", [(156, 46), (196, 30)])
@pytest.mark.parametrize("count", range(1, 6))
def test_graphs_with_data_share_the_room_of_those_without(size: Size, count: int) -> None:
    view = keep_metrics(make_view(), *tuple(GraphMetric)[-count:])
    lines = draw_graphs(view, GraphOptions(GraphMetric.READ, 120, colour=True), *size)
    assert "".join(lines).count("└") == count and "No samples" not in "".join(lines)
    assert f"No data: {METRIC_TITLES[GraphMetric.READ]}" in "".join(lines)
    assert all(size[0] - 4 <= len(line) <= size[0] for line in lines if "└" in line)


async def test_empty_graph_keeps_its_place_only_during_the_first_minute() -> None:
    metrics = (GraphMetric.READ, GraphMetric.DATABASE)
    async with drive_app(keep_metrics(make_view(), *metrics, seconds=50)) as driver:
        await driver.press("5", "right")
        assert "No samples yet." in driver.text
        await driver.show_view(keep_metrics(make_view(), *metrics))
        assert "Read │ Size" in driver.text
        await driver.press("right")
        assert METRIC_TITLES[GraphMetric.DATABASE] in driver.text
