"""Lock on etcd's database by another process, as by a leftover one: an etcd that starts waits for it."""

from __future__ import annotations

import contextlib
import fcntl
from pathlib import Path
from typing import IO


class DatabaseLock:
    """At most one lock on the file ``database``, which etcd must not have open when it is taken."""

    def __init__(self, database: Path) -> None:
        self.database = database
        self._file: IO[bytes] | None = None

    def take(self) -> None:
        """Lock the database, if it exists and nobody else has."""
        self.release()
        with contextlib.suppress(OSError):
            self._file = self.database.open("rb")
            fcntl.flock(self._file, fcntl.LOCK_SH | fcntl.LOCK_NB)

    def release(self) -> None:
        """Let etcd continue."""
        file, self._file = self._file, None
        if file is not None:
            file.close()
