"""Reasons for and against a decision, a sentence each. Pure."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum

from etcdtui.refusals import Refusal
from etcdtui.way_on import WayOn


class Weight(StrEnum):
    """Weight of a reason: a warning does not forbid, a single NO does."""

    OK = "ok"
    WARNING = "warning"
    NO = "no"


@dataclass(frozen=True, slots=True)
class Reason:
    weight: Weight
    sentence: str
    code: Refusal | None = None  # of a NO
    way: WayOn | None = None


def ok(sentence: str) -> Reason:
    return Reason(Weight.OK, sentence)


def warn(sentence: str) -> Reason:
    return Reason(Weight.WARNING, sentence)


def no(sentence: str, code: Refusal) -> Reason:
    return Reason(Weight.NO, sentence, code)
