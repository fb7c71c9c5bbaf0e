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

from etcdtui.children.reaper import Reaper
from etcdtui.errors import NotAllowed
from etcdtui.etcd.snapshot.bbolt import Damaged
from etcdtui.etcd.snapshot.verify_resources import BROKEN, MOST, Bounded, escapes, read_members
from etcdtui.local_files import BLOCK, Landing, faults, room_for
from etcdtui.refusals import Refusal
from etcdtui.text import clean, grouped, size

LARGEST: Final = 32 << 30  # etcd's largest recommended database is 8 GiB
DEEPEST: Final = 12


@contextmanager
def unpack(archive: Path, wanted: Callable[[str], bool]) -> Iterator[Path]:
    """Yield a temporary directory with the files (mode 0600) whose names pass ``is_wanted``.

    The directory is removed no matter how etcdtui exits. Raises Damaged, LocalFault, or NotAllowed if the
    archive is unsafe or exceeds a limit.
    """
    reaper = Reaper()
    try:
        with faults(f"{archive} cannot be unpacked"):
            folder = Path(tempfile.mkdtemp(prefix="etcdtui-"))
            reaper.remove(folder)
            with archive.open("rb") as file:
                packed = file.peek(2).startswith(b"\x1f\x8b")
                _extract(archive, Bounded(gzip.GzipFile(fileobj=file) if packed else file), folder, wanted)
        yield folder
    finally:
        reaper.finish()


def _extract(archive: Path, stream: Bounded, folder: Path, wanted: Callable[[str], bool]) -> None:
    def refuse(why: str, code: Refusal) -> NotAllowed:
        hint = "Inspect it with tar -tvf, unpack the backup yourself, and specify its directory."
        return NotAllowed(f"{archive} was not unpacked: {why}.", hint, code=code)

    total = 0
    try:
        for count, (tar, member) in enumerate(read_members(stream), 1):
            name, total = posixpath.normpath(member.name), total + max(0, member.size)
            if count > MOST or total > LARGEST or name.count("/") >= DEEPEST:
                limits = f"{grouped(MOST)} entries, {size(LARGEST)} or {DEEPEST} levels"
                raise refuse(f"it has more than {limits}", Refusal.OVER_LIMIT)
            if escapes(member.name):
                why = f"{clean(member.name, 120)} points outside the target directory"
                raise refuse(why, Refusal.UNSAFE_ARCHIVE)
            stream.limit += tar.offset - member.offset_data  # the rest of the limit is for headers
            if wanted(posixpath.basename(name)) and not member.isdir():
                if not member.isreg() or os.path.lexists(folder / name):
                    why = f"{clean(name, 120)} is not a regular file, or appears twice"
                    raise refuse(why, Refusal.UNSAFE_ARCHIVE)
                _write(tar, member, folder / name)
    except BROKEN as exc:
        why = clean(str(exc), 120).rstrip(".")
        raise Damaged(f"The archive {archive.name} is damaged: {why}.", "Take another backup.") from exc


def _write(tar: tarfile.TarFile, member: tarfile.TarInfo, target: Path) -> None:
    with faults(f"{target} cannot be written"):
        target.parent.mkdir(parents=True, exist_ok=True)
    room_for(target.parent, member.size, "Free up space there, or set TMPDIR to another directory.")
    content = tar.extractfile(member)
    assert content is not None
    with Landing(target) as landing:
        while block := content.read(BLOCK):
            landing.write(block)
        landing.settle()
    # The mtime reveals the time zone of the backup's stamp.
    with suppress(OSError, OverflowError, ValueError):
        os.utime(target, (member.mtime, member.mtime))
