"""Runs that cannot be resumed after an upgrade: one step of each kind, and then every step."""

import pytest

from tests.search.case import parse_case
from tests.search.upgrade import CASES, USERS, refuse_resume


@pytest.mark.tier("ci")
@pytest.mark.parametrize("case", CASES)
def test_next_steps_heal_the_cluster_after_a_run_that_was_killed_halfway(trials, case):
    index = trials.count_steps(parse_case(case)) * 3 // 5
    assert "healed" in refuse_resume(trials, case, index, USERS[CASES.index(case) % len(USERS)])


@pytest.mark.tier("all")
@pytest.mark.parametrize("first_index", range(len(USERS)), ids=USERS)
@pytest.mark.parametrize("case", CASES)
def test_next_steps_heal_the_cluster_after_a_run_that_was_killed_at_any_step(trials, case, first_index):
    for index in range(first_index, trials.count_steps(parse_case(case)), len(USERS)):
        assert "healed" in refuse_resume(trials, case, index, USERS[first_index])
