"""Keeps the size that an unfinished replacement aims at, for the next start of etcdtui."""

from __future__ import annotations

import json
from pathlib import Path

from etcdtui.model.cluster.planned_size import PlannedSize
from etcdtui.monitoring.state_directory.state_files import make_state_file_name, write_json_atomically


def get_planned_size_path(state: Path, cluster: str) -> Path:
    return state / "voters" / make_state_file_name(cluster)


def load_planned_size(path: Path) -> PlannedSize:
    """Return no size if the file is missing or unreadable."""
    try:
        raw = json.loads(path.read_text(encoding="utf-8"))
        return PlannedSize(int(raw["voters"]), int(raw["cluster_id"]), float(raw["at"]))
    except (ArithmeticError, OSError, ValueError, KeyError, TypeError):
        return PlannedSize()


def save_planned_size(path: Path, size: PlannedSize) -> None:
    write_json_atomically(path, {"voters": size.voters, "cluster_id": size.cluster_id, "at": size.at})
