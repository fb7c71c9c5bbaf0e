"""Computing percentiles and rates from two scrapes of etcd's metrics."""

import math

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdtui.etcd import metrics
from etcdtui.etcd.http1 import ResponseParser
from etcdtui.model.membership.members import MethodCalls
from tests.support.recorded_output import HOSTILE_STRINGS, RECORDED_VERSIONS, load_recording

BUCKET_BOUNDS = (0.001, 0.002, 0.004, 0.008, math.inf)


def make_histogram_page(
    *counts: int, name: str = metrics.FSYNC_METRIC, extra: str = "", labels: str = ""
) -> str:
    total, lines = 0, []
    for bound, count in zip(BUCKET_BOUNDS, counts, strict=True):
        total += count
        le = "+Inf" if math.isinf(bound) else str(bound)
        lines.append(f'{name}_bucket{{{labels}le="{le}"}} {total}')
    return "\n".join([f"# TYPE {name} histogram", *lines, f"{name}_count {total}", extra, ""])


def test_percentile_counts_only_the_samples_between_two_scrapes():
    before = metrics.parse_scrape(make_histogram_page(1000, 0, 0, 0, 0), 10.0)
    after = metrics.parse_scrape(make_histogram_page(1000, 0, 100, 0, 0), 20.0)
    result = metrics.compute_disk_metrics(before, after)
    assert result.window == 10.0
    assert result.fsync_p99 == pytest.approx(0.002 + 0.002 * 0.99)
    since_start = metrics.compute_disk_metrics(None, after)
    assert since_start.window is None and since_start.fsync_p99 == pytest.approx(0.002 + 0.002 * 0.89)


def test_window_without_new_samples_has_no_percentile():
    first = metrics.parse_scrape(make_histogram_page(1000, 0, 100, 0, 0), 10.0)
    assert (
        metrics.compute_disk_metrics(
            first, metrics.parse_scrape(make_histogram_page(1000, 0, 100, 0, 0), 20.0)
        ).fsync_p99
        is None
    )


def test_percentile_in_the_infinite_bucket_is_the_highest_finite_bound():
    assert (
        metrics.compute_disk_metrics(
            None, metrics.parse_scrape(make_histogram_page(0, 0, 0, 0, 5), 1.0)
        ).fsync_p99
        == 0.008
    )


def test_metrics_are_counted_from_process_start_after_a_restart():
    started = "process_start_time_seconds {}"
    before = metrics.parse_scrape(make_histogram_page(1000, 0, 0, 0, 0, extra=started.format("1.7e9")), 10.0)
    after = metrics.parse_scrape(
        make_histogram_page(0, 1100, 0, 0, 0, extra=started.format("1.70001e9")), 20.0
    )
    assert metrics.compute_disk_metrics(before, after).window is None
    assert metrics.compute_disk_metrics(before, after).started == 1_700_010_000
    lower = metrics.parse_scrape(make_histogram_page(5, 0, 0, 0, 0), 20.0)
    assert (
        metrics.compute_disk_metrics(
            metrics.parse_scrape(make_histogram_page(1000, 0, 0, 0, 0), 10.0), lower
        ).window
        is None
    )


def test_peer_round_trip_is_that_of_the_slowest_peer_even_without_new_samples():
    text = make_histogram_page(10, 0, 0, 0, 0, name=metrics.PEER_RTT_METRIC, labels='To="aa",')
    text += make_histogram_page(0, 0, 0, 10, 0, name=metrics.PEER_RTT_METRIC, labels='To="bb",')
    scraped = metrics.parse_scrape(text, 1.0)
    expected = pytest.approx(0.004 + 0.004 * 0.99)
    assert metrics.compute_disk_metrics(None, scraped).peer_rtt_p99 == expected
    assert metrics.compute_disk_metrics(scraped, scraped).peer_rtt_p99 == expected
    assert [peer.member_id for peer in metrics.compute_disk_metrics(None, scraped).peers] == [0xAA, 0xBB]


def test_tail_latency_ignores_two_slow_fsyncs_but_not_three():
    def tail(stalls: int) -> float:
        return metrics.compute_disk_metrics(
            None, metrics.parse_scrape(make_histogram_page(20, 0, 0, stalls, 0), 1.0)
        ).fsync.tail

    assert tail(2) <= 0.001 < 0.004 < tail(3)


def test_only_server_errors_within_the_window_count_as_failed_calls():
    def scrape(scraped_at: float, **codes: int) -> metrics.Scrape:
        lines = (
            f'{metrics.GRPC_CALLS_METRIC}{{grpc_code="{c}",grpc_method="Txn"}} {n}' for c, n in codes.items()
        )
        return metrics.parse_scrape("\n".join(lines), scraped_at)

    result = metrics.compute_disk_metrics(
        scrape(0, OK=100, Unavailable=0), scrape(10, OK=130, Unavailable=15, NotFound=5)
    )
    assert result.calls == (MethodCalls("Txn", 50, 15),)
    assert result.requests_per_second == 5


@pytest.mark.parametrize("version", RECORDED_VERSIONS)
def test_recorded_metrics_pages_give_plausible_values(version):
    (response,) = ResponseParser().feed(load_recording("gateway", version, "metrics").raw)
    result = metrics.compute_disk_metrics(None, metrics.parse_scrape(response.body, 1.0))
    assert result.fsync_p99 is not None and 0 < result.fsync_p99 < 10
    assert result.commit_p99 is not None and 0 < result.commit_p99 < 10
    assert result.leader_changes is not None and result.leader_changes >= 1
    assert result.fsync.count and result.commit.count
    assert result.quota == 2 * 1024**3


def test_empty_metrics_page_gives_unknown_values_without_an_error():
    result = metrics.compute_disk_metrics(None, metrics.parse_scrape(b"", 1.0))
    assert (result.fsync_p99, result.commit_p99, result.peer_rtt_p99) == (None, None, None)
    assert (result.leader_changes, result.quota, result.window) == (None, None, None)


@given(st.binary(max_size=300) | st.text(max_size=300))
def test_arbitrary_text_is_parsed_without_an_error(text):
    metrics.compute_disk_metrics(None, metrics.parse_scrape(text, 1.0))


@given(
    st.lists(
        st.tuples(
            st.sampled_from(
                [metrics.FSYNC_METRIC + "_bucket", metrics.PEER_RTT_METRIC + "_bucket", metrics.QUOTA_METRIC]
            ),
            st.sampled_from(["", '{le="0.1"}', '{le="+Inf"}', '{To="x",le="-1"}', "{le=", '{le="nan"}']),
            st.sampled_from(["1", "-5", "NaN", "+Inf", "1e400", "", "x", "7 1700000000"]),
        ),
        max_size=12,
    )
)
def test_malformed_lines_of_known_metrics_cause_no_error(lines):
    scraped = metrics.parse_scrape("\n".join(f"{name}{labels} {value}" for name, labels, value in lines), 1.0)
    metrics.compute_disk_metrics(None, scraped)
    metrics.compute_disk_metrics(scraped, scraped)


@pytest.mark.parametrize("text", HOSTILE_STRINGS)
def test_hostile_text_does_not_hide_the_metrics_after_it(text):
    result = metrics.compute_disk_metrics(
        None, metrics.parse_scrape(text + "\n" + make_histogram_page(0, 1, 0, 0, 0), 1.0)
    )
    assert result.fsync_p99 is not None


@given(st.lists(st.integers(min_value=0, max_value=50), min_size=5, max_size=5))
def test_percentile_lies_within_the_bounds_of_its_bucket(counts):
    p99 = metrics.compute_disk_metrics(
        None, metrics.parse_scrape(make_histogram_page(*counts), 1.0)
    ).fsync_p99
    if not sum(counts):
        assert p99 is None
        return
    rank, total = 0.99 * sum(counts), 0
    for i, count in enumerate(counts):
        total += count
        if total >= rank:
            assert p99 is not None
            lower = BUCKET_BOUNDS[i - 1] if i else 0.0
            assert lower <= p99 <= min(BUCKET_BOUNDS[i], 0.008) + 1e-12
            return
