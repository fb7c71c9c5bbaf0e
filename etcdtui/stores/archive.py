"""Unpack an archive of backups or a compressed snapshot into a private directory, within limits."""

import os
import posixpath
import re
import tempfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO, Final

from etcdtui.child_processes.reaper import Reaper
from etcdtui.errors import NotAllowed
from etcdtui.etcd.snapshot.bbolt import MAX_PAGE_BYTES, DamagedDatabase, PagedFile, read_meta_pages
from etcdtui.etcd.snapshot.other_formats import refuse_other_format
from etcdtui.etcd.snapshot.resources_archive import MAX_ARCHIVE_FILES, is_outside_target
from etcdtui.guidance.refusals import Refusal
from etcdtui.local_files import LocalFileError, PartialFile, require_free_space, translate_os_errors
from etcdtui.packing.archives import ArchiveReader, Entry, LimitExceeded
from etcdtui.packing.streams import (
    DAMAGED,
    STREAM_ERRORS,
    Blocks,
    Packing,
    UnsupportedContent,
    decompress,
    identify_packing,
    iter_blocks,
    peek_head,
)
from etcdtui.temporary_space import choose_temporary_directory
from etcdtui.text import format_size, sanitize

MAX_UNPACKED_BYTES: Final = 32 << 30  # etcd's largest recommended database is 8 GiB
MAX_PATH_DEPTH: Final = 12
_HIGH_COMPRESSION_RATIO: Final = 8  # of real snapshots
_SUFFIX_PATTERN = re.compile(r"\.(?:gz|xz|zst|bz2|zip)\Z")
_TAR_NAME_PATTERN = re.compile(r"\.(?:tar(?:\.\w+)?|tgz|txz|tzst)\Z")
_COMPRESSED_FILE_PATTERN = re.compile(r"(?:\bdb|\.tar\.gz)\.(?:gz|xz|zst|bz2)\Z")


@contextmanager
def unpack_archive(
    archive: Path,
    is_wanted: Callable[[str], bool],
    companions: Sequence[Path] = (),
    on_copied: Callable[[Path], None] = lambda _: None,
) -> Iterator[Path]:
    """Yield a temporary directory with the files (mode 0600) whose names pass ``is_wanted``.

    ``companions`` that the archive lacks are copied next to them, and passed to ``on_copied``. The directory
    is removed no matter how etcdtui exits. Raises DamagedDatabase, UnreadableDatabase, LocalFileError, or
    NotAllowed if the archive is unsafe or exceeds a limit.
    """
    reaper = Reaper()
    try:
        with translate_os_errors(f"{archive} cannot be unpacked"):
            directory = Path(tempfile.mkdtemp(prefix="etcdtui-", dir=_choose_parent(archive.stat().st_size)))
            reaper.register_for_removal(directory)
            extraction = _Extraction(archive, directory, is_wanted)
            with archive.open("rb") as file, _translate_errors(archive):
                extraction.add_archive(file)
        for path in companions:
            with (
                translate_os_errors(f"{path} cannot be read"),
                path.open("rb") as file,
                _translate_errors(path),
            ):
                if extraction.add_companion(path, file):
                    on_copied(path)
        yield directory
    finally:
        reaper.finish()


def _choose_parent(packed_bytes: int) -> str:
    """The unpacked size is not known yet, so a directory with plenty of space is preferred."""
    with suppress(LocalFileError):
        return choose_temporary_directory(packed_bytes * _HIGH_COMPRESSION_RATIO)
    return choose_temporary_directory(packed_bytes)


@contextmanager
def _translate_errors(path: Path) -> Iterator[None]:
    try:
        yield
    except LimitExceeded as exc:
        raise _make_refusal(path, str(exc), Refusal.OVER_LIMIT) from exc
    except UnsupportedContent as exc:
        raise _make_refusal(path, str(exc), Refusal.BAD_BACKUP) from exc
    except STREAM_ERRORS as exc:
        if isinstance(exc, OSError) and exc.errno:
            raise  # a fault of the disk says nothing about the backup
        reason = DAMAGED if isinstance(exc, EOFError) else sanitize(str(exc), 120).rstrip(".")
        raise DamagedDatabase(
            f"Cannot unpack {sanitize(path.name)}: {reason}.",
            "Copy it again, try to unpack it yourself, or use another backup.",
        ) from exc


def _make_refusal(archive: Path, reason: str, code: Refusal) -> NotAllowed:
    hint = "If you trust it, unpack the backup yourself and specify its directory."
    return NotAllowed(f"The archive {archive} was not unpacked: {reason}.", hint, code=code)


class _Extraction:
    """Writes the files of one archive."""

    def __init__(self, archive: Path, directory: Path, is_wanted: Callable[[str], bool]) -> None:
        self._archive, self._directory, self._is_wanted = archive, directory, is_wanted
        self._last_directory = directory
        self._names: set[str] = set()
        self._unpacked_bytes = 0

    def add_archive(self, file: IO[bytes]) -> None:
        reader, name = ArchiveReader(MAX_ARCHIVE_FILES, MAX_UNPACKED_BYTES), self._archive.name
        head, blocks = peek_head(iter_blocks(file))
        if identify_packing(head) is Packing.ZIP or (name.endswith(".zip") and not identify_packing(head)):
            for entry in reader.iter_zip_entries(file):
                self._add_entry(entry)
            return
        head, blocks = peek_head(decompress(blocks))
        if identify_packing(head) is not Packing.TAR:
            refuse_other_format(name, head)
        if identify_packing(head) is Packing.TAR or _TAR_NAME_PATTERN.search(name):
            for entry in reader.iter_tar_entries(blocks):
                self._add_entry(entry)
            for block in blocks:  # the compression's checksum follows any padding
                self._count_bytes(block)
            return
        name = _SUFFIX_PATTERN.sub("", name).lstrip(".")
        target = self._directory / (name if self._is_wanted(name) else f"{name}.db")
        is_database = target.name.endswith("db")
        self._write_file(target, blocks, self._archive.stat().st_mtime, must_be_database=is_database)

    def add_companion(self, path: Path, file: IO[bytes]) -> bool:
        """Return whether it was needed."""
        target = self._last_directory / path.name
        if target.exists():
            return False
        self._write_file(target, iter_blocks(file), path.stat().st_mtime)
        return True

    def _add_entry(self, entry: Entry) -> None:
        name = posixpath.normpath(entry.name.replace("\\", "/"))
        if name.count("/") >= MAX_PATH_DEPTH:
            raise LimitExceeded(f"it has more than {MAX_PATH_DEPTH} levels")
        if is_outside_target(entry.name):
            reason = f"{sanitize(entry.name, 120)} points outside the target directory"
            raise _make_refusal(self._archive, reason, Refusal.UNSAFE_ARCHIVE)
        file_name = posixpath.basename(name)
        if file_name.startswith(".") or not self._is_wanted(file_name):
            return
        if not entry.is_regular or name in self._names:
            reason = f"{sanitize(name, 120)} is not a regular file, or appears twice"
            raise _make_refusal(self._archive, reason, Refusal.UNSAFE_ARCHIVE)
        self._names.add(name)
        require_free_space(
            self._directory, entry.size, "Free up space there, or set TMPDIR to another directory."
        )
        self._write_file(self._directory / name, entry.content, entry.modified_at)

    def _write_file(
        self, target: Path, content: Blocks, modified_at: float, *, must_be_database: bool = False
    ) -> None:
        """A plain file takes precedence over a compressed copy of it, as it does in a directory."""
        if _COMPRESSED_FILE_PATTERN.search(target.name):
            target, content = target.with_suffix(""), decompress(content)
            if target.exists():
                return
        self._last_directory = target.parent
        target.parent.mkdir(parents=True, exist_ok=True)
        target.unlink(missing_ok=True)
        with PartialFile(target) as partial_file:
            for block in content:
                self._count_bytes(block)
                partial_file.write(block)
                if must_be_database and partial_file.length >= 2 * MAX_PAGE_BYTES:
                    self._require_meta_page(partial_file.part_path)
                    must_be_database = False
            partial_file.commit()
        # The mtime reveals the time zone of the backup's stamp.
        with suppress(OSError, OverflowError, ValueError):
            os.utime(target, (modified_at, modified_at))

    def _require_meta_page(self, path: Path) -> None:
        """Refuse by its start what is no database, because the rest may have gigabytes."""
        with PagedFile(path) as file:
            valid, problems = read_meta_pages(file)
        if not valid:
            raise DamagedDatabase(
                f"There is no readable snapshot in {sanitize(self._archive.name)}. {' '.join(problems)}",
                "Copy it again, or use another backup.",
            )

    def _count_bytes(self, block: bytes) -> None:
        self._unpacked_bytes += len(block)
        if self._unpacked_bytes > MAX_UNPACKED_BYTES:
            raise LimitExceeded(f"it exceeds the limit of {format_size(MAX_UNPACKED_BYTES)}")
