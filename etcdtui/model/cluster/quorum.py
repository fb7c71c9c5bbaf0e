"""Quorum arithmetic: the number of voters, the required majority, and which removals are safe.

Learners do not vote. Members that never started count as voters (see the etcd FAQ; observed with 3.4 and
3.5).
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Any

from etcdtui.model.members import Member
from etcdtui.refusals import Refusal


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
    def after_removal(self) -> int:
        """The majority that is required once a voter has been removed."""
        return (self.voters - 1) // 2 + 1

    @property
    def present(self) -> bool:
        return self.voters > 0 and self.healthy >= self.needed

    @property
    def tolerance(self) -> int:
        """How many more members can fail without losing quorum. It is 0 if quorum is already lost."""
        return max(0, self.healthy - self.needed) if self.voters else 0


@dataclass(frozen=True, slots=True)
class CheckResult:
    """Whether an action is allowed, with a reason for the user in either case.

    ``facts`` holds named, JSON-compatible values for code that uses the result later.
    """

    allowed: bool
    reason: str
    facts: Mapping[str, Any] = field(default_factory=dict)
    code: Refusal = Refusal.UNSPECIFIED  # set when the action is refused


def quorum_of(members: Collection[Member], healthy: Collection[int]) -> Quorum:
    """Return the quorum of ``members``, given the IDs of the healthy ones."""
    voters = [m for m in members if not m.learner]
    return Quorum(len(voters), sum(1 for m in voters if m.id in healthy))


def without(members: Collection[Member], healthy: Collection[int], target: int) -> str:
    """Describe how a removal affects quorum, such as "2 of 2 healthy afterwards, 2 needed; now 2 of 3"."""
    now = quorum_of(members, healthy)
    after = quorum_of([m for m in members if m.id != target], healthy)
    if not after.voters:
        return "no voting member is left"
    after_it = f"{after.healthy} of {after.voters} healthy afterwards, {after.needed} needed"
    return f"{after_it}; now {now.healthy} of {now.voters}"


def may_remove(members: Collection[Member], healthy: Collection[int], target: int) -> CheckResult:
    """Check that the healthy members would still have quorum without the target.

    This is stricter than etcd's own check, which allows a healthy leader to be removed while another voter
    has never started.
    """
    member = next((m for m in members if m.id == target), None)
    if member is None:
        return CheckResult(
            False, f"There is no member {target:x} in the member list.", code=Refusal.STATE_CHANGED
        )
    now = quorum_of(members, healthy)
    sums = without(members, healthy, target)
    rest = [m for m in members if m.id != target]
    after = quorum_of(rest, healthy)

    def no(why: str) -> CheckResult:
        return CheckResult(
            False, f"Cannot remove {member.label}: {why}. Members: {sums}.", code=Refusal.QUORUM_AT_RISK
        )

    if not after.voters:
        return no("it is the last voting member")
    if not now.present:
        return no("the cluster has no quorum")
    failed = [m.label for m in rest if not m.learner and m.id not in healthy]
    if not member.learner and not after.present:
        return no("quorum would be lost")
    if not member.learner and target in healthy and failed:
        return no(f"it is healthy. Replace {', '.join(failed)} instead")
    why = "it is a learner and does not vote" if member.learner else "quorum holds"
    return CheckResult(True, f"Safe to remove {member.label}: {why}. Members: {sums}.")
