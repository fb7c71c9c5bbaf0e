"""A store as the source of a download."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path

from etcdtui.errors import EtcdTuiError, NotFound, Unreachable
from etcdtui.local_files import Cancel, Progress
from etcdtui.model.backups.manifest import File
from etcdtui.stores.base import Store, StoreFault, WrongDigest
from etcdtui.stores.pipeline import Blocks, Download

PAUSES = (1.0, 3.0, 8.0)
"""Seconds before each retry; the series restarts after any progress."""


def fetch(
    store: Store,
    name: str,
    target: Path,
    *,
    size: int,
    sha256: str | None,
    progress: Progress | None = None,
    cancelled: Cancel | None = None,
    pauses: Sequence[float] = PAUSES,
) -> File:
    """Download the object ``name`` (``size`` bytes) to ``target``, completely or not at all.

    The content must match ``sha256`` in hex, if known. Raises WrongDigest, and as ``Download.run``.
    """
    download = Download(_Object(store, name, size, sha256, pauses), target, progress, cancelled)
    with ExitStack() as stack:
        made = download.run(stack)
        download.settle()
    return made


class _Object:
    """Implements ``pipeline.Source``."""

    step = 1

    def __init__(self, store: Store, name: str, size: int, sha256: str | None, pauses: Sequence[float]):
        self._store, self._pauses = store, pauses
        self.place, self.name, self.size, self.sha256 = store.name, name, size, sha256

    def read(self, begin: int) -> Blocks:
        if begin == self.size:
            return
        found = self._store.stat(self.name)
        if found is None:
            raise NotFound(
                f"{self.place} has no {self.name} any more.",
                "Somebody removed it: take another place, or another backup.",
            )
        if found.size != self.size:
            raise self.reject(f"it has {found.size} bytes instead of the {self.size} of its manifest")
        with self._store.read_on(self.name, begin) as (offset, blocks):
            for block in blocks:
                yield offset, block
                offset += len(block)

    def ask_digest(self) -> None:
        """A store's own digest says nothing about what was put there."""

    def choose_pause(self, error: EtcdTuiError, failures: int, silence: float) -> float:
        if isinstance(error, Unreachable | StoreFault) and not isinstance(error, WrongDigest):
            if failures < len(self._pauses) and (isinstance(error, Unreachable) or error.again):
                return self._pauses[failures]
            error.hint = f"Check {self.place} and the way to it."  # the store's own hint is about uploads
        raise error

    def reject(self, why: str) -> WrongDigest:
        return WrongDigest(
            f"{self.name} of {self.place} is not what was verified: {why}.",
            "Fetch it again; if this repeats, take it from another place, or another backup.",
        )
