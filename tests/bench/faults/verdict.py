"""Scores the output of ``etcdtui diagnose --json`` against the injected fault."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from tests.bench.faults.cases import Fault

LIMIT = 15.0
_BLAMELESS = ("nothing", "waits-for-member", "slow")
Diagnosis = Mapping[str, Any]


@dataclass(frozen=True, slots=True)
class Verdict:
    """``diagnosis`` is about the affected member. ``confidently_wrong`` covers all members."""

    said: Diagnosis
    right: bool
    wrong_and_sure: tuple[Diagnosis, ...]


def mark(fault: Fault, member: str, culprits: Sequence[str], diagnoses: Sequence[Diagnosis]) -> Verdict:
    def may_have_it(name: str) -> bool:
        far_end = fault.culprit == "member" and name in culprits
        return name == member or far_end or fault.cause == "write-load"

    def is_right(said: Diagnosis) -> bool:
        named = [culprit["name"] for culprit in said["culprits"] if culprit["kind"] == fault.culprit]
        found = not culprits or any(wanted in name for wanted in culprits for name in named)
        return said["cause"] == fault.cause and found

    asked = [said for said in diagnoses if said["member"] == member or fault.cause == "write-load"]
    asked.sort(key=lambda said: (not is_right(said), said["member"] != member))
    wrong = tuple(
        said
        for said in diagnoses
        if said["certainty"] != "unsure"
        and said["cause"] not in _BLAMELESS
        and not (said["cause"] == fault.cause and may_have_it(said["member"]))
    )
    return Verdict(asked[0] if asked else {}, any(map(is_right, asked)), wrong)
