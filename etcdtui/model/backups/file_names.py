"""Names of backup files and directories on hosts, on this machine and in stores. Pure."""

from __future__ import annotations

import re
from typing import Final

from etcdtui.model.backups.host_files import DIRTY, BackupSet
from etcdtui.model.backups.manifest import SUFFIX

AGE: Final = ".age"
"""The suffix of files that are encrypted with age."""

_UNSAFE = re.compile(r"[^A-Za-z0-9._-]")


def safe(word: str) -> str:
    """Replace all characters that are unsafe in a file or object name."""
    return _UNSAFE.sub("_", word)


def folder_name(stamp: str, host: str) -> str:
    """Return the name of a backup's directory on this machine and in stores."""
    return f"{stamp}-{safe(host)}"


def manifest_name(backup: BackupSet) -> str:
    """Return the name of the manifest that belongs to these files."""
    mark = DIRTY if backup.dirty else ""
    return f"snapshot_{backup.stamp}{mark}{SUFFIX}"
