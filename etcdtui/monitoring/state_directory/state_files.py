"""Small JSON files about a cluster, with mode 0600, in the state directory, which has mode 0700."""

import contextlib
import json
from pathlib import Path

from etcdtui.config.cluster_names import qualify_name
from etcdtui.local_files import LocalFileError, write_file_atomically
from etcdtui.model.backups.file_names import make_safe_name


def make_state_file_name(cluster: str) -> str:
    """Return the name of the state file of ``cluster``.

    Special characters are replaced so that the file stays in its directory. A suffix then distinguishes names
    that differ only in those characters.
    """
    stem = make_safe_name(cluster).lstrip(".") or "_"
    if stem != cluster:
        stem = qualify_name(stem, cluster)
    return f"{stem}.json"


def write_json_atomically(path: Path, data: object) -> None:
    """Write ``data`` to ``path`` as JSON, atomically. A full or read-only disk is ignored."""
    with contextlib.suppress(OSError, LocalFileError):
        path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
        write_file_atomically(path, json.dumps(data).encode(), sync=False)  # a poll must not wait for it
