"""Formatting of numbers, and sanitizing of untrusted text."""

import unicodedata

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdtui import text
from etcdtui.text import find_common_prefix
from tests.support.recorded_output import HOSTILE_STRINGS


@given(st.text(max_size=600))
def test_sanitized_text_is_a_single_line_without_control_characters(foreign):
    sanitized = text.sanitize(foreign)
    assert len(sanitized) <= 4 * text.MAX_TEXT_LENGTH
    for character in sanitized:
        assert (
            unicodedata.category(character) not in {"Cc", "Cf", "Cs", "Co", "Cn", "Zl", "Zp"}
            or character == "\ufffd"
        )
    assert not set(sanitized) & set("\u202e\u2066\u200f\ufeff\n\r\x1b")


@pytest.mark.parametrize("untrusted", HOSTILE_STRINGS)
def test_hostile_text_loses_its_escapes_and_line_breaks(untrusted):
    assert "\x1b" not in text.sanitize(untrusted) and "\n" not in text.sanitize(untrusted)
    assert all("\r" not in line for line in text.sanitize_lines(untrusted))


def test_sanitizing_keeps_the_text_readable():
    assert text.sanitize("\x1b[31mred\x00") == "\\x1b[31mred\\x00"
    assert text.sanitize("a\nb\tc") == "a b c"
    assert text.sanitize("[bold]x[/]") == "[bold]x[/]"
    assert text.sanitize("ünï 漢字") == "ünï 漢字"
    assert text.sanitize("\ud800") == "\ufffd"
    assert text.sanitize("master\u200bnode\u202e1") == "masternode1"


def test_long_text_is_truncated_with_an_ellipsis():
    assert text.sanitize("x" * 500, 10) == "x" * 9 + "…"
    assert text.sanitize("x" * 10, 10) == "x" * 10


def test_sanitize_lines_splits_at_carriage_returns_and_newlines():
    assert text.sanitize_lines("10%\r50%\r\ndone\n") == ["10%", "50%", "done", ""]


@pytest.mark.parametrize(
    ("count", "expected"),
    [
        (None, "–"),
        (0, "0B"),
        (999, "999B"),
        (1023, "1023B"),
        (92 * 1024**2, "92M"),
        (1.25 * 1024**3, "1.2G"),
        (8 * 1024**3, "8.0G"),
        (5000 * 1024**4, "4.9P"),
    ],
)
def test_sizes_are_formatted_with_binary_units(count, expected):
    assert text.format_size(count) == expected


@pytest.mark.parametrize(
    ("seconds", "expected"), [(None, "–"), (0.0021, "2.1"), (0.0999, "99.9"), (0.812, "812"), (5.0, "5000")]
)
def test_seconds_are_formatted_as_milliseconds(seconds, expected):
    assert text.format_milliseconds(seconds) == expected


@pytest.mark.parametrize(
    ("seconds", "expected"),
    [
        (None, "never"),
        (-5, "0 s"),
        (3.9, "3 s"),
        (14 * 60, "14 min"),
        (3600, "1 h"),
        (4320, "1 h 12 m"),
        (47 * 3600 + 59 * 60, "47 h 59 m"),
        (48 * 3600, "2 d"),
        (76 * 3600, "3 d 4 h"),
        (239 * 3600, "9 d 23 h"),
        (241 * 3600, "10 d"),
        (1095 * 86400 - 1, "1094 d"),
    ],
)
def test_durations_are_formatted_with_at_most_two_units(seconds, expected):
    assert text.format_short_duration(seconds) == expected


def test_finer_precision_keeps_the_seconds_of_an_hour_and_the_fractions_of_a_minute():
    stopwatch = [text.format_short_duration(seconds, "s") for seconds in (59.9, 60, 125, 3660)]
    assert stopwatch == ["59 s", "1 min 00 s", "2 min 05 s", "1 h 1 m"]
    commands = [text.format_short_duration(seconds, "ms") for seconds in (0.34, 3.24, 125)]
    assert commands == ["340 ms", "3.2 s", "2 min 05 s"]


@pytest.mark.parametrize(
    ("seconds", "expected"),
    [
        (-5, "0 seconds"),
        (1.9, "1 second"),
        (119, "1 minute"),
        (4330, "1 hour and 12 minutes"),
        (26 * 3600, "26 hours"),
        (76 * 3600 + 1800, "3 days and 4 hours"),
        (1095 * 86400 - 1, "1094 days"),
        (2**21 * 86400, "2097152 days"),  # until a database that grows by one page a day has 8 GiB
    ],
)
def test_durations_in_sentences_are_spelled_out_and_never_rounded_up(seconds, expected):
    assert text.format_duration(seconds) == expected


def test_numbers_plurals_and_lists_are_formatted_in_english():
    assert text.format_number(18442107) == "18,442,107" and text.format_number(None) == "–"
    assert text.format_count(1, "voter") == "1 voter" and text.format_count(0, "voter") == "0 voters"
    assert text.format_count(2, "copy", "copies") == "2 copies"
    assert text.format_large_count(1, "entry", "entries") == "1 entry"
    assert text.format_large_count(1200, "entry", "entries") == "1,200 entries"
    assert text.join_with_and([]) == "" and text.join_with_and(["a"]) == "a"
    assert text.join_with_and(["a", "b", "c"]) == "a, b and c"


@given(st.floats(min_value=0, max_value=1e18))
def test_formatted_size_has_at_most_nine_characters(count):
    assert len(text.format_size(count)) <= 9


@pytest.mark.parametrize(
    ("error", "expected"),
    [
        (FileNotFoundError(2, "No such file or directory", "/x"), "No such file or directory"),
        (EOFError(), "it hung up"),
        (ValueError("first\nsecond."), "first second"),
        (OSError("no number"), "no number"),
    ],
)
def test_exception_is_described_in_a_short_phrase(error, expected):
    assert " ".join(text.describe_exception(error, "it hung up").split()) == expected
    assert text.describe_exception(EOFError()) == "EOFError", "the description is never empty"


@pytest.mark.parametrize(
    ("texts", "prefix"),
    [
        ([], ""),
        (["web"], "web"),
        (["web-1", "web"], "web"),
        (["web-2", "wet", "web-1"], "we"),
        (["a", "b"], ""),
    ],
)
def test_common_prefix_is_the_longest_start_of_all_texts(texts, prefix):
    assert find_common_prefix(texts) == prefix
