"""The parts of a profile, each of which runs in its own thread."""

import pytest

from etcdtui.errors import Unreachable
from etcdtui.monitoring import profiler
from tests.waiting import GIVE_UP


@pytest.mark.parametrize(
    "error",
    [
        Unreachable("m1 is gone."),
        pytest.param(KeyError("a bug"), marks=pytest.mark.logs_exception("KeyError")),
    ],
    ids=["unreachable", "defect"],
)
def test_failed_part_logs_a_traceback_only_for_a_defect(error):
    def fail():
        raise error

    assert profiler._start(fail).exception(GIVE_UP) is error
