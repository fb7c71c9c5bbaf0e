"""Compares the key hashes of all members at one revision, and explains the result."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from enum import StrEnum

from etcdtui.text import counted, grouped, listed


class Sameness(StrEnum):
    IDENTICAL = "identical"
    DIFFERENT = "different"
    UNKNOWN = "could not compare"


@dataclass(frozen=True, slots=True)
class HashAnswer:
    """A member's response to a request for its key hash at a revision.

    ``error`` says why there is no hash. ``compact_revision`` is the revision of the member's last compaction,
    or -1 if it has had none. ``revision_was_compacted`` means that the requested revision has since been
    compacted away.
    """

    name: str
    hash: int | None = None
    compacted: int = -1
    trouble: str = ""
    overtaken: bool = False


@dataclass(frozen=True, slots=True)
class Comparison:
    """The result of comparing key hashes, with a message for the user."""

    sameness: Sameness
    sentence: str
    revision: int = 0
    answers: tuple[HashAnswer, ...] = ()


def compare(revision: int, answers: Sequence[HashAnswer], learners: Sequence[str] = ()) -> Comparison:
    """Compare the members' key hashes at ``revision``. Learners do not support the hash request.

    Hashes are comparable only between members that were compacted at the same revision. Two different hashes
    are enough for "different", even if other members did not respond. "Identical" requires a hash from every
    member.
    """
    hashed = [a for a in answers if a.hash is not None]
    silent = [a for a in answers if a.hash is None]
    learner_note = ""
    if learners:
        predicate = "is a learner and was" if len(learners) == 1 else "are learners and were"
        learner_note = f" {listed(learners)} {predicate} not compared."
    at = f"at revision {grouped(revision)}"

    def result(sameness: Sameness, sentence: str) -> Comparison:
        return Comparison(sameness, f"{sentence}{learner_note}", revision, tuple(answers))

    for compacted in {a.compacted for a in hashed}:
        alike = [a for a in hashed if a.compacted == compacted]
        if len({a.hash for a in alike}) > 1:
            return result(Sameness.DIFFERENT, f"The keys DIFFER {at}: {_groups(alike)}. {_ADVICE}")
    if silent:
        why = "; ".join(f"{a.name}: {a.trouble.rstrip('.') or 'no response'}" for a in silent)
        return result(Sameness.UNKNOWN, f"The keys could not be compared {at}. {why}.")
    if len({a.compacted for a in hashed}) > 1:
        which = ", ".join(f"{a.name} at {a.compacted}" for a in hashed)
        return result(
            Sameness.UNKNOWN,
            f"The keys could not be compared {at}: the members are compacted at different revisions "
            f"({which}). Compare again in a few minutes.",
        )
    if len(hashed) < 2:
        answered = counted(len(hashed), "voting member")
        return result(Sameness.UNKNOWN, f"Nothing to compare: {answered} responded.")
    return result(Sameness.IDENTICAL, f"All {len(hashed)} members hold identical keys {at}.")


_ADVICE = (
    "Take a snapshot of every member first. Then replace the member that differs, or restore a good backup. "
    "Note that the majority can be wrong."
)


def _groups(answers: Sequence[HashAnswer]) -> str:
    by_hash: dict[int | None, list[str]] = {}
    for answer in answers:
        by_hash.setdefault(answer.hash, []).append(answer.name)
    return "; ".join(f"{listed(names)} {value:08x}" for value, names in by_hash.items() if value is not None)
