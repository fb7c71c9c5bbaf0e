"""Measuring a host's clock offset, regardless of network delay and script duration."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdtui.openshift.host.host_clock import (
    MAX_EXACT_SPREAD_SECONDS,
    RequestTimes,
    measure_clock_offset,
    parse_first_time,
)

SECONDS = st.floats(0, 20)
LOCAL_TIME = 1_790_000_000.0


def measure_offset(first: list[str], last: list[str], request_times: RequestTimes | None) -> float | None:
    return measure_clock_offset(first, last, request_times)[0]


def make_date_lines(timestamp: float) -> list[str]:
    return [f"{timestamp:.6f}", f"{int(timestamp)}"]


@given(ahead=st.floats(-1e6, 1e6), outbound=SECONDS, script=SECONDS, inbound=SECONDS)
def test_offset_is_accurate_to_half_the_round_trip_or_unknown(ahead, outbound, script, inbound):
    started = LOCAL_TIME + outbound
    measured, error = measure_clock_offset(
        make_date_lines(started + ahead),
        make_date_lines(started + script + ahead),
        RequestTimes(LOCAL_TIME, started + script + inbound),
    )
    if measured is None:
        assert (
            outbound + inbound > MAX_EXACT_SPREAD_SECONDS - 1e-4
            and abs(ahead) <= outbound + inbound + 1 + 1e-4
        )
    else:
        assert outbound + inbound <= MAX_EXACT_SPREAD_SECONDS + 1e-4 or abs(ahead) > 1 - 1e-4, (
            "a slow network must not make a correct clock look wrong"
        )
        assert abs(measured - ahead) <= (error or MAX_EXACT_SPREAD_SECONDS / 2) + 1e-4
        assert measured == pytest.approx(ahead, abs=(outbound + inbound) / 2 + 1e-4)


def test_long_running_script_does_not_reduce_accuracy():
    assert measure_offset(
        ["1790000090.2"], ["1790000094.2"], RequestTimes(LOCAL_TIME, LOCAL_TIME + 4.4)
    ) == pytest.approx(90.0)


def test_output_without_an_end_time_uses_the_whole_request_as_the_error_margin():
    assert measure_offset(["1790000090.2"], [], RequestTimes(LOCAL_TIME, LOCAL_TIME + 0.4)) == pytest.approx(
        90.0
    )
    assert measure_clock_offset(
        ["1790000090.2"], [], RequestTimes(LOCAL_TIME, LOCAL_TIME + 4.4)
    ) == pytest.approx((88.0, 2.2))
    assert measure_offset(["1790000004.2"], [], RequestTimes(LOCAL_TIME, LOCAL_TIME + 4.4)) is None


def test_time_without_fractions_is_rounded_to_the_middle_of_the_second():
    assert parse_first_time(["1790000000.N", "1790000000"]) == 1_790_000_000.5


@pytest.mark.parametrize("output", [[], ["soon"], ["17"], ["1790000000.25 and more"]])
def test_offset_is_unknown_without_a_valid_time(output):
    assert parse_first_time(output) is None
    assert measure_offset(output, ["1790000000.0"], RequestTimes(LOCAL_TIME, LOCAL_TIME)) is None
    assert measure_offset(["1790000000.0"], ["1790000000.0"], None) is None


def test_offset_is_unknown_when_the_local_clock_jumps_back_during_the_request():
    assert (
        measure_offset(
            make_date_lines(LOCAL_TIME),
            make_date_lines(LOCAL_TIME + 1),
            RequestTimes(LOCAL_TIME, LOCAL_TIME + 1 - 3600),
        )
        is None
    )
