"""Save text for people in the state directory: incident reports, plans and other reports."""

import os
import re
import time
from pathlib import Path

from etcdtui.errors import EtcdTuiError
from etcdtui.procedures.journal.reader import describe_os_error

MAX_CLUSTER_NAME_CHARS = 60  # in a file name


def save_report(
    directory: Path, cluster: str, text: str, now: float, *, report_kind: str = "incident", suffix: str = "md"
) -> Path:
    """Write ``text`` to a new file that only its owner can read, and return the path. Raises EtcdTuiError."""
    safe_cluster_name = re.sub(r"[^A-Za-z0-9_-]+", "-", cluster)[:MAX_CLUSTER_NAME_CHARS].strip("-")
    timestamp = time.strftime("%Y%m%d-%H%M%S", time.localtime(now))
    name = f"{safe_cluster_name or 'cluster'}-{timestamp}"
    try:
        directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        directory.chmod(0o700)
        path, descriptor = _create_unique_file(directory, name, suffix)
        with os.fdopen(descriptor, "w", encoding="utf-8", errors="replace") as file:
            file.write(text)
    except OSError as exc:
        raise EtcdTuiError(
            f"The {report_kind} cannot be written to {directory} on this machine: {describe_os_error(exc)}.",
            "Free some space there, or set XDG_STATE_HOME to a writable directory.",
        ) from exc
    return path


def _create_unique_file(directory: Path, name: str, suffix: str) -> tuple[Path, int]:
    """Create a file that did not exist before, and return its path and descriptor."""
    number = 1
    while True:
        path = directory / (f"{name}.{suffix}" if number == 1 else f"{name}-{number}.{suffix}")
        try:
            return path, os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600)
        except FileExistsError:
            number += 1
