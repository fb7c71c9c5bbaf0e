"""Which member has the newest data, and what choosing another member or a backup would lose."""

from __future__ import annotations

from dataclasses import replace

import pytest

from etcdtui.model.advice.surviving_data import (
    DataPosition,
    describe_survivor,
    find_newest_survivor,
    measure_backup_gap,
    rank_survivors,
)
from tests.support.clusters.survivors import backup, survivor
from tests.views import NOW


def test_term_comes_before_index_and_index_before_revision() -> None:
    one = survivor(1, position=DataPosition(100, 90, 5))
    two = survivor(2, position=DataPosition(99, 95, 6))
    three = survivor(3, position=DataPosition(99, 96, 6))
    assert [s.name for s in rank_survivors([one, two, three])] == [
        "masternode3",
        "masternode2",
        "masternode1",
    ]


def test_where_one_does_not_tell_its_term_nobodys_counts() -> None:
    """etcd 3.4 does not store the term, but all members apply entries in the same order."""
    old = survivor(1, position=DataPosition(120, 90, None))
    new = survivor(2, position=DataPosition(110, 80, 6))
    assert [s.name for s in rank_survivors([new, old])] == ["masternode1", "masternode2"]


def test_a_term_counted_up_by_a_member_that_was_cut_off_makes_its_data_no_newer() -> None:
    cut_off = survivor(1, 800, running=True, current_term=37)
    stopped = survivor(2, 900, current_term=None)
    assert find_newest_survivor([cut_off, stopped]) is stopped


def test_of_equal_ones_the_one_that_answers_is_proposed() -> None:
    stopped, running = survivor(1), survivor(2, running=True)
    assert find_newest_survivor([stopped, running]) is running
    assert find_newest_survivor([]) is None


def test_unread_and_foreign_data_is_never_the_best() -> None:
    unread = survivor(1, position=None, error="masternode1 does not answer by SSH.")
    foreign = survivor(2, 10_000, foreign=True)
    known = survivor(3, 5)
    assert find_newest_survivor([unread, foreign, known]) is known
    assert rank_survivors([unread, foreign, known])[0] is known
    assert describe_survivor(unread, known, NOW) == "masternode1 does not answer by SSH.", "named once"
    assert "another cluster" in describe_survivor(foreign, known, NOW)


def test_what_each_choice_loses_is_said() -> None:
    newest, older = survivor(1, 900), survivor(2, 850)
    assert describe_survivor(newest, newest, NOW).endswith("Newest data.")
    assert "50 revisions behind masternode1." in describe_survivor(older, newest, NOW)
    assert "Equally new." in describe_survivor(survivor(3, 900), newest, NOW)
    assert "written 1 min ago" in describe_survivor(newest, newest, NOW)


def test_a_backup_is_so_long_and_so_many_revisions_behind() -> None:
    newest = survivor(2, 42_133, last_write_time=NOW)
    found = measure_backup_gap(backup(3 * 3600 + 720, 900), newest, foreign=False, now=NOW)
    assert "lacks 41,233 revisions (3 h 12 m) that masternode2 has." in found.description
    assert found.is_behind and found.revisions == 41_233 and found.seconds == pytest.approx(3 * 3600 + 720)


def test_revisions_that_a_restore_skipped_are_not_passed_off_as_writes() -> None:
    newest = survivor(2, 1_000_000_348, last_write_time=NOW)
    found = measure_backup_gap(backup(180, 60), newest, foreign=False, now=NOW)
    assert found.loss == "all writes of the last 3 min"
    found = measure_backup_gap(backup(180, 1_000_000_060), newest, foreign=False, now=NOW)
    assert found.loss == "288 revisions (3 min)"


def test_a_backup_with_everything_is_not_behind() -> None:
    newest = survivor(2, 900, last_write_time=NOW)
    same = measure_backup_gap(backup(60, 900), newest, foreign=False, now=NOW)
    assert not same.is_behind and same.loss == "nothing"
    ahead = measure_backup_gap(backup(60, 901), newest, foreign=False, now=NOW)
    assert not ahead.is_behind and "1 revision ahead" in ahead.description


def test_revisions_from_before_an_earlier_restore_are_not_compared() -> None:
    """A restored cluster continues from the revision of the older backup, or from a bumped revision."""
    restored = survivor(2, last_write_time=NOW, position=DataPosition(1000, 900, 7, members=(0xB1, 0xB2)))
    for revision in (700, 1500):
        found = measure_backup_gap(backup(7200, revision), restored, foreign=False, now=NOW)
        assert found.is_behind and found.loss == "all writes of the last 2 h"
    lags = survivor(2, last_write_time=NOW, position=DataPosition(1000, 900, 7, members=(0xA1, 0xB2)))
    found = measure_backup_gap(backup(7200, 1500), lags, foreign=False, now=NOW)
    assert not found.is_behind and "600 revisions ahead" in found.description, "one member was replaced since"


def test_an_incomplete_backup_is_compared_with_nothing() -> None:
    whole = backup(60)
    (copy,) = whole.copies
    half = replace(
        whole, copies=(replace(copy, file_set=replace(copy.file_set, files=copy.file_set.files[:1])),)
    )
    found = measure_backup_gap(half, survivor(1, last_write_time=NOW), foreign=False, now=NOW)
    assert not found.comparable and found.description.endswith("is incomplete.")


def test_an_unproven_backup_counts_as_behind_and_a_foreign_one_is_not_compared() -> None:
    newest = survivor(2, 900, last_write_time=NOW)
    unproven = measure_backup_gap(backup(3600, None), newest, foreign=False, now=NOW)
    assert unproven.is_behind and unproven.loss == "all writes of the last 1 h"
    foreign = measure_backup_gap(backup(3600, 5), newest, foreign=True, now=NOW)
    assert not foreign.comparable and "another cluster" in foreign.description


def test_no_clock_clears_a_backup_from_before_an_earlier_restore() -> None:
    restored = survivor(
        2, last_write_time=NOW - 9000, position=DataPosition(1000, 900, 7, members=(0xB1, 0xB2))
    )
    found = measure_backup_gap(backup(7200), restored, foreign=False, now=NOW)
    assert found.is_behind and found.loss == "an unknown number of writes"
