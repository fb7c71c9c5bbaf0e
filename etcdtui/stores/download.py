"""Download an object from a store."""

from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path

from etcdtui.errors import EtcdTuiError, NotFound, Unreachable
from etcdtui.local_files import CancelEvent, TransferCallback
from etcdtui.model.backups.manifest import ManifestFile
from etcdtui.stores.base import BackupStore, DigestMismatch, StoreFault
from etcdtui.stores.pipeline import Download, OffsetBlocks

RETRY_DELAYS = (1.0, 3.0, 8.0)
"""Seconds before each retry. The sequence restarts after any progress."""


def download_from_store(
    store: BackupStore,
    name: str,
    target: Path,
    *,
    size: int,
    sha256: str | None,
    progress: TransferCallback | None = None,
    cancelled: CancelEvent | None = None,
    retry_delays: Sequence[float] = RETRY_DELAYS,
) -> ManifestFile:
    """Download the object ``name`` (``size`` bytes) to ``target``, completely or not at all.

    The content must match the hex ``sha256`` if that is known. Raises DigestMismatch and the errors of
    ``Download.run``.
    """
    download = Download(
        _StoreObjectSource(store, name, size, sha256, retry_delays), target, progress, cancelled
    )
    with ExitStack() as stack:
        file = download.run(stack)
        download.commit()
    return file


class _StoreObjectSource:
    """Implements ``pipeline.DownloadSource`` for an object in a store."""

    resume_alignment = 1

    def __init__(
        self, store: BackupStore, name: str, size: int, sha256: str | None, retry_delays: Sequence[float]
    ):
        self._store, self._retry_delays = store, retry_delays
        self.location, self.name, self.size, self.sha256 = store.name, name, size, sha256

    def read(self, start: int) -> OffsetBlocks:
        """Yield the object from byte ``start`` as (offset, block), after checking that it has the expected
        size.
        """
        if start == self.size:
            return
        stored = self._store.stat(self.name)
        if stored is None:
            raise NotFound(
                f"{self.location} no longer has {self.name}.",
                "It was deleted. Choose another location, or another backup.",
            )
        if stored.size != self.size:
            raise self.make_corruption_error(
                f"it has {stored.size} bytes instead of the {self.size} in its manifest"
            )
        with self._store.open_object_at(self.name, start) as (offset, blocks):
            for block in blocks:
                yield offset, block
                offset += len(block)

    def fetch_digest(self) -> None:
        """Return None, because a store's own digest does not show that the right content was uploaded."""

    def choose_retry_delay(self, error: EtcdTuiError, failures: int, silence: float) -> float:
        """Return the seconds to wait before the next attempt, or raise ``error`` to give up."""
        if isinstance(error, Unreachable | StoreFault) and not isinstance(error, DigestMismatch):
            is_retryable = isinstance(error, Unreachable) or error.retryable
            if is_retryable and failures < len(self._retry_delays):
                return self._retry_delays[failures]
        raise error

    def make_corruption_error(self, reason: str) -> DigestMismatch:
        return DigestMismatch(
            f"{self.name} from {self.location} differs from what was verified: {reason}.",
            "Fetch it again. If this happens again, choose another location or another backup.",
        )
