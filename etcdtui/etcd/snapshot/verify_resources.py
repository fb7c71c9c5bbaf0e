"""Verifies the resources archive of a backup, a gzip tar with the resources of the static pods.

``cluster-backup.sh`` packs the directory of each static pod's running revision, for example
``static-pod-resources/kube-apiserver-pod-9``. A restore unpacks them to ``/etc/kubernetes`` and starts the
pods from their manifests, for example ``kube-apiserver-pod.yaml``. The archive is read to its end to verify
gzip's checksum; nothing is unpacked to disk.
"""

from __future__ import annotations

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
from etcdtui.etcd.snapshot.bbolt import PACKINGS, Damaged, PagedFile
from etcdtui.etcd.snapshot.verify import unchanged
from etcdtui.model.backups.verification import Check, Outcome, ResourcesProof
from etcdtui.text import clean, counted, listed, size

PODS: Final = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
LARGEST: Final = 100 << 20  # real archives have a few hundred kilobytes
MOST: Final = 20_000
_FOLDER = re.compile(
    r"^(?:.*/)?static-pod-resources/(?P<pod>[a-z-]+)-pod-(?P<revision>\d{1,9})(?:/(?P<rest>.*))?\Z", re.DOTALL
)
_EndOfArchive: Final[type[HeaderError]] = tarfile.EOFHeaderError  # type: ignore[attr-defined]
# exceptions of tarfile and zlib for invalid archives
BROKEN: tuple[type[Exception], ...] = (
    tarfile.TarError,
    zlib.error,
    struct.error,
    EOFError,
    OSError,
    ValueError,
)
BROKEN += (Damaged, ArithmeticError, LookupError, RecursionError)


@dataclass(slots=True)
class _Archive:
    revisions: dict[str, set[int]] = field(default_factory=dict)
    manifests: set[str] = field(default_factory=set)  # pods whose directory has their manifest
    escapes: list[str] = field(default_factory=list)
    strange: list[str] = field(default_factory=list)
    restore_pod: bool = False
    files: int = 0


class Bounded:
    """Unpacked stream with a size limit."""

    def __init__(self, inner: BufferedIOBase, cancelled: Callable[[], bool] | None = None) -> None:
        self._inner, self._cancelled = inner, cancelled
        self.count, self.limit = 0, LARGEST  # bytes

    def read(self, length: int = -1) -> bytes:
        if self._cancelled is not None and self._cancelled():
            raise Cancelled("The verification of the resources was stopped.")
        data = self._inner.read(min(length, 1 << 16) if length >= 0 else 1 << 16)
        self.count += len(data)
        if self.count > self.limit:
            raise Damaged(f"It unpacks to more than {size(self.limit)}, which is too much for a backup.")
        return data


class _Header(tarfile.TarInfo):
    """Reports a broken header as damage; tarfile treats it as the end of the archive."""

    @classmethod
    def fromtarfile(cls, tarfile: tarfile.TarFile) -> _Header:
        try:
            return super().fromtarfile(tarfile)
        except _EndOfArchive:
            raise
        except HeaderError as exc:
            raise Damaged(f"A header in the archive is damaged: {clean(str(exc), 120)}.") from exc


def prove_resources(path: Path, *, cancelled: Callable[[], bool] | None = None) -> ResourcesProof:
    """Read the whole archive and verify its contents. Damage is reported in the checks.

    Raises ``UnreadableDatabase`` if the file cannot be read, and ``Cancelled``.
    """
    with PagedFile(path) as file:
        digest = hashlib.sha256()
        for chunk in file.chunks(file.size):
            digest.update(chunk)
        archive, unpacked, problem = _read(path, cancelled)
        checks = (_archive(file, archive, unpacked, problem), *_contents(archive, problem), unchanged(file))
        return ResourcesProof(
            path.name,
            file.size,
            digest.hexdigest(),
            checks,
            tuple((pod, max(archive.revisions[pod])) for pod in PODS if pod in archive.revisions),
            archive.restore_pod,
            archive.files,
            unpacked,
        )


def _read(path: Path, cancelled: Callable[[], bool] | None) -> tuple[_Archive, int, str]:
    """Return the contents of the archive, its unpacked size, and the error message if reading failed."""
    contents, problem = _Archive(), ""
    with gzip.open(path, "rb") as inner:
        stream = Bounded(inner, cancelled)
        try:
            for _, member in read_members(stream):
                _member(contents, member)
        except Damaged as damage:
            problem = damage.message
        except BROKEN as exc:
            reason = _other_packing(path) or clean(str(exc), 120) or type(exc).__name__
            problem = f"It is not a readable gzip tar, or its end is missing: {reason}."
    return contents, stream.count, problem


def read_members(stream: Bounded) -> Iterator[tuple[tarfile.TarFile, tarfile.TarInfo]]:
    """Yield the entries of a tar in order, then check its end. Raises one of ``ARCHIVE_ERRORS``."""
    with tarfile.open(mode="r|", fileobj=cast(Any, stream), tarinfo=_Header) as archive:
        for member in archive:
            yield archive, member
        _end(cast(Any, archive.fileobj))


def _other_packing(path: Path) -> str:
    """Return a clause that says what the file is instead of a gzip tar, or "" if that is unknown."""
    with path.open("rb") as file:
        start = file.read(tarfile.BLOCKSIZE)
    if start[257:262] == b"ustar":  # browsers and proxies unpack what they transfer
        return "it was decompressed in transit; compress it again with gzip"
    kind = next((kind for mark, (kind, _) in PACKINGS.items() if start.startswith(mark)), "gzip")
    return "" if kind == "gzip" else f"it is compressed with {kind}; compress it with gzip instead"


def _end(stream: IO[bytes]) -> None:
    """Check the second of the two zero blocks that end an archive.

    Then read to the end of the file, so that gzip verifies its checksum.
    """
    rest = stream.read(tarfile.BLOCKSIZE)
    if len(rest) < tarfile.BLOCKSIZE:
        raise Damaged("The end of the archive is missing.")
    while rest:
        if rest.strip(b"\0"):
            raise Damaged("There is unexpected data after the end of the archive.")
        rest = stream.read(1 << 16)


def _member(contents: _Archive, member: tarfile.TarInfo) -> None:
    contents.files += 1
    if contents.files > MOST:
        raise Damaged(f"It holds more than {MOST} files, which is too many for the static pods.")
    name, shown = member.name, clean(member.name, 120)
    if escapes(name):
        contents.escapes.append(f"{shown} would be written outside the directory.")
    if member.issym() or member.islnk():
        base = posixpath.dirname(name) if member.issym() else ""
        if escapes(posixpath.join(base, member.linkname)):
            contents.escapes.append(f"{shown} links to {clean(member.linkname, 120)}, outside the directory.")
    elif not (member.isfile() or member.isdir()):
        contents.strange.append(f"{shown} is neither a file nor a directory.")
    if match := _FOLDER.match(posixpath.normpath(name)):
        contents.revisions.setdefault(match["pod"], set()).add(int(match["revision"]))
        if match["rest"] == f"{match['pod']}-pod.yaml" and member.isreg() and member.size:
            contents.manifests.add(match["pod"])
    if name.endswith("/restore-etcd-pod/pod.yaml") and member.isfile() and member.size:
        contents.restore_pod = True


def escapes(name: str) -> bool:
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


def _archive(file: PagedFile, contents: _Archive, unpacked: int, problem: str) -> Check:
    if file.size == 0:
        return Check("archive", Outcome.FAILED, "The file is empty.")
    if problem:
        return Check("archive", Outcome.FAILED, problem)
    text = f"{counted(contents.files, 'entry', 'entries')}, {size(unpacked)} in total, readable to the end."
    return Check("archive", Outcome.OK, text)


def _contents(contents: _Archive, problem: str) -> tuple[Check, Check]:
    unsafe = contents.escapes + contents.strange
    if unsafe:
        paths = Check("paths", Outcome.FAILED, unsafe[0], tuple(unsafe[1:20]))
    elif problem:
        paths = Check("paths", Outcome.NOT_APPLICABLE, "Not all paths could be read.")
    else:
        paths = Check("paths", Outcome.OK, "No path leads out of the directory it is unpacked to.")
    missing = [pod for pod in PODS if pod not in contents.revisions]
    bare = [f"{pod}-pod.yaml" for pod in PODS if pod in contents.revisions and pod not in contents.manifests]
    twice = [
        f"{pod} ({listed([str(number) for number in sorted(contents.revisions[pod])])})"
        for pod in PODS
        if len(contents.revisions.get(pod, ())) > 1
    ]
    if contents.restore_pod:
        restore_pod_note = "It includes the restore pod."
    else:
        restore_pod_note = "It lacks the restore pod (restore-etcd-pod/pod.yaml), so the host must have it."
    if problem and (missing or bare):
        text = "Not all directories could be read."
        return paths, Check("static pods", Outcome.NOT_APPLICABLE, text)
    if missing:
        return paths, Check("static pods", Outcome.FAILED, f"The resources of {listed(missing)} are missing.")
    if bare:
        verb = "is" if len(bare) == 1 else "are"
        text = f"{listed(bare)} {verb} missing. A pod cannot start without its manifest."
        return paths, Check("static pods", Outcome.FAILED, text)
    if twice:
        text = f"It holds more than one revision of {listed(twice)}, so it is unknown which one was running."
        return paths, Check("static pods", Outcome.FAILED, text)
    revisions = listed([f"{name} revision {max(contents.revisions[name])}" for name in PODS])
    return paths, Check("static pods", Outcome.OK, f"It holds {revisions}.", (restore_pod_note,))
