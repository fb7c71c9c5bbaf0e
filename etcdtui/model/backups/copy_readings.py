"""What was learned from the files of a backup themselves, whoever took it. Pure."""

import hashlib
from collections.abc import Iterable
from dataclasses import dataclass, field

from etcdtui.model.backups.host_files import ListedFile
from etcdtui.model.backups.manifest import Manifest
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.model.membership.members import Member

FilesKey = frozenset[tuple[str, str, str, int, float]]


@dataclass(frozen=True, slots=True)
class SnapshotContents:
    """What a snapshot says about itself. ``openshift`` is empty if it was not read."""

    revision: int
    members: tuple[Member, ...] = ()
    openshift: ClusterVersion = field(default_factory=ClusterVersion)
    last_write_time: float | None = None  # of its newest Lease


@dataclass(frozen=True, slots=True)
class CopyReading:
    """The result of reading one copy, which holds while its ``files`` keep their sizes and times.

    ``contents`` takes only a few pages, whereas ``manifest`` comes from a verification of every byte.
    ``damage`` says what is wrong with the files, and ``error`` why they cannot be read from this machine.
    """

    files: tuple[ListedFile, ...]
    contents: SnapshotContents | None = None
    manifest: Manifest | None = None
    damage: str = ""
    error: str = ""


def format_download_label(files: Iterable[ListedFile]) -> str:
    """Return a name for the download of files whose digests are unknown. No other files have the same."""
    return f"copy-{hashlib.sha256(ascii(sorted(make_files_key(files))).encode()).hexdigest()[:8]}"


def make_files_key(files: Iterable[ListedFile]) -> FilesKey:
    """Return what tells these files from any others, and from themselves after a write."""
    return frozenset((file.host, file.directory, file.name, file.size, file.modified) for file in files)
