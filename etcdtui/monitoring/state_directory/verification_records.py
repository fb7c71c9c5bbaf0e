"""Keeps the results of verifications in the state directory, so that nothing is written beside the files.

There is one record for each copy of a backup. If it is lost, the copy counts as unverified, unless a manifest
lies beside it. Damage is therefore also marked in the manifests that etcdtui wrote.
"""

import hashlib
import os
from contextlib import suppress
from functools import lru_cache
from pathlib import Path

from etcdtui.advice_text import encode_as_text
from etcdtui.config.user import get_state_directory
from etcdtui.local_files import ensure_private_directory, translate_os_errors, write_file_atomically
from etcdtui.model.backups.copy_readings import CopyReading
from etcdtui.model.backups.host_files import ListedFile
from etcdtui.model.backups.locations import LOCAL_MACHINE


def list_local_file(path: Path) -> ListedFile:
    """Describe a file as its record does, whichever path leads to it. Raises LocalFileError."""
    with translate_os_errors(f"{path} cannot be read"):
        status = path.stat()
    directory = os.path.realpath(path.parent)
    return ListedFile(LOCAL_MACHINE.name, directory, path.name, status.st_size, status.st_mtime)


def load_records() -> tuple[CopyReading, ...]:
    return tuple(filter(None, map(_load_record, _list_record_paths())))


def find_record(files: tuple[ListedFile, ...]) -> CopyReading | None:
    """Return the record under these files' names, even if they have changed since."""
    return _load_record(_get_record_path(files))


def save_record(reading: CopyReading) -> None:
    """Raises LocalFileError or NotAllowed."""
    import msgspec  # not needed for the first frame

    path = _get_record_path(reading.files)
    ensure_private_directory(path.parent)
    _remove_orphaned_records()
    write_file_atomically(path, msgspec.json.encode(reading, enc_hook=encode_as_text))


def remove_record(files: tuple[ListedFile, ...]) -> None:
    """Raises LocalFileError."""
    path = _get_record_path(files)
    with translate_os_errors(f"{path} cannot be removed"):
        path.unlink(missing_ok=True)


def _get_directory() -> Path:
    return get_state_directory() / "verifications"


def _get_record_path(files: tuple[ListedFile, ...]) -> Path:
    names = sorted((file.host, file.directory, file.name) for file in files)
    return _get_directory() / f"{hashlib.sha256(ascii(names).encode()).hexdigest()[:32]}.json"


def _list_record_paths() -> list[Path]:
    with suppress(OSError):
        return sorted(_get_directory().glob("*.json"))
    return []


def _load_record(path: Path) -> CopyReading | None:
    try:
        return _parse_record(path.read_bytes())
    except OSError:
        return None


@lru_cache(maxsize=1024)
def _parse_record(raw: bytes) -> CopyReading | None:
    import msgspec

    try:
        reading = msgspec.json.decode(raw, type=CopyReading)
    except ValueError, msgspec.MsgspecError:
        return None
    return reading if reading.files else None


def _remove_orphaned_records() -> None:
    for path in _list_record_paths():
        reading = _load_record(path)
        local_files = (file for file in reading.files if file.host == LOCAL_MACHINE.name) if reading else ()
        if any(not os.path.lexists(Path(file.directory, file.name)) for file in local_files):
            with suppress(OSError):
                path.unlink()
