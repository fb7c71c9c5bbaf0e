"""Reasons for and against a decision, each with a message. Pure."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum

from etcdtui.guidance.next_step import NextStep
from etcdtui.guidance.refusals import Refusal


class Weight(StrEnum):
    """The weight of a reason. A warning does not forbid the action, but a single blocker does."""

    OK = "ok"
    WARNING = "warning"
    BLOCKER = "no"


@dataclass(frozen=True, slots=True)
class WeightedReason:
    weight: Weight
    message: str
    code: Refusal | None = None  # only set for a blocker
    next_step: NextStep | None = None
    is_unknown: bool = False  # the blocker rests on missing data, and may pass when that arrives


def make_ok_reason(message: str) -> WeightedReason:
    return WeightedReason(Weight.OK, message)


def make_warning(message: str) -> WeightedReason:
    return WeightedReason(Weight.WARNING, message)


def make_blocker(message: str, code: Refusal) -> WeightedReason:
    return WeightedReason(Weight.BLOCKER, message, code)


def make_unknown_blocker(message: str, code: Refusal) -> WeightedReason:
    return WeightedReason(Weight.BLOCKER, message, code, is_unknown=True)
