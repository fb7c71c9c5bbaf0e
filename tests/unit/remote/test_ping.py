"""A ping's echo process that exits once is restarted before the host counts as unreachable."""

from __future__ import annotations

import pytest

from etcdtui.errors import Unreachable
from etcdtui.remote.local import LocalRunner
from etcdtui.remote.ping import Ping
from tests.waiting import GIVE_UP


def test_echo_that_ends_once_is_started_again(tmp_path):
    once = ("sh", "-c", 'mkdir "$0" 2>/dev/null || exec "$@"', str(tmp_path / "ended"))
    echo = Ping(LocalRunner("m1"), once)
    assert echo.ping(GIVE_UP) > 0
    echo.close()


def test_echo_that_ends_twice_is_an_error():
    with pytest.raises(Unreachable):
        Ping(LocalRunner("m1"), ("true",)).ping(GIVE_UP)
