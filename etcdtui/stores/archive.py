"""Unpacks the backups in a tar archive into a private folder, within limits."""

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

LARGEST: Final = 32 << 30  # bytes of all entries; etcd's largest recommended database has 8 GiB
DEEPEST: Final = 12  # parts of a path


@contextmanager
def unpack(archive: Path, wanted: Callable[[str], bool]) -> Iterator[Path]:
    """A folder with the files whose names are ``wanted``, mode 0600. It is removed however etcdtui ends.

    Raises Damaged, NotAllowed (unsafe, or over a limit), LocalFault.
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
        hint = "Look at it with tar -tvf, unpack the backup yourself, and name its folder."
        return NotAllowed(f"{archive} is not unpacked: {why}.", hint, code=code)

    total = 0
    try:
        for count, (tar, member) in enumerate(read_members(stream), 1):
            name, total = posixpath.normpath(member.name), total + max(0, member.size)
            if count > MOST or total > LARGEST or name.count("/") >= DEEPEST:
                limits = f"{grouped(MOST)} entries, {size(LARGEST)} or {DEEPEST} levels"
                raise refuse(f"it has more than {limits}", Refusal.OVER_LIMIT)
            if escapes(member.name):
                raise refuse(f"{clean(member.name, 120)} leads out of its folder", Refusal.UNSAFE_ARCHIVE)
            stream.limit += tar.offset - member.offset_data  # the rest of the limit is for headers
            if wanted(posixpath.basename(name)) and not member.isdir():
                if not member.isreg() or os.path.lexists(folder / name):
                    why = f"{clean(name, 120)} is no plain file, or is in it twice"
                    raise refuse(why, Refusal.UNSAFE_ARCHIVE)
                _write(tar, member, folder / name)
    except BROKEN as exc:
        why = clean(str(exc), 120).rstrip(".")
        raise Damaged(f"The archive {archive.name} is NOT good: {why}.", "Take another backup.") from exc


def _write(tar: tarfile.TarFile, member: tarfile.TarInfo, target: Path) -> None:
    with faults(f"{target} cannot be written"):
        target.parent.mkdir(parents=True, exist_ok=True)
    room_for(target.parent, member.size, "Make room there, or name another folder in TMPDIR.")
    content = tar.extractfile(member)
    assert content is not None
    with Landing(target) as landing:
        while block := content.read(BLOCK):
            landing.write(block)
        landing.settle()
    with suppress(OSError, OverflowError, ValueError):  # the time tells in which zone the stamp is
        os.utime(target, (member.mtime, member.mtime))
