"""Download an object from a store."""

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
"""Seconds before each retry. The sequence restarts after any progress."""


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

    The content must match the hex ``sha256`` if that is known. Raises DigestMismatch and the errors of
    ``Download.run``.
    """
    download = Download(_Object(store, name, size, sha256, pauses), target, progress, cancelled)
    with ExitStack() as stack:
        made = download.run(stack)
        download.settle()
    return made


class _Object:
    """Implements ``pipeline.DownloadSource`` for an object in a store."""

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
                f"{self.place} no longer has {self.name}.",
                "It was deleted. Choose another location, or another backup.",
            )
        if found.size != self.size:
            raise self.reject(f"it has {found.size} bytes instead of the {self.size} in its manifest")
        with self._store.read_on(self.name, begin) as (offset, blocks):
            for block in blocks:
                yield offset, block
                offset += len(block)

    def ask_digest(self) -> None:
        """Return None, because a store's own digest does not show that the right content was uploaded."""

    def choose_pause(self, error: EtcdTuiError, failures: int, silence: float) -> float:
        if isinstance(error, Unreachable | StoreFault) and not isinstance(error, WrongDigest):
            if failures < len(self._pauses) and (isinstance(error, Unreachable) or error.again):
                return self._pauses[failures]
            # The store's own hint is about uploads.
            error.hint = f"Check {self.place} and the connection to it."
        raise error

    def reject(self, why: str) -> WrongDigest:
        return WrongDigest(
            f"{self.name} from {self.place} differs from what was verified: {why}.",
            "Fetch it again. If this happens again, choose another location or another backup.",
        )
