"""The user who runs etcdtui: their name, and their directories for configuration, state and backups."""

from __future__ import annotations

import getpass
import os
import re
from pathlib import Path

from etcdtui.model.backups.file_names import safe


def user_name() -> str:
    """Return the user's name, or the user ID if it has no name, as in OpenShift pods."""
    try:
        return getpass.getuser()
    except (KeyError, OSError):
        return str(os.getuid())


def configuration_file() -> Path:
    """Return ``~/.config/etcdtui/clusters.toml``, honouring XDG_CONFIG_HOME."""
    return _xdg("XDG_CONFIG_HOME", ".config") / "clusters.toml"


def state_directory() -> Path:
    """Return the directory for journals and inventories: ``~/.local/state/etcdtui``, honouring
    XDG_STATE_HOME.
    """
    return _xdg("XDG_STATE_HOME", ".local/state")


def backups_directory(cluster: str) -> Path:
    """Return the directory for local backups: ``~/.local/share/etcdtui/backups/CLUSTER``, honouring
    XDG_DATA_HOME.
    """
    folder = re.sub(r"^\.", "_", safe(cluster)) or "_"
    return _xdg("XDG_DATA_HOME", ".local/share") / "backups" / folder


def _xdg(variable: str, fallback: str) -> Path:
    base = os.environ.get(variable)
    return (Path(base) if base and os.path.isabs(base) else Path.home() / fallback) / "etcdtui"
