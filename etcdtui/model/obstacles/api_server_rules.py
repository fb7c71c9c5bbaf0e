"""The rule that the Kubernetes API survives the reboot of a node."""

from collections.abc import Iterator

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.member_state import MemberHealth
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.obstacles.obstacle import Obstacle, ObstacleKind
from etcdtui.model.obstacles.situation import Situation, join_labels
from etcdtui.model.sources.unknown import get_seen

_LIST_PODS = ShellCommand("oc get pods -n openshift-kube-apiserver -o wide")


def is_api_server_ready(view: ClusterView, row: MemberHealth) -> bool | None:
    """Return whether the API server on the member's host is ready, or None if it was not inspected."""
    probe = view.probes.get(row.member.id)
    readiness = probe.api_server.local_readiness if probe and probe.api_server else None
    return readiness.is_ready if readiness else None


def require_other_api_server(situation: Situation) -> Iterator[Obstacle]:
    """Where no host can be asked, only the operator's report is known, and it names no server."""
    view, name = situation.view, situation.label
    peers = [row for row in situation.peers if row.is_voting and not _lacks_api_server(row)]
    ready = [row for row in peers if is_api_server_ready(view, row)]
    failed = [row for row in peers if is_api_server_ready(view, row) is False]
    operator = get_seen(view.platform.find_operator("kube-apiserver"), None)
    hint = Advice("To see why, run:", _LIST_PODS)
    has_own_failed = situation.target is not None and is_api_server_ready(view, situation.target) is False
    was_probed = any(row.member.id in view.probes for row in situation.voters)
    if failed and not ready and not has_own_failed:
        reason = f"{name} has the last working API server: none is ready on {join_labels(failed)}"
        if unchecked := [row for row in peers if row not in failed]:
            reason = (
                f"{name} may have the last working API server: none is ready on {join_labels(failed)}, "
                f"and {join_labels(unchecked)} could not be checked"
            )
        yield Obstacle(Refusal.LAST_API_SERVER, reason, Advice("Bring another one back first.", hint))
    elif failed:
        reason = f"the API server is not ready on {join_labels(failed)}"
        yield Obstacle.from_warning(Refusal.LAST_API_SERVER, reason, hint)
    elif not ready and operator is not None and operator.is_failing:
        reason = "the kube-apiserver operator reports a fault, so other API servers may be down"
        hint = Advice("Make the hosts reachable by SSH, so that theirs can be checked.", hint)
        kind = ObstacleKind.FAULT if was_probed else ObstacleKind.WARNING  # a probe may find one that works
        yield Obstacle(Refusal.LAST_API_SERVER, reason, hint, kind=kind)
    elif not ready and peers and was_probed:
        reason = f"the API server was not checked on {join_labels(peers)}"
        hint = Advice("To check it, run:", _LIST_PODS)
        yield Obstacle(Refusal.LAST_API_SERVER, reason, hint, kind=ObstacleKind.UNCHECKED)


def _lacks_api_server(row: MemberHealth) -> bool:
    facts = row.host.facts.value if row.host else None
    return facts is not None and facts.is_arbiter
