"""The theme that the user chose last, which is kept in a file of one word."""

import os
from pathlib import Path

from etcdtui.config.user import get_state_directory

THEME_FILE_VARIABLE = "ETCDTUI_THEME_FILE"
MAX_CHOICE_BYTES = 64


def get_theme_path() -> Path:
    return Path(os.environ.get(THEME_FILE_VARIABLE) or get_state_directory() / "theme")


def load_theme_choice() -> str:
    """Return the saved word, or an empty string if there is no readable file."""
    try:
        path = get_theme_path()
        if not path.is_file():  # opening a pipe would block
            return ""
        with path.open("rb") as file:
            return file.read(MAX_CHOICE_BYTES).decode("ascii", "replace").strip()
    except OSError, RuntimeError:  # RuntimeError: the user has no home directory
        return ""


def save_theme_choice(choice: str) -> None:
    """Save the choice. Raises LocalFileError."""
    from etcdtui.local_files import translate_os_errors, write_file_atomically  # not for the first frame

    path = get_theme_path()
    with translate_os_errors(f"{path} cannot be written"):
        if path.exists() and not path.is_file():  # never replace a device such as /dev/null
            raise OSError("it is not a regular file")
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    write_file_atomically(path, f"{choice}\n".encode())
