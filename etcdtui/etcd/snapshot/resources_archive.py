"""Verifies the resources archive of a backup, a gzip tar with the resources of the static pods.

``cluster-backup.sh`` packs the directory of each static pod's running revision, for example
``static-pod-resources/kube-apiserver-pod-9``. A restore unpacks them to ``/etc/kubernetes`` and starts the
pods from their manifests, for example ``kube-apiserver-pod.yaml``. The archive is read to its end to verify
gzip's checksum; nothing is unpacked to disk.
"""

import gzip
import hashlib
import posixpath
import re
import struct
import tarfile
import zlib
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from io import BufferedIOBase
from pathlib import Path
from tarfile import HeaderError
from typing import IO, Any, Final, cast

from etcdtui.errors import Cancelled
from etcdtui.etcd.snapshot.bbolt import DamagedDatabase, PagedFile
from etcdtui.etcd.snapshot.other_formats import read_head, refuse_other_format
from etcdtui.etcd.snapshot.verify import check_unchanged
from etcdtui.model.backups.verification import Check, CheckOutcome, ResourcesVerification
from etcdtui.text import format_count, format_size, join_with_and, sanitize

STATIC_PODS: Final = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
_OTHER_FORMATS: Final = {
    b"PK\x03\x04": "zip",
    b"\x28\xb5\x2f\xfd": "zstd",
    b"\xfd7zXZ\x00": "xz",
    b"BZh": "bzip2",
}
MAX_UNPACKED_BYTES: Final = 100 << 20  # real archives have a few hundred kilobytes
MAX_ARCHIVE_FILES: Final = 20_000
_POD_DIRECTORY_PATTERN = re.compile(
    r"^(?:.*/)?static-pod-resources/(?P<pod>[a-z-]+)-pod-(?P<revision>\d{1,9})(?:/(?P<rest>.*))?\Z", re.DOTALL
)
_EndOfArchive: Final[type[HeaderError]] = tarfile.EOFHeaderError  # type: ignore[attr-defined]
# exceptions of tarfile and zlib for invalid archives
ARCHIVE_ERRORS: tuple[type[Exception], ...] = (
    tarfile.TarError,
    zlib.error,
    struct.error,
    EOFError,
    OSError,
    ValueError,
)
ARCHIVE_ERRORS += (DamagedDatabase, ArithmeticError, LookupError, RecursionError)


@dataclass(slots=True)
class _ArchiveContents:
    revisions: dict[str, set[int]] = field(default_factory=dict)
    manifests: set[str] = field(default_factory=set)  # pods whose directory has their manifest
    escaping_paths: list[str] = field(default_factory=list)
    special_files: list[str] = field(default_factory=list)
    has_restore_pod: bool = False
    files: int = 0


class SizeLimitedStream:
    """Unpacked stream with a size limit."""

    def __init__(self, inner: BufferedIOBase, cancelled: Callable[[], bool] | None = None) -> None:
        self._inner, self._cancelled = inner, cancelled
        self.bytes_read, self.limit = 0, MAX_UNPACKED_BYTES  # bytes

    def read(self, length: int = -1) -> bytes:
        if self._cancelled is not None and self._cancelled():
            raise Cancelled("The verification of the resources was stopped.")
        data = self._inner.read(min(length, 1 << 16) if length >= 0 else 1 << 16)
        self.bytes_read += len(data)
        if self.bytes_read > self.limit:
            raise DamagedDatabase(
                f"It unpacks to more than {format_size(self.limit)}, which is too much for a backup."
            )
        return data


class _StrictTarInfo(tarfile.TarInfo):
    """Reports a broken header as damage; tarfile treats it as the end of the archive."""

    @classmethod
    def fromtarfile(cls, tarfile: tarfile.TarFile) -> _StrictTarInfo:
        try:
            return super().fromtarfile(tarfile)
        except _EndOfArchive:
            raise
        except HeaderError as exc:
            raise DamagedDatabase(f"A header in the archive is damaged: {sanitize(str(exc), 120)}.") from exc


def verify_resources(path: Path, *, cancelled: Callable[[], bool] | None = None) -> ResourcesVerification:
    """Read the whole archive and verify its contents. Damage is reported in the checks.

    Raises ``UnreadableDatabase`` if the file cannot be read or is encrypted, and ``Cancelled``.
    """
    with PagedFile(path) as file:
        refuse_other_format(path.name, read_head(file))
        digest = hashlib.sha256()
        for chunk in file.read_chunks(file.size):
            digest.update(chunk)
        archive, unpacked, problem = _scan_archive(path, cancelled)
        checks = (
            _check_archive(file, archive, unpacked, problem),
            _check_paths(archive, problem),
            _check_static_pods(archive, problem),
            check_unchanged(file),
        )
        return ResourcesVerification(
            name=path.name,
            size=file.size,
            sha256=digest.hexdigest(),
            checks=checks,
            revisions=tuple(
                (pod, max(archive.revisions[pod])) for pod in STATIC_PODS if pod in archive.revisions
            ),
            has_restore_pod=archive.has_restore_pod,
            file_count=archive.files,
            unpacked_bytes=unpacked,
        )


def _scan_archive(path: Path, cancelled: Callable[[], bool] | None) -> tuple[_ArchiveContents, int, str]:
    """Return the contents of the archive, its unpacked size, and the error message if reading failed."""
    contents, problem = _ArchiveContents(), ""
    with gzip.open(path, "rb") as inner:
        stream = SizeLimitedStream(inner, cancelled)
        try:
            for _, member in read_members(stream):
                _record_member(contents, member)
        except DamagedDatabase as damage:
            problem = damage.message
        except ARCHIVE_ERRORS as exc:
            reason = _describe_other_format(path) or sanitize(str(exc), 120) or type(exc).__name__
            problem = f"It is not a readable gzip tar, or its end is missing: {reason}."
    return contents, stream.bytes_read, problem


def read_members(stream: SizeLimitedStream) -> Iterator[tuple[tarfile.TarFile, tarfile.TarInfo]]:
    """Yield the entries of a tar in order, then check its end. Raises one of ``ARCHIVE_ERRORS``."""
    with tarfile.open(mode="r|", fileobj=cast(Any, stream), tarinfo=_StrictTarInfo) as archive:
        for member in archive:
            yield archive, member
        _check_archive_end(cast(Any, archive.fileobj))


def _describe_other_format(path: Path) -> str:
    """Return a clause that says what the file is instead of a gzip tar, or "" if that is unknown."""
    with path.open("rb") as file:
        start = file.read(tarfile.BLOCKSIZE)
    # The magic of a plain tar: browsers and proxies may decompress what they transfer.
    if start[257:262] == b"ustar":
        return "it was decompressed in transit; compress it again with gzip"
    for format_magic, format_name in _OTHER_FORMATS.items():
        if start.startswith(format_magic):
            return f"it is compressed with {format_name}; compress it with gzip instead"
    return ""


def _check_archive_end(stream: IO[bytes]) -> None:
    """Check the second of the two zero blocks that end an archive.

    Then read to the end of the file, so that gzip verifies its checksum.
    """
    rest = stream.read(tarfile.BLOCKSIZE)
    if len(rest) < tarfile.BLOCKSIZE:
        raise DamagedDatabase("The end of the archive is missing.")
    while rest:
        if rest.strip(b"\0"):
            raise DamagedDatabase("There is unexpected data after the end of the archive.")
        rest = stream.read(1 << 16)


def _record_member(contents: _ArchiveContents, member: tarfile.TarInfo) -> None:
    """Record what one tar entry shows: an unsafe path, a pod's revision or manifest, or the restore pod."""
    contents.files += 1
    if contents.files > MAX_ARCHIVE_FILES:
        raise DamagedDatabase(
            f"It holds more than {MAX_ARCHIVE_FILES} files, which is too many for the static pods."
        )
    name, printable_name = member.name, sanitize(member.name, 120)
    if is_outside_target(name):
        contents.escaping_paths.append(f"{printable_name} would be written outside the directory.")
    if member.issym() or member.islnk():
        # A symbolic link is relative to its directory, a hard link to the top of the archive.
        base = posixpath.dirname(name) if member.issym() else ""
        if is_outside_target(posixpath.join(base, member.linkname)):
            contents.escaping_paths.append(
                f"{printable_name} links to {sanitize(member.linkname, 120)}, outside the directory."
            )
    elif not (member.isfile() or member.isdir()):
        contents.special_files.append(f"{printable_name} is neither a file nor a directory.")
    if match := _POD_DIRECTORY_PATTERN.match(posixpath.normpath(name)):
        contents.revisions.setdefault(match["pod"], set()).add(int(match["revision"]))
        if match["rest"] == f"{match['pod']}-pod.yaml" and member.isreg() and member.size:
            contents.manifests.add(match["pod"])
    if name.endswith("/restore-etcd-pod/pod.yaml") and member.isfile() and member.size:
        contents.has_restore_pod = True


def is_outside_target(name: str) -> bool:
    """Return whether a path in the archive leads out of the target directory."""
    if name.startswith(("/", "\\")) or "\0" in name or re.match(r"[A-Za-z]:", name):
        return True
    depth = 0
    for part in re.split(r"[/\\]", name):
        if part == "..":
            depth -= 1
        elif part not in ("", "."):
            depth += 1
        if depth < 0:
            return True
    return False


def _check_archive(file: PagedFile, contents: _ArchiveContents, unpacked: int, problem: str) -> Check:
    if file.size == 0:
        return Check("archive", CheckOutcome.FAILED, "The file is empty.")
    if problem:
        return Check("archive", CheckOutcome.FAILED, problem)
    text = (
        f"{format_count(contents.files, 'entry', 'entries')}, {format_size(unpacked)} in total, "
        "readable to the end."
    )
    return Check("archive", CheckOutcome.OK, text)


def _check_paths(contents: _ArchiveContents, problem: str) -> Check:
    """Check that the archive is safe to unpack. ``problem`` says why it was not read to the end."""
    unsafe = contents.escaping_paths + contents.special_files
    if unsafe:
        return Check("paths", CheckOutcome.FAILED, unsafe[0], tuple(unsafe[1:20]))
    if problem:
        return Check("paths", CheckOutcome.NOT_APPLICABLE, "Not all paths could be read.")
    return Check("paths", CheckOutcome.OK, "No path leads out of the directory it is unpacked to.")


def _check_static_pods(contents: _ArchiveContents, problem: str) -> Check:
    """Check that the archive has exactly one revision of each static pod, with its manifest."""
    missing = [pod for pod in STATIC_PODS if pod not in contents.revisions]
    missing_manifests = [
        f"{pod}-pod.yaml"
        for pod in STATIC_PODS
        if pod in contents.revisions and pod not in contents.manifests
    ]
    ambiguous = [
        f"{pod} ({join_with_and([str(number) for number in sorted(contents.revisions[pod])])})"
        for pod in STATIC_PODS
        if len(contents.revisions.get(pod, ())) > 1
    ]
    if contents.has_restore_pod:
        restore_pod_note = "It includes the restore pod."
    else:
        restore_pod_note = "It lacks the restore pod (restore-etcd-pod/pod.yaml), so the host must have it."
    if problem and (missing or missing_manifests):
        text = "Not all directories could be read."
        return Check("static pods", CheckOutcome.NOT_APPLICABLE, text)
    if missing:
        return Check(
            "static pods", CheckOutcome.FAILED, f"The resources of {join_with_and(missing)} are missing."
        )
    if missing_manifests:
        verb = "is" if len(missing_manifests) == 1 else "are"
        text = f"{join_with_and(missing_manifests)} {verb} missing. A pod cannot start without its manifest."
        return Check("static pods", CheckOutcome.FAILED, text)
    if ambiguous:
        text = (
            f"It holds more than one revision of {join_with_and(ambiguous)}, "
            "so it is unknown which one was running."
        )
        return Check("static pods", CheckOutcome.FAILED, text)
    revisions = join_with_and([f"{name} revision {max(contents.revisions[name])}" for name in STATIC_PODS])
    return Check("static pods", CheckOutcome.OK, f"It holds {revisions}.", (restore_pod_note,))
