"""A PATH that lacks a program of this machine."""

import os
from pathlib import Path


def make_path_without(program: str, directory: Path) -> str:
    """Fill ``directory`` with links to all other programs of the system, and return it as a PATH."""
    directory.mkdir()
    files = {file.name: file for source in os.defpath.split(os.pathsep) for file in Path(source).iterdir()}
    for name, file in files.items():
        if name != program:
            (directory / name).symlink_to(file)
    return str(directory)
