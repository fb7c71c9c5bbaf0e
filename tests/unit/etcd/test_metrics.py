"""Computing percentiles and rates from two scrapes of etcd's metrics."""

from __future__ import annotations

import math

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdtui.etcd import metrics
from etcdtui.etcd.http1 import ResponseParser
from etcdtui.model.membership.members import MethodCalls
from tests.recorded import NASTY, VERSIONS, recorded

BOUNDS = (0.001, 0.002, 0.004, 0.008, math.inf)


def page(*counts: int, name: str = metrics.FSYNC_METRIC, extra: str = "", labels: str = "") -> str:
    total, lines = 0, []
    for bound, count in zip(BOUNDS, counts, strict=True):
        total += count
        le = "+Inf" if math.isinf(bound) else str(bound)
        lines.append(f'{name}_bucket{{{labels}le="{le}"}} {total}')
    return "\n".join([f"# TYPE {name} histogram", *lines, f"{name}_count {total}", extra, ""])


def test_a_window_counts_only_what_is_new() -> None:
    before = metrics.parse_scrape(page(1000, 0, 0, 0, 0), 10.0)
    after = metrics.parse_scrape(page(1000, 0, 100, 0, 0), 20.0)
    found = metrics.compute_disk_metrics(before, after)
    assert found.window == 10.0
    assert found.fsync_p99 == pytest.approx(0.002 + 0.002 * 0.99)
    since_start = metrics.compute_disk_metrics(None, after)
    assert since_start.window is None and since_start.fsync_p99 == pytest.approx(0.002 + 0.002 * 0.89)


def test_a_quiet_window_tells_nothing() -> None:
    one = metrics.parse_scrape(page(1000, 0, 100, 0, 0), 10.0)
    assert (
        metrics.compute_disk_metrics(one, metrics.parse_scrape(page(1000, 0, 100, 0, 0), 20.0)).fsync_p99
        is None
    )


def test_beyond_the_last_bucket_is_its_lower_end() -> None:
    assert (
        metrics.compute_disk_metrics(None, metrics.parse_scrape(page(0, 0, 0, 0, 5), 1.0)).fsync_p99 == 0.008
    )


def test_a_restart_counts_from_the_start() -> None:
    started = "process_start_time_seconds {}"
    before = metrics.parse_scrape(page(1000, 0, 0, 0, 0, extra=started.format("1.7e9")), 10.0)
    after = metrics.parse_scrape(page(0, 1100, 0, 0, 0, extra=started.format("1.70001e9")), 20.0)
    assert metrics.compute_disk_metrics(before, after).window is None
    assert metrics.compute_disk_metrics(before, after).started == 1_700_010_000
    lower = metrics.parse_scrape(page(5, 0, 0, 0, 0), 20.0)
    assert (
        metrics.compute_disk_metrics(metrics.parse_scrape(page(1000, 0, 0, 0, 0), 10.0), lower).window is None
    )


def test_the_worst_peer_and_the_fall_back_to_all_time() -> None:
    text = page(10, 0, 0, 0, 0, name=metrics.PEER_RTT_METRIC, labels='To="aa",')
    text += page(0, 0, 0, 10, 0, name=metrics.PEER_RTT_METRIC, labels='To="bb",')
    scraped = metrics.parse_scrape(text, 1.0)
    expected = pytest.approx(0.004 + 0.004 * 0.99)
    assert metrics.compute_disk_metrics(None, scraped).peer_rtt_p99 == expected
    assert metrics.compute_disk_metrics(scraped, scraped).peer_rtt_p99 == expected
    assert [peer.member_id for peer in metrics.compute_disk_metrics(None, scraped).peers] == [0xAA, 0xBB]


def test_tail_ignores_two_stalls_but_not_three() -> None:
    def tail(stalls: int) -> float:
        return metrics.compute_disk_metrics(
            None, metrics.parse_scrape(page(20, 0, 0, stalls, 0), 1.0)
        ).fsync.tail

    assert tail(2) <= 0.001 < 0.004 < tail(3)


def test_calls_count_only_failures_of_the_server_in_the_window() -> None:
    def scrape(taken: float, **codes: int) -> metrics.Scrape:
        lines = (
            f'{metrics.GRPC_CALLS_METRIC}{{grpc_code="{c}",grpc_method="Txn"}} {n}' for c, n in codes.items()
        )
        return metrics.parse_scrape("\n".join(lines), taken)

    found = metrics.compute_disk_metrics(
        scrape(0, OK=100, Unavailable=0), scrape(10, OK=130, Unavailable=15, NotFound=5)
    )
    assert found.calls == (MethodCalls("Txn", 50, 15),)
    assert found.requests_per_second == 5


@pytest.mark.parametrize("version", VERSIONS)
def test_real_pages(version: str) -> None:
    (response,) = ResponseParser().feed(recorded("gateway", version, "metrics").raw)
    found = metrics.compute_disk_metrics(None, metrics.parse_scrape(response.body, 1.0))
    assert found.fsync_p99 is not None and 0 < found.fsync_p99 < 10
    assert found.commit_p99 is not None and 0 < found.commit_p99 < 10
    assert found.leader_changes is not None and found.leader_changes >= 1
    assert found.fsync.count and found.commit.count
    assert found.quota == 2 * 1024**3


def test_absence_is_no_error() -> None:
    found = metrics.compute_disk_metrics(None, metrics.parse_scrape(b"", 1.0))
    assert (found.fsync_p99, found.commit_p99, found.peer_rtt_p99) == (None, None, None)
    assert (found.leader_changes, found.quota, found.window) == (None, None, None)


@given(st.binary(max_size=300) | st.text(max_size=300))
def test_anything_is_read(text: bytes | str) -> None:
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
def test_odd_lines_of_ours(lines: list[tuple[str, str, str]]) -> None:
    scraped = metrics.parse_scrape("\n".join(f"{a}{b} {c}" for a, b, c in lines), 1.0)
    metrics.compute_disk_metrics(None, scraped)
    metrics.compute_disk_metrics(scraped, scraped)


@pytest.mark.parametrize("text", NASTY)
def test_nasty_text(text: str) -> None:
    found = metrics.compute_disk_metrics(None, metrics.parse_scrape(text + "\n" + page(0, 1, 0, 0, 0), 1.0))
    assert found.fsync_p99 is not None


@given(st.lists(st.integers(min_value=0, max_value=50), min_size=5, max_size=5))
def test_a_percentile_lies_in_its_bucket(counts: list[int]) -> None:
    found = metrics.compute_disk_metrics(None, metrics.parse_scrape(page(*counts), 1.0)).fsync_p99
    if not sum(counts):
        assert found is None
        return
    rank, total = 0.99 * sum(counts), 0
    for i, count in enumerate(counts):
        total += count
        if total >= rank:
            assert found is not None
            lower = BOUNDS[i - 1] if i else 0.0
            assert lower <= found <= min(BOUNDS[i], 0.008) + 1e-12
            return
