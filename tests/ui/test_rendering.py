"""Pure parts of the screen: wrapping, fitting, arranging, sparklines, ASCII."""

from collections.abc import Collection
from enum import Enum

import pytest
from hypothesis import given
from hypothesis import strategies as st
from rich.cells import cell_len

from etcdtui.model.cluster.health import HealthLevel, MemberState
from etcdtui.model.cluster.measurements.latency import LatencySeries
from etcdtui.model.cluster.storage.key_hashes import HashVerdict
from etcdtui.model.diagnosis.causes import Confidence, RecommendedAction
from etcdtui.model.diagnosis.layers import LayerStatus
from etcdtui.model.findings.finding import Severity
from etcdtui.procedures.replace.judgement import RemovalStatus
from etcdtui.procedures.states import Ending, StepState
from etcdtui.ui.members import diagnosis_text, key_hashes, marks
from etcdtui.ui.rendering.ascii import is_utf8, to_ascii
from etcdtui.ui.rendering.latency_bars import render_sparkline
from etcdtui.ui.rendering.long_names import replace_names
from etcdtui.ui.rendering.styled_text import (
    Role,
    align_left_and_right,
    fit_to_width,
    measure_width,
    to_plain_text,
    wrap_line,
)
from etcdtui.ui.rendering.symbols import (
    ENDING_SYMBOLS,
    LEVEL_SYMBOLS,
    MEMBER_STATE_SYMBOLS,
    SEVERITY_SYMBOLS,
    STEP_SYMBOLS,
    shorten_host_names,
)

TEXT = st.text(st.characters(exclude_categories=("Cc", "Cs")), max_size=60)


@pytest.mark.parametrize(
    ("symbols", "values"),
    [
        (MEMBER_STATE_SYMBOLS, MemberState),
        (LEVEL_SYMBOLS, HealthLevel),
        (SEVERITY_SYMBOLS, Severity),
        (STEP_SYMBOLS, StepState),
        (ENDING_SYMBOLS, Ending),
        (marks._STANDING_SYMBOLS, RemovalStatus),
        (key_hashes.SAMENESS_SYMBOLS, HashVerdict),
        (diagnosis_text._OUTCOME_SYMBOLS, LayerStatus),
        (diagnosis_text._ADVICE_ROLES, RecommendedAction),
        (diagnosis_text._CONFIDENCE_LABELS, Confidence),
    ],
)
def test_every_enum_value_has_a_symbol(symbols: Collection[Enum], values: type[Enum]) -> None:
    """A missing symbol would crash the program when the value is shown."""
    assert set(symbols) == set(values)


@given(TEXT, st.integers(1, 40))
def test_fit_to_width_returns_exactly_the_given_width(text: str, width: int) -> None:
    assert cell_len(fit_to_width(text, width)) == width


@given(TEXT, st.integers(8, 40), st.integers(0, 3))
def test_wrapping_loses_no_word_and_keeps_the_width(text: str, width: int, indent: int) -> None:
    lines = wrap_line(((text, Role.PLAIN),), width, indent)
    assert all(measure_width(line) <= width for line in lines)
    assert "".join("".join(to_plain_text(line) for line in lines).split()) == "".join(text.split())


def test_wrapped_lines_get_a_hanging_indent() -> None:
    line = (("▲ ", Role.WARN), ("one two three four five", Role.PLAIN))
    assert [to_plain_text(part) for part in wrap_line(line, 12, 2)] == ["▲ one two", "  three four", "  five"]


def test_path_that_is_longer_than_a_line_is_wrapped_after_a_directory() -> None:
    lines = wrap_line((("cat /etc/kubernetes/configmaps/pod.yaml", Role.PLAIN),), 21, 2)
    assert [to_plain_text(line) for line in lines] == ["cat /etc/kubernetes/", "  configmaps/pod.yaml"]


def test_left_and_right_text_take_two_lines_when_they_do_not_fit() -> None:
    left, right = (("left", Role.PLAIN),), (("right", Role.PLAIN),)
    assert [to_plain_text(line) for line in align_left_and_right(left, right, 12)] == ["left   right"]
    assert len(align_left_and_right(left, right, 9)) == 2


def test_sparkline_uses_a_fixed_scale_and_marks_failed_reads() -> None:
    series = LatencySeries((0.0005, 0.002, None, 0.009, 0.5))
    assert to_plain_text(render_sparkline(series, 8)) == "   ▁▁×▃▆"
    assert to_plain_text(render_sparkline(series, 2)) == "▃▆"
    assert render_sparkline(series, 0) == ()


def test_shared_domain_is_removed_from_host_names() -> None:
    names = ["master-0.ocp4.example.com", "master-1.ocp4.example.com"]
    assert list(shorten_host_names(names).values()) == ["master-0", "master-1"]
    assert shorten_host_names(["10.0.0.1", "10.0.0.2"]) == {"10.0.0.1": "10.0.0.1", "10.0.0.2": "10.0.0.2"}
    alike = ["m1.ocp.lab", "m2.ocp.lab (10.0.0.2)", "m2.ocp.lab (10.0.0.3)"]
    assert list(shorten_host_names(alike).values()) == ["m1", "m2 (10.0.0.2)", "m2 (10.0.0.3)"]
    assert shorten_host_names(["a.x", "b.y"]) == {"a.x": "a.x", "b.y": "b.y"}


@given(TEXT)
def test_to_ascii_returns_only_ascii_for_any_text(text: str) -> None:
    converted = to_ascii(text)
    assert converted.isascii()


def test_symbols_have_ascii_replacements_and_utf8_is_detected() -> None:
    assert to_ascii("● healthy ╭─╮ ▁█ 主") == "* healthy +-+ _@ ??"
    assert is_utf8("UTF-8")
    assert not is_utf8("ANSI_X3.4-1968")
    assert not is_utf8(None)


@pytest.mark.parametrize(
    ("pattern", "expected"),
    [
        ("ci-op-2fcpj5j6-f6035-master-{}.c.internal", "master-1"),
        ("production-x7k2p-master-abc{0}d-{0}", "master-abc1d-1"),
        ("frankfurt-production-master{}", "master1"),
        ("ip-10-0-100-10{}.ec2.internal", "ip-10-0-100-101"),
        ("prod-master-{}", "prod-master-1"),
    ],
)
def test_only_long_names_lose_their_shared_prefix(pattern: str, expected: str) -> None:
    names = [pattern.format(number) for number in range(3)]
    assert shorten_host_names(names)[names[1]] == expected


def test_name_is_not_shortened_within_a_path_or_another_name() -> None:
    kept = "etcd-x-m-1, x-m-10, core@x-m-1, /certs/x-m-1.crt"
    assert replace_names(f"{kept} of x-m-1.", {"x-m-1": "m-1"}) == f"{kept} of m-1."
