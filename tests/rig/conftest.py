import os

import pytest

from tests.rig.driving import is_healthy, wait_until


@pytest.fixture
def rig(tmp_path, monkeypatch):
    """Healthy nodes, and a user who never ran the program."""
    if "ETCDTUI_RIG" not in os.environ:
        pytest.fail("These tests need the rig. Run: tests/rig/run", pytrace=False)
    for name in ("HOME", "XDG_CONFIG_HOME", "XDG_STATE_HOME", "XDG_DATA_HOME"):
        monkeypatch.setenv(name, str(tmp_path))
    wait_until(is_healthy)
