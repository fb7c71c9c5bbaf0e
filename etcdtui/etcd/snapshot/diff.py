"""Compares two snapshots key by key, with limited memory.

If the snapshots share a history, a revision is the same write in both. Both lists are sorted by revision and
walked in parallel, and only entries that are missing from one of them are kept. Without a shared history that
means all entries, so their number is limited by ``MAX_DIFFERING_KEYS``.
"""

from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Final

from etcdtui.errors import NotAllowed
from etcdtui.etcd.snapshot.contents import LiveKey, SnapshotReader
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.backups.contents import ChangedKey, SnapshotComparison
from etcdtui.text import format_number

MAX_DIFFERING_KEYS: Final = 500_000


def compare_snapshots(
    before: Path,
    after: Path,
    *,
    cancelled: Callable[[], bool] | None = None,
    max_keys: int = MAX_DIFFERING_KEYS,
) -> SnapshotComparison:
    """Return the differences from ``before`` to ``after``.

    Raises ``NotAllowed`` for too many differences, ``DamagedDatabase`` and ``UnreadableDatabase``.
    """
    with (
        SnapshotReader(before, cancelled=cancelled) as old,
        SnapshotReader(after, cancelled=cancelled) as new,
    ):
        return compare_entries(old.iter_live_keys(), new.iter_live_keys(), max_keys)


def compare_entries(
    before: Iterable[LiveKey],
    after: Iterable[LiveKey],
    max_keys: int = MAX_DIFFERING_KEYS,
    *,
    exact: bool = True,
) -> SnapshotComparison:
    """Compare two sequences of live keys. Sub-revisions are ignored unless ``exact`` is set."""
    only_before: dict[bytes, tuple[int, int]] = {}
    only_after: dict[bytes, tuple[int, int]] = {}
    unchanged = 0
    for old, new in _pair_by_revision(iter(before), iter(after)):
        if old is not None and new is not None and old.key == new.key:
            unchanged += 1
            continue
        if old is not None:
            only_before[old.key] = old.revision
        if new is not None:
            only_after[new.key] = new.revision
        _check_difference_limit(only_before, only_after, max_keys)
    if not exact:
        same_main_revision = [
            key for key, (main, _) in only_before.items() if key in only_after and only_after[key][0] == main
        ]
        for key in same_main_revision:
            del only_before[key], only_after[key]
            unchanged += 1
    return _build_comparison(only_before, only_after, unchanged)


def _check_difference_limit(
    only_before: dict[bytes, tuple[int, int]], only_after: dict[bytes, tuple[int, int]], max_keys: int
) -> None:
    if len(only_before) + len(only_after) > max_keys:
        raise NotAllowed(
            f"More than {format_number(max_keys)} keys differ, "
            "so the two snapshots are probably not from the same cluster.",
            "Compare their contents by kind and namespace instead.",
            code=Refusal.OVER_LIMIT,
        )


def _build_comparison(
    only_before: dict[bytes, tuple[int, int]], only_after: dict[bytes, tuple[int, int]], unchanged: int
) -> SnapshotComparison:
    both = only_before.keys() & only_after.keys()
    return SnapshotComparison(
        added=_list_changes(only_after.keys() - both, only_before, only_after),
        changed=_list_changes(both, only_before, only_after),
        removed=_list_changes(only_before.keys() - both, only_before, only_after),
        unchanged=unchanged,
    )


def _list_changes(
    keys: Iterable[bytes], only_before: dict[bytes, tuple[int, int]], only_after: dict[bytes, tuple[int, int]]
) -> tuple[ChangedKey, ...]:
    return tuple(
        ChangedKey(key.decode("utf-8", "backslashreplace"), only_before.get(key), only_after.get(key))
        for key in sorted(keys)
    )


def _pair_by_revision(
    before: Iterator[LiveKey], after: Iterator[LiveKey]
) -> Iterator[tuple[LiveKey | None, LiveKey | None]]:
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
