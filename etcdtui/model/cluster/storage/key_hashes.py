"""Compares the key hashes of all members at one revision, and explains the result."""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import StrEnum

from etcdtui.text import format_count, format_number, join_with_and


class HashVerdict(StrEnum):
    IDENTICAL = "identical"
    DIFFERENT = "different"
    UNKNOWN = "could not compare"


@dataclass(frozen=True, slots=True)
class HashResponse:
    """A member's response to a request for its key hash at a revision.

    ``error`` says why there is no hash. ``compact_revision`` is the revision of the member's last compaction,
    or -1 if it has had none. ``revision_was_compacted`` means that the requested revision has since been
    compacted away.
    """

    name: str
    hash: int | None = None
    compact_revision: int = -1
    error: str = ""
    revision_was_compacted: bool = False


@dataclass(frozen=True, slots=True)
class HashComparison:
    """The result of comparing key hashes, with a message for the user."""

    verdict: HashVerdict
    message: str
    revision: int = 0
    responses: tuple[HashResponse, ...] = ()


def compare_key_hashes(
    revision: int, responses: Sequence[HashResponse], learners: Sequence[str] = ()
) -> HashComparison:
    """Compare the members' key hashes at ``revision``. Learners do not support the hash request.

    Hashes are comparable only between members that were compacted at the same revision. Two different hashes
    are enough for "different", even if other members did not respond. "Identical" requires a hash from every
    member.
    """
    with_hash = [response for response in responses if response.hash is not None]
    without_hash = [response for response in responses if response.hash is None]
    learner_note = ""
    if learners:
        predicate = "is a learner and was" if len(learners) == 1 else "are learners and were"
        learner_note = f" {join_with_and(learners)} {predicate} not compared."
    at_revision = f"at revision {format_number(revision)}"

    def make_comparison(verdict: HashVerdict, message: str) -> HashComparison:
        return HashComparison(verdict, f"{message}{learner_note}", revision, tuple(responses))

    for compact_revision in {response.compact_revision for response in with_hash}:
        comparable = [response for response in with_hash if response.compact_revision == compact_revision]
        if len({response.hash for response in comparable}) > 1:
            return make_comparison(
                HashVerdict.DIFFERENT,
                f"The keys DIFFER {at_revision}: {_format_hash_groups(comparable)}. {_MISMATCH_ADVICE}",
            )
    if without_hash:
        errors = "; ".join(
            f"{response.name}: {response.error.rstrip('.') or 'no response'}" for response in without_hash
        )
        return make_comparison(
            HashVerdict.UNKNOWN, f"The keys could not be compared {at_revision}. {errors}."
        )
    if len({response.compact_revision for response in with_hash}) > 1:
        compact_revisions = ", ".join(
            f"{response.name} at {response.compact_revision}" for response in with_hash
        )
        return make_comparison(
            HashVerdict.UNKNOWN,
            f"The keys could not be compared {at_revision}: the members are compacted at different revisions "
            f"({compact_revisions}). Compare again in a few minutes.",
        )
    if len(with_hash) < 2:
        member_count = format_count(len(with_hash), "voting member")
        return make_comparison(HashVerdict.UNKNOWN, f"Nothing to compare: {member_count} responded.")
    return make_comparison(
        HashVerdict.IDENTICAL, f"All {len(with_hash)} members hold identical keys {at_revision}."
    )


_MISMATCH_ADVICE = (
    "Take a snapshot of every member first. Then replace the member that differs, or restore a good backup. "
    "Note that the majority can be wrong."
)


def _format_hash_groups(responses: Sequence[HashResponse]) -> str:
    names_by_hash: dict[int | None, list[str]] = {}
    for response in responses:
        names_by_hash.setdefault(response.hash, []).append(response.name)
    return "; ".join(
        f"{join_with_and(names)} {key_hash:08x}"
        for key_hash, names in names_by_hash.items()
        if key_hash is not None
    )
