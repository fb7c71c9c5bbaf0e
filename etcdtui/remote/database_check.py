"""Verifies a snapshot or a database on its host, so that only a few of its pages cross the link.

Unlike the full verification, etcd's check does not decode the entries, and may not notice their order.
"""

import posixpath
import re
from dataclasses import dataclass, replace

from etcdtui.errors import EtcdTuiError, NotFound
from etcdtui.etcd.snapshot.bbolt import DamagedDatabase
from etcdtui.etcd.snapshot.in_place import CachedPages
from etcdtui.etcd.snapshot.position import read_facts
from etcdtui.etcd.snapshot.verify import DIGEST_BYTES, require_complete_file
from etcdtui.model.backups.verification import SnapshotFacts
from etcdtui.openshift.paths import Layout
from etcdtui.remote.etcd_data import (
    MAX_READ_ATTEMPTS,
    SECTOR_BYTES,
    RemotePages,
    locate_values,
    read_value,
    search_cluster_version,
    stat_file,
)
from etcdtui.remote.runner import Runner
from etcdtui.shell import load_script
from etcdtui.text import sanitize

MIN_PASS_TIMEOUT = 60  # seconds for one pass over the file, besides the time for its size
SLOWEST_READ_BYTES_PER_SECOND = 10 << 20
_TIMEOUT_EXIT_CODE = 124

_RESULT_PATTERN = re.compile(r"checked ([0-9a-f]{64}) ([0-9a-f]{64}) (\d+)\n(.*)", re.DOTALL)
_PASSED_PATTERN = re.compile(r'^\{"hash":\d+,"revision":\d+,', re.MULTILINE)
# bbolt mostly crashes on damage. The exit codes are also those of a wrong option or a lack of memory.
_CRASH_PATTERN = re.compile(
    r"^(?:panic: |unexpected fault address|fatal error: stack overflow).*", re.MULTILINE
)
# A crash elsewhere, as in FIPS mode without the right OpenSSL, says nothing about the file.
_READING_FRAME_PATTERN = re.compile(r"^\S+/(?:bbolt(?:/[\w/]+)?|snapshot)\.(?!init\b)\S+\(", re.MULTILINE)
_DAMAGE_PATTERN = re.compile(
    r"^Error: .*(?:integrity check failed|cannot (?:get hash|parse|unmarshal)|nil bucket).*", re.MULTILINE
)


class CheckNotRun(EtcdTuiError):
    """A check gave no result, so the file is neither verified nor known to be damaged."""


@dataclass(frozen=True, slots=True)
class CheckedDatabase:
    """``size`` and ``sha256`` are those of its snapshot: the file itself, with a digest if it has none."""

    facts: SnapshotFacts
    size: int
    sha256: str
    has_digest: bool


def check_database_on_host(runner: Runner, layout: Layout, path: str) -> CheckedDatabase:
    """Check a file that nothing writes to. Its keys are not counted.

    Raises NotFound, DamagedDatabase, CheckNotRun, UnreadableDatabase and the Runner's errors.
    """
    size_and_mtime = stat_file(runner, layout.sudo, path)
    if size_and_mtime is None:
        raise NotFound(f"{path} on {runner.host} is gone.")
    size, _ = size_and_mtime
    pages = CachedPages(RemotePages(runner, layout.sudo, path, size))
    has_digest = size % SECTOR_BYTES == DIGEST_BYTES
    length = size - DIGEST_BYTES if has_digest else size
    meta = require_complete_file(pages, posixpath.basename(path), has_digest=has_digest)
    facts = read_facts(pages, meta)
    timeout = _choose_pass_timeout(size)
    database_digest, snapshot_digest, status, output = _run_check(runner, layout, path, length, timeout)
    if has_digest and pages.read(length, DIGEST_BYTES).hex() != database_digest:
        raise DamagedDatabase("The sha256 after the database does not match.")
    _require_sound_structure(runner.host, int(status), output)
    # As after the full verification, only the members identify a snapshot without a readable ID.
    if openshift := search_cluster_version(runner, layout.sudo, path, timeout):
        facts = replace(facts, openshift=openshift)
    return CheckedDatabase(facts, length + DIGEST_BYTES, snapshot_digest, has_digest)


def read_newest_values(runner: Runner, layout: Layout, path: str, key: bytes) -> list[bytes]:
    """Return the copies of the key's last revision. Raises UnreadableDatabase and the Runner's errors."""
    size, _ = stat_file(runner, layout.sudo, path) or (0, 0)
    values = locate_values(runner, layout.sudo, path, key, _choose_pass_timeout(size))
    return [
        read_value(runner, layout.sudo, path, offset, length)
        for revision, offset, length in values[:MAX_READ_ATTEMPTS]
        if revision == values[0][0] and offset + length <= size
    ]


def _choose_pass_timeout(size: int) -> int:
    return MIN_PASS_TIMEOUT + size // SLOWEST_READ_BYTES_PER_SECOND


def _run_check(runner: Runner, layout: Layout, path: str, length: int, timeout: int) -> tuple[str, ...]:
    script = ("sh", "-c", load_script("restore/check_database"), "etcdtui-check-database")
    tools = (layout.resolve(layout.client_tools), layout.etcd_env, layout.common_tools)
    result = runner.run((*layout.sudo, *script, path, str(length), str(timeout), *tools), timeout=5 * timeout)
    match = _RESULT_PATTERN.fullmatch(result.stdout_text())
    if not result.ok or match is None:
        raise CheckNotRun(f"The checksum of {path} on {runner.host} could not be computed: {result.reason}.")
    return match.groups()


def _require_sound_structure(host: str, status: int, output: str) -> None:
    if status == 0 and _PASSED_PATTERN.search(output):
        return
    crash = _CRASH_PATTERN.search(output) if _READING_FRAME_PATTERN.search(output) else None
    if damage := crash or _DAMAGE_PATTERN.search(output):
        raise DamagedDatabase(f"It fails etcd's check of its structure ({sanitize(damage[0], 200)}).")
    reason = sanitize(" ".join(output.split()), 200) or f"exit code {status}"
    if status == _TIMEOUT_EXIT_CODE:
        reason = "it took too long, as it does on a file that is damaged or in use"
    raise CheckNotRun(f"etcd's check of the structure gave no result on {host} ({reason}).")
