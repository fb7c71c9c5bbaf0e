"""Edits the manifest file of a local backup, so that it no longer matches the backup's files."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

STAMP = "2026-11-23_020000"
ManifestEdit = Callable[[dict[str, Any]], object]


def edit_manifest(directory: Path, edit: ManifestEdit) -> Path:
    path = directory / f"snapshot_{STAMP}.manifest.json"
    document = json.loads(path.read_text())
    edit(document)
    path.write_text(json.dumps(document))
    return path
