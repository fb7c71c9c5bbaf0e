"""The simulated member management of the etcd operator.

It adds waiting members as learners, promotes them when they have caught up, and removes those whose Machine
is deleted.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence

from etcdtui.lab.members import LabMember
from etcdtui.lab.operators.environment import Clock, EtcdClient
from etcdtui.lab.operators.member_machines import MemberMachines

RETRY_SECONDS = 1.0
_BOOTSTRAP_MEMBER = "etcd-bootstrap"  # which belongs to the installation


class MemberScaler:
    """Changes the member list, one member at a time.

    ``error`` holds the operator's message while scaling is blocked, and is empty otherwise.
    """

    def __init__(self, etcd: EtcdClient, clock: Clock) -> None:
        self._etcd, self._clock = etcd, clock
        self._next_attempt = 0.0
        self.error = ""

    def scale_up(self, members: Sequence[LabMember], machines: MemberMachines) -> None:
        """Add or promote at most one member. None is added before the installer has started its pod."""
        if self._clock() < self._next_attempt:
            return
        learner = next((member for member in members if member.learner), None)
        known_urls = {member.peer_url for member in members}
        waiting_urls = [state.node.peer_url for state in machines.nodes if state.awaits_member]
        # The real operator only logs that a node has no Machine.
        waiting = [url for url in waiting_urls if url not in known_urls and machines.can_join(url)]
        if learner is not None:
            # A member that has not started has no name and is not promoted.
            can_promote = learner.name and machines.can_join(learner.peer_url)
            self.error = self._promote(members, learner) if can_promote else ""
        elif not waiting:
            self.error = ""
        elif not all(map(self._etcd.is_member_healthy, members)):
            self.error = "unhealthy members found during reconcile"
        else:
            self.error = self._send_member_request(
                members, "add", {"peerURLs": [waiting[0]], "isLearner": True}
            )

    def scale_down(
        self,
        members: Sequence[LabMember],
        machines: MemberMachines,
        replicas: int,
        endpoint_ids: Collection[str],
    ) -> None:
        """Remove at most one member. ``endpoint_ids`` are the voters in the ConfigMap etcd-endpoints."""
        if self._clock() < self._next_attempt:
            return
        candidates = [member for member in members if member.name != _BOOTSTRAP_MEMBER]
        orphans = [
            member
            for member in candidates
            if member.id in endpoint_ids
            and not self._etcd.is_member_healthy(member)
            and not machines.find_node(member.peer_url)
            and not machines.list_by_address(member.peer_url, member.name)
        ]
        learners = [member for member in candidates if member.learner and machines.is_leaving(member)]
        if removable := orphans or learners or self._list_removable_voters(candidates, machines, replicas):
            others = [member for member in members if member is not removable[0]]
            self._send_member_request(others, "remove", {"ID": str(int(removable[0].id, 16))})

    def _list_removable_voters(
        self, members: Sequence[LabMember], machines: MemberMachines, replicas: int
    ) -> list[LabMember]:
        """An unhealthy voter needs no successor, and keeps the healthy ones from being removed."""
        voters = [member for member in members if not member.learner]
        unhealthy = [voter for voter in voters if not self._etcd.is_member_healthy(voter)]
        if len(voters) < replicas or (len(voters) == replicas and not unhealthy):
            return []
        return [voter for voter in unhealthy or voters if machines.is_leaving(voter)]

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
