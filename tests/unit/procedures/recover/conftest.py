import pytest

from etcdtui.procedures.recover import final_steps
from tests.support.recovery_cluster import FakeRecoveryCluster


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    monkeypatch.setattr(final_steps, "CONTROLLER_IDLE_TIMEOUT", 0)  # fake controllers act at once or never
    return FakeRecoveryCluster(tmp_path)
