"""Retention rules: which backups they keep and delete, and which backups no rule may delete."""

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
from tests.support.records import serialize_decision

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
def test_rule_is_parsed_from_text(text, rule):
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
def test_rule_survives_a_journal_round_trip(rule):
    assert msgspec.convert(serialize_decision(rule), RetentionRule) == rule


@pytest.mark.parametrize(
    ("text", "expected"),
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
def test_invalid_rule_text_is_rejected_with_the_reason(text, expected):
    with pytest.raises(ValueError, match=expected):
        parse_retention_rule(text)


def make_daily_backups(count: int, **changes: object) -> list[RetentionCandidate]:
    """Return one verified backup for noon of each of the last ``count`` days."""
    return [
        replace(RetentionCandidate(i, NOW - i * DAY, Origin.THIS, verified=True), **changes)
        for i in range(count)
    ]


def list_kept_keys(candidates, rule):
    return [entry.backup.key for entry in apply_retention_rule(candidates, rule, NOW).keep]


@pytest.mark.parametrize(
    ("rule", "expected"),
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
def test_each_part_of_a_rule_keeps_the_expected_backups(rule, expected):
    assert list_kept_keys(make_daily_backups(40), rule) == list(expected)


def test_reasons_are_given_for_kept_and_deleted_backups():
    result = apply_retention_rule(make_daily_backups(3), RetentionRule(count=1, weekly=1), NOW)
    assert result.keep[0].reasons == (
        "is the last verified backup",
        "is one of the 1 newest verified",
        "is the newest of its week",
    )
    assert result.delete[0].reasons == ("is not among the 1 newest or the 1 weekly",)


def test_last_verified_backup_is_kept_however_old_it_is():
    old = RetentionCandidate("old", NOW - 900 * DAY, Origin.THIS, verified=True)
    newer = [replace(candidate, verified=False) for candidate in make_daily_backups(5)]
    assert list_kept_keys([*newer, old], RetentionRule(count=1)) == [0, 1, 2, 3, 4, "old"]


def test_nothing_is_deleted_without_a_verified_backup():
    assert list_kept_keys(make_daily_backups(5, verified=False), RetentionRule(count=1)) == [0, 1, 2, 3, 4]


def test_unverified_and_incomplete_backups_are_deleted_and_do_not_count_toward_the_limit():
    candidates = make_daily_backups(4)
    candidates[1] = replace(candidates[1], verified=False)
    assert list_kept_keys(candidates, RetentionRule(count=2)) == [0, 2]
    candidates[2] = replace(candidates[2], complete=False)
    result = apply_retention_rule(candidates, RetentionRule(count=2), NOW)
    assert [entry.backup.key for entry in result.keep] == [0, 3]
    assert "is incomplete" in result.delete[1].reasons[0]


def test_dirty_backup_does_not_displace_a_clean_backup():
    candidates = make_daily_backups(3)
    candidates[0] = replace(candidates[0], dirty=True)
    # The dirty one is newer than the last clean one
    assert list_kept_keys(candidates, RetentionRule(count=1)) == [0, 1]
    later = apply_retention_rule(
        [*make_daily_backups(1), replace(candidates[0], key="dirty", taken_at=NOW - DAY)],
        RetentionRule(count=2),
        NOW,
    )
    assert [entry.reasons for entry in later.delete] == [
        ("is possibly dirty, and newer clean ones are kept",)
    ]


@pytest.mark.parametrize(
    ("change", "reason"),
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
def test_protected_backup_is_kept_and_does_not_count_toward_the_limit(change, reason):
    protected = replace(RetentionCandidate("odd", NOW - 90 * DAY, Origin.THIS, verified=True), **change)
    result = apply_retention_rule([protected, *make_daily_backups(3)], RetentionRule(count=2), NOW)
    reasons = {entry.backup.key: entry.reasons for entry in result.keep}
    assert reasons["odd"] == (reason,)
    assert set(reasons) == {"odd", 0, 1}


def test_copies_of_the_same_backup_count_once():
    """A restore leaves a second copy in the backup directory of its host."""
    candidates = [replace(candidate, backup_id=candidate.key) for candidate in make_daily_backups(4)]
    copies = [replace(candidates[number], key=f"copy of {number}") for number in (0, 3)]
    result = apply_retention_rule([*candidates, *copies], RetentionRule(count=2), NOW)
    assert [entry.backup.key for entry in result.keep] == [0, "copy of 0", 1]
    assert result.keep[1].reasons == ("is another copy of one that is kept",)
    assert [entry.backup.key for entry in result.delete] == [2, 3, "copy of 3"]


def test_rule_with_a_negative_count_is_rejected():
    with pytest.raises(ValueError, match="count of a retention rule"):
        RetentionRule(count=-1)


CANDIDATE_LISTS = st.lists(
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
).map(lambda candidates: [replace(candidate, key=i) for i, candidate in enumerate(candidates)])
COUNTS = st.integers(0, 6)
RULES = st.builds(
    RetentionRule,
    count=st.none() | COUNTS,
    days=st.none() | COUNTS,
    daily=COUNTS,
    weekly=COUNTS,
    monthly=COUNTS,
)


@given(CANDIDATE_LISTS, RULES, st.randoms(use_true_random=False))
def test_no_rule_deletes_a_protected_backup_or_the_newest_verified_backup(sets, rule, random):
    result = apply_retention_rule(sets, rule, NOW)
    deleted = [entry.backup for entry in result.delete]
    remaining = [entry.backup for entry in result.keep]
    assert sorted(candidate.key for candidate in [*deleted, *remaining]) == [
        candidate.key for candidate in sets
    ]  # each once
    assert all(entry.reasons for entry in [*result.keep, *result.delete])
    for backup in deleted:
        assert backup.origin is Origin.THIS and backup.recognised and not backup.busy
        assert backup.taken_at is not None and backup.taken_at <= NOW
        # A newer verified backup of this cluster is always kept.
        assert any(
            candidate.verified
            and candidate.complete
            and candidate.origin is Origin.THIS
            and candidate.taken_at >= backup.taken_at
            for candidate in remaining
        )
    if rule.is_empty:
        assert not deleted
    # Applying the rule again deletes nothing more, and the order of the input does not matter.
    assert not apply_retention_rule(remaining, rule, NOW).delete
    if len({candidate.taken_at for candidate in sets}) == len(sets):
        shuffled = random.sample(sets, len(sets))
        assert {entry.backup.key for entry in apply_retention_rule(shuffled, rule, NOW).delete} == {
            candidate.key for candidate in deleted
        }
