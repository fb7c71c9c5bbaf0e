"""Reasons for and against a decision, each with a message. Pure."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum

from etcdtui.refusals import Refusal
from etcdtui.way_on import WayOn


class Weight(StrEnum):
    """The weight of a reason. A warning does not forbid the action, but a single blocker does."""

    OK = "ok"
    WARNING = "warning"
    NO = "no"


@dataclass(frozen=True, slots=True)
class Reason:
    weight: Weight
    sentence: str
    code: Refusal | None = None  # only set for a blocker
    way: WayOn | None = None


def ok(sentence: str) -> Reason:
    return Reason(Weight.OK, sentence)


def warn(sentence: str) -> Reason:
    return Reason(Weight.WARNING, sentence)


def no(sentence: str, code: Refusal) -> Reason:
    return Reason(Weight.NO, sentence, code)
