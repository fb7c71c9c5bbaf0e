"""Compares two snapshots key by key, with limited memory.

If the snapshots share a history, a revision is the same write in both. Both lists are sorted by revision and
walked in parallel, and only entries that are missing from one of them are kept. Without a shared history that
means all entries, so their number is limited by ``MAX_DIFFERING_KEYS``.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Final

from etcdtui.errors import NotAllowed
from etcdtui.etcd.snapshot.contents import Contents, Entry
from etcdtui.model.backups.contents import Change, Comparison
from etcdtui.refusals import Refusal
from etcdtui.text import grouped

MOST: Final = 500_000


def compare(
    before: Path, after: Path, *, cancelled: Callable[[], bool] | None = None, most: int = MOST
) -> Comparison:
    """Return the differences from ``before`` to ``after``.

    Raises ``NotAllowed`` for too many differences, ``DamagedDatabase`` and ``UnreadableDatabase``.
    """
    with Contents(before, cancelled=cancelled) as old, Contents(after, cancelled=cancelled) as new:
        return compare_entries(old.live(), new.live(), most)


def compare_entries(
    before: Iterable[Entry], after: Iterable[Entry], most: int = MOST, *, exact: bool = True
) -> Comparison:
    """Compare two sequences of live keys. Sub-revisions are ignored unless ``exact`` is set."""
    gone: dict[bytes, tuple[int, int]] = {}
    came: dict[bytes, tuple[int, int]] = {}
    unchanged = 0
    for old, new in _side_by_side(iter(before), iter(after)):
        if old is not None and new is not None and old.key == new.key:
            unchanged += 1
            continue
        if old is not None:
            gone[old.key] = old.revision
        if new is not None:
            came[new.key] = new.revision
        _bounded(gone, came, most)
    if not exact:
        same_revision = [key for key in gone if key in came and gone[key][0] == came[key][0]]
        for key in same_revision:
            del gone[key], came[key]
            unchanged += 1
    return _comparison(gone, came, unchanged)


def _bounded(gone: dict[bytes, tuple[int, int]], came: dict[bytes, tuple[int, int]], most: int) -> None:
    if len(gone) + len(came) > most:
        raise NotAllowed(
            f"More than {grouped(most)} keys differ, so these are probably not from the same cluster.",
            "Compare their contents by kind and namespace instead.",
            code=Refusal.OVER_LIMIT,
        )


def _comparison(
    gone: dict[bytes, tuple[int, int]], came: dict[bytes, tuple[int, int]], unchanged: int
) -> Comparison:
    both = gone.keys() & came.keys()
    return Comparison(
        added=_changes(came.keys() - both, gone, came),
        changed=_changes(both, gone, came),
        removed=_changes(gone.keys() - both, gone, came),
        unchanged=unchanged,
    )


def _changes(
    keys: Iterable[bytes], gone: dict[bytes, tuple[int, int]], came: dict[bytes, tuple[int, int]]
) -> tuple[Change, ...]:
    return tuple(
        Change(key.decode("utf-8", "backslashreplace"), gone.get(key), came.get(key)) for key in sorted(keys)
    )


def _side_by_side(
    before: Iterator[Entry], after: Iterator[Entry]
) -> Iterator[tuple[Entry | None, Entry | None]]:
    """Yield entries with the same revision as a pair, and any other entry paired with None."""
    old, new = next(before, None), next(after, None)
    while old is not None or new is not None:
        if new is None or (old is not None and old.revision < new.revision):
            yield old, None
            old = next(before, None)
        elif old is None or new.revision < old.revision:
            yield None, new
            new = next(after, None)
        else:
            yield old, new
            old, new = next(before, None), next(after, None)
