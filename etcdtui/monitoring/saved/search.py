"""Finds the files that may concern etcd in directories, archives and pipes, in one pass."""

import os
import re
import sys
import time
from collections.abc import Sequence
from pathlib import Path

from etcdtui.errors import ConfigError, EtcdTuiError
from etcdtui.monitoring.saved.archives import Entries, Unpacker
from etcdtui.monitoring.saved.files import SavedFiles, format_path
from etcdtui.monitoring.saved.kinds import COMPRESSIONS, CONTAINERS, TEXTS, FileKind, identify_kind
from etcdtui.openshift.logs.saved_layout import is_known_log
from etcdtui.openshift.must_gather.layout import FileRole, is_in_layout, may_hold_secrets, recognize_file
from etcdtui.packing.archives import LimitExceeded
from etcdtui.packing.streams import (
    STREAM_ERRORS,
    Blocks,
    UnreadableContent,
    decompress,
    iter_blocks,
    peek_head,
)
from etcdtui.text import describe_exception

MAX_LOOSE_FILES = 2000
MAX_SEARCHED_DIRECTORIES = 50_000
MAX_LAYERS = 6  # of archives and compression; a tar.gz has two
MAX_EXAMINED_DEPTH = 3  # A deeper file is opened only if its name promises objects or an archive.
_PROMISING_NAME_PATTERN = re.compile(
    r"\.(?:ya?ml|json|zip|7z|rar|t[gx]z|tbz2?|tar(?:\.\w+)?)$", re.IGNORECASE
)


def search_paths(paths: Sequence[Path]) -> SavedFiles:
    """Return all that the paths hold. Raises EtcdTuiError if one is missing, or if nothing could be read."""
    found, unpacker = SavedFiles(), Unpacker()
    for path in dict.fromkeys(paths):
        _Search(path, found, unpacker).run()
    if found.cut_off and not found.packed:
        raise EtcdTuiError(" ".join(found.list_problems()))
    return found


class _Search:
    """Searches one path, which may be "-" or lead into an archive."""

    def __init__(self, path: Path, found: SavedFiles, unpacker: Unpacker) -> None:
        self._is_standard_input = str(path) == "-"
        self._top = Path("stdin" if self._is_standard_input else os.path.abspath(path))
        self._top_prefix = f"{self._top.as_posix().rstrip('/')}/"
        self._found, self._unpacker = found, unpacker
        self._modified_at = time.time()
        self._loose_count = 0
        self._has_layout = self._was_top_seen = False

    def run(self) -> None:
        top, name = self._top, format_path(self._top)
        self._found.given.add(top)
        if self._is_standard_input or os.path.isfile(top) or (os.path.exists(top) and top.is_fifo()):
            self._open_file(top)
        elif os.path.isdir(top):
            self._walk()
        elif os.path.exists(top):
            raise ConfigError(f"{name} is not a regular file.", "Save it to a file first.")
        else:
            if archive := next(filter(os.path.isfile, top.parents), None):
                self._open_file(archive)
            if not self._was_top_seen and archive not in self._found.cut_off:
                hint = "Check the path given to --from."
                if name.startswith("stdin/"):
                    hint = 'Save the input to a file, and put its name in place of "stdin".'
                raise ConfigError(f"There is no file or directory {name}.", hint)
        if self._loose_count > MAX_LOOSE_FILES:
            step = "Pass the files that you need to --from."
            if not self._has_layout:
                raise ConfigError(f"{name} is no must-gather, and has over {MAX_LOOSE_FILES:,} files.", step)
            self._found.left_out[top] = (
                f"has more files than the {MAX_LOOSE_FILES:,} that were examined. {step}"
            )

    def _walk(self) -> None:
        def report(error: OSError) -> None:
            self._found.cut_off[Path(error.filename)] = f"{describe_exception(error)}."

        for count, (directory, subdirectories, names) in enumerate(os.walk(self._top, onerror=report)):
            if count == MAX_SEARCHED_DIRECTORIES:
                self._found.cut_off[self._top] = (
                    f"only {MAX_SEARCHED_DIRECTORIES:,} directories were searched. Pass one of them."
                )
                return
            subdirectories[:] = sorted(name for name in subdirectories if name != ".git")
            if os.path.basename(directory) == "namespaces" and "openshift-etcd" in subdirectories:
                needed = ("openshift-etcd", "openshift-machine-api")
                subdirectories[:] = [name for name in subdirectories if name.startswith(needed)]
            for name in sorted(names):
                path = os.path.join(directory, name)
                if not self._is_wanted(path, path.removeprefix(self._top_prefix)) or not os.path.isfile(path):
                    continue
                # A link in someone else's files could lead to any file of this machine.
                if os.path.islink(path) and (recognize_file(path) or is_in_layout(path)):
                    self._found.left_out[Path(path)] = FileKind.LINK.describe()
                else:
                    self._open_file(Path(path))

    def _is_wanted(self, path: str, name: str) -> bool:
        """``name`` is the end of ``path``, below the directory or the archive that is being listed."""
        self._was_top_seen |= f"{path}/".startswith(self._top_prefix)
        if not path.startswith(self._top_prefix):
            return self._top_prefix.startswith(f"{path}/")
        if name.rpartition("/")[2].startswith(("._", ".DS_Store")):  # added by macOS
            return False
        if (file := recognize_file(path)) or is_known_log(path):
            self._has_layout |= not file or file.role not in (FileRole.TIMESTAMP, FileRole.ALERTS)
            return True
        name = min(name, path.removeprefix(self._top_prefix), key=len)
        if is_in_layout(f"/{name}") or may_hold_secrets(f"/{name}"):
            return False
        if name.count("/") >= MAX_EXAMINED_DEPTH and not _PROMISING_NAME_PATTERN.search(name):
            return False
        self._loose_count += 1
        return self._loose_count <= MAX_LOOSE_FILES

    def _open_file(self, path: Path) -> None:
        try:
            if self._is_standard_input:
                self._add_file(path, iter_blocks(sys.stdin.buffer) if sys.stdin else iter(()), 0)
                return
            self._modified_at = path.stat().st_mtime
            self._add_file(path, _read_file(path), 0, is_on_disk=path.is_file())
        except LimitExceeded as error:
            self._found.cut_off[path] = f"{error}. Unpack it first, and pass the directory to --from."
        except STREAM_ERRORS as error:
            self._found.cut_off[path] = f"{describe_exception(error)}."

    def _add_file(self, path: Path, blocks: Blocks, layer: int, *, is_on_disk: bool = False) -> None:
        """A file in a known layout is what its path says. Any other is what its content says."""
        found, kind = self._found, None
        file, is_log = recognize_file(path.as_posix()), is_known_log(path.as_posix())
        if not file and not is_log:
            head, blocks = peek_head(blocks)
            kind = identify_kind(head or next(blocks, b""))
            if kind is FileKind.GZIP:  # A gzipped text can stay as it is.
                inner_kind = identify_kind(peek_head(decompress(iter([head])))[0])
                kind = kind if inner_kind in (*CONTAINERS, FileKind.EMPTY) else inner_kind
            if kind in CONTAINERS:
                self._open_container(path, kind, blocks, layer + 1, is_on_disk=is_on_disk)
                return
        if kind is None or kind in TEXTS:
            found.packed[path] = (
                None if is_on_disk else self._unpacker.keep_file(path, blocks, self._modified_at)
            )
        if kind:
            found.loose[path] = kind
        if file:
            found.known[path] = file
        if is_log:
            found.logs.add(path)

    def _open_container(
        self, path: Path, kind: FileKind, blocks: Blocks, layer: int, *, is_on_disk: bool
    ) -> None:
        try:
            if layer > MAX_LAYERS:
                raise UnreadableContent(f"it exceeds {MAX_LAYERS} layers of archives and compression")
            if kind in COMPRESSIONS:
                self._add_file(path, decompress(blocks), layer)
            elif kind is FileKind.TAR:
                self._add_entries(path, self._unpacker.iter_tar_files(blocks), layer)
            else:
                self._add_entries(path, self._unpacker.iter_zip_files(path if is_on_disk else blocks), layer)
        except STREAM_ERRORS as error:
            step = "Unpack it first, or copy it again if it is damaged."
            self._found.cut_off[path] = f"{describe_exception(error)}. {step}"

    def _add_entries(self, archive: Path, entries: Entries, layer: int) -> None:
        for stored_name, blocks in entries:
            name = stored_name.replace("\\", "/").lstrip("/").removeprefix("./")
            if self._is_wanted(path := f"{archive}/{name}", name):
                self._add_file(Path(path), blocks, layer)


def _read_file(path: Path) -> Blocks:
    with path.open("rb") as file:
        yield from iter_blocks(file)
