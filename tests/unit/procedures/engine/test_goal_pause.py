"""The pause between two checks of a step's goal."""

import pytest

from etcdtui.procedures.engine.checks import choose_goal_pause
from etcdtui.procedures.engine.session import Intervals


@pytest.mark.parametrize(("waited", "pause"), [(0, 1), (4, 1), (8, 2), (12, 3), (3600, 3)])
def test_pause_grows_from_one_second_to_three_while_a_step_waits(waited, pause):
    assert choose_goal_pause(Intervals(), waited) == pause
