"""The user who runs etcdtui: their name, and their directories for configuration, state and backups."""

from __future__ import annotations

import getpass
import os
import re
from pathlib import Path

from etcdtui.local_files import get_xdg_directory
from etcdtui.model.backups.file_names import make_safe_name


def get_user_name() -> str:
    """Return the user's name, or the user ID if it has no name, as in OpenShift pods."""
    try:
        return getpass.getuser()
    except (KeyError, OSError):
        return str(os.getuid())


def get_config_path() -> Path:
    """Return ``~/.config/etcdtui/clusters.toml``, honouring XDG_CONFIG_HOME."""
    return get_xdg_directory("XDG_CONFIG_HOME", ".config") / "clusters.toml"


def get_state_directory() -> Path:
    """Return the directory for journals and inventories: ``~/.local/state/etcdtui``, honouring
    XDG_STATE_HOME.
    """
    return get_xdg_directory("XDG_STATE_HOME", ".local/state")


def get_backups_directory(cluster: str) -> Path:
    """Return the directory for local backups: ``~/.local/share/etcdtui/backups/CLUSTER``, honouring
    XDG_DATA_HOME.
    """
    # A leading dot is replaced, so that the name is neither hidden nor "..".
    directory_name = re.sub(r"^\.", "_", make_safe_name(cluster)) or "_"
    return get_xdg_directory("XDG_DATA_HOME", ".local/share") / "backups" / directory_name
