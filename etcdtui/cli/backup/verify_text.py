"""Formats verification results and the contents of a snapshot as text or JSON. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

from etcdtui.text import clean, counted

if TYPE_CHECKING:
    from etcdtui.model.backups.contents import Summary, Tally
    from etcdtui.model.backups.verification import Check, FileKind, SnapshotFacts

_SIGNS = {"ok": "✓", "failed": "✗"}


@dataclass(frozen=True, slots=True)
class Verified:
    """Result for one file. ``good`` is None if it could not be read or compared."""

    path: Path
    good: bool | None
    verdict: str
    sha256: str = ""
    checks: tuple[Check, ...] = ()
    facts: SnapshotFacts | None = None
    kind: FileKind | None = None
    contents: Summary | None = None
    foreign: bool | None = None  # True if it is not from the selected cluster; None if unknown


def lines(each: Verified) -> Iterator[str]:
    """Yield the result as lines of text, with the verdict last."""
    yield clean(str(each.path), 4000)
    for check in each.checks:
        yield f"  {_SIGNS.get(check.outcome.value, '·')} {check.name}: {clean(check.sentence, 2000)}"
        for detail in check.details:
            yield f"      {clean(detail, 2000)}"
    for title, sentence in each.facts.sentences if each.facts else ():
        yield f"  · {title}: {clean(sentence, 2000)}"
    if each.contents is not None:
        yield "  · contents"
        for line in contents_lines(each.contents):
            yield f"      {line}"
    yield f"  {clean(each.verdict, 2000)}"


def sum_up(results: Sequence[Verified]) -> str:
    """Return the overall verdict, which is that of the worst file."""
    total = counted(len(results), "file")
    for title, some in (
        ("NOT good", [each for each in results if each.good is False]),
        ("Unknown", [each for each in results if each.good is None]),
        ("Intact, but from ANOTHER cluster", [each for each in results if each.foreign]),
    ):
        if some:
            where = some[0].path.parent if some[0].checks else some[0].path
            return clean(f"{title}: {len(some)} of {total}. In {where}: {some[0].verdict}", 4000)
    return f"Good: {total}, every check passed."


def as_json(each: Verified, *, contents: bool) -> dict[str, Any]:
    """Return the result as JSON data. ``contents`` says whether the contents were requested."""
    asked = {"contents": contents_json(each.contents) if each.contents else None} if contents else {}
    return {
        "file": str(each.path),
        "good": each.good,
        "sha256": each.sha256 or None,
        "verdict": each.verdict,
        "kind": each.kind,
        "foreign": each.foreign,
        "checks": [
            {
                "name": c.name,
                "outcome": c.outcome.value,
                "sentence": c.sentence,
                "details": [clean(detail, 2000) for detail in c.details],
            }
            for c in each.checks
        ],
        "facts": _facts(each.facts) if each.facts else None,
        **asked,
    }


def _facts(facts: SnapshotFacts) -> dict[str, Any]:
    """Return all facts about the snapshot as JSON data, with IDs and the hash in hex, as in etcdctl."""

    def ids(members: Iterable[int]) -> list[str]:
        return [f"{one:x}" for one in members]

    return {
        "revision": facts.revision,
        "last_revision": facts.last_revision,
        "keys": {"live": facts.live_keys, "entries": facts.entries, "revisions": facts.revisions},
        "tombstones": facts.tombstones,
        "compacted": facts.compacted,
        "compacting": facts.compacting,
        "consistent_index": facts.consistent_index,
        "term": facts.term,
        "voters": ids(facts.voters),
        "learners": ids(facts.learners),
        "members": [{"id": m.hex_id, "name": m.name, "learner": m.learner} for m in facts.members],
        "removed": ids(facts.removed),
        "cluster_version": facts.cluster_version or None,
        "storage_version": facts.storage_version or None,
        "openshift": {"cluster_id": facts.openshift.cluster_id, "version": facts.openshift.version}
        if facts.openshift.cluster_id
        else None,
        "leases": facts.leases,
        "alarms": [{"member": f"{a.member_id:x}", "kind": a.kind} for a in facts.alarms],
        "auth": {"enabled": facts.auth, "users": facts.users, "roles": facts.roles},
        "etcd_hash": f"{facts.etcd_hash:x}" if facts.etcd_hash is not None else None,
    }


def contents_lines(summary: Summary) -> Iterator[str]:
    """Yield the contents as the dashboard's backup details show them.

    The numbers come first so that no name has to be truncated.
    """
    from etcdtui.model.backups.contents import NUMBERS, shortened

    for title, words in summary.sentences:
        yield f"{title}: {words}"
    for title, tallies in summary.lists:
        yield f"{NUMBERS}  {title}"
        shown, more = shortened(tallies)
        for tally in (*shown, *([more] if more else ())):
            yield f"{tally.numbers}  {clean(tally.name) or '–'}"


def contents_json(summary: Summary) -> dict[str, Any]:
    """Return the complete lists as JSON data, largest entries first, with sizes in bytes."""
    return {
        "keys": summary.keys,
        "size": summary.size,
        "tombstones": summary.tombstones,
        "newest": {"key": summary.newest_key, "revision": summary.newest_revision} if summary.keys else None,
        "kinds": _tallies(summary.kinds),
        "namespaces": _tallies(summary.namespaces),
        "prefixes": _tallies(summary.prefixes),
    }


def _tallies(tallies: Sequence[Tally]) -> list[dict[str, Any]]:
    return [{"name": tally.name, "keys": tally.keys, "size": tally.size} for tally in tallies]
