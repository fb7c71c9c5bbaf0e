"""Packages must not import each other in a cycle, or none could be read, moved or tested alone."""

from __future__ import annotations

import ast
from collections.abc import Iterator
from graphlib import TopologicalSorter
from pathlib import Path

ROOT = Path(__file__).parents[2]


def imported(file: Path) -> Iterator[Path]:
    """The packages that a module imports from, also for types alone or within a function."""
    for node in ast.walk(ast.parse(file.read_text(encoding="utf-8"))):
        if isinstance(node, ast.ImportFrom) and (node.module or "").startswith("etcdtui"):
            module = ROOT / str(node.module).replace(".", "/")
            for name in node.names:
                found = module / name.name
                yield found if found.is_dir() else module if module.is_dir() else module.parent


def test_packages_import_each_other_in_one_direction_only() -> None:
    graph: dict[Path, set[Path]] = {}
    for file in (ROOT / "etcdtui").rglob("*.py"):
        here = file.parent
        # A package and its subpackages may import each other.
        apart = {one for one in imported(file) if not (one.is_relative_to(here) or here.is_relative_to(one))}
        graph.setdefault(here, set()).update(apart)
    TopologicalSorter(graph).prepare()  # raises CycleError, which names the cycle
