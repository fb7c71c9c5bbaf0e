"""Percentiles, and latency series with missing samples."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdtui.model.cluster.measurements.latency import MAX_LATENCY_SAMPLES, LatencySeries, compute_percentile

SAMPLES = st.lists(st.floats(min_value=0, max_value=100), min_size=1, max_size=200)


@pytest.mark.parametrize(
    ("fraction", "value"), [(0.0, 1), (0.1, 1), (0.5, 5), (0.51, 6), (0.9, 9), (0.99, 10), (1.0, 10)]
)
def test_percentile_uses_the_nearest_rank(fraction, value):
    assert compute_percentile(range(10, 0, -1), fraction) == value


def test_percentile_of_no_samples_is_none():
    assert compute_percentile([], 0.5) is None
    assert LatencySeries().last is None and LatencySeries((None, None)).percentile(0.99) is None


@given(SAMPLES, st.floats(min_value=0.001, max_value=1))
def test_percentile_covers_at_least_the_requested_fraction_of_samples(samples, share):
    value = compute_percentile(samples, share)
    assert value in samples
    assert sum(1 for sample in samples if sample <= value) >= share * len(samples) - 1e-9
    assert sum(1 for sample in samples if sample < value) < share * len(samples) + 1e-9


@given(st.lists(st.none() | st.floats(min_value=0, max_value=9), max_size=300))
def test_series_keeps_only_the_newest_samples(samples):
    series = LatencySeries()
    for sample in samples:
        series = series.with_sample(sample)
    assert series.samples == tuple(samples[-MAX_LATENCY_SAMPLES:])
    assert series.last == (samples[-1] if samples else None)


def test_missing_samples_are_ignored_in_percentiles():
    assert LatencySeries((0.1, None, 0.3, None)).percentile(0.5) == 0.1
