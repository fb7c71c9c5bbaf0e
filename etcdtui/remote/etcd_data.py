"""Read a member's database on its host, page by page, without stopping the member or copying the file."""

import re
from collections.abc import Sequence
from dataclasses import dataclass

from etcdtui.errors import CommandFailed, NotFound
from etcdtui.etcd.cluster_version import CLUSTER_VERSION_KEY, parse_value
from etcdtui.etcd.snapshot.bbolt import DamagedDatabase, PageReader, UnreadableDatabase
from etcdtui.etcd.snapshot.position import ConcurrentWrite, read_position
from etcdtui.etcd.snapshot.stored_value import locate_value_after_key
from etcdtui.model.cluster.storage.surviving_data import DataPosition
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.remote.runner import Runner
from etcdtui.shell import load_script

MAX_READ_ATTEMPTS = 5  # a running member writes every 100 ms, which can invalidate a read
READ_TIMEOUT = 15.0  # seconds for one read
SECTOR_BYTES = 512
MAX_OBJECT_BYTES = 2 << 20  # etcd accepts 1.5 MiB

_STAT_DATABASE_SCRIPT = load_script("restore/data")
_READ_PAGE_SCRIPT = load_script("restore/page")
_FIND_KEY_SCRIPT = load_script("restore/find_key")

_KEY_LINE_PATTERN = re.compile(r"^(\d{1,15}) ((?:[0-9a-f]{2})+)$", re.MULTILINE)
_DATABASE_LINE_PATTERN = re.compile(r"^db (\d{1,15}) (\d{1,12})$", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class DatabaseOnDisk:
    position: DataPosition
    size: int


class ReadFailed(UnreadableDatabase):
    """The host answered, but could not read the file."""


class RemotePages(PageReader):
    """The database at ``path`` on a host. Reading raises UnreadableDatabase and the Runner's errors."""

    def __init__(self, runner: Runner, sudo: Sequence[str], path: str, size: int) -> None:
        self._runner, self._sudo, self._path, self.size = runner, tuple(sudo), path, size

    def read(self, offset: int, length: int) -> bytes:
        """Return ``length`` bytes at ``offset``. The host reads the whole sectors that contain them."""
        if offset < 0 or length < 0 or offset + length > self.size:
            raise DamagedDatabase(f"The file ends at byte {self.size}, but byte {offset + length} is needed.")
        first_sector, offset_in_sector = divmod(offset, SECTOR_BYTES)
        end_sector = (offset + length + SECTOR_BYTES - 1) // SECTOR_BYTES  # rounded up
        args = (
            "sh",
            "-c",
            _READ_PAGE_SCRIPT,
            "etcdtui-read-page",
            self._path,
            str(first_sector),
            str(end_sector - first_sector),
        )
        result = self._runner.run((*self._sudo, *args), timeout=READ_TIMEOUT)
        data = result.stdout[offset_in_sector : offset_in_sector + length]
        if not result.ok or len(data) < length:
            raise ReadFailed(f"{self._path} on {self._runner.host} cannot be read at byte {offset}.")
        return data


def read_database_position(runner: Runner, sudo: Sequence[str], data_dir: str) -> DatabaseOnDisk:
    """Return the position of the database in etcd's data directory. Raises like ``read_database_file``."""
    return read_database_file(runner, sudo, f"{data_dir}/member/snap/db")


def read_database_file(runner: Runner, sudo: Sequence[str], path: str) -> DatabaseOnDisk:
    """Return the position of a database or a snapshot.

    Raises NotFound if there is no database, and also DamagedDatabase, UnreadableDatabase and the Runner's
    errors.
    """
    for attempts_left in reversed(range(MAX_READ_ATTEMPTS)):
        size_and_mtime = stat_file(runner, sudo, path)
        if size_and_mtime is None:
            directory = path.removesuffix("/member/snap/db")
            raise NotFound(f"There is no etcd database in {directory} on {runner.host}.")
        size, _ = size_and_mtime
        pages = RemotePages(runner, sudo, path, size)
        try:
            return DatabaseOnDisk(read_position(pages), size)
        except ConcurrentWrite as exc:
            if not attempts_left:
                raise UnreadableDatabase(
                    f"The database on {runner.host} is changing faster than it can be read from here.",
                    "Its member is running, so query the member instead.",
                ) from exc
        except DamagedDatabase as exc:
            raise DamagedDatabase(f"The database on {runner.host} is damaged: {exc.message}") from exc
    raise AssertionError("unreachable")


def read_cluster_version_on_host(runner: Runner, sudo: Sequence[str], path: str) -> ClusterVersion | None:
    """Return the OpenShift cluster and release that a database or a snapshot holds.

    The result is empty if it holds none, and None if that is unknown. The host reads the whole file. Raises
    the Runner's errors.
    """
    try:
        return search_cluster_version(runner, sudo, path, READ_TIMEOUT)
    except ReadFailed:
        return None


def search_cluster_version(
    runner: Runner, sudo: Sequence[str], path: str, timeout: float
) -> ClusterVersion | None:
    """Like ``read_cluster_version_on_host``, but raise ReadFailed if the file could not be searched."""
    values = locate_values(runner, sudo, path, CLUSTER_VERSION_KEY, timeout)
    for _, offset, length in values[:MAX_READ_ATTEMPTS]:
        try:
            value = read_value(runner, sudo, path, offset, length)
        except UnreadableDatabase:
            continue
        if (version := parse_value(value)).cluster_id:
            return version
    return None if values else ClusterVersion()


def locate_values(
    runner: Runner, sudo: Sequence[str], path: str, key: bytes, timeout: float
) -> list[tuple[int, int, int]]:
    """Return the revision, offset and length of the key's values, the newest first. Raises ReadFailed.

    Free pages keep old revisions, and copies that are partly overwritten.
    """
    args = ("sh", "-c", _FIND_KEY_SCRIPT, "etcdtui-find-key", path, key.decode())
    result = runner.run((*sudo, *args), timeout=timeout)
    output = result.stdout_text()
    if not result.ok or not output.endswith("end\n"):
        raise ReadFailed(f"{path} on {runner.host} could not be searched: {result.reason}.")
    values = []
    for key_offset, following in _KEY_LINE_PATTERN.findall(output):
        if located := locate_value_after_key(bytes.fromhex(following)):
            revision, offset, length = located
            values.append((revision, int(key_offset) + len(key) + offset, length))
    return sorted(values, reverse=True)


def read_value(runner: Runner, sudo: Sequence[str], path: str, offset: int, length: int) -> bytes:
    return RemotePages(runner, sudo, path, offset + length).read(offset, min(length, MAX_OBJECT_BYTES))


def stat_file(runner: Runner, sudo: Sequence[str], path: str) -> tuple[int, float] | None:
    """Return the size and the mtime of a file, or None if it does not exist. Raises CommandFailed."""
    result = runner.run(
        (*sudo, "sh", "-c", _STAT_DATABASE_SCRIPT, "etcdtui-database", path), timeout=READ_TIMEOUT
    )
    output = result.stdout_text()
    if not result.ok or not output.startswith("etcdtui database\n") or not output.endswith("end\n"):
        raise CommandFailed(f"{path} on {runner.host} cannot be read: {result.reason}.", status=result.status)
    database = _DATABASE_LINE_PATTERN.search(output)
    if database is None:
        return None
    size, modified_at = database.groups()
    return int(size), float(modified_at)
