"""Quorum arithmetic: the number of voters, the required majority, and which removals are safe.

Learners do not vote. Members that never started count as voters (see the etcd FAQ; observed with 3.4 and
3.5).
"""

from collections.abc import Collection
from dataclasses import dataclass

from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.membership.members import Member

USUAL_NODE_COUNT = 3


@dataclass(frozen=True, slots=True)
class Quorum:
    """The number of voters, and how many of them are healthy."""

    voters: int
    healthy: int

    @property
    def needed(self) -> int:
        """The required majority, floor(voters / 2) + 1."""
        return self.voters // 2 + 1

    @property
    def needed_after_removal(self) -> int:
        """The majority that is required once a voter has been removed."""
        return (self.voters - 1) // 2 + 1

    @property
    def has_majority(self) -> bool:
        return self.voters > 0 and self.healthy >= self.needed

    @property
    def fault_tolerance(self) -> int:
        """How many more members can fail without losing quorum. It is 0 if quorum is already lost."""
        return max(0, self.healthy - self.needed) if self.voters else 0


def compute_quorum(members: Collection[Member], healthy_ids: Collection[int]) -> Quorum:
    """Return the quorum of ``members``, given the IDs of the healthy ones."""
    voters = [member for member in members if not member.learner]
    return Quorum(len(voters), sum(1 for member in voters if member.id in healthy_ids))


def describe_quorum_after_removal(
    members: Collection[Member], healthy_ids: Collection[int], target_id: int
) -> str:
    """Describe how a removal affects quorum, such as "2 of 2 healthy afterwards, 2 needed; now 2 of 3"."""
    before = compute_quorum(members, healthy_ids)
    after = compute_quorum([member for member in members if member.id != target_id], healthy_ids)
    if not after.voters:
        return "no voting member is left"
    after_counts = f"{after.healthy} of {after.voters} healthy afterwards, {after.needed} needed"
    return f"{after_counts}; now {before.healthy} of {before.voters}"


def check_member_removal(
    members: Collection[Member], healthy_ids: Collection[int], target_id: int
) -> CheckResult:
    """Check that the healthy members would still have quorum without the target.

    This is stricter than etcd's own check, which allows a healthy leader to be removed while another voter
    has never started.
    """
    target = next((member for member in members if member.id == target_id), None)
    if target is None:
        return CheckResult(
            False, f"There is no member {target_id:x} in the member list.", code=Refusal.STATE_CHANGED
        )
    before = compute_quorum(members, healthy_ids)
    quorum_counts = describe_quorum_after_removal(members, healthy_ids, target_id)
    remaining = [member for member in members if member.id != target_id]
    after = compute_quorum(remaining, healthy_ids)

    def refuse(reason: str) -> CheckResult:
        return CheckResult(
            False,
            f"Cannot remove {target.label}: {reason}. Members: {quorum_counts}.",
            code=Refusal.QUORUM_AT_RISK,
        )

    if not after.voters:
        return refuse("it is the last voting member")
    if not before.has_majority:
        return refuse("the cluster has no quorum")
    failed_labels = [
        member.label for member in remaining if not member.learner and member.id not in healthy_ids
    ]
    if not target.learner and not after.has_majority:
        return refuse("quorum would be lost")
    if not target.learner and target_id in healthy_ids and failed_labels:
        return refuse(f"it is healthy. Replace {', '.join(failed_labels)} instead")
    reason = "it is a learner and does not vote" if target.learner else "quorum holds"
    return CheckResult(True, f"Safe to remove {target.label}: {reason}. Members: {quorum_counts}.")
