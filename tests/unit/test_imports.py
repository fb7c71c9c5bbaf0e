"""The lock file and the list of layers are complete, and nothing heavy is imported early."""

import subprocess
import sys
import tomllib
from itertools import chain
from pathlib import Path

from packaging.requirements import Requirement
from packaging.specifiers import SpecifierSet
from packaging.utils import canonicalize_name

from tests.support.tiers import parametrize_by_tier

ROOT = Path(__file__).parents[2]
HEAVY_MODULES = ("textual", "rich", "paramiko", "kubernetes")
PYPROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))


def run_python(code: str) -> str:
    return subprocess.check_output([sys.executable, "-c", code], text=True, timeout=120, cwd=ROOT).strip()


def test_lock_file_has_the_declared_dependencies():
    """If not, run ``uv lock``."""
    project = PYPROJECT["project"]
    groups = PYPROJECT["dependency-groups"].values()
    lines = chain(project["dependencies"], *project["optional-dependencies"].values(), *groups)
    declared = {(canonicalize_name(entry.name), entry.specifier) for entry in map(Requirement, lines)}
    packages = tomllib.loads((ROOT / "uv.lock").read_text(encoding="utf-8"))["package"]
    metadata = next(entry for entry in packages if entry["name"] == "etcdtui")["metadata"]
    locked = chain(metadata["requires-dist"], *metadata["requires-dev"].values())
    assert {(entry["name"], SpecifierSet(entry["specifier"])) for entry in locked} == declared


def test_import_linter_layers_contract_covers_every_module():
    contracts = PYPROJECT["tool"]["importlinter"]
    (layers,) = [c for c in contracts["contracts"] if c.get("containers") == ["etcdtui"]]
    assert layers["exhaustive"] and layers["type"] == "layers"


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
