"""Compares two snapshots by keys and with limited memory.

With a common history a revision is the same write in both. Both lists are sorted by revision and walked in
parallel; only entries missing in one of them are kept. Without a common history these are all entries, so
their number is limited by ``MOST``.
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

MOST: Final = 500_000  # maximum number of differing keys in memory


def compare(
    before: Path, after: Path, *, cancelled: Callable[[], bool] | None = None, most: int = MOST
) -> Comparison:
    """Differences from ``before`` to ``after``.

    Raises ``NotAllowed`` for too many differences, ``Damaged`` and ``Unreadable``.
    """
    with Contents(before, cancelled=cancelled) as old, Contents(after, cancelled=cancelled) as new:
        return compare_entries(old.live(), new.live(), most)


def compare_entries(
    before: Iterable[Entry], after: Iterable[Entry], most: int = MOST, *, exact: bool = True
) -> Comparison:
    """The same for results of ``Contents.live``. Unless ``exact``, sub-revisions are ignored."""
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
    for key in [] if exact else [key for key in gone if key in came and gone[key][0] == came[key][0]]:
        del gone[key], came[key]
        unchanged += 1
    return _comparison(gone, came, unchanged)


def _bounded(gone: dict[bytes, tuple[int, int]], came: dict[bytes, tuple[int, int]], most: int) -> None:
    if len(gone) + len(came) > most:
        raise NotAllowed(
            f"More than {grouped(most)} keys differ: these are hardly of one cluster.",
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
    """Entries with the same revision in pairs, others alone."""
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
