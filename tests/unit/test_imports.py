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
HEAVY_MODULES = ("textual", "rich", "paramiko", "kubernetes")


def test_import_linter_contracts_hold() -> None:
    lint = Path(sys.executable).with_name("lint-imports")
    completed = subprocess.run([lint], cwd=ROOT, capture_output=True, text=True, timeout=120)
    assert completed.returncode == 0, completed.stdout + completed.stderr


@pytest.mark.parametrize("package", ["model", "etcd", "guidance", "errors.py"])
def test_model_and_parsers_import_only_the_standard_library(package: str) -> None:
    allowed = {f"etcdtui.{name}" for name in ("model", "etcd", "text", "errors", "guidance")}
    allowed |= {"crc32c"} if package == "etcd" else set()  # etcd's hash of a snapshot
    path = ROOT / "etcdtui" / package
    for file in sorted(path.rglob("*.py")) if path.is_dir() else [path]:
        for name in _list_imports(file):
            assert name.partition(".")[0] in sys.stdlib_module_names or name in allowed, (
                f"{file} imports {name}"
            )


def _list_imports(file: Path) -> Iterator[str]:
    """Yield every module that a file imports. Our own are shortened to their first two parts."""
    for node in ast.walk(ast.parse(file.read_text(encoding="utf-8"))):
        names = [alias.name for alias in node.names] if isinstance(node, ast.Import | ast.ImportFrom) else []
        if isinstance(node, ast.ImportFrom) and node.module != "etcdtui":
            names = [node.module or ""]
        elif isinstance(node, ast.ImportFrom):
            names = [f"etcdtui.{name}" for name in names]
        yield from (".".join(name.split(".")[:2]) if name.startswith("etcdtui") else name for name in names)


def test_import_linter_layers_contract_covers_every_module() -> None:
    contracts = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["tool"]["importlinter"]
    (layers,) = [c for c in contracts["contracts"] if c["type"] == "layers"]
    assert layers["exhaustive"] and layers["containers"] == ["etcdtui"]


def test_modules_have_no_import_cycles() -> None:
    """Imports inside functions and for types count."""
    graph = grimp.build_graph("etcdtui", cache_dir=None)
    imports = {module: graph.find_modules_directly_imported_by(module) for module in graph.modules}
    assert "etcdtui.ui.app" in TopologicalSorter(imports).static_order()  # raises on a cycle


AFTER_THE_FIRST_FRAME = (
    *("paramiko", "kubernetes", "humanize", "crc32c", "wsproto"),
    *("etcdtui.cli.backup.backups", "etcdtui.etcd.snapshot", "etcdtui.model.findings.all_rules"),
    *("etcdtui.model.diagnosis", "etcdtui.openshift.csrs", "etcdtui.procedures.journal.migration"),
    *("etcdtui.monitoring.live_snapshot", "etcdtui.procedures.engine.engine", "etcdtui.procedures.registry"),
    *("etcdtui.monitoring.watchers.endpoint_watcher", "etcdtui.monitoring.watchers.api_watcher"),
    *("etcdtui.openshift.host.host_output", "etcdtui.etcd.stderr_causes"),
    *("msgspec", "etcdtui.procedures.engine", "etcdtui.procedures.journal", "etcdtui.ui.page"),
)
AFTER_THE_FIRST_VERDICT = (
    *("msgspec", "etcdtui.procedures.journal", "etcdtui.etcd.logs", "etcdtui.etcd.stderr_causes"),
)


@pytest.mark.parametrize(
    ("code", "forbidden"),
    [
        ("import etcdtui", HEAVY_MODULES),
        ("import etcdtui.cli.main", HEAVY_MODULES),
        (
            "import etcdtui.model.findings.all_rules, etcdtui.etcd.gateway_api, etcdtui.etcd.etcdctl_output",
            (*HEAVY_MODULES, "yaml"),
        ),
        (
            "import etcdtui.config.clusters, etcdtui.procedures.reports.run_text, etcdtui.cli.status_text\n"
            "import etcdtui.local_files",
            HEAVY_MODULES,
        ),
        ("import etcdtui.monitoring, etcdtui.procedures.service", HEAVY_MODULES),
        (
            "import etcdtui.cli.main, etcdtui.monitoring, etcdtui.procedures.service, etcdtui.ui.app",
            AFTER_THE_FIRST_FRAME,
        ),
        (
            "import etcdtui.monitoring.watchers.endpoint_watcher, etcdtui.monitoring.watchers.host_watchers, "
            "etcdtui.model.findings.all_rules, etcdtui.procedures.reports.incident",
            AFTER_THE_FIRST_VERDICT,
        ),
        ("import etcdtui.remote.ssh.ssh_runner", ("textual", "rich", "kubernetes")),
        ("import etcdtui.remote.kubernetes.api_client", ("textual", "paramiko")),
        ("import etcdtui.lab.up", ("textual", "rich", "kubernetes")),
    ],
)
def test_importing_a_module_does_not_load_heavy_dependencies(code: str, forbidden: tuple[str, ...]) -> None:
    check = f"{code}\nimport sys\nprint([m for m in {forbidden!r} if m in sys.modules])"
    completed = subprocess.run(
        [sys.executable, "-c", check], capture_output=True, text=True, timeout=120, cwd=ROOT
    )
    assert completed.stdout.strip() == "[]", completed.stdout + completed.stderr


@pytest.mark.parametrize("arguments", [["--version"], ["--help"], ["status", "--help"]])
def test_help_and_version_load_no_heavy_dependencies(arguments: list[str]) -> None:
    check = (
        "import sys\nfrom etcdtui.cli.main import main\n"
        f"try:\n    main({arguments!r})\nexcept SystemExit as end:\n    assert not end.code\n"
        f"assert not [m for m in {HEAVY_MODULES!r} if m in sys.modules]"
    )
    completed = subprocess.run(
        [sys.executable, "-c", check], capture_output=True, text=True, timeout=120, cwd=ROOT
    )
    assert completed.returncode == 0, completed.stderr
    assert "etcdtui" in completed.stdout


def test_ssh_loads_paramiko_without_invoke() -> None:
    check = "import etcdtui.remote.ssh.ssh_runner, paramiko.config\nprint(paramiko.config.invoke)"
    completed = subprocess.run(
        [sys.executable, "-c", check], capture_output=True, text=True, timeout=120, cwd=ROOT
    )
    assert completed.stdout.strip() == "None", completed.stdout + completed.stderr


def test_text_module_depends_only_on_humanize() -> None:
    names = {name.partition(".")[0] for name in _list_imports(ROOT / "etcdtui" / "text.py")}
    assert names - sys.stdlib_module_names == {"humanize"}
