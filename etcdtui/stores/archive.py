"""Unpack the backups in a tar archive into a private directory, within limits."""

from __future__ import annotations

import gzip
import os
import posixpath
import tarfile
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from etcdtui.child_processes.reaper import Reaper
from etcdtui.errors import NotAllowed
from etcdtui.etcd.snapshot.bbolt import DamagedDatabase
from etcdtui.etcd.snapshot.resources_archive import (
    ARCHIVE_ERRORS,
    MAX_ARCHIVE_FILES,
    SizeLimitedStream,
    is_outside_target,
    read_members,
)
from etcdtui.guidance.refusals import Refusal
from etcdtui.local_files import BLOCK_BYTES, PartialFile, require_free_space, translate_os_errors
from etcdtui.temporary_space import choose_temporary_directory
from etcdtui.text import format_number, format_size, sanitize

MAX_UNPACKED_BYTES: Final = 32 << 30  # etcd's largest recommended database is 8 GiB
MAX_PATH_DEPTH: Final = 12


@contextmanager
def unpack_archive(archive: Path, is_wanted: Callable[[str], bool]) -> Iterator[Path]:
    """Yield a temporary directory with the files (mode 0600) whose names pass ``is_wanted``.

    The directory is removed no matter how etcdtui exits. Raises DamagedDatabase, LocalFileError, or
    NotAllowed if the archive is unsafe or exceeds a limit.
    """
    reaper = Reaper()
    try:
        with translate_os_errors(f"{archive} cannot be unpacked"):
            parent = choose_temporary_directory(archive.stat().st_size)
            directory = Path(tempfile.mkdtemp(prefix="etcdtui-", dir=parent))
            reaper.register_for_removal(directory)
            with archive.open("rb") as file:
                is_gzipped = file.peek(2).startswith(b"\x1f\x8b")
                stream = SizeLimitedStream(gzip.GzipFile(fileobj=file) if is_gzipped else file)
                _extract_members(archive, stream, directory, is_wanted)
        yield directory
    finally:
        reaper.finish()


def _extract_members(
    archive: Path, stream: SizeLimitedStream, directory: Path, is_wanted: Callable[[str], bool]
) -> None:
    """Extract the wanted files into ``directory``, refusing unsafe paths and archives that exceed a limit."""

    def make_refusal(reason: str, code: Refusal) -> NotAllowed:
        hint = "Inspect it with tar -tvf, unpack the backup yourself, and specify its directory."
        return NotAllowed(f"{archive} was not unpacked: {reason}.", hint, code=code)

    total_bytes = 0
    try:
        for count, (tar, member) in enumerate(read_members(stream), 1):
            name = posixpath.normpath(member.name)
            total_bytes += max(0, member.size)
            is_too_deep = name.count("/") >= MAX_PATH_DEPTH
            if count > MAX_ARCHIVE_FILES or total_bytes > MAX_UNPACKED_BYTES or is_too_deep:
                limits = (
                    f"{format_number(MAX_ARCHIVE_FILES)} entries, "
                    f"{format_size(MAX_UNPACKED_BYTES)} or {MAX_PATH_DEPTH} levels"
                )
                raise make_refusal(f"it has more than {limits}", Refusal.OVER_LIMIT)
            if is_outside_target(member.name):
                reason = f"{sanitize(member.name, 120)} points outside the target directory"
                raise make_refusal(reason, Refusal.UNSAFE_ARCHIVE)
            # Raise the limit by this member's content, so that only headers count against it.
            stream.limit += tar.offset - member.offset_data
            if is_wanted(posixpath.basename(name)) and not member.isdir():
                if not member.isreg() or os.path.lexists(directory / name):
                    reason = f"{sanitize(name, 120)} is not a regular file, or appears twice"
                    raise make_refusal(reason, Refusal.UNSAFE_ARCHIVE)
                _extract_file(tar, member, directory / name)
    except ARCHIVE_ERRORS as exc:
        reason = sanitize(str(exc), 120).rstrip(".")
        raise DamagedDatabase(
            f"The archive {archive.name} is damaged: {reason}.", "Take another backup."
        ) from exc


def _extract_file(tar: tarfile.TarFile, member: tarfile.TarInfo, target: Path) -> None:
    with translate_os_errors(f"{target} cannot be written"):
        target.parent.mkdir(parents=True, exist_ok=True)
    require_free_space(target.parent, member.size, "Free up space there, or set TMPDIR to another directory.")
    content = tar.extractfile(member)
    assert content is not None
    with PartialFile(target) as partial_file:
        while block := content.read(BLOCK_BYTES):
            partial_file.write(block)
        partial_file.commit()
    # The mtime reveals the time zone of the backup's stamp.
    with suppress(OSError, OverflowError, ValueError):
        os.utime(target, (member.mtime, member.mtime))
