"""A temporary home directory with kubeconfig files for two clusters, prod and test."""

from pathlib import Path

import pytest
import yaml

PROD_API_URL, TEST_API_URL = "https://api.prod.invalid:6443", "https://api.test.invalid:6443"


def write_kubeconfig(path: Path, context: str, server: str, **cluster: object) -> str:
    document = {
        "current-context": context,
        "contexts": [{"name": context, "context": {"cluster": context}}],
        "clusters": [{"name": context, "cluster": {"server": server, **cluster}}],
    }
    path.write_text(yaml.safe_dump(document))
    return str(path)


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Point KUBECONFIG at three files, of which the first only selects the current context."""
    for variable in ("XDG_CONFIG_HOME", "XDG_STATE_HOME", "XDG_DATA_HOME"):
        monkeypatch.setenv(variable, str(tmp_path))
    (tmp_path / "etcdtui").mkdir()
    (tmp_path / "current").write_text("current-context: prod")
    write_kubeconfig(tmp_path / "prod", "prod", PROD_API_URL)
    write_kubeconfig(tmp_path / "test", "test", TEST_API_URL)
    monkeypatch.setenv("KUBECONFIG", f"{tmp_path}/current:{tmp_path}/prod:{tmp_path}/test")
    return tmp_path


def write_clusters_toml(home: Path, text: str) -> None:
    (home / "etcdtui" / "clusters.toml").write_text(text)
