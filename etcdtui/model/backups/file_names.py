"""Names of backup files and directories on hosts, on this machine and in stores. Pure."""

import re
from typing import Final

from etcdtui.model.backups.host_files import DIRTY_MARKER, BackupSet
from etcdtui.model.backups.manifest import MANIFEST_SUFFIX

ENCRYPTED_SUFFIX: Final = ".age"
"""The suffix of files that are encrypted with age."""

_UNSAFE_CHARACTER_PATTERN = re.compile(r"[^A-Za-z0-9._-]")


def make_safe_name(name: str) -> str:
    """Replace all characters that are unsafe in a file or object name."""
    return _UNSAFE_CHARACTER_PATTERN.sub("_", name)


def format_backup_directory_name(stamp: str, host: str) -> str:
    """Return the name of a backup's directory on this machine and in stores."""
    return f"{stamp}-{make_safe_name(host)}"


def format_manifest_name(backup: BackupSet) -> str:
    """Return the name of the manifest that belongs to these files."""
    dirty_marker = DIRTY_MARKER if backup.dirty else ""
    return f"snapshot_{backup.stamp}{dirty_marker}{MANIFEST_SUFFIX}"
