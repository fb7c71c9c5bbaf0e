"""Reads what a snapshot says about itself from a few pages, wherever it is. This verifies nothing."""

from etcdtui.etcd.snapshot.bbolt import PageReader
from etcdtui.etcd.snapshot.position import read_members, read_position
from etcdtui.model.backups.copy_readings import SnapshotContents


class CachedPages(PageReader):
    """A snapshot never changes, so no page has to cross the network twice."""

    def __init__(self, pages: PageReader) -> None:
        self._pages, self.size = pages, pages.size
        self._cache: dict[tuple[int, int], bytes] = {}

    def read(self, offset: int, length: int) -> bytes:
        if (offset, length) not in self._cache:
            self._cache[offset, length] = self._pages.read(offset, length)
        return self._cache[offset, length]


def read_snapshot_contents(pages: PageReader) -> SnapshotContents:
    """Return its revision, members and age. Raises DamagedDatabase and the errors of ``pages``."""
    cached = CachedPages(pages)
    position = read_position(cached)
    return SnapshotContents(position.revision, read_members(cached), last_write_time=position.last_write_time)
