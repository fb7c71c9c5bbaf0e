"""Reads single pages of a snapshot in a store, without downloading it."""

from etcdtui.errors import EtcdTuiError
from etcdtui.etcd.snapshot.bbolt import DamagedDatabase, PageReader, UnreadableDatabase
from etcdtui.stores.base import BackupStore


class NoRangeRequests(EtcdTuiError):
    """The store can only send whole objects."""


class ObjectPages(PageReader):
    """The object ``name``. Reading raises NoRangeRequests, UnreadableDatabase and the store's errors."""

    def __init__(self, store: BackupStore, name: str, size: int) -> None:
        self._store, self._name, self.size = store, name, size
        self._start, self._data = 0, b""  # the last answer, which is a whole block

    def read(self, offset: int, length: int) -> bytes:
        if offset < 0 or length < 0 or offset + length > self.size:
            raise DamagedDatabase(f"The file ends at byte {self.size}, but byte {offset + length} is needed.")
        if not self._start <= offset <= self._start + len(self._data) - length:
            self._start, self._data = offset, self._fetch_blocks(offset, length)
        return self._data[offset - self._start :][:length]

    def _fetch_blocks(self, offset: int, length: int) -> bytes:
        data = b""
        with self._store.open_object_at(self._name, offset) as (start, blocks):
            if start != offset:
                raise NoRangeRequests(f"{self._store.name} cannot send a part of {self._name}.")
            for block in blocks:
                data += block
                if len(data) >= length:
                    return data
        raise UnreadableDatabase(f"{self._name} in {self._store.name} cannot be read at byte {offset}.")
