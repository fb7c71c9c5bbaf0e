"""Read a member's database on its host, page by page, without stopping the member or copying the file."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass

from etcdtui.errors import CommandFailed, NotFound
from etcdtui.etcd.snapshot.bbolt import Damaged, Pages, Unreadable
from etcdtui.etcd.snapshot.position import Overtaken, position
from etcdtui.model.advice.surviving_data import Position
from etcdtui.remote.runner import Runner
from etcdtui.shell import script

TRIES = 5  # a running member writes every 100 ms, which can invalidate a read
TIMEOUT = 15.0  # seconds for one read
SECTOR = 512

_LOOK = script("restore/data")
_READ = script("restore/page")

_DB = re.compile(r"^db (\d{1,15}) (\d{1,12})$", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class OnDisk:
    """The position of a member's data. ``modified_at`` is the file's mtime by the host's clock."""

    position: Position
    size: int
    written: float


class RemotePages(Pages):
    """The database at ``path`` on a host. Reading raises Unreadable and the Runner's errors."""

    def __init__(self, runner: Runner, sudo: Sequence[str], path: str, size: int) -> None:
        self._runner, self._sudo, self._path, self.size = runner, tuple(sudo), path, size

    def read(self, offset: int, length: int) -> bytes:
        if offset < 0 or length < 0 or offset + length > self.size:
            raise Damaged(f"The file ends at byte {self.size}, but byte {offset + length} is needed.")
        first, last = offset // SECTOR, -(-(offset + length) // SECTOR)
        words = ("sh", "-c", _READ, "etcdtui-read-page", self._path, str(first), str(last - first))
        done = self._runner.run((*self._sudo, *words), timeout=TIMEOUT)
        data = done.stdout[offset - first * SECTOR :][:length]
        if not done.ok or len(data) < length:
            raise Unreadable(f"{self._path} on {self._runner.host} cannot be read at byte {offset}.")
        return data


def read_position(runner: Runner, sudo: Sequence[str], folder: str) -> OnDisk:
    """Return the position of the database in etcd's data directory.

    Raises NotFound if there is no database, and also Damaged, Unreadable and the Runner's errors.
    """
    for left in reversed(range(TRIES)):
        size, written = _look(runner, sudo, folder)
        pages = RemotePages(runner, sudo, f"{folder}/member/snap/db", size)
        try:
            return OnDisk(position(pages), size, written)
        except Overtaken as exc:
            if not left:
                raise Unreadable(
                    f"The database on {runner.host} is changing faster than it can be read from here.",
                    "Its member is running, so query the member instead.",
                ) from exc
        except Damaged as exc:
            raise Damaged(f"The database on {runner.host} is damaged: {exc.message}") from exc
    raise AssertionError("unreachable")


def _look(runner: Runner, sudo: Sequence[str], folder: str) -> tuple[int, float]:
    done = runner.run((*sudo, "sh", "-c", _LOOK, "etcdtui-database", folder), timeout=TIMEOUT)
    output = done.out()
    if not done.ok or not output.startswith("etcdtui database\n") or not output.endswith("end\n"):
        raise CommandFailed(f"{folder} on {runner.host} cannot be read: {done.reason}.", status=done.status)
    database = _DB.search(output)
    if database is None:
        raise NotFound(f"There is no etcd database in {folder} on {runner.host}.")
    return int(database[1]), float(database[2])
