"""Retention rules: which backups they keep and delete, and which backups no rule may delete."""

from __future__ import annotations

from dataclasses import replace
from datetime import UTC, datetime

import msgspec
import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from etcdtui.model.backups.origin import Origin
from etcdtui.model.backups.retention import (
    RetentionCandidate,
    RetentionRule,
    apply_retention_rule,
    parse_retention_rule,
)
from tests.support.records import store

NOW = datetime(2026, 11, 23, 12, tzinfo=UTC).timestamp()
DAY = 86400.0


@pytest.mark.parametrize(
    ("text", "rule"),
    [
        ("7", RetentionRule(count=7)),
        (" last=7, days=30 ", RetentionRule(count=7, days=30)),
        ("daily=7,weekly=4,monthly=6", RetentionRule(daily=7, weekly=4, monthly=6)),
        ("last=2,days=1.5", RetentionRule(count=2, days=1.5)),
    ],
)
def test_a_rule_in_words(text: str, rule: RetentionRule) -> None:
    assert parse_retention_rule(text) == rule


# The values that the configuration accepts: any whole number for counts, and any number for days.
counts = st.integers(0, 10**6) | st.floats(0, allow_infinity=False).map(int)
days = st.none() | st.floats(0, 400) | st.floats(0, allow_infinity=False) | st.integers(0, 400)
rules = st.builds(RetentionRule, st.none() | counts, days, counts, counts, counts)


@given(rules)
@example(RetentionRule(2, 1.9))  # Rounding 1.9 days down to 1 would delete backups.
@example(RetentionRule(days=0.25))
@example(RetentionRule(days=1e-7))
@example(RetentionRule(days=1e23))
def test_a_rule_is_the_same_after_it_was_written_down(rule: RetentionRule) -> None:
    assert msgspec.convert(store(rule), RetentionRule) == rule


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("", "'' is not a valid rule"),
        ("²", "'²' is not a valid rule"),
        ("last=²", "'last=²' is not a valid rule"),
        ("last=٣", "'last=٣' is not a valid rule"),
        ("last=" + "9" * 5000, "is not a valid rule"),
        ("last=1.5", "last must be a whole number"),
        ("days=1e3", "'days=1e3' is not a valid rule"),
        ("days=" + "9" * 400, "is not a valid rule"),
        ("last=-1", "'last=-1' is not a valid rule"),
        ("last=1,last=2", "last is given more than once"),
        ("hourly=3", "'hourly' is not a retention setting; choose from last, days"),
    ],
)
def test_words_that_are_no_rule(text: str, said: str) -> None:
    with pytest.raises(ValueError, match=said):
        parse_retention_rule(text)


def daily(count: int, **changes: object) -> list[RetentionCandidate]:
    """Return one verified backup for noon of each of the last ``count`` days."""
    return [
        replace(RetentionCandidate(i, NOW - i * DAY, Origin.THIS, verified=True), **changes)
        for i in range(count)
    ]


def kept(sets, rule):
    return [r.backup.key for r in apply_retention_rule(sets, rule, NOW).keep]


@pytest.mark.parametrize(
    ("rule", "stays"),
    [
        (RetentionRule(), range(40)),
        (RetentionRule(count=3), [0, 1, 2]),
        (RetentionRule(days=2.5), [0, 1, 2]),
        (RetentionRule(daily=4), [0, 1, 2, 3]),
        (RetentionRule(weekly=3), [0, 1, 8]),  # a Monday; then the Sundays before
        (RetentionRule(monthly=2), [0, 23]),
        (RetentionRule(monthly=9), [0, 23]),
        (RetentionRule(count=2, daily=3, weekly=2, monthly=2), [0, 1, 2, 23]),
    ],
)
def test_what_each_part_keeps(rule: RetentionRule, stays) -> None:
    assert kept(daily(40), rule) == list(stays)


def test_reasons_are_told_for_both() -> None:
    ruling = apply_retention_rule(daily(3), RetentionRule(count=1, weekly=1), NOW)
    assert ruling.keep[0].reasons == (
        "is the last verified backup",
        "is one of the 1 newest verified",
        "is the newest of its week",
    )
    assert ruling.delete[0].reasons == ("is not among the 1 newest or the 1 weekly",)


def test_the_last_proven_one_stays_however_old() -> None:
    old = RetentionCandidate("old", NOW - 900 * DAY, Origin.THIS, verified=True)
    newer = [replace(b, verified=False) for b in daily(5)]
    assert kept([*newer, old], RetentionRule(count=1)) == [0, 1, 2, 3, 4, "old"]


def test_without_a_proven_one_nothing_goes() -> None:
    assert kept(daily(5, verified=False), RetentionRule(count=1)) == [0, 1, 2, 3, 4]


def test_unproven_ones_take_no_place_and_go() -> None:
    sets = daily(4)
    sets[1] = replace(sets[1], verified=False)
    assert kept(sets, RetentionRule(count=2)) == [0, 2]
    sets[2] = replace(sets[2], complete=False)
    ruling = apply_retention_rule(sets, RetentionRule(count=2), NOW)
    assert [r.backup.key for r in ruling.keep] == [0, 3]
    assert "is incomplete" in ruling.delete[1].reasons[0]


def test_a_dirty_one_takes_no_place_of_a_clean_one() -> None:
    sets = daily(3)
    sets[0] = replace(sets[0], dirty=True)
    # The dirty one is newer than the last clean one
    assert kept(sets, RetentionRule(count=1)) == [0, 1]
    later = apply_retention_rule(
        [*daily(1), replace(sets[0], key="dirty", taken_at=NOW - DAY)], RetentionRule(count=2), NOW
    )
    assert [r.reasons for r in later.delete] == [("is possibly dirty, and newer clean ones are kept",)]


@pytest.mark.parametrize(
    ("change", "why"),
    [
        ({"origin": Origin.OTHER}, "is from another cluster"),
        ({"origin": Origin.BEFORE_RESTORE}, "is from before a restore"),
        ({"origin": Origin.UNKNOWN}, "is from an unknown cluster"),
        ({"recognised": False}, "contains other files"),
        ({"taken_at": None}, "has no date"),
        ({"taken_at": NOW + 1}, "is dated in the future"),
        ({"busy": True}, "is being written"),
        ({"failed_rehearsal": True}, "failed a rehearsal"),
    ],
)
def test_what_always_stays_and_fills_no_place(change, why) -> None:
    odd = replace(RetentionCandidate("odd", NOW - 90 * DAY, Origin.THIS, verified=True), **change)
    ruling = apply_retention_rule([odd, *daily(3)], RetentionRule(count=2), NOW)
    reasons = {r.backup.key: r.reasons for r in ruling.keep}
    assert reasons["odd"] == (why,)
    assert set(reasons) == {"odd", 0, 1}


def test_copies_of_one_backup_use_up_one_place() -> None:
    """A restore leaves a second copy in the backup directory of its host."""
    sets = [replace(b, backup_id=b.key) for b in daily(4)]
    copies = [replace(sets[number], key=f"copy of {number}") for number in (0, 3)]
    ruling = apply_retention_rule([*sets, *copies], RetentionRule(count=2), NOW)
    assert [r.backup.key for r in ruling.keep] == [0, "copy of 0", 1]
    assert ruling.keep[1].reasons == ("is another copy of one that is kept",)
    assert [r.backup.key for r in ruling.delete] == [2, 3, "copy of 3"]


def test_a_rule_of_less_than_nothing() -> None:
    with pytest.raises(ValueError, match="count of a retention rule"):
        RetentionRule(count=-1)


SETS = st.lists(
    st.builds(
        RetentionCandidate,
        key=st.none(),
        taken_at=st.none() | st.floats(0, NOW + 9 * DAY),
        origin=st.sampled_from([*Origin, Origin.THIS, Origin.THIS, Origin.THIS]),
        verified=st.booleans(),
        recognised=st.sampled_from([True, True, True, False]),
        complete=st.sampled_from([True, True, False]),
        busy=st.sampled_from([False, False, False, True]),
    ),
    max_size=25,
).map(lambda sets: [replace(b, key=i) for i, b in enumerate(sets)])
COUNTS = st.integers(0, 6)
RULES = st.builds(
    RetentionRule,
    count=st.none() | COUNTS,
    days=st.none() | COUNTS,
    daily=COUNTS,
    weekly=COUNTS,
    monthly=COUNTS,
)


@given(SETS, RULES, st.randoms(use_true_random=False))
def test_what_no_rule_may_do(sets, rule, random) -> None:
    ruling = apply_retention_rule(sets, rule, NOW)
    gone = [r.backup for r in ruling.delete]
    stays = [r.backup for r in ruling.keep]
    assert sorted(b.key for b in [*gone, *stays]) == [b.key for b in sets]  # each once
    assert all(r.reasons for r in [*ruling.keep, *ruling.delete])
    for backup in gone:
        assert backup.origin is Origin.THIS and backup.recognised and not backup.busy
        assert backup.taken_at is not None and backup.taken_at <= NOW
        # A newer verified backup of this cluster is always kept.
        assert any(
            b.verified and b.complete and b.origin is Origin.THIS and b.taken_at >= backup.taken_at
            for b in stays
        )
    if rule.is_empty:
        assert not gone
    # Applying the rule again deletes nothing more, and the order of the input does not matter.
    assert not apply_retention_rule(stays, rule, NOW).delete
    if len({b.taken_at for b in sets}) == len(sets):
        shuffled = random.sample(sets, len(sets))
        assert {r.backup.key for r in apply_retention_rule(shuffled, rule, NOW).delete} == {
            b.key for b in gone
        }
