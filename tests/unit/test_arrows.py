"""The packages respect their layers, and nothing heavy is imported before it is needed."""

from __future__ import annotations

import ast
import subprocess
import sys
import tomllib
from collections.abc import Iterator
from graphlib import TopologicalSorter
from pathlib import Path

import grimp
import pytest

ROOT = Path(__file__).parents[2]
HEAVY = ("textual", "rich", "paramiko", "kubernetes")


def test_the_import_contracts_hold() -> None:
    lint = Path(sys.executable).with_name("lint-imports")
    done = subprocess.run([lint], cwd=ROOT, capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize("room", ["model", "etcd", "guidance", "errors.py"])
def test_the_nouns_and_the_parsers_know_the_standard_library_only(room: str) -> None:
    ours = {f"etcdtui.{name}" for name in ("model", "etcd", "text", "errors", "guidance")}
    ours |= {"crc32c"} if room == "etcd" else set()  # etcd's hash of a snapshot
    path = ROOT / "etcdtui" / room
    for file in sorted(path.rglob("*.py")) if path.is_dir() else [path]:
        for name in _imported(file):
            assert name.partition(".")[0] in sys.stdlib_module_names or name in ours, f"{file} imports {name}"


def _imported(file: Path) -> Iterator[str]:
    """Yield every module that a file imports. Our own are shortened to their first two parts."""
    for node in ast.walk(ast.parse(file.read_text(encoding="utf-8"))):
        names = [alias.name for alias in node.names] if isinstance(node, ast.Import | ast.ImportFrom) else []
        if isinstance(node, ast.ImportFrom) and node.module != "etcdtui":
            names = [node.module or ""]
        elif isinstance(node, ast.ImportFrom):
            names = [f"etcdtui.{name}" for name in names]
        yield from (".".join(name.split(".")[:2]) if name.startswith("etcdtui") else name for name in names)


def test_no_module_stands_outside_the_contracts() -> None:
    contracts = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["tool"]["importlinter"]
    (rooms,) = [c for c in contracts["contracts"] if c["type"] == "layers"]
    assert rooms["exhaustive"] and rooms["containers"] == ["etcdtui"]


def test_no_modules_import_each_other_in_a_circle() -> None:
    """Imports inside functions and for types count."""
    graph = grimp.build_graph("etcdtui", cache_dir=None)
    imports = {module: graph.find_modules_directly_imported_by(module) for module in graph.modules}
    assert "etcdtui.ui.app" in TopologicalSorter(imports).static_order()  # raises on a cycle


AFTER_THE_FIRST_FRAME = (
    *("paramiko", "kubernetes", "humanize", "crc32c", "wsproto", "plotext"),
    *("etcdtui.cli.backup.backups", "etcdtui.etcd.snapshot", "etcdtui.model.findings.all_rules"),
    *("etcdtui.model.diagnosis", "etcdtui.openshift.csrs", "etcdtui.procedures.journal.migration"),
    *("etcdtui.monitoring.live_snapshot", "etcdtui.procedures.engine.engine", "etcdtui.procedures.registry"),
)


@pytest.mark.parametrize(
    ("code", "forbidden"),
    [
        ("import etcdtui", HEAVY),
        ("import etcdtui.cli.main", HEAVY),
        (
            "import etcdtui.model.findings.all_rules, etcdtui.etcd.gateway_api, etcdtui.etcd.etcdctl_output",
            (*HEAVY, "yaml"),
        ),
        (
            "import etcdtui.config.clusters, etcdtui.procedures.reports.run_text, etcdtui.cli.status_text\n"
            "import etcdtui.local_files",
            HEAVY,
        ),
        ("import etcdtui.monitoring, etcdtui.procedures.service", HEAVY),
        (
            "import etcdtui.cli.main, etcdtui.monitoring, etcdtui.procedures.service, etcdtui.ui.app",
            AFTER_THE_FIRST_FRAME,
        ),
        ("import etcdtui.remote.ssh.ssh_runner", ("textual", "rich", "kubernetes")),
        ("import etcdtui.remote.kubernetes.api_client", ("textual", "paramiko")),
        ("import etcdtui.lab.up", ("textual", "rich", "kubernetes")),
    ],
)
def test_what_an_import_does_not_bring(code: str, forbidden: tuple[str, ...]) -> None:
    check = f"{code}\nimport sys\nprint([m for m in {forbidden!r} if m in sys.modules])"
    done = subprocess.run(
        [sys.executable, "-c", check], capture_output=True, text=True, timeout=120, cwd=ROOT
    )
    assert done.stdout.strip() == "[]", done.stdout + done.stderr


@pytest.mark.parametrize("arguments", [["--version"], ["--help"], ["status", "--help"]])
def test_the_quick_commands_need_nothing_heavy(arguments: list[str]) -> None:
    check = (
        "import sys\nfrom etcdtui.cli.main import main\n"
        f"try:\n    main({arguments!r})\nexcept SystemExit as end:\n    assert not end.code\n"
        f"assert not [m for m in {HEAVY!r} if m in sys.modules]"
    )
    done = subprocess.run(
        [sys.executable, "-c", check], capture_output=True, text=True, timeout=120, cwd=ROOT
    )
    assert done.returncode == 0, done.stderr
    assert "etcdtui" in done.stdout


def test_the_shared_words_know_only_humanize() -> None:
    names = {name.partition(".")[0] for name in _imported(ROOT / "etcdtui" / "text.py")}
    assert names - sys.stdlib_module_names == {"humanize"}
