import os
from contextlib import ExitStack

import pytest

from tests.live.labs import MAX_CONCURRENT_LABS, acquire_lab_slot
from tests.rig.driving import is_healthy, wait_until


@pytest.fixture
def rig(tmp_path, monkeypatch):
    """Healthy nodes, and a user who never ran the program."""
    if "ETCDTUI_RIG" not in os.environ:
        pytest.fail("These tests need the rig. Run: tests/rig/run", pytrace=False)
    for name in ("HOME", "XDG_CONFIG_HOME", "XDG_STATE_HOME", "XDG_DATA_HOME"):
        monkeypatch.setenv(name, str(tmp_path))
    wait_until(is_healthy)


@pytest.fixture(autouse=True)
def keep_labs_from_slowness_test(request):
    """The rig has one of the labs' slots. A test about slowness waits for the others."""
    with ExitStack() as slots:
        if request.node.get_closest_marker("slowness"):
            for _ in range(MAX_CONCURRENT_LABS - 1):
                slots.enter_context(acquire_lab_slot(skips_queue=True))  # its own is idle meanwhile
        yield
