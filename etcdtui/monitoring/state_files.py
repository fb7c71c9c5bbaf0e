"""Small JSON files about a cluster in the state folder: 0600 in a 0700 folder."""

from __future__ import annotations

import contextlib
import json
import os
import tempfile
from pathlib import Path

from etcdtui.config.cluster_names import qualify_name
from etcdtui.model.backups.file_names import safe


def file_name(cluster: str) -> str:
    """The file name for ``cluster``. Special characters are replaced, so that it stays in the folder; a
    suffix keeps apart the names that differ only in them."""
    stem = safe(cluster).lstrip(".") or "_"
    return f"{stem if stem == cluster else qualify_name(stem, cluster)}.json"


def write_whole(path: Path, told: object) -> None:
    """Save atomically. A full or read-only disk is ignored."""
    with contextlib.suppress(OSError):
        path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
        handle, temporary = tempfile.mkstemp(dir=path.parent, prefix=".new")
        try:
            with os.fdopen(handle, "w", encoding="utf-8") as file:
                json.dump(told, file)
            os.replace(temporary, path)
        except OSError:
            os.unlink(temporary)
