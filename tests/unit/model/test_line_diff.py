"""The line-by-line diff of two texts."""

import random

import pytest

from etcdtui.model.backups import line_diff
from etcdtui.model.backups.line_diff import MAX_DIFFLIB_LINES, DiffMarker, diff_lines


def test_equal_texts_have_no_difference():
    assert diff_lines(["a: 1"], ["a: 1"]) == []


def test_changed_line_is_shown_with_its_enclosing_yaml_lines():
    before = ["kind: Pod", "spec:", "  containers:", "  - name: web", *(f"    f{n}: 1" for n in range(9))]
    diff = diff_lines(before, [*before[:-1], "    f8: 2"])
    assert [f"{sign}{text}" for sign, text in diff] == [
        " spec:",
        "   containers:",
        "   - name: web",
        "…",
        "     f6: 1",
        "     f7: 1",
        "-    f8: 1",
        "+    f8: 2",
    ]


@pytest.mark.parametrize("difflib_limit", [0, MAX_DIFFLIB_LINES])
def test_both_texts_can_be_rebuilt_from_a_diff_with_full_context(difflib_limit, monkeypatch):
    monkeypatch.setattr(line_diff, "MAX_DIFFLIB_LINES", difflib_limit)
    monkeypatch.setattr(line_diff, "CONTEXT_LINES", 50)
    rng = random.Random(1)
    for _ in range(200):
        before, after = ([*rng.choices("abcd", k=rng.randrange(20)), end] for end in "xy")
        diff = diff_lines(before, after)
        assert [text for sign, text in diff if sign is not DiffMarker.ADDED] == before
        assert [text for sign, text in diff if sign is not DiffMarker.REMOVED] == after


@pytest.mark.tier("ci")
def test_diff_of_huge_texts_marks_only_the_changed_lines():
    before = [f"line {n}" for n in range(40_000)]
    after = [line if n % 2 else f"other {n}" for n, line in enumerate(before)]
    signs = [sign for sign, _ in diff_lines(before, after)]
    assert signs.count(DiffMarker.REMOVED) == signs.count(DiffMarker.ADDED) == 20_000
