"""The packages respect their layers, every import is declared, and nothing heavy is imported early."""

from __future__ import annotations

import re
import subprocess
import sys
import tomllib
from graphlib import TopologicalSorter
from itertools import chain
from pathlib import Path

import grimp
import pytest
from packaging.requirements import Requirement
from packaging.specifiers import SpecifierSet
from packaging.utils import canonicalize_name

from tests.support.tiers import parametrize_by_tier

ROOT = Path(__file__).parents[2]
HEAVY_MODULES = ("textual", "rich", "paramiko", "kubernetes")
DISTRIBUTIONS = {"yaml": "pyyaml", "markdown_it": "markdown-it-py"}  # where the names differ
PYPROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))


@pytest.fixture(scope="module")
def imports() -> dict[str, set[str]]:
    """What each module imports, also inside functions and for types alone."""
    graph = grimp.build_graph("etcdtui", include_external_packages=True, cache_dir=None)
    modules = {"etcdtui", *graph.find_descendants("etcdtui")}
    return {module: graph.find_modules_directly_imported_by(module) for module in modules}


def list_dependencies(imports: dict[str, set[str]], package: str) -> set[str]:
    """Return what a package imports besides the standard library. Our own names are cut to two parts."""
    names = set().union(*(imports[module] for module in imports if f"{module}.".startswith(f"{package}.")))
    return {".".join(name.split(".")[:2]) for name in names} - sys.stdlib_module_names


def run_python(code: str) -> str:
    return subprocess.check_output([sys.executable, "-c", code], text=True, timeout=120, cwd=ROOT).strip()


@pytest.mark.parametrize("package", ["model", "etcd", "guidance", "errors", "redaction"])
def test_model_and_parsers_import_only_the_standard_library(imports, package):
    allowed = {f"etcdtui.{name}" for name in ("model", "etcd", "text", "errors", "guidance")}
    allowed |= {"crc32c"} if package == "etcd" else set()  # etcd's hash of a snapshot
    allowed |= {"etcdtui.redaction"} if package == "etcd" else set()  # for the lines that it quotes from logs
    assert list_dependencies(imports, f"etcdtui.{package}") <= allowed


def test_text_module_depends_only_on_humanize(imports):
    assert list_dependencies(imports, "etcdtui.text") == {"humanize"}


def test_every_imported_package_is_declared_for_users(imports):
    """Otherwise an update of another package could remove it."""
    project = PYPROJECT["project"]
    extras = [lines for name, lines in project["optional-dependencies"].items() if name != "test"]
    declared = {canonicalize_name(Requirement(line).name) for line in chain(project["dependencies"], *extras)}
    source = "".join(file.read_text(encoding="utf-8") for file in (ROOT / "etcdtui").rglob("*.py"))
    by_name = re.findall(r'(?:import_module|find_spec)\(\s*"(\w+)', source)
    names = {name.partition(".")[0] for name in (*list_dependencies(imports, "etcdtui"), *by_name)}
    foreign = names - sys.stdlib_module_names - {"etcdtui"}
    assert "paramiko" in foreign
    assert {canonicalize_name(DISTRIBUTIONS.get(name, name)) for name in foreign} <= declared


def test_lock_file_has_the_declared_dependencies():
    """If not, run ``uv lock``."""
    project = PYPROJECT["project"]
    lines = chain(project["dependencies"], *project["optional-dependencies"].values())
    declared = {(canonicalize_name(entry.name), entry.specifier) for entry in map(Requirement, lines)}
    packages = tomllib.loads((ROOT / "uv.lock").read_text(encoding="utf-8"))["package"]
    locked = next(entry for entry in packages if entry["name"] == "etcdtui")["metadata"]["requires-dist"]
    assert {(entry["name"], SpecifierSet(entry["specifier"])) for entry in locked} == declared


def test_import_linter_layers_contract_covers_every_module():
    contracts = PYPROJECT["tool"]["importlinter"]
    (layers,) = [c for c in contracts["contracts"] if c.get("containers") == ["etcdtui"]]
    assert layers["exhaustive"] and layers["type"] == "layers"


def test_modules_have_no_import_cycles(imports):
    assert "etcdtui.ui.app" in TopologicalSorter(imports).static_order()  # raises on a cycle


def test_packages_have_no_import_cycles(imports):
    """Otherwise none could be read, moved or tested alone. A package and its subpackages are exempt."""
    paths = {module: ROOT.joinpath(*module.split(".")) for module in imports}
    packages = {module: path if path.is_dir() else path.parent for module, path in paths.items()}
    graph = TopologicalSorter()
    for module, package in packages.items():
        for other in {packages[name] for name in imports[module] if name in packages}:
            if not (other.is_relative_to(package) or package.is_relative_to(other)):
                graph.add(package, other)
    assert ROOT / "etcdtui" / "ui" in graph.static_order()  # raises on a cycle


NOT_NEEDED_BY_THE_APP = (
    *("paramiko", "kubernetes", "humanize", "crc32c", "wsproto"),
    *("etcdtui.cli.backup.backups", "etcdtui.etcd.snapshot", "etcdtui.model.findings.all_rules"),
    *("etcdtui.model.diagnosis", "etcdtui.openshift.csrs", "etcdtui.procedures.journal.migration"),
    *("etcdtui.monitoring.live_snapshot", "etcdtui.procedures.engine.engine", "etcdtui.procedures.registry"),
    *("etcdtui.monitoring.watchers.endpoint_watcher", "etcdtui.monitoring.watchers.api_watcher"),
    *("etcdtui.openshift.host.host_output", "etcdtui.etcd.stderr_causes"),
    *("msgspec", "etcdtui.procedures.engine", "etcdtui.procedures.journal", "etcdtui.ui.page"),
    "etcdtui.model.cluster.measurements.profile",
)
AFTER_THE_FIRST_VERDICT = (
    *("msgspec", "etcdtui.procedures.journal", "etcdtui.etcd.logs", "etcdtui.etcd.stderr_causes"),
    "etcdtui.redaction",
    *(
        "etcdtui.monitoring.etcdctl",
        "etcdtui.model.cluster.storage.surviving_data",
        "etcdtui.model.logs.episodes",
    ),
)


@parametrize_by_tier(
    ("code", "forbidden"),
    [
        (
            "import etcdtui.model.findings.all_rules, etcdtui.etcd.gateway_api, etcdtui.etcd.etcdctl_output",
            (*HEAVY_MODULES, "yaml"),
        ),
        (
            "import etcdtui.config.clusters, etcdtui.procedures.reports.run_text, "
            "etcdtui.cli.health.status_text\n"
            "import etcdtui.local_files, etcdtui.cli.main, etcdtui.monitoring, etcdtui.procedures.service",
            HEAVY_MODULES,
        ),
        (
            "import etcdtui.cli.main, etcdtui.monitoring, etcdtui.procedures.service, etcdtui.ui.app",
            NOT_NEEDED_BY_THE_APP,
        ),
        (
            "import etcdtui.monitoring.watchers.endpoint_watcher, etcdtui.monitoring.watchers.host_watchers, "
            "etcdtui.model.findings.all_rules, etcdtui.procedures.reports.timeline",
            AFTER_THE_FIRST_VERDICT,
        ),
        (
            "import etcdtui.remote.ssh.ssh_runner, paramiko.config\nassert paramiko.config.invoke is None",
            ("textual", "rich", "kubernetes"),
        ),
        ("import etcdtui.remote.kubernetes.api_client", ("textual", "paramiko")),
        ("import etcdtui.lab.up", ("textual", "rich", "kubernetes")),
    ],
    quick=[2],
)
def test_importing_a_module_does_not_load_heavy_dependencies(code, forbidden):
    assert run_python(f"{code}\nimport sys\nprint([m for m in {forbidden!r} if m in sys.modules])") == "[]"


def test_help_and_version_load_no_heavy_dependencies():
    output = run_python(
        "import sys\nfrom etcdtui.cli.main import main\n"
        "for arguments in ['--version'], ['--help'], ['status', '--help']:\n"
        "    try:\n        main(arguments)\n    except SystemExit as end:\n        assert not end.code\n"
        f"assert not [m for m in {HEAVY_MODULES!r} if m in sys.modules]"
    )
    assert output.startswith("etcdtui ") and output.count("usage: etcdtui") == 2
