"""A lab for each control plane topology that OpenShift has."""

import json
from pathlib import Path

import pytest

from tests.live.labs import Lab
from tests.support.labs.command_line import run_etcdtui
from tests.support.waiting import poll_until

pytestmark = pytest.mark.live


@pytest.mark.parametrize(
    ("topology", "voters", "message"),
    [
        ("SingleReplica", 1, "the only member"),
        ("DualReplica", 2, "pacemaker"),
        ("HighlyAvailableArbiter", 3, "Quorum holds without it (2 of 3)"),
    ],
)
def test_status_and_maintenance_advice_fit_the_topology(
    topology: str, voters: int, message: str, tmp_path: Path
) -> None:
    with Lab(keys=100, topology=topology) as lab:
        config = ("--config", str(lab.config))
        status = poll_until(
            lambda: (
                (output := json.loads(run_etcdtui(tmp_path, "status", "--json", *config).stdout))["exit_code"]
                == 0
                and output
            )
        )
        assert status["voters"] == voters
        answer = run_etcdtui(tmp_path, "maintenance", "masternode1", "--json", *config).stdout
        assert message in answer and "The API has no node" not in answer


def test_status_of_a_hosted_control_plane_reports_that_etcd_is_elsewhere(tmp_path: Path) -> None:
    with Lab(keys=0, topology="External") as lab:
        result = run_etcdtui(tmp_path, "status", "--kubeconfig", str(lab.directory / "kubeconfig"))
        assert result.returncode == 3
        assert "etcd is not in this cluster" in result.stdout
