"""The simulated member management of the etcd operator.

It adds waiting members as learners and promotes them when they have caught up. It never removes a member.
"""

from __future__ import annotations

from collections.abc import Sequence

from etcdtui.lab.members import LabMember
from etcdtui.lab.operators.environment import Clock, EtcdClient, NodeState

RETRY_SECONDS = 1.0


class MemberScaler:
    """Adds and promotes members whenever its owner calls ``step``.

    ``error`` holds the operator's message while scaling is blocked, and is empty otherwise.
    """

    def __init__(self, etcd: EtcdClient, clock: Clock) -> None:
        self._etcd, self._clock = etcd, clock
        self._next_attempt = 0.0
        self.error = ""

    def step(self, members: Sequence[LabMember], nodes: Sequence[NodeState]) -> None:
        """Add or promote at most one member. None is added before the installer has started its pod."""
        if self._clock() < self._next_attempt:
            return
        learner = next((member for member in members if member.learner), None)
        known_urls = {member.peer_url for member in members}
        waiting = [state for state in nodes if state.awaits_member and state.node.peer_url not in known_urls]
        if learner is not None:
            # A member that has not started has no name and is not promoted.
            self.error = self._promote(members, learner) if learner.name else ""
        elif not waiting:
            self.error = ""
        elif not all(map(self._etcd.is_member_healthy, members)):
            self.error = "unhealthy members found during reconcile"
        else:
            self.error = self._send_member_request(
                members, "add", {"peerURLs": [waiting[0].node.peer_url], "isLearner": True}
            )

    def _promote(self, members: Sequence[LabMember], learner: LabMember) -> str:
        """Try to promote a learner. Return an error message, or an empty string."""
        error = self._send_member_request(members, "promote", {"ID": str(int(learner.id, 16))})
        # A learner that is still catching up is not an error.
        return "" if "in sync with leader" in error else error

    def _send_member_request(self, members: Sequence[LabMember], verb: str, body: dict[str, object]) -> str:
        """Send a membership request through a healthy member. Return an error message, or an empty string."""
        healthy_member = next(filter(self._etcd.is_member_healthy, members), None)
        try:
            if healthy_member is None:
                raise OSError("no member is healthy")
            self._etcd.post(healthy_member.name, f"/v3/cluster/member/{verb}", body)
        except OSError as error:
            return f"could not {verb} member: {error}"
        finally:
            self._next_attempt = self._clock() + RETRY_SECONDS
        return ""
