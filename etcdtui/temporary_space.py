"""Chooses where temporary files go on this machine.

``tempfile`` accepts a directory with four free bytes, and falls back to the working directory, which is no
place for a cluster's secrets.
"""

import os
import tempfile
from collections.abc import Sequence
from pathlib import Path

from etcdtui.local_files import LocalFileError, require_free_space, translate_os_errors

SYSTEM_DIRECTORIES = ("/tmp", "/var/tmp")
MEMORY_DIRECTORY = "/dev/shm"
_CREDENTIALS_BYTES = 1 << 20


def choose_temporary_directory(needed_bytes: int) -> str:
    """Return a writable directory with that much free space. Raises LocalFileError.

    TMPDIR has no fallback, because it may have been set to keep snapshots on an encrypted disk.
    """
    return _find_usable(_list_configured() or SYSTEM_DIRECTORIES, needed_bytes)


def choose_credentials_directory() -> str:
    """Return a directory for a few keys or certificates. Raises LocalFileError.

    ssh and kubectl need none, so this tries more places.
    """
    return _find_usable((*_list_configured(), *SYSTEM_DIRECTORIES, MEMORY_DIRECTORY), _CREDENTIALS_BYTES)


def _list_configured() -> tuple[str, ...]:
    for variable in ("TMPDIR", "TEMP", "TMP"):  # as in tempfile
        if os.path.isdir(directory := os.environ.get(variable, "")):
            return (os.path.abspath(directory),)
    return ()


def _find_usable(directories: Sequence[str], needed_bytes: int) -> str:
    errors = []
    for directory in dict.fromkeys(directories):
        try:
            with translate_os_errors(f"{directory} cannot be written"), tempfile.TemporaryFile(dir=directory):
                require_free_space(Path(directory), needed_bytes)
        except LocalFileError as error:
            errors.append(error)
        else:
            return directory
    raise LocalFileError(
        f"This machine has no space for temporary files. {' '.join(error.message for error in errors)}",
        "Set TMPDIR to a writable directory with enough space.",
        disk_full=any(error.disk_full for error in errors),
    )
