"""A reading keeps its last value and that value's age when its source fails."""

from __future__ import annotations

from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading

REFUSED = Problem(Fault.REFUSED, "Nothing listens.")
SILENT = Problem(Fault.SILENT, "No answer.")


def test_never_heard_of() -> None:
    nothing: Reading[int] = Reading()
    assert nothing.age(100.0) is None and nothing.get_if_fresh(100.0, 5.0) is None


def test_fresh_and_old() -> None:
    reading = Reading[int]().with_value(7, 100.0)
    assert reading.get_if_fresh(103.0, 5.0) == 7 and reading.get_if_fresh(106.0, 5.0) is None
    assert reading.age(106.0) == 6.0


def test_a_failing_source_keeps_its_value_and_says_since_when() -> None:
    reading = Reading[int]().with_value(7, 100.0).with_problem(REFUSED, 102.0).with_problem(SILENT, 104.0)
    assert reading.value == 7 and reading.age(105.0) == 5.0
    assert reading.problem is SILENT and reading.failing_since == 102.0
    assert reading.get_if_fresh(105.0, 50.0) is None  # the value predates the failure


def test_it_recovers() -> None:
    reading = Reading[int]().with_value(7, 100.0).with_problem(REFUSED, 102.0).with_value(8, 110.0)
    assert reading.problem is None and reading.failing_since is None and reading.get_if_fresh(111.0, 5.0) == 8
    assert reading.with_problem(REFUSED, 120.0).failing_since == 120.0


def test_a_clock_that_goes_back_makes_no_negative_age() -> None:
    assert Reading[int]().with_value(7, 100.0).age(90.0) == 0.0


def test_falsy_values_are_values() -> None:
    assert Reading[int]().with_value(0, 100.0).get_if_fresh(101.0, 5.0) == 0


def test_a_problem_reads_as_its_sentence() -> None:
    assert str(REFUSED) == "Nothing listens."
