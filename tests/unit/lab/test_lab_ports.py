"""Labs that start at the same moment never choose the same port."""

import sys

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.lab import paths


@pytest.mark.skipif(sys.platform != "linux", reason="port reservations are shared only on Linux")
def test_port_reserved_by_a_lab_is_not_chosen_again(monkeypatch):
    monkeypatch.setattr(paths, "PORT_RANGE", range(19_000, 19_040))
    first, second = paths.find_free_ports(5), paths.find_free_ports(5)
    assert len({*first, *second}) == 10
    with pytest.raises(NotAllowed, match="Cannot find 31 free ports"):
        paths.find_free_ports(31)
