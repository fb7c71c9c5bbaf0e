"""Measuring a host's clock offset, regardless of network delay and script duration."""

from __future__ import annotations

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
OURS = 1_790_000_000.0


def offset(first: list[str], last: list[str], asked: RequestTimes | None) -> float | None:
    return measure_clock_offset(first, last, asked)[0]


def lines(at: float) -> list[str]:
    return [f"{at:.6f}", f"{int(at)}"]


@given(ahead=st.floats(-1e6, 1e6), way=SECONDS, script=SECONDS, back=SECONDS)
def test_it_is_right_to_half_of_the_way_or_unknown(
    ahead: float, way: float, script: float, back: float
) -> None:
    began = OURS + way
    found, error = measure_clock_offset(
        lines(began + ahead), lines(began + script + ahead), RequestTimes(OURS, began + script + back)
    )
    if found is None:
        assert way + back > MAX_EXACT_SPREAD_SECONDS - 1e-4 and abs(ahead) <= way + back + 1 + 1e-4
    else:
        assert way + back <= MAX_EXACT_SPREAD_SECONDS + 1e-4 or abs(ahead) > 1 - 1e-4, (
            "a slow network must not make a correct clock look wrong"
        )
        assert abs(found - ahead) <= (error or MAX_EXACT_SPREAD_SECONDS / 2) + 1e-4
        assert found == pytest.approx(ahead, abs=(way + back) / 2 + 1e-4)


def test_a_long_script_does_not_make_it_vague() -> None:
    assert offset(["1790000090.2"], ["1790000094.2"], RequestTimes(OURS, OURS + 4.4)) == pytest.approx(90.0)


def test_an_answer_that_was_cut_counts_by_all_it_took() -> None:
    assert offset(["1790000090.2"], [], RequestTimes(OURS, OURS + 0.4)) == pytest.approx(90.0)
    assert measure_clock_offset(["1790000090.2"], [], RequestTimes(OURS, OURS + 4.4)) == pytest.approx(
        (88.0, 2.2)
    )
    assert offset(["1790000004.2"], [], RequestTimes(OURS, OURS + 4.4)) is None


def test_who_cannot_tell_fractions_means_the_middle_of_a_second() -> None:
    assert parse_first_time(["1790000000.N", "1790000000"]) == 1_790_000_000.5


@pytest.mark.parametrize("said", [[], ["soon"], ["17"], ["1790000000.25 and more"]])
def test_no_time_is_no_offset(said: list[str]) -> None:
    assert parse_first_time(said) is None
    assert offset(said, ["1790000000.0"], RequestTimes(OURS, OURS)) is None
    assert offset(["1790000000.0"], ["1790000000.0"], None) is None


def test_a_clock_of_ours_that_is_set_back_meanwhile_blames_no_host() -> None:
    assert offset(lines(OURS), lines(OURS + 1), RequestTimes(OURS, OURS + 1 - 3600)) is None
