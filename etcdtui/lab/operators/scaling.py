"""The simulated member management of the etcd operator.

It adds waiting members as learners, promotes them when they have caught up, and removes those whose Machine
is deleted.

Source: cluster-etcd-operator, ``clustermembercontroller.go`` (release-4.5, 4.10, 4.12 and 5.0) and
``clustermemberremovalcontroller.go`` (release-4.12 and 5.0).
"""

from collections.abc import Collection, Sequence

from etcdtui.lab.members import LabMember
from etcdtui.lab.operators.environment import Clock, EtcdClient
from etcdtui.lab.operators.member_machines import MemberMachines
from etcdtui.lab.releases import LabRelease

RETRY_SECONDS = 1.0
_BOOTSTRAP_MEMBER = "etcd-bootstrap"  # which belongs to the installation


class MemberScaler:
    """Changes the member list, one member at a time.

    ``error`` holds the operator's message while scaling is blocked, and is empty otherwise.
    """

    def __init__(self, etcd: EtcdClient, release: LabRelease, clock: Clock) -> None:
        self._etcd, self._release, self._clock = etcd, release, clock
        self._next_attempt = 0.0
        self.error = ""

    def scale_up(
        self, members: Sequence[LabMember], healthy_ids: Collection[str], machines: MemberMachines
    ) -> None:
        """Add or promote at most one member. None is added before the installer has started its pod."""
        if self._clock() < self._next_attempt:
            return
        if any(member.id not in healthy_ids for member in members):
            # reconcileMembers: this holds up a promotion too. Only release-4.9 to 4.13 say so.
            is_reported = self._release.is_at_least("4.9") and not self._release.is_at_least("4.14")
            self.error = "unhealthy members found during reconciling members" if is_reported else ""
            return
        learner = next((member for member in members if member.learner), None)
        known_urls = {member.peer_url for member in members}
        waiting_urls = [state.node.peer_url for state in machines.nodes if state.awaits_member]
        # The real operator only logs that a node has no Machine.
        waiting = [url for url in waiting_urls if url not in known_urls and machines.can_join(url)]
        if learner is not None:
            self.error = self._promote(members, learner) if machines.can_join(learner.peer_url) else ""
        elif not waiting:
            self.error = ""
        else:
            # Before 4.11 a member votes at once. The outage that this causes beside a single member is not
            # simulated: that one is joined by a learner.
            is_learner = self._release.is_at_least("4.11") or len(members) == 1
            self.error = self._send_member_request(
                members, "add", {"peerURLs": [waiting[0]], "isLearner": is_learner}
            )

    def scale_down(
        self,
        members: Sequence[LabMember],
        healthy_ids: Collection[str],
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
            and member.id not in healthy_ids
            and not machines.find_node(member.peer_url)
            and not machines.list_by_address(member.peer_url, member.name)
        ]
        learners = [member for member in candidates if member.learner and machines.is_leaving(member)]
        if (
            removable := orphans
            or learners
            or self._list_removable_voters(candidates, healthy_ids, machines, replicas)
        ):
            others = [member for member in members if member is not removable[0]]
            self._send_member_request(others, "remove", {"ID": str(int(removable[0].id, 16))})

    def _list_removable_voters(
        self,
        members: Sequence[LabMember],
        healthy_ids: Collection[str],
        machines: MemberMachines,
        replicas: int,
    ) -> list[LabMember]:
        """attemptToScaleDown: an unhealthy voter needs no successor. An unhealthy member keeps the others."""
        voters = [member for member in members if not member.learner]
        unhealthy = [member for member in members if member.id not in healthy_ids]
        healthy_count = sum(voter.id in healthy_ids for voter in voters)
        if len(voters) < replicas or 2 * healthy_count <= replicas:
            return []
        if not unhealthy and len(voters) == replicas:
            return []
        return [
            member for member in unhealthy or voters if not member.learner and machines.is_leaving(member)
        ]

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
