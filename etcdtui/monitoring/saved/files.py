"""Finds the files that concern etcd in directories and archives, in one pass and without unpacking."""

from __future__ import annotations

import gzip
import io
import os
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from etcdtui.errors import ConfigError
from etcdtui.monitoring.logs.archives import is_archive, read_packed_files
from etcdtui.monitoring.logs.saved_file import GZIP_MAGIC, UnreadableContent
from etcdtui.monitoring.logs.saved_logs import MAX_SEARCHED_DIRECTORIES, require_saved_path
from etcdtui.openshift.logs.saved_layout import PackedFile, is_known_log
from etcdtui.openshift.must_gather.layout import (
    FileRole,
    GatherFile,
    is_in_layout,
    may_hold_objects,
    recognize_file,
)
from etcdtui.text import describe_exception, format_size, join_with_and, sanitize

MAX_OBJECT_FILE_BYTES = 64 * 1024**2
MAX_LOOSE_FILES = 2000
_MAX_NAMED_DIRECTORIES = 3


@dataclass
class SavedFiles:
    """``packed`` has every file that was found, with its content if it is from an archive."""

    packed: dict[Path, PackedFile | None] = field(default_factory=dict)
    known: dict[Path, GatherFile] = field(default_factory=dict)  # in a must-gather's layout
    loose: list[Path] = field(default_factory=list)  # may hold objects
    logs: list[Path] = field(default_factory=list)
    problems: list[str] = field(default_factory=list)
    is_cut_off: bool = False  # further files may exist

    def select(self, role: FileRole) -> Mapping[Path, GatherFile]:
        return {path: file for path, file in self.known.items() if file.role is role}

    def read(self, path: Path) -> bytes:
        """Return a file's content, decompressed. Raises one of ``READ_ERRORS``."""
        packed = self.packed[path]
        with io.BytesIO(packed.gzipped) if packed else path.open("rb") as file:
            is_gzipped = file.read(len(GZIP_MAGIC)) == GZIP_MAGIC
            file.seek(0)
            content = (gzip.GzipFile(fileobj=file) if is_gzipped else file).read(MAX_OBJECT_FILE_BYTES + 1)
        if len(content) > MAX_OBJECT_FILE_BYTES:
            raise UnreadableContent(f"it exceeds {format_size(MAX_OBJECT_FILE_BYTES)}")
        return content

    def report_unreadable(self, path: Path, reason: str) -> None:
        self.problems.append(f"Cannot read {sanitize(str(path), 1000)}: {reason.rstrip('.')}.")


def find_saved_files(paths: Sequence[Path]) -> SavedFiles:
    """Search files, directories and archives. Raises EtcdTuiError if one is missing or is no archive."""
    found = SavedFiles()
    for given_path in paths:
        path = require_saved_path(given_path)
        if path.is_file() and not is_archive(path):
            found.packed[path] = None
            if not _add_known_file(found, path):
                found.loose.append(path)
            continue
        selection = _Selection(path)
        if path.is_dir():
            files: Mapping[Path, PackedFile | None] = dict.fromkeys(_walk(path, selection, found))
        else:
            files, problem = read_packed_files(path, selection.is_wanted)
            found.problems += [problem] if problem else []
            found.is_cut_off |= bool(problem)
        found.packed.update(files)
        loose = [file for file in sorted(files) if not _add_known_file(found, file)]
        if not selection.has_layout:
            if selection.loose_count > MAX_LOOSE_FILES:
                raise ConfigError(
                    f"{sanitize(str(path), 1000)} is no must-gather, and has over {MAX_LOOSE_FILES:,} files.",
                    "Pass the files that you need to --from.",
                )
            found.loose += loose
    _require_one_collection(found, [require_saved_path(path) for path in paths])
    return found


class _Selection:
    """Decides by a file's relative name. Once a must-gather's layout is seen, other files are left out."""

    def __init__(self, top: Path) -> None:
        self._top = top.as_posix().rstrip("/")
        self.has_layout = False
        self.loose_count = 0

    def is_wanted(self, name: str) -> bool:
        path = f"{self._top}/{name}"
        if file := recognize_file(path):
            self.has_layout |= file.role not in (FileRole.TIMESTAMP, FileRole.ALERTS)
            return True
        if is_known_log(path):
            return True
        if self.has_layout or is_in_layout(f"/{name}") or not may_hold_objects(f"/{name}"):
            return False
        self.loose_count += 1
        return self.loose_count <= MAX_LOOSE_FILES


def _add_known_file(found: SavedFiles, path: Path) -> bool:
    if is_log := is_known_log(path.as_posix()):
        found.logs.append(path)
    if file := recognize_file(path.as_posix()):
        found.known[path] = file
    return is_log or file is not None


def _walk(top: Path, selection: _Selection, found: SavedFiles) -> Iterator[Path]:
    def report(error: OSError) -> None:
        found.is_cut_off = True
        found.report_unreadable(Path(error.filename), describe_exception(error))

    for count, (directory, subdirectories, names) in enumerate(os.walk(top, onerror=report)):
        if count == MAX_SEARCHED_DIRECTORIES:
            found.is_cut_off = True
            found.report_unreadable(top, f"only {MAX_SEARCHED_DIRECTORIES:,} directories were searched")
            return
        subdirectories.sort()
        if os.path.basename(directory) == "namespaces" and "openshift-etcd" in subdirectories:
            needed = ("openshift-etcd", "openshift-machine-api")
            subdirectories[:] = [name for name in subdirectories if name.startswith(needed)]
        prefix = Path(directory).relative_to(top).as_posix()
        for name in names:
            file = Path(directory, name)
            is_wanted = not name.startswith("._") and selection.is_wanted(
                f"{prefix}/{name}".removeprefix("./")
            )
            # A link in someone else's files could lead to any file of this machine.
            if is_wanted and file.is_file() and not (selection.has_layout and file.is_symlink()):
                yield file


def _require_one_collection(found: SavedFiles, given_paths: Sequence[Path]) -> None:
    """Refuse several collections, and drop what other images have added beside etcd's own."""
    roles = (FileRole.ETCD_INFO, FileRole.OWN_VIEW)
    roots = sorted({file.root for file in found.known.values() if file.role in roles})
    if len(roots) > 1:
        names = join_with_and([sanitize(root, 1000) for root in roots[:_MAX_NAMED_DIRECTORIES]])
        raise ConfigError(
            f"There are {len(roots)} collections, among them {names}.", "Pass only one of them to --from."
        )
    if roots:
        containing = [path for path in given_paths if Path(roots[0]).is_relative_to(path)]

        def is_beside(file: Path) -> bool:
            return not file.is_relative_to(roots[0]) and any(map(file.is_relative_to, containing))

        found.known = {path: file for path, file in found.known.items() if not is_beside(path)}
        found.logs = [path for path in found.logs if not is_beside(path)]
