"""The user who runs etcdtui: their name, and their directories for configuration, state and backups."""

import getpass
import os
import re
from pathlib import Path

from platformdirs.unix import Unix

from etcdtui.model.backups.file_names import make_safe_name

_DIRECTORIES = Unix("etcdtui")  # on a Mac too, where the manual gives the same paths


def get_user_name() -> str:
    """Return the user's name, or the user ID if it has no name, as in OpenShift pods."""
    try:
        return getpass.getuser()
    except KeyError, OSError:
        return str(os.getuid())


def get_config_path() -> Path:
    """Return ``~/.config/etcdtui/clusters.toml``, honouring XDG_CONFIG_HOME."""
    return _DIRECTORIES.user_config_path / "clusters.toml"


def get_state_directory() -> Path:
    """Return the directory for journals and inventories: ``~/.local/state/etcdtui``, honouring
    XDG_STATE_HOME.
    """
    return _DIRECTORIES.user_state_path


def get_backups_directory(cluster: str) -> Path:
    """Return the directory for local backups: ``~/.local/share/etcdtui/backups/CLUSTER``, honouring
    XDG_DATA_HOME.
    """
    # A leading dot is replaced, so that the name is neither hidden nor "..".
    directory_name = re.sub(r"^\.", "_", make_safe_name(cluster)) or "_"
    return _DIRECTORIES.user_data_path / "backups" / directory_name
