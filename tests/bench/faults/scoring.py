"""Scores the output of ``etcdtui diagnose --json`` against the injected fault."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from tests.bench.faults.cases import Fault

MAX_DIAGNOSIS_SECONDS = 15.0
_NEUTRAL_CAUSES = ("nothing", "waits-for-member", "slow")
Diagnosis = Mapping[str, Any]


@dataclass(frozen=True, slots=True)
class Score:
    """``diagnosis`` is about the affected member. ``confidently_wrong`` covers all members."""

    diagnosis: Diagnosis
    is_correct: bool
    confidently_wrong: tuple[Diagnosis, ...]

    @property
    def is_inconclusive(self) -> bool:
        """Whether the answer admits the slowness without naming a wrong cause."""
        return self.diagnosis.get("cause") in ("slow", "waits-for-member") and not self.confidently_wrong


def score_diagnoses(
    fault: Fault, member: str, culprits: Sequence[str], diagnoses: Sequence[Diagnosis]
) -> Score:
    def may_be_affected(name: str) -> bool:
        far_end = fault.culprit == "member" and name in culprits
        return name == member or far_end or fault.cause == "write-load"

    def is_correct(diagnosis: Diagnosis) -> bool:
        culprit_names = [
            culprit["name"] for culprit in diagnosis["culprits"] if culprit["kind"] == fault.culprit
        ]
        names_culprit = not culprits or any(
            expected in name for expected in culprits for name in culprit_names
        )
        return diagnosis["cause"] == fault.cause and names_culprit

    candidates = [
        diagnosis for diagnosis in diagnoses if diagnosis["member"] == member or fault.cause == "write-load"
    ]
    candidates.sort(key=lambda diagnosis: (not is_correct(diagnosis), diagnosis["member"] != member))
    wrong = tuple(
        diagnosis
        for diagnosis in diagnoses
        if diagnosis["certainty"] != "unsure"
        and diagnosis["cause"] not in (*_NEUTRAL_CAUSES, *fault.other_causes)
        and not (diagnosis["cause"] == fault.cause and may_be_affected(diagnosis["member"]))
    )
    return Score(candidates[0] if candidates else {}, any(map(is_correct, candidates)), wrong)
