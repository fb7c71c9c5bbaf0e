"""The packages respect their layers, and every import is declared."""

import re
import sys
import tomllib
from graphlib import TopologicalSorter
from itertools import chain
from pathlib import Path

import grimp
import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

pytestmark = pytest.mark.tier("ci")  # grimp is in the dependency group "lint"

ROOT = Path(__file__).parents[2]
# Where the names differ
DISTRIBUTIONS = {"yaml": "pyyaml", "markdown_it": "markdown-it-py"}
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


@pytest.mark.parametrize("package", ["model", "etcd", "guidance", "errors", "redaction"])
def test_model_and_parsers_import_only_the_standard_library_and_other_parsers(imports, package):
    allowed = {f"etcdtui.{name}" for name in ("model", "etcd", "text", "advice_text", "errors", "guidance")}
    allowed |= {"etcd": {"crc32c", "durationpy", "h11"}, "model": {"msgspec"}}.get(package, set())  # no I/O
    allowed |= {"etcdtui.redaction"} if package == "etcd" else set()  # for the lines that it quotes from logs
    assert list_dependencies(imports, f"etcdtui.{package}") <= allowed


def test_text_module_needs_no_library_but_humanize(imports):
    assert list_dependencies(imports, "etcdtui.text") == {"humanize", "etcdtui.advice_text"}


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
