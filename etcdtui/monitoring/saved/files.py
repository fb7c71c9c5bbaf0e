"""The saved files that a search has found, and what was not read of them."""

import gzip
import io
import os
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from etcdtui.monitoring.saved.kinds import FileKind
from etcdtui.openshift.logs.saved_layout import PackedFile
from etcdtui.openshift.must_gather.layout import FileRole, GatherFile
from etcdtui.openshift.pastes.splitting import Paste
from etcdtui.packing.streams import HEAD_BYTES, Packing, UnreadableContent, identify_packing
from etcdtui.text import format_size, sanitize

MAX_OBJECT_FILE_BYTES = 64 * 1024**2
_MAX_NAMED_FILES = 5


@dataclass
class SavedFiles:
    """A file in an archive has its path below that of the archive."""

    given: set[Path] = field(default_factory=set)
    packed: dict[Path, PackedFile | None] = field(default_factory=dict)  # None for a file on disk
    known: dict[Path, GatherFile] = field(default_factory=dict)  # in a must-gather's layout
    logs: set[Path] = field(default_factory=set)
    loose: dict[Path, FileKind] = field(default_factory=dict)  # in no known layout
    cut_off: dict[Path, str] = field(default_factory=dict)  # why the search of each ended early
    left_out: dict[Path, str] = field(default_factory=dict)  # the rest of a sentence about each
    problems: list[str] = field(default_factory=list)
    pastes: dict[Path, Paste] = field(default_factory=dict)  # loose files that have several parts
    texts: dict[Path, Paste] = field(default_factory=dict)  # those that are searched for known messages

    def select(self, role: FileRole) -> Mapping[Path, GatherFile]:
        return {path: file for path, file in self.known.items() if file.role is role}

    def restrict(self, paths: Collection[Path]) -> SavedFiles:
        """Return only these files, without what was reported about reading and choosing them."""
        return SavedFiles(
            self.given,
            self.packed,
            {path: self.known[path] for path in paths if path in self.known},
            self.logs.intersection(paths),
            {path: self.loose[path] for path in paths if path in self.loose},
            self.cut_off,
            pastes={path: self.pastes[path] for path in paths if path in self.pastes},
        )

    def read(self, path: Path, max_bytes: int | None = None) -> bytes:
        """Return a file's content, decompressed. Raises one of ``READ_ERRORS``."""
        limit = MAX_OBJECT_FILE_BYTES if max_bytes is None else max_bytes
        content = self.read_start(path, limit + 1)
        if len(content) > limit:
            raise UnreadableContent(f"it exceeds {format_size(limit)}")
        return content

    def read_start(self, path: Path, byte_count: int) -> bytes:
        packed = self.packed[path]
        with io.BytesIO(packed.gzipped) if packed else path.open("rb") as file:
            is_gzipped = identify_packing(file.read(HEAD_BYTES)) is Packing.GZIP
            file.seek(0)
            return (gzip.GzipFile(fileobj=file) if is_gzipped else file).read(byte_count)

    def get_size(self, path: Path) -> int:
        packed = self.packed[path]
        return packed.size if packed else path.stat().st_size

    def get_modification_time(self, path: Path) -> float:
        packed = self.packed[path]
        return packed.modified_at if packed else path.stat().st_mtime

    def find_given_path(self, path: Path) -> Path | None:
        """Return the path from the command line that led to this file."""
        return next((parent for parent in (path, *path.parents) if parent in self.given), None)

    def is_cut_off(self, root: str) -> bool:
        """Return whether the collection in this directory may have further files."""
        return any(path.is_relative_to(root) or Path(root).is_relative_to(path) for path in self.cut_off)

    def report_unreadable(self, path: Path, reason: str) -> None:
        self.problems.append(f"Cannot read {format_path(path)}: {reason.rstrip('.')}.")

    def list_problems(self) -> tuple[str, ...]:
        cut_off = [f"Cannot read all of {format_path(path)}: {why}" for path, why in self.cut_off.items()]
        return _limit_messages([*cut_off, *self.problems], "could not be read")

    def list_left_out(self) -> tuple[str, ...]:
        messages = [f"{format_path(path)} {why}" for path, why in self.left_out.items()]
        return _limit_messages(messages, "had to be left out")


def format_path(path: Path) -> str:
    """Return a path as --from accepts it, without the current directory."""
    try:
        return sanitize(str(path).removeprefix(f"{os.getcwd()}/"), 1000)
    except OSError:  # The current directory was deleted.
        return sanitize(str(path), 1000)


def _limit_messages(messages: Sequence[str], predicate: str) -> tuple[str, ...]:
    omitted_count = len(messages) - _MAX_NAMED_FILES
    more = [f"{omitted_count:,} more {predicate}."] if omitted_count > 0 else []
    return (*messages[:_MAX_NAMED_FILES], *more)
