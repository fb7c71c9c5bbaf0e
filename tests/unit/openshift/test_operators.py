"""The etcd operator's quorum guard, secrets and rollouts."""

from __future__ import annotations

from typing import Any

import pytest

from etcdtui.openshift import operators, quorum_guard
from etcdtui.openshift.operators import NodeRevision, parse_rollout
from etcdtui.openshift.quorum_guard import OVERRIDE_KEY


def etcd(
    message: str, *nodes: tuple[str, int, int], latest: int = 7, done: bool = False, **more: Any
) -> dict[str, Any]:
    reason = "AllNodesAtLatestRevision" if done else ""
    told = {"type": "NodeInstallerProgressing", "status": str(not done), "reason": reason, "message": message}
    statuses = [{"nodeName": n, "currentRevision": c, "targetRevision": t, **more} for n, c, t in nodes]
    return {
        "status": {"conditions": [told], "nodeStatuses": statuses, "latestAvailableRevision": latest},
        "spec": {},
    }


def test_the_guard_off_and_on_again() -> None:
    assert quorum_guard.build_disable_patch() == {
        "spec": {"unsupportedConfigOverrides": {OVERRIDE_KEY: True}}
    }
    assert quorum_guard.build_enable_patch(None) == {"spec": {"unsupportedConfigOverrides": None}}
    assert quorum_guard.build_enable_patch({OVERRIDE_KEY: True}) == {
        "spec": {"unsupportedConfigOverrides": None}
    }


def test_overrides_of_others_stay() -> None:
    before = {"controllers": ["a"], OVERRIDE_KEY: True}
    assert quorum_guard.build_enable_patch(before) == {
        "spec": {"unsupportedConfigOverrides": {OVERRIDE_KEY: None}}
    }


@pytest.mark.parametrize(
    ("overrides", "off"),
    [
        (None, False),
        ({}, False),
        ({OVERRIDE_KEY: False}, False),
        ({OVERRIDE_KEY: True}, True),
        ({OVERRIDE_KEY: "true"}, True),
    ],
)
def test_whether_the_guard_is_off(overrides: Any, off: bool) -> None:
    assert quorum_guard.is_disabled({"spec": {"unsupportedConfigOverrides": overrides}}) is off


def test_a_resource_without_a_spec_has_its_guard_on() -> None:
    assert not quorum_guard.is_disabled({})


def test_the_secrets_of_a_node() -> None:
    assert operators.list_node_secret_names("n1") == (
        "etcd-peer-n1",
        "etcd-serving-n1",
        "etcd-serving-metrics-n1",
    )
    assert operators.build_secret_path("x") == "/api/v1/namespaces/openshift-etcd/secrets/x"


def test_reason_of_a_redeployment_is_read_back() -> None:
    assert operators.get_redeployment_reason(operators.build_redeployment_patch("recovery-1")) == "recovery-1"
    assert operators.get_redeployment_reason({"spec": None}) == ""


@pytest.mark.parametrize(
    ("message", "counted"),
    [
        ("3 nodes are at revision 7", {7: 3}),
        ("2 nodes are at revision 6; 1 nodes are at revision 7", {6: 2, 7: 1}),
        (
            "1 nodes are at revision 0; 2 nodes are at revision 6; 0 nodes have achieved new revision 7",
            {0: 1, 6: 2, 7: 0},
        ),
        ("", {}),
        ("something new", {}),
    ],
)
def test_the_operators_words_in_numbers(message: str, counted: dict[int, int]) -> None:
    assert operators.parse_revision_counts(message) == counted


def test_a_finished_rollout() -> None:
    nodes = (("m1", 7, 0), ("m2", 7, 7), ("m3", 7, 0))
    rollout = parse_rollout(etcd("3 nodes are at revision 7", *nodes, done=True))
    assert rollout.is_complete and rollout.latest == 7
    assert rollout.description == "All 3 nodes are at revision 7."


def test_a_rollout_on_its_way() -> None:
    words = "2 nodes are at revision 6; 1 nodes are at revision 7"
    rollout = parse_rollout(etcd(words, ("m1", 7, 0), ("m2", 6, 7), ("m3", 6, 0)))
    assert not rollout.is_complete
    assert rollout.nodes[1] == NodeRevision("m2", 6, 7)
    assert rollout.description == "1 of 3 nodes at revision 7; m2 is updating from 6 to 7 and m3 is at 6."


@pytest.mark.parametrize(
    "resource",
    [
        etcd("3 nodes are at revision 6", ("m1", 7, 0), done=True),  # the message lags
        etcd("1 nodes are at revision 7", ("m1", 6, 0), done=True),  # the node status lags
        # The next rollout has started
        etcd("1 nodes are at revision 7", ("m1", 7, 8), done=True),
        etcd("1 nodes are at revision 7", ("m1", 7, 0), done=False),
        etcd("", done=True),
        {"status": {"latestAvailableRevision": 7}},
        {},
    ],
)
def test_a_rollout_is_done_only_when_every_source_says_so(resource: dict[str, Any]) -> None:
    assert not parse_rollout(resource).is_complete
    assert parse_rollout(resource).description


def test_a_revision_that_failed_is_told() -> None:
    failed = {"lastFailedRevision": 7, "lastFailedRevisionErrors": ["no\x1b[31m certificate"]}
    sentence = parse_rollout(etcd("1 nodes are at revision 6", ("m1", 6, 7), **failed)).description
    assert "On m1 it failed: no" in sentence and "\x1b" not in sentence


def test_an_old_failure_is_history() -> None:
    failed = {"lastFailedRevision": 5, "lastFailedRevisionErrors": ["x"]}
    assert parse_rollout(etcd("", ("m1", 6, 7), **failed)).nodes[0].error == ""
