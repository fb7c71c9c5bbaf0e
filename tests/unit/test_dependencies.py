"""Every imported package is declared, so that an update of another package cannot remove it."""

import ast
import re
import sys
import tomllib
from itertools import chain
from pathlib import Path

from packaging.requirements import Requirement
from packaging.specifiers import SpecifierSet
from packaging.utils import canonicalize_name

ROOT = Path(__file__).parents[2]
DISTRIBUTIONS = {"yaml": "pyyaml", "markdown_it": "markdown_it_py"}  # where the names differ


def list_imports(source):
    """The distributions that a module imports, also within functions and by ``import_module``."""
    names = []
    for node in ast.walk(ast.parse(source)):
        match node:
            case ast.Import():
                names += [alias.name for alias in node.names]
            case ast.ImportFrom(level=0):
                names.append(node.module)
            case ast.Call(args=[ast.Constant(value=str(name))]):
                if ast.unparse(node.func).endswith(("import_module", "find_spec")):
                    names.append(name)
    foreign = {name.partition(".")[0] for name in names} - sys.stdlib_module_names - {"etcdtui"}
    return {DISTRIBUTIONS.get(name, name) for name in foreign}


def test_import_scanner_finds_every_form_of_import():
    source = "import a.b, os\nfrom yaml import c\ndef f():\n    importlib.import_module('d.e')"
    assert list_imports(source) == {"a", "pyyaml", "d"}


def test_lock_file_has_the_declared_dependencies():
    """If not, run ``uv lock``."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    lines = chain(project["dependencies"], *project["optional-dependencies"].values())
    declared = {(canonicalize_name(entry.name), entry.specifier) for entry in map(Requirement, lines)}
    packages = tomllib.loads((ROOT / "uv.lock").read_text(encoding="utf-8"))["package"]
    locked = next(entry for entry in packages if entry["name"] == "etcdtui")["metadata"]["requires-dist"]
    assert {(entry["name"], SpecifierSet(entry["specifier"])) for entry in locked} == declared


def test_every_imported_package_is_declared_for_users():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    extras = [lines for name, lines in project["optional-dependencies"].items() if name != "test"]
    declared = {
        re.match(r"[\w-]+", line)[0].lower().replace("-", "_")
        for lines in (project["dependencies"], *extras)
        for line in lines
    }
    undeclared = {
        (str(file.relative_to(ROOT)), name)
        for file in (ROOT / "etcdtui").rglob("*.py")
        for name in list_imports(file.read_text(encoding="utf-8")) - declared
    }
    assert not undeclared
