"""Sorts millions of keys in little memory, without a temporary file. No I/O."""

import heapq
import marshal
import zlib
from collections.abc import Iterator
from typing import Any, Final

RECORDS_PER_RUN: Final = 32_768
RECORDS_PER_BLOCK: Final = 256

Record = tuple[Any, ...]


class CompactSorter:
    """Collects plain tuples of numbers and text, and yields them in ascending order.

    A key and its location take about 500 bytes as Python objects, but about 30 when sorted and compressed. So
    they are kept as sorted runs of compressed blocks, which are merged with one open block for each run.
    """

    def __init__(self) -> None:
        self._runs: list[list[bytes]] = []
        self._pending: list[Record] = []

    def add(self, record: Record) -> None:
        self._pending.append(record)
        if len(self._pending) == RECORDS_PER_RUN:
            run, self._pending = sorted(self._pending), []
            blocks = (
                run[first : first + RECORDS_PER_BLOCK] for first in range(0, len(run), RECORDS_PER_BLOCK)
            )
            self._runs.append([zlib.compress(marshal.dumps(block), 1) for block in blocks])

    def __iter__(self) -> Iterator[Record]:
        return iter(heapq.merge(sorted(self._pending), *map(_expand_run, self._runs)))


def _expand_run(blocks: list[bytes]) -> Iterator[Record]:
    for block in blocks:
        yield from marshal.loads(zlib.decompress(block))
