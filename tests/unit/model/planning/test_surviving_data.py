"""Which member has the newest data, and what choosing another member or a backup would lose."""

from dataclasses import replace

import pytest

from etcdtui.model.cluster.storage.surviving_data import (
    DataPosition,
    describe_survivor,
    find_newest_survivor,
    measure_backup_gap,
    rank_survivors,
)
from tests.support.clusters.restore_candidates import make_aged_backup, make_survivor
from tests.support.clusters.views import NOW


def test_members_are_ranked_by_raft_term_then_index_then_revision():
    first = make_survivor(1, position=DataPosition(100, 90, 5))
    second = make_survivor(2, position=DataPosition(99, 95, 6))
    third = make_survivor(3, position=DataPosition(99, 96, 6))
    assert [s.name for s in rank_survivors([first, second, third])] == [
        "masternode3",
        "masternode2",
        "masternode1",
    ]


def test_raft_terms_are_ignored_in_the_ranking_if_a_members_data_has_no_term():
    """etcd 3.4 does not store the term, but all members apply entries in the same order."""
    old = make_survivor(1, position=DataPosition(120, 90, None))
    new = make_survivor(2, position=DataPosition(110, 80, 6))
    assert [s.name for s in rank_survivors([new, old])] == ["masternode1", "masternode2"]


def test_high_election_term_of_an_isolated_member_does_not_make_its_data_newer():
    cut_off = make_survivor(1, 800, running=True, current_term=37)
    stopped = make_survivor(2, 900, current_term=None)
    assert find_newest_survivor([cut_off, stopped]) is stopped


def test_running_member_is_preferred_among_members_with_equally_new_data():
    stopped, running = make_survivor(1), make_survivor(2, running=True)
    assert find_newest_survivor([stopped, running]) is running
    assert find_newest_survivor([]) is None


def test_unreadable_data_or_data_of_another_cluster_is_never_chosen_as_the_newest():
    unread = make_survivor(1, position=None, error="masternode1 does not answer by SSH.")
    foreign = make_survivor(2, 10_000, foreign=True)
    known = make_survivor(3, 5)
    assert find_newest_survivor([unread, foreign, known]) is known
    assert rank_survivors([unread, foreign, known])[0] is known
    assert describe_survivor(unread, known, NOW) == "masternode1 does not answer by SSH.", "named once"
    assert "another cluster" in describe_survivor(foreign, known, NOW)


def test_member_description_shows_how_far_its_data_is_behind_the_newest():
    newest, older = make_survivor(1, 900), make_survivor(2, 850)
    assert describe_survivor(newest, newest, NOW).endswith("Newest of the members.")
    assert "50 revisions behind masternode1." in describe_survivor(older, newest, NOW)
    assert "Equally new." in describe_survivor(make_survivor(3, 900), newest, NOW)
    assert "written 1 min ago" in describe_survivor(newest, newest, NOW)


def test_backup_lag_behind_the_newest_data_is_given_in_revisions_and_in_time():
    newest = make_survivor(2, 42_133, last_write_time=NOW)
    gap = measure_backup_gap(make_aged_backup(3 * 3600 + 720, 900), newest, foreign=False, now=NOW)
    assert "lacks 41,233 revisions (3 h 12 m) that masternode2 has." in gap.description
    assert gap.is_behind and gap.revisions == 41_233 and gap.seconds == pytest.approx(3 * 3600 + 720)


def test_revision_bump_of_a_restore_is_not_counted_as_lost_writes():
    newest = make_survivor(2, 1_000_000_348, last_write_time=NOW)
    gap = measure_backup_gap(make_aged_backup(180, 60), newest, foreign=False, now=NOW)
    assert gap.loss == "all writes of the last 3 min"
    gap = measure_backup_gap(make_aged_backup(180, 1_000_000_060), newest, foreign=False, now=NOW)
    assert gap.loss == "288 revisions (3 min)"


def test_backup_at_or_past_the_newest_revision_is_not_behind():
    newest = make_survivor(2, 900, last_write_time=NOW)
    same = measure_backup_gap(make_aged_backup(60, 900), newest, foreign=False, now=NOW)
    assert not same.is_behind and same.loss == "nothing"
    ahead = measure_backup_gap(make_aged_backup(60, 901), newest, foreign=False, now=NOW)
    assert not ahead.is_behind and "1 revision ahead" in ahead.description


def test_revisions_from_before_an_earlier_restore_are_not_compared():
    """A restored cluster continues from the revision of the older backup, or from a bumped revision."""
    restored = make_survivor(
        2, last_write_time=NOW, position=DataPosition(1000, 900, 7, members=(0xB1, 0xB2))
    )
    for revision in (700, 1500):
        gap = measure_backup_gap(make_aged_backup(7200, revision), restored, foreign=False, now=NOW)
        assert gap.is_behind and gap.loss == "all writes of the last 2 h"
    lags = make_survivor(2, last_write_time=NOW, position=DataPosition(1000, 900, 7, members=(0xA1, 0xB2)))
    gap = measure_backup_gap(make_aged_backup(7200, 1500), lags, foreign=False, now=NOW)
    assert not gap.is_behind and "600 revisions ahead" in gap.description, "one member was replaced since"


def test_incomplete_backup_is_not_compared():
    whole = make_aged_backup(60)
    (copy,) = whole.copies
    half = replace(
        whole, copies=(replace(copy, file_set=replace(copy.file_set, files=copy.file_set.files[:1])),)
    )
    gap = measure_backup_gap(half, make_survivor(1, last_write_time=NOW), foreign=False, now=NOW)
    assert not gap.comparable and gap.description.endswith("is incomplete.")


def test_unverified_backup_counts_as_behind_and_another_clusters_backup_is_not_compared():
    newest = make_survivor(2, 900, last_write_time=NOW)
    unverified = measure_backup_gap(make_aged_backup(3600, None), newest, foreign=False, now=NOW)
    assert unverified.is_behind and unverified.loss == "all writes of the last 1 h"
    foreign = measure_backup_gap(make_aged_backup(3600, 5), newest, foreign=True, now=NOW)
    assert not foreign.comparable and "another cluster" in foreign.description


def test_backup_from_before_an_earlier_restore_is_behind_even_with_a_newer_time():
    restored = make_survivor(
        2, last_write_time=NOW - 9000, position=DataPosition(1000, 900, 7, members=(0xB1, 0xB2))
    )
    gap = measure_backup_gap(make_aged_backup(7200), restored, foreign=False, now=NOW)
    assert gap.is_behind and gap.loss == "an unknown number of writes"
