"""A ping's echo process that exits once is restarted before the host counts as unreachable."""

import pytest

from etcdtui.errors import Unreachable
from etcdtui.remote.local import LocalRunner
from etcdtui.remote.ping import Ping
from tests.support.waiting import WAIT_TIMEOUT


def test_ping_restarts_an_echo_process_that_exits_once(tmp_path):
    exit_once = ("sh", "-c", 'mkdir "$0" 2>/dev/null || exec "$@"', str(tmp_path / "ended"))
    echo = Ping(LocalRunner("m1"), exit_once)
    assert echo.ping(WAIT_TIMEOUT) > 0
    echo.close()


def test_ping_raises_unreachable_when_the_echo_process_exits_twice():
    with pytest.raises(Unreachable):
        Ping(LocalRunner("m1"), ("true",)).ping(WAIT_TIMEOUT)
