"""The table of obstacles is complete, and no planner judges the other members beside it."""

import ast
from dataclasses import replace

import pytest

from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.nodes import find_member_node
from etcdtui.model.cluster.operators.open_items import is_rollout_due
from etcdtui.model.cluster.platform import PoolFacts
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.obstacles.obstacle import Action, ObstacleKind, find_blocker
from etcdtui.model.obstacles.table import RULES_BY_ACTION, list_obstacles
from etcdtui.model.planning.node_maintenance import check_take_down
from etcdtui.model.planning.risks import list_risks
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.model.sources.unknown import UnknownReason
from tests.support.clusters.api_facts import with_facts, without_parts
from tests.support.clusters.maintenance_views import list_messages, make_maintenance_ready_view
from tests.support.clusters.views import make_down_endpoint
from tests.support.source_calls import PACKAGE

PLANNERS = (
    "procedures/member/**/*.py",
    "procedures/maintenance/one_node.py",
    "procedures/repair/**/*.py",
    "procedures/replace/**/*.py",
    "procedures/*_checks.py",
    "model/planning/*.py",
    "model/problems/hung_voter.py",
    "model/problems/ordering.py",
)
STATE_PROPERTIES = ("is_healthy", "is_voting", "is_current", "is_running", "has_only_nospace_alarm", "lag")
LOOPS = (ast.For, ast.ListComp, ast.SetComp, ast.DictComp, ast.GeneratorExp)
# These go through the members' states without deciding whether the others are well enough for an action.
OTHER_PURPOSES = {
    "find what there is to do": {"plan_defragmentation", "plan_nospace_repair", "_assess_need"},
    "choose whom to ask": {
        "probe_voters",
        "is_member_listed",
        "_read_alarms_by_member",
        "build_decision",
    },
    "find the leader": {"choose_hung_voter_step"},
    "describe": {
        "_list_members_and_votes",
        "describe_quorum_after_removal",
        "describe_other_unhealthy_members",
        "_describe_members",
        "format_reboot_answer",
    },
    "check a result": {
        "_check_cluster_healthy",
        "list_silent_sources",
        "list_expected_members",
        "_find_ready_learner",
    },
}
NEEDING_PEERS = (
    Action.TAKE_DOWN,
    Action.DEFRAGMENT,
    Action.CLEAR_NOSPACE,
    Action.RESTART_HUNG,
    Action.RENEW_INVALID_CERTIFICATE,
    Action.RENEW_EXPIRING_CERTIFICATE,
    Action.REMOVE_FROM_LIST,
    Action.REMOVE,
    Action.REPLACE,
    Action.EXCHANGE,
    Action.ROLL_OUT,
)


def find_loops_over_states(path):
    """Yield the names of the functions that read a member's state in a loop."""
    for block in path.read_text("utf-8").split("\n\n\n"):
        if not any(f".{name}" in block for name in STATE_PROPERTIES):
            continue  # parsing only the others takes a fraction of the time
        for function in (node for node in ast.walk(ast.parse(block)) if isinstance(node, ast.FunctionDef)):
            nodes = (
                node for loop in ast.walk(function) if isinstance(loop, LOOPS) for node in ast.walk(loop)
            )
            if any(isinstance(node, ast.Attribute) and node.attr in STATE_PROPERTIES for node in nodes):
                yield function.name


def test_no_planner_judges_the_other_members_itself():
    """Add a rule to ``model/obstacles`` instead."""
    paths = [path for pattern in PLANNERS for path in PACKAGE.glob(pattern)]
    found = {name for path in paths for name in find_loops_over_states(path)}
    assert found == set().union(*OTHER_PURPOSES.values())


def test_every_action_has_a_row():
    assert set(RULES_BY_ACTION) == set(Action)


def ask(view, action):
    return list_obstacles(view, action, find_member_node(view, 0xA2))


def test_healthy_cluster_with_all_sources_has_obstacles_only_to_losing_a_member():
    view = make_maintenance_ready_view()
    assert {action: obstacles[0].code for action in Action if (obstacles := ask(view, action))} == {
        Action.REMOVE: "nothing-to-do",
        Action.REPLACE: "nothing-to-do",
        Action.RETIRE: "quorum-at-risk",
    }


@pytest.mark.parametrize(
    "action", [Action.REMOVE_FROM_LIST, Action.REMOVE, Action.REPLACE, Action.ADD_NODE, Action.EXCHANGE]
)
def test_change_of_members_is_refused_in_read_only_mode(action):
    view = replace(make_maintenance_ready_view(), read_only=True)
    assert find_blocker(ask(view, action)).code == "read-only"


@pytest.mark.parametrize("action", NEEDING_PEERS)
def test_peer_that_was_not_queried_is_told_from_one_that_has_failed(action, monkeypatch):
    view = make_maintenance_ready_view()
    monkeypatch.setattr(ClusterHealth, "has_space_again", False)  # or else the NOSPACE repair pauses nobody
    for fault, kind in ((Fault.REFUSED, ObstacleKind.FAULT), (Fault.NOT_QUERIED, ObstacleKind.UNKNOWN)):
        endpoints = (*view.endpoints[:2], make_down_endpoint(3, fault, "no answer"))
        blocker = find_blocker(ask(replace(view, endpoints=endpoints), action))
        assert (blocker.kind, blocker.member_ids) == (kind, (0xA3,))


@pytest.mark.parametrize("reason", [UnknownReason.PENDING, UnknownReason.FAILED, UnknownReason.FORBIDDEN])
def test_maintenance_waits_for_a_late_part_of_the_api_and_names_one_that_cannot_be_read(reason):
    required = (ApiPart.NODES, ApiPart.PODS, ApiPart.OPERATORS)
    optional = (
        ApiPart.ETCD_OPERATOR,
        ApiPart.TOPOLOGY,
        ApiPart.MACHINES,
        ApiPart.POOLS,
        ApiPart.REVISION_VOTERS,
    )
    ready = make_maintenance_ready_view()
    assert not list_messages(check_take_down(ready, 0xA2).warnings)
    for part in (*required, *optional):
        verdict = check_take_down(without_parts(ready, part, reason=reason), 0xA2)
        if part in required or reason is UnknownReason.PENDING:
            assert verdict.is_unknown and part.subject in verdict.message
        else:
            assert verdict.allowed and list_messages(verdict.warnings), part


def test_maintenance_waits_for_the_lock_of_a_late_host_and_names_one_that_has_failed():
    view = make_maintenance_ready_view()

    def check_with(facts):
        return check_take_down(
            replace(view, hosts=(*view.hosts[:2], replace(view.hosts[2], facts=facts))), 0xA2
        )

    assert check_with(Reading()).is_unknown
    verdict = check_with(Reading(problem=SourceFailure(Fault.SILENT, "It does not respond.")))
    assert verdict.allowed and "masternode3" in verdict.message and "locks" in verdict.message


def test_pending_revision_refuses_maintenance_even_if_the_operator_is_unread():
    view = with_facts(make_maintenance_ready_view(), revision_voters=frozenset({0xA1}))
    view = without_parts(view, ApiPart.ETCD_OPERATOR, reason=UnknownReason.FORBIDDEN)
    assert find_blocker(ask(view, Action.TAKE_DOWN)).code == "rollout-running"


@pytest.mark.parametrize("updated", [3, 4])
def test_updating_pool_that_counts_a_deleted_node_refuses_maintenance(updated):
    view = with_facts(make_maintenance_ready_view(), pools=(PoolFacts("master", 4, updated, updating=True),))
    assert find_blocker(ask(view, Action.TAKE_DOWN)).code == "update-running"


def test_due_rollout_is_unknown_once_the_member_list_is_outdated():
    view = make_maintenance_ready_view()
    view = with_facts(view, revision_voters=frozenset(member.id for member in view.member_list.members))
    assert is_rollout_due(view) is False
    outdated = replace(view, members=replace(view.members, read_at=view.now - 600))
    assert is_rollout_due(outdated).subject == "the member list"


def test_restart_of_a_hung_voter_names_a_rollout_that_is_due_or_unread():
    view = make_maintenance_ready_view()
    assert ask(view, Action.RESTART_HUNG) == []
    (due,) = ask(with_facts(view, revision_voters=frozenset({0xA1})), Action.RESTART_HUNG)
    assert (due.code, due.kind) == ("outage", ObstacleKind.RISK)
    unread = without_parts(view, ApiPart.ETCD_OPERATOR, reason=UnknownReason.FAILED)
    assert (ObstacleKind.UNCHECKED, ApiPart.ETCD_OPERATOR.subject) in [
        (obstacle.kind, obstacle.source.subject) for obstacle in ask(unread, Action.RESTART_HUNG)
    ]


def test_two_reasons_for_an_outage_are_one_risk():
    pool = PoolFacts("master", 3, 1, updating=True)
    view = with_facts(make_maintenance_ready_view(), nodes_behind=("masternode1",), pools=(pool,))
    (risk,) = list_risks(ask(view, Action.RESTART_HUNG))
    assert "before this one is back" in risk.sentence and "update of the nodes" in risk.sentence
