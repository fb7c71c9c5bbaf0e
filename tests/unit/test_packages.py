"""Packages must not import each other in a cycle, or none could be read, moved or tested alone."""

from __future__ import annotations

import ast
from collections.abc import Iterator
from graphlib import TopologicalSorter
from pathlib import Path

ROOT = Path(__file__).parents[2]


def list_imported_packages(file: Path) -> Iterator[Path]:
    """The packages that a module imports from, also for types alone or within a function."""
    for node in ast.walk(ast.parse(file.read_text(encoding="utf-8"))):
        if isinstance(node, ast.ImportFrom) and (node.module or "").startswith("etcdtui"):
            module = ROOT / str(node.module).replace(".", "/")
            for name in node.names:
                path = module / name.name
                yield path if path.is_dir() else module if module.is_dir() else module.parent


def test_packages_have_no_import_cycles() -> None:
    graph: dict[Path, set[Path]] = {}
    for file in (ROOT / "etcdtui").rglob("*.py"):
        package = file.parent
        # A package and its subpackages may import each other.
        unrelated = {
            other
            for other in list_imported_packages(file)
            if not (other.is_relative_to(package) or package.is_relative_to(other))
        }
        graph.setdefault(package, set()).update(unrelated)
    TopologicalSorter(graph).prepare()  # raises CycleError, which names the cycle
