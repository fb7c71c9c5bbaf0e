"""The simulated operators follow the same rules as the real ones."""

from typing import Any

import pytest

from etcdtui.lab.members import LabMember
from etcdtui.lab.operators import quorum_guard
from etcdtui.lab.operators.rollout import RolloutStatus
from etcdtui.lab.releases import LAB_RELEASES

MEMBERS = [LabMember(id, f"masternode{id}", f"https://127.0.0.1:{id}", False) for id in "12345"]


@pytest.mark.parametrize(
    ("current", "latest", "message"),
    [
        ({"a": 7, "b": 7}, 7, "2 nodes are at revision 7"),
        ({"a": 7, "b": 7}, 8, "2 nodes are at revision 7; 0 nodes have achieved new revision 8"),
        ({"a": 7, "b": 8, "c": 7}, 8, "2 nodes are at revision 7; 1 node is at revision 8"),
        ({"a": 0, "b": 8}, 8, "1 node is at revision 0; 1 node is at revision 8"),
    ],
)
def test_rollout_message_counts_nodes_by_revision(current, latest, message):
    assert RolloutStatus(latest, current, None, {}).message == message


@pytest.mark.parametrize(
    ("release", "members", "healthy", "message"),
    [
        ("4.16", MEMBERS[:3], "123", ""),
        ("4.16", MEMBERS[:3], "12", "quorum of 2 and 2 healthy members which is not fault tolerant"),
        ("4.16", MEMBERS[:2], "12", "quorum of 2 which is not fault tolerant"),
        ("4.16", MEMBERS[:1], "1", "quorum of 1 which is not fault tolerant"),
        (
            "4.19",
            MEMBERS[:1],
            "1",
            "found 1 healthy member(s) out of the 3 required by the HAScalingStrategy",
        ),
        ("4.19", MEMBERS, "123", "quorum of 3 and 3 healthy members which is not fault tolerant"),
        ("4.19", MEMBERS, "1234", ""),
        ("4.5", MEMBERS[:1], "1", ""),
    ],
)
def test_quorum_guard_refuses_when_the_cluster_tolerates_no_failure(release, members, healthy, message):
    spec = {"observedConfig": {"controlPlane": {"replicas": 3}}}
    refusal = quorum_guard.explain_refusal(
        LAB_RELEASES[release], spec, members, lambda member: member.id in healthy, 3
    )
    assert message in refusal if message else not refusal


@pytest.mark.parametrize(
    ("spec", "off"),
    [
        ({}, False),
        ({"unsupportedConfigOverrides": None}, False),
        ({"unsupportedConfigOverrides": {quorum_guard.OVERRIDE_KEY: False}}, False),
        ({"unsupportedConfigOverrides": {quorum_guard.OVERRIDE_KEY: True}}, True),
        ({"unsupportedConfigOverrides": {quorum_guard.OVERRIDE_KEY: "true"}}, True),
        ({"unsupportedConfigOverrides": {"another": True}}, False),
    ],
)
def test_quorum_guard_is_off_only_when_its_override_key_is_true(spec: dict[str, Any], off: bool) -> None:
    assert quorum_guard.is_overridden(spec) is off
