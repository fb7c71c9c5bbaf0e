"""A lab for each control plane topology that OpenShift has."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from tests.live.labs import Lab
from tests.support.labs.topologies import said
from tests.waiting import until

pytestmark = [pytest.mark.live, pytest.mark.long]


@pytest.mark.parametrize(
    ("topology", "voters", "word"),
    [
        ("SingleReplica", 1, "the only member"),
        ("DualReplica", 2, "pacemaker"),
        ("HighlyAvailableArbiter", 3, "2 of 3 members healthy"),
    ],
)
def test_what_is_said_of_a_control_plane(topology: str, voters: int, word: str, tmp_path: Path) -> None:
    with Lab(keys=100, topology=topology) as lab:
        config = ("--config", str(lab.config))
        told = until(
            lambda: (
                (one := json.loads(said(tmp_path, "status", "--json", *config).stdout))["exit_code"] == 0
                and one
            )
        )
        assert told["voters"] == voters
        answer = said(tmp_path, "maintenance", "masternode1", *config).stdout
        assert word in answer and "The API has no node" not in answer


def test_a_hosted_control_plane(tmp_path: Path) -> None:
    with Lab(keys=0, topology="External") as lab:
        told = said(tmp_path, "status", "--kubeconfig", str(lab.directory / "kubeconfig"))
        assert told.returncode == 3
        assert "etcd does not run in this cluster" in told.stdout
