"""The etcd operator's quorum guard, secrets and rollouts."""

from typing import Any

import pytest

from etcdtui.openshift import operators, quorum_guard
from etcdtui.openshift.operator_activity import parse_voters
from etcdtui.openshift.operators import NodeRevision, parse_rollout
from etcdtui.openshift.quorum_guard import OVERRIDE_KEY


def make_etcd_resource(
    message: str, *nodes: tuple[str, int, int], latest: int = 7, done: bool = False, **more: Any
) -> dict[str, Any]:
    reason = "AllNodesAtLatestRevision" if done else ""
    condition = {
        "type": "NodeInstallerProgressing",
        "status": str(not done),
        "reason": reason,
        "message": message,
    }
    statuses = [{"nodeName": n, "currentRevision": c, "targetRevision": t, **more} for n, c, t in nodes]
    return {
        "status": {"conditions": [condition], "nodeStatuses": statuses, "latestAvailableRevision": latest},
        "spec": {},
    }


def test_quorum_guard_patches_set_and_clear_the_override():
    assert quorum_guard.build_disable_patch() == {
        "spec": {"unsupportedConfigOverrides": {OVERRIDE_KEY: True}}
    }
    assert quorum_guard.build_enable_patch(None) == {"spec": {"unsupportedConfigOverrides": None}}
    assert quorum_guard.build_enable_patch({OVERRIDE_KEY: True}) == {
        "spec": {"unsupportedConfigOverrides": None}
    }


def test_enabling_the_quorum_guard_keeps_unrelated_overrides():
    before = {"controllers": ["a"], OVERRIDE_KEY: True}
    assert quorum_guard.build_enable_patch(before) == {
        "spec": {"unsupportedConfigOverrides": {OVERRIDE_KEY: None}}
    }


@pytest.mark.parametrize(
    ("overrides", "is_disabled"),
    [
        (None, False),
        ({}, False),
        ({OVERRIDE_KEY: False}, False),
        ({OVERRIDE_KEY: True}, True),
        ({OVERRIDE_KEY: "true"}, True),
    ],
)
def test_quorum_guard_is_disabled_only_when_the_override_is_true(overrides, is_disabled):
    assert quorum_guard.is_disabled({"spec": {"unsupportedConfigOverrides": overrides}}) is is_disabled


def test_quorum_guard_is_enabled_for_a_resource_without_a_spec():
    assert not quorum_guard.is_disabled({})


def test_node_has_peer_serving_and_metrics_secrets():
    assert operators.list_node_secret_names("n1") == (
        "etcd-peer-n1",
        "etcd-serving-n1",
        "etcd-serving-metrics-n1",
    )
    assert operators.build_secret_path("x") == "/api/v1/namespaces/openshift-etcd/secrets/x"


def test_redeployment_reason_is_read_back_from_the_patch():
    assert operators.get_redeployment_reason(operators.build_redeployment_patch("recovery-1")) == "recovery-1"
    assert operators.get_redeployment_reason({"spec": None}) == ""


@pytest.mark.parametrize(
    ("message", "counts"),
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
def test_revision_counts_are_parsed_from_the_operator_message(message, counts):
    assert operators.parse_revision_counts(message) == counts


def test_rollout_is_complete_when_all_nodes_are_at_the_latest_revision():
    nodes = (("m1", 7, 0), ("m2", 7, 7), ("m3", 7, 0))
    rollout = parse_rollout(make_etcd_resource("3 nodes are at revision 7", *nodes, done=True))
    assert rollout.is_complete and rollout.latest == 7
    assert rollout.description == "All 3 nodes are at revision 7."


def test_rollout_in_progress_describes_each_outdated_node():
    message = "2 nodes are at revision 6; 1 nodes are at revision 7"
    rollout = parse_rollout(make_etcd_resource(message, ("m1", 7, 0), ("m2", 6, 7), ("m3", 6, 0)))
    assert not rollout.is_complete
    assert rollout.nodes[1] == NodeRevision("m2", 6, 7)
    assert rollout.description == "1 of 3 nodes at revision 7; m2 is updating from 6 to 7 and m3 is at 6."


@pytest.mark.parametrize(
    "resource",
    [
        make_etcd_resource("3 nodes are at revision 6", ("m1", 7, 0), done=True),  # the message lags
        make_etcd_resource("1 nodes are at revision 7", ("m1", 6, 0), done=True),  # the node status lags
        # The next rollout has started
        make_etcd_resource("1 nodes are at revision 7", ("m1", 7, 8), done=True),
        make_etcd_resource("1 nodes are at revision 7", ("m1", 7, 0), done=False),
        make_etcd_resource("", done=True),
        {"status": {"latestAvailableRevision": 7}},
        {},
    ],
)
def test_rollout_is_incomplete_unless_message_condition_and_nodes_all_agree(resource):
    assert not parse_rollout(resource).is_complete
    assert parse_rollout(resource).description


def test_failed_revision_is_described_without_escape_codes():
    failed = {"lastFailedRevision": 7, "lastFailedRevisionErrors": ["no\x1b[31m certificate"]}
    description = parse_rollout(
        make_etcd_resource("1 nodes are at revision 6", ("m1", 6, 7), **failed)
    ).description
    assert "On m1 it failed: no" in description and "\x1b" not in description


def test_failure_of_an_older_revision_is_ignored():
    failed = {"lastFailedRevision": 5, "lastFailedRevisionErrors": ["x"]}
    assert parse_rollout(make_etcd_resource("", ("m1", 6, 7), **failed)).nodes[0].error == ""


@pytest.mark.parametrize(
    ("data", "voters"),
    [
        ({"a1": "10.0.0.1"}, frozenset({0xA1})),
        ({"MTAuMC4wLjE": "10.0.0.1"}, None),
        ({"masternode1": "10.0.0.1"}, frozenset()),
    ],
    ids=["member IDs", "addresses before 4.8", "node names from 4.21"],
)
def test_revision_without_member_ids_has_no_voters_unless_the_release_is_old(data, voters):
    assert parse_voters({"data": data}) == voters
