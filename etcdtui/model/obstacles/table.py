"""The rules of each action, in the order in which their obstacles are reported.

What can wait is refused beside a member that is about to fail. What cures a fault asks the user to accept
that risk instead, so that two faults cannot keep each other from being cured.
"""

from collections.abc import Collection, Mapping
from functools import partial

from etcdtui.model.cluster.nodes import ClusterNode
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause, RepairKind
from etcdtui.model.obstacles.activity_rules import require_no_running_job, require_no_running_procedure
from etcdtui.model.obstacles.api_server_rules import require_other_api_server
from etcdtui.model.obstacles.backup_rules import require_recent_backup
from etcdtui.model.obstacles.consensus_rules import require_agreed_leader, require_invariants
from etcdtui.model.obstacles.manifest_rules import require_no_manifest_copy
from etcdtui.model.obstacles.member_rules import (
    accept_failing_peers,
    accept_failing_target,
    accept_unrestartable_peers,
    require_current_member_list,
    require_dependable_peers,
    require_dependable_target,
    require_follower_that_reaches_all,
    require_health_apart_from_nospace,
    require_healthy_peers,
    require_healthy_target,
    require_known_members,
    require_lasting_peers,
    require_no_attached_learner,
    require_no_defragmentation,
    require_no_learner,
    require_peers_caught_up,
    require_restartable_peers,
    require_running_target,
    require_spare_vote_beside_detached,
    require_target_caught_up,
    require_undoubted_target,
    require_voting_members,
    require_voting_peers,
    warn_of_slow_peers,
    warn_of_unhealthy_voters,
    warn_of_unrestartable_peers,
)
from etcdtui.model.obstacles.membership_rules import (
    require_earlier_marks_removed,
    require_fresh_quorum,
    require_learner_promoted_first,
    require_quorum_after_removal,
    require_settled_connections,
    require_surplus_removed_first,
    require_write_mode,
)
from etcdtui.model.obstacles.obstacle import Action, Obstacle, ObstacleKind, RemovalFacts
from etcdtui.model.obstacles.platform_rules import (
    require_api_read,
    require_no_cluster_update,
    require_no_external_manager,
    require_no_restore_pod,
    require_quorum_guard,
    require_ready_nodes_and_pods,
    warn_of_later_updates,
    warn_of_silent_operator,
)
from etcdtui.model.obstacles.postponement_rules import (
    postpone_defragmentation,
    postpone_renewal,
    require_no_missing_member,
)
from etcdtui.model.obstacles.quorum_rules import (
    require_dependable_quorum_without_target,
    require_no_other_restart,
    require_quorum,
    require_quorum_without_hung_target,
    require_spare_vote,
)
from etcdtui.model.obstacles.removal_rules import (
    require_diagnosis,
    require_failed_target,
    require_host_reachable_or_down,
    require_own_host_reachable_or_down,
    warn_of_needed_unstarted_member,
    warn_of_smaller_repair,
)
from etcdtui.model.obstacles.reservation_rules import require_no_other_reservation, require_no_reservation
from etcdtui.model.obstacles.restart_rules import (
    Restart,
    accept_restarts,
    accept_rollout_before_exchange,
    accept_rollout_beside_hung_target,
    is_other_node,
    is_target,
    is_voting_peer,
    is_voting_target,
    refuse_restarts,
    warn_of_restarts,
)
from etcdtui.model.obstacles.restore_rules import (
    accept_doubtful_start,
    accept_failing_join,
    require_controllable_pods,
    require_startable_etcd,
)
from etcdtui.model.obstacles.situation import Rule, Situation
from etcdtui.model.obstacles.space_rules import (
    require_room_for_copy,
    warn_of_alarms_for_operator,
    warn_of_nospace_for_debug_pods,
)
from etcdtui.model.obstacles.successor_rules import (
    refuse_without_operator,
    require_complete_control_plane,
    require_etcd_operator,
    require_minimum_without_target,
    require_no_other_exchange,
    require_ready_target,
)
from etcdtui.model.obstacles.update_race import accept_update_beside_rollout

WHOLE_CLUSTER = ClusterNode("")  # for an action on every member

# A cure asks only about these. A cordon may be due to the fault, and a rollout may wait for the cure.
_UPDATE_OR_DELETION = Restart.UPDATE | Restart.DELETION
_ANY_RESTART = _UPDATE_OR_DELETION | Restart.CORDON | Restart.POOL_UPDATE | Restart.ETCD_ROLLOUT

_TAKE_DOWN = (
    require_no_external_manager,
    require_current_member_list,
    require_dependable_quorum_without_target,
    require_healthy_peers,
    require_dependable_peers,
    require_peers_caught_up,
    require_no_learner,
    require_running_target,
    require_no_missing_member,
    require_other_api_server,
    require_lasting_peers,
    warn_of_slow_peers,
    require_agreed_leader,
    require_invariants,
    require_no_restore_pod,
    require_api_read,
    refuse_restarts(_ANY_RESTART | Restart.OTHER_ROLLOUT, is_other_node),
    warn_of_restarts(_UPDATE_OR_DELETION, is_target),
    require_no_cluster_update,
    warn_of_later_updates,
    require_quorum_guard,
    warn_of_silent_operator,
    require_ready_nodes_and_pods,
    require_no_other_reservation,
    require_no_running_procedure,
    require_recent_backup,
    require_no_running_job,
)
_REMOVAL_FROM_LIST = (
    require_write_mode,
    require_earlier_marks_removed,
    require_fresh_quorum,
    require_surplus_removed_first,
    require_quorum_after_removal,
    require_learner_promoted_first,
    require_settled_connections,
)
_REMOVAL = (
    *_REMOVAL_FROM_LIST,
    require_failed_target,
    require_own_host_reachable_or_down,
    require_no_manifest_copy,
    require_diagnosis,
    warn_of_needed_unstarted_member,
    warn_of_smaller_repair,
)
_ROLLOUT_RISKS = (accept_failing_peers, accept_restarts(_UPDATE_OR_DELETION, is_voting_peer))
# The operator adds no member while another is unhealthy.
_ADDITION_BY_OPERATOR = (
    require_no_external_manager,
    require_write_mode,
    require_known_members,
    require_quorum,
    require_voting_members,
    require_no_learner,
    require_etcd_operator,
    warn_of_alarms_for_operator,
    warn_of_unhealthy_voters,
    *_ROLLOUT_RISKS,
)
# Quorum needs the old member whenever a rollout restarts another. Its cordon and deletion are how it leaves.
_EXCHANGE = (
    *_ADDITION_BY_OPERATOR,
    accept_failing_target,
    accept_restarts(Restart.UPDATE, is_voting_target),
    accept_restarts(Restart.CORDON | Restart.POOL_UPDATE, is_voting_peer),
)
# A renewal restarts every member.
_RENEWAL = (
    require_known_members,
    require_healthy_peers,
    require_restartable_peers,
    require_no_learner,
    accept_restarts(_UPDATE_OR_DELETION),
    partial(accept_update_beside_rollout, opens_rollout=True),
)
# The operators go on with whatever the node's fault has held back.
_REPAIR = (warn_of_nospace_for_debug_pods, accept_update_beside_rollout)

RULES_BY_ACTION: Mapping[Action, tuple[Rule, ...]] = {
    Action.TAKE_DOWN: _TAKE_DOWN,
    Action.PATCH: (*_TAKE_DOWN, require_undoubted_target),
    # If it cannot wait, or the cluster is meant to be small, the plan announces the outage of each pause.
    Action.DEFRAGMENT: (
        require_current_member_list,
        require_healthy_peers,
        require_healthy_target,
        require_no_learner,
        require_peers_caught_up,
        require_target_caught_up,
        require_room_for_copy,
        require_dependable_peers,
        require_no_reservation,
        accept_restarts(_ANY_RESTART),
    ),
    # Only at the start, because the first member's turn may end the urgency.
    Action.START_DEFRAGMENTATION: (postpone_defragmentation,),
    Action.LEAD: (
        require_healthy_target,
        require_follower_that_reaches_all,
        require_target_caught_up,
        require_dependable_target,
    ),
    Action.CLEAR_NOSPACE: (
        require_current_member_list,
        require_health_apart_from_nospace,
        require_quorum,
        require_no_defragmentation,
        require_spare_vote_beside_detached,
        require_no_attached_learner,
        require_peers_caught_up,
        require_target_caught_up,
        require_room_for_copy,
        accept_failing_peers,
        warn_of_restarts(_ANY_RESTART),  # they cannot store their progress until the alarm is cleared
    ),
    Action.REPAIR: (*_REPAIR, accept_restarts(_UPDATE_OR_DELETION, is_target)),
    Action.FREE_DISK: _REPAIR,
    Action.APPROVE_REQUESTS: (accept_update_beside_rollout,),
    Action.RESTART_HUNG: (
        require_quorum_without_hung_target,
        accept_rollout_beside_hung_target,
        *_REPAIR,
        accept_restarts(_UPDATE_OR_DELETION, is_target),
    ),
    Action.RENEW_INVALID_CERTIFICATE: (*_RENEWAL, accept_failing_peers),
    Action.RENEW_EXPIRING_CERTIFICATE: (
        *_RENEWAL,
        require_dependable_peers,
        require_no_reservation,
        postpone_renewal,
    ),
    Action.STOP_MEMBER: (require_spare_vote,),
    Action.RESTART_RESTORED: (require_no_other_restart,),
    Action.REMOVE_FROM_LIST: _REMOVAL_FROM_LIST,
    Action.CLEAN_UP_HOST: (require_host_reachable_or_down,),
    Action.RETIRE: (require_minimum_without_target,),
    # Removing a member that has failed costs no vote, and can only lower the number that is needed.
    Action.REMOVE: (require_no_external_manager, *_REMOVAL, warn_of_nospace_for_debug_pods),
    Action.REPLACE: (
        require_no_external_manager,
        refuse_without_operator,
        *_REMOVAL,
        warn_of_alarms_for_operator,
        warn_of_unrestartable_peers,
        accept_unrestartable_peers,
        *_ROLLOUT_RISKS,
    ),
    Action.ADD_NODE: (*_ADDITION_BY_OPERATOR, require_no_manifest_copy),
    Action.EXCHANGE: (
        *_EXCHANGE,
        require_no_other_exchange,
        require_no_reservation,
        require_complete_control_plane,
        require_ready_target,
        accept_rollout_before_exchange,
    ),
    Action.CONTINUE_EXCHANGE: _EXCHANGE,
    Action.COMMIT_TO_EXCHANGE: (accept_rollout_before_exchange,),
    Action.ROLL_OUT: (require_known_members, require_voting_peers, *_ROLLOUT_RISKS),
    Action.AWAIT_OPERATOR: (require_healthy_peers,),
    Action.RESTORE: (
        require_no_manifest_copy,
        require_controllable_pods,
        require_startable_etcd,
        accept_doubtful_start,
    ),
    Action.REJOIN: (require_no_manifest_copy, require_controllable_pods, accept_failing_join),
}

_PROBED_RULES_BY_KIND: Mapping[ObstacleKind, Collection[Rule]] = {
    ObstacleKind.FAULT: (require_dependable_peers, require_dependable_target, require_no_defragmentation),
    ObstacleKind.RISK: (accept_failing_peers, accept_failing_target, require_quorum_without_hung_target),
}
_ACTION_BY_REPAIR = {
    RepairKind.RENEW_INVALID_CERTIFICATE: Action.RENEW_INVALID_CERTIFICATE,
    RepairKind.RENEW_EXPIRING_CERTIFICATE: Action.RENEW_EXPIRING_CERTIFICATE,
    RepairKind.CLEAR_NOSPACE: Action.CLEAR_NOSPACE,
    RepairKind.RESTART_HUNG: Action.RESTART_HUNG,
    RepairKind.FREE_DISK: Action.FREE_DISK,
}


def list_obstacles(
    view: ClusterView,
    action: Action,
    node: ClusterNode,
    *,
    excused: Collection[int] = (),
    now: float | None = None,
    removal: RemovalFacts | None = None,
) -> list[Obstacle]:
    """Return what stands in the way of the action on this node.

    The ``excused`` members are not expected to be healthy, but still count toward quorum. Pass ``now`` in
    epoch seconds if the view may be outdated.
    """
    now = view.now if now is None else max(now, view.now)
    situation = Situation(view, node, excused, now, removal or RemovalFacts())
    return [obstacle for rule in RULES_BY_ACTION[action] for obstacle in rule(situation)]


def needs_probes(action: Action, kind: ObstacleKind) -> bool:
    """Return whether some of the action's obstacles of this kind show only in probes of the voters."""
    return any(rule in _PROBED_RULES_BY_KIND.get(kind, ()) for rule in RULES_BY_ACTION[action])


def get_repair_action(cause: Cause) -> Action:
    repair = cause.info.repair
    return _ACTION_BY_REPAIR.get(repair.kind, Action.REPAIR) if repair else Action.REPAIR
