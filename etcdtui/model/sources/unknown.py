"""A fact that was not seen, and why.

A fact that a decision rests on is seen (its value), seen to be absent (None, an empty tuple or False), or
``Unknown``. Only the source's own answer makes something absent.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum

from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.text import join_with_and, sanitize

# Subjects that are one of these and a name are listed together.
CONTAINERS_OF, ETCD_ON = "the containers of ", "etcd on "
PERMISSION_ADVICE = "Log in as a user with that permission."


class UnknownReason(StrEnum):
    """Why a fact was not seen. The values appear in JSON output."""

    PENDING = "not-answered-yet"
    OUTDATED = "outdated"
    FAILED = "failed"
    FORBIDDEN = "forbidden"
    NOT_CONFIGURED = "not-configured"
    NOT_SAVED = "not-saved"
    NOT_NEEDED = "not-needed"


_PHRASE_BY_REASON = {
    UnknownReason.PENDING: "no answer yet",
    UnknownReason.OUTDATED: "no recent answer",
    UnknownReason.FAILED: "the request failed",
    UnknownReason.FORBIDDEN: "not permitted with this login",
    UnknownReason.NOT_CONFIGURED: "not configured",
    UnknownReason.NOT_SAVED: "not in the saved files",
    UnknownReason.NOT_NEEDED: "not read in a cluster of this size",
}


@dataclass(frozen=True, slots=True)
class Unknown:
    """``subject`` names what was not seen, such as "the nodes". ``problem`` is the error of its source.

    Test for it with ``isinstance``. It has no truth value, so that no rule can take it for a yes or a no.
    """

    subject: str
    reason: UnknownReason
    problem: SourceFailure | None = None
    detail: str = ""  # says more than the reason

    def __bool__(self) -> bool:
        raise TypeError(f"An unknown fact was used as true or false: {self.subject}")

    @classmethod
    def from_problem(cls, subject: str, problem: SourceFailure) -> Unknown:
        if problem.fault is Fault.NOT_SAVED:
            return cls(subject, UnknownReason.NOT_SAVED)
        if problem.fault is Fault.LOGIN:
            return cls(subject, UnknownReason.FORBIDDEN, problem, "access was refused")
        is_forbidden = problem.fault is Fault.PERMISSION
        return cls(subject, UnknownReason.FORBIDDEN if is_forbidden else UnknownReason.FAILED, problem)

    @property
    def is_late(self) -> bool:
        """Whether the source has not failed, so that waiting may be all that is needed."""
        return self.reason in (UnknownReason.PENDING, UnknownReason.OUTDATED)

    @property
    def explanation(self) -> str:
        """Why it was not seen, as a phrase without a full stop."""
        if self.problem is not None and self.reason is UnknownReason.FAILED:
            return sanitize(self.problem.message, 200).rstrip(".")
        if self.problem is not None and self.problem.permission:
            return f"this login lacks the permission “{sanitize(self.problem.permission)}”"
        return self.detail or _PHRASE_BY_REASON[self.reason]


def get_seen[T, D](fact: T | Unknown, default: D) -> T | D:
    """Return the fact, or ``default`` if it is unknown.

    This is for code that reports or shows what it sees, and concludes nothing from what it does not.
    """
    return default if isinstance(fact, Unknown) else fact


def is_absent(fact: object) -> bool:
    """Return whether the source has reported that there is none. Otherwise the fact is seen, or unknown."""
    return fact is None


def list_unknown(*facts: object) -> tuple[Unknown, ...]:
    return tuple(fact for fact in facts if isinstance(fact, Unknown))


def advise_on_rejected_login(unknowns: Iterable[Unknown]) -> str:
    """Return the cure of a login that was not accepted at all, or "". No permission helps against that."""
    problems = (unknown.problem for unknown in unknowns if unknown.problem is not None)
    rejection = next((problem for problem in problems if problem.fault is Fault.LOGIN), None)
    return "" if rejection is None else rejection.hint or "Log in again."


def advise_on_refused_access(unknowns: Sequence[Unknown]) -> str:
    """Return the cure of a rejected login or a missing permission, or "" if waiting may be enough."""
    is_forbidden = any(unknown.reason is UnknownReason.FORBIDDEN for unknown in unknowns)
    return advise_on_rejected_login(unknowns) or (PERMISSION_ADVICE if is_forbidden else "")


def describe_unknown(unknowns: Iterable[Unknown], *, brief: bool = False) -> str:
    """Return a phrase such as "the nodes and the etcd pods (no answer yet)".

    If ``brief``, it leaves out the errors of the sources, so that more subjects share an explanation.
    """
    subjects_by_explanation: dict[str, dict[str, None]] = {}
    for unknown in unknowns:
        explanation = (replace(unknown, problem=None) if brief else unknown).explanation
        subjects_by_explanation.setdefault(explanation, {})[unknown.subject] = None
    return "; ".join(
        f"{_join_subjects(subjects)} ({explanation})"
        for explanation, subjects in subjects_by_explanation.items()
    )


def _join_subjects(subjects: Iterable[str]) -> str:
    names_by_prefix: dict[str, list[str]] = {}
    for subject in subjects:
        prefix = next(filter(subject.startswith, (CONTAINERS_OF, ETCD_ON)), subject)
        names_by_prefix.setdefault(prefix, []).append(subject.removeprefix(prefix))
    return join_with_and([prefix + join_with_and(names) for prefix, names in names_by_prefix.items()])
