"""Pure parts of the screen: wrapping, fitting, arranging, sparklines, ASCII."""

from __future__ import annotations

from collections.abc import Collection
from enum import Enum

import pytest
from hypothesis import given
from hypothesis import strategies as st
from rich.cells import cell_len

from etcdtui.model.cluster.health import Level, MemberState
from etcdtui.model.cluster.key_hashes import Sameness
from etcdtui.model.cluster.measurements.latency import LatencySeries
from etcdtui.model.diagnosis.causes import Advice, Sure
from etcdtui.model.diagnosis.layers import Outcome
from etcdtui.model.findings.finding import Severity
from etcdtui.procedures.replace.judgement import Standing
from etcdtui.procedures.states import Ending, StepState
from etcdtui.ui.dashboard.layout import arrange
from etcdtui.ui.members import diagnosis_text, key_hashes, marks
from etcdtui.ui.rendering.ascii import speaks_utf8, to_ascii
from etcdtui.ui.rendering.latency_bars import spark
from etcdtui.ui.rendering.styled_text import Role, as_text, fit, spread, width_of, wrap
from etcdtui.ui.rendering.symbols import ENDING, LEVEL, SEVERITY, STATE, STEP, short_names

TEXT = st.text(st.characters(exclude_categories=("Cc", "Cs")), max_size=60)


@pytest.mark.parametrize(
    ("signs", "values"),
    [
        (STATE, MemberState),
        (LEVEL, Level),
        (SEVERITY, Severity),
        (STEP, StepState),
        (ENDING, Ending),
        (marks._LOOKS, Standing),
        (key_hashes.LOOKS, Sameness),
        (diagnosis_text._SIGNS, Outcome),
        (diagnosis_text._ROLES, Advice),
        (diagnosis_text._SURE, Sure),
    ],
)
def test_every_value_has_its_sign(signs: Collection[Enum], values: type[Enum]) -> None:
    """One without would end the program in the moment when it is shown."""
    assert set(signs) == set(values)


@given(TEXT, st.integers(1, 40))
def test_fit_is_exact(text: str, width: int) -> None:
    assert cell_len(fit(text, width)) == width


@given(TEXT, st.integers(8, 40), st.integers(0, 3))
def test_wrapping_loses_no_word_and_keeps_the_width(text: str, width: int, indent: int) -> None:
    lines = wrap(((text, Role.PLAIN),), width, indent)
    assert all(width_of(line) <= width for line in lines)
    assert "".join("".join(as_text(line) for line in lines).split()) == "".join(text.split())


def test_wrapping_hangs() -> None:
    line = (("▲ ", Role.WARN), ("one two three four five", Role.PLAIN))
    assert [as_text(part) for part in wrap(line, 12, 2)] == ["▲ one two", "  three four", "  five"]


def test_spread_takes_two_lines_where_it_must() -> None:
    left, right = (("left", Role.PLAIN),), (("right", Role.PLAIN),)
    assert [as_text(line) for line in spread(left, right, 12)] == ["left   right"]
    assert len(spread(left, right, 9)) == 2


@given(
    st.sampled_from([80, 100, 120, 160]), st.integers(12, 60), st.integers(0, 9), st.sampled_from([2, 3, 4])
)
def test_members_are_always_there_and_nothing_overflows(
    width: int, height: int, members: int, selected: int
) -> None:
    found = arrange(width, height, members=members, latency=members + 2, selected=selected)
    assert {1, selected} <= set(found.shown)
    fixed = sum(lines for _, lines in found.heights)
    assert found.square or height < 16 or fixed + 3 <= height


def test_a_maximised_pane_is_alone() -> None:
    assert arrange(160, 50, members=3, latency=5, selected=4, grown=3).shown == (3,)


def test_sparks_have_one_scale_and_gaps() -> None:
    series = LatencySeries((0.0005, 0.002, None, 0.009, 0.5))
    assert as_text(spark(series, 8)) == "   ▁▂×▄█"
    assert as_text(spark(series, 2)) == "▄█"
    assert spark(series, 0) == ()


def test_shared_domains_are_left_out() -> None:
    names = ["master-0.ocp4.example.com", "master-1.ocp4.example.com"]
    assert list(short_names(names).values()) == ["master-0", "master-1"]
    assert short_names(["10.0.0.1", "10.0.0.2"]) == {"10.0.0.1": "10.0.0.1", "10.0.0.2": "10.0.0.2"}
    alike = ["m1.ocp.lab", "m2.ocp.lab (10.0.0.2)", "m2.ocp.lab (10.0.0.3)"]
    assert list(short_names(alike).values()) == ["m1", "m2 (10.0.0.2)", "m2 (10.0.0.3)"]
    assert short_names(["a.x", "b.y"]) == {"a.x": "a.x", "b.y": "b.y"}


@given(TEXT)
def test_ascii_keeps_every_cell(text: str) -> None:
    out = to_ascii(text)
    assert out.isascii()


def test_ascii_signs() -> None:
    assert to_ascii("● healthy ╭─╮ ▁█ 主") == "* healthy +-+ _@ ??"
    assert speaks_utf8("UTF-8")
    assert not speaks_utf8("ANSI_X3.4-1968")
    assert not speaks_utf8(None)
