"""A reading keeps its last value and that value's age when its source fails."""

from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading

REFUSED = SourceFailure(Fault.REFUSED, "Nothing listens.")
SILENT = SourceFailure(Fault.SILENT, "No answer.")


def test_empty_reading_has_no_age_and_no_value():
    nothing: Reading[int] = Reading()
    assert nothing.age(100.0) is None and nothing.get_if_fresh(100.0, 5.0) is None


def test_value_is_fresh_only_within_the_maximum_age():
    reading = Reading[int]().with_value(7, 100.0)
    assert reading.get_if_fresh(103.0, 5.0) == 7 and reading.get_if_fresh(106.0, 5.0) is None
    assert reading.age(106.0) == 6.0


def test_failing_source_keeps_its_value_and_the_time_of_the_first_failure():
    reading = Reading[int]().with_value(7, 100.0).with_problem(REFUSED, 102.0).with_problem(SILENT, 104.0)
    assert reading.value == 7 and reading.age(105.0) == 5.0
    assert reading.problem is SILENT and reading.failing_since == 102.0
    assert reading.get_if_fresh(105.0, 50.0) is None  # the value predates the failure


def test_new_value_clears_the_problem():
    reading = Reading[int]().with_value(7, 100.0).with_problem(REFUSED, 102.0).with_value(8, 110.0)
    assert reading.problem is None and reading.failing_since is None and reading.get_if_fresh(111.0, 5.0) == 8
    assert reading.with_problem(REFUSED, 120.0).failing_since == 120.0


def test_age_is_not_negative_when_the_clock_goes_back():
    assert Reading[int]().with_value(7, 100.0).age(90.0) == 0.0


def test_falsy_value_is_returned_like_any_other():
    assert Reading[int]().with_value(0, 100.0).get_if_fresh(101.0, 5.0) == 0


def test_str_of_a_problem_is_its_message():
    assert str(REFUSED) == "Nothing listens."
