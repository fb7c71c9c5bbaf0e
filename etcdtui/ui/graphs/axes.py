"""The axes of a graph: a value range that fits the data, and round values and times to label."""

import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import count
from math import ceil, floor, log10

from etcdtui.model.cluster.measurements.history import GraphMetric
from etcdtui.model.cluster.measurements.metric_display import LATENCY_THRESHOLDS

MAX_LINEAR_RATIO = 20  # between the highest and the lowest latency; a wider spread would flatten the low ones
MIN_LATENCY_SECONDS = 0.001  # the lowest value on a logarithmic axis; anything below is noise
MAX_VALUE_INTERVALS = 6
TICK_INTERVALS = (30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10800, 21600, 43200)  # seconds
MIN_TICK_DISTANCE = 12  # cells between two labels of the time axis
_SIZE_UNITS = "BKMGTPE"

Tick = tuple[float, str]  # a value or a time, and its label


@dataclass(frozen=True, slots=True)
class ValueAxis:
    """The vertical axis. ``ticks`` holds the most important ones first, in case not all of them fit."""

    low: float
    high: float
    ticks: tuple[Tick, ...]
    is_logarithmic: bool = False

    def locate(self, value: float) -> float:
        """Return the height of a value, from 0 at the bottom to 1 at the top."""
        value = max(self.low, min(self.high, value))
        if self.is_logarithmic:
            return log10(value / self.low) / log10(self.high / self.low)
        return (value - self.low) / (self.high - self.low)


def fit_value_axis(metric: GraphMetric, lowest: float, highest: float, rows: int) -> ValueAxis:
    """Return an axis with round ends that includes both values.

    Database sizes change little, so their axis does not start at zero.
    """
    intervals = max(2, min(MAX_VALUE_INTERVALS, (rows - 1) // 2))
    if metric is GraphMetric.DATABASE:
        power = min(len(_SIZE_UNITS) - 1, max(0, int(highest).bit_length() - 1) // 10)
        return _fit_linear_axis(lowest, highest, intervals, 1024.0**power, _SIZE_UNITS[power])
    if metric not in LATENCY_THRESHOLDS:
        return _fit_linear_axis(0, highest, intervals, 1.0)
    lowest = max(lowest, MIN_LATENCY_SECONDS)
    if highest > MAX_LINEAR_RATIO * lowest:
        return _fit_logarithmic_axis(lowest, highest)
    return _fit_linear_axis(0, highest, intervals, 0.001)


def _iterate_round_numbers(first_power: int, factors: Sequence[int] = (1, 2, 5)) -> Iterator[float]:
    return (factor * 10.0**power for power in count(first_power) for factor in factors)


def _fit_linear_axis(
    lowest: float, highest: float, intervals: int, unit: float, suffix: str = ""
) -> ValueAxis:
    """Choose the smallest round step that covers the values. Labels have at most three significant digits."""
    lowest, highest = lowest / unit, max(highest / unit, 1.0)
    factors = (1, 2, 5) if lowest else (1, 2, 3, 4, 5)  # multiples of 3 are round only near zero
    for step in _iterate_round_numbers(floor(log10(highest)) - 2, factors):
        first, last = floor(lowest / step), ceil(highest / step)
        if last - first <= intervals:
            break
    if first == last:  # a constant value is drawn in the middle
        first, last = first - 1, last + 1
    decimals = max(0, -floor(log10(step)))
    ticks = [
        (index * step * unit, f"{index * step:.{decimals}f}{suffix}" if index else "0")
        for index in (last, *range(first, last))
    ]
    return ValueAxis(first * step * unit, last * step * unit, tuple(ticks))


def _fit_logarithmic_axis(lowest: float, highest: float) -> ValueAxis:
    values: list[float] = []
    for value in _iterate_round_numbers(floor(log10(lowest))):
        values = [value] if value <= lowest else [*values, value]
        if value >= highest:
            break
    powers_of_ten = [value for value in values[1:-1] if f"{value:e}".startswith("1")]
    ticks = [(value, f"{value * 1000:g}") for value in (values[-1], values[0], *powers_of_ten)]
    return ValueAxis(values[0], values[-1], tuple(ticks), is_logarithmic=True)


def choose_time_ticks(start: float, end: float, columns: int) -> list[Tick]:
    """Return round clock times that are far enough apart for their labels."""
    interval = next(
        (tick for tick in TICK_INTERVALS if tick * columns >= MIN_TICK_DISTANCE * (end - start)),
        TICK_INTERVALS[-1],
    )
    utc_offset = time.localtime(end).tm_gmtoff
    first_tick = ceil((start + utc_offset) / interval) * interval - utc_offset  # round in local time
    time_format = "%H:%M:%S" if interval < 60 else "%H:%M"
    return [
        (timestamp, time.strftime(time_format, time.localtime(timestamp)))
        for timestamp in range(first_tick, int(end) + 1, interval)
    ]
