"""Locks etcd's database as a leftover process would, so that a starting etcd has to wait."""

import contextlib
import fcntl
from pathlib import Path
from typing import IO


class DatabaseLock:
    """Holds at most one lock on the file ``database``. etcd must not have the file open when it is locked."""

    def __init__(self, database: Path) -> None:
        self.database = database
        self._file: IO[bytes] | None = None

    def acquire(self) -> None:
        """Lock the database, if it exists and nobody else has locked it."""
        self.release()
        with contextlib.suppress(OSError):
            self._file = self.database.open("rb")
            fcntl.flock(self._file, fcntl.LOCK_SH | fcntl.LOCK_NB)

    def release(self) -> None:
        """Release the lock, so that etcd can continue."""
        file, self._file = self._file, None
        if file is not None:
            file.close()
