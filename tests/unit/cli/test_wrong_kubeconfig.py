"""A wrong kubeconfig or context is a usage error, unless SSH leads to the cluster anyway."""

from dataclasses import replace

import pytest
import yaml

from etcdtui.cli import cluster
from etcdtui.cli.main import main
from etcdtui.config.clusters import ClusterConfig, ConfiguredHost
from etcdtui.errors import ConfigError
from etcdtui.monitoring.state_directory.saved_inventory import Inventory
from tests.support.clusters.kubeconfig_home import PROD_API_URL, home, write_kubeconfig  # noqa: F401

pytestmark = pytest.mark.tier("ci")  # the Kubernetes library is slow to import


@pytest.mark.parametrize("command", [["status"], ["status", "--json"], ["doctor"], ["logs"], []])
def test_unknown_context_is_printed_once_as_a_usage_error(command, capsys):
    assert main([*command, "--context", "zz"]) == 64
    output = capsys.readouterr()
    assert not output.out and output.err.count("'zz'") == 1 and "prod, test" in " ".join(output.err.split())


@pytest.mark.parametrize("text", ["a: [", "", "just text", "[1]", "current-context: x", "contexts: 3"])
def test_broken_kubeconfig_is_printed_once_as_a_usage_error(text, tmp_path, capsys):
    (tmp_path / "broken").write_text(text)
    assert main(["status", "--kubeconfig", str(tmp_path / "broken")]) == 64
    output = capsys.readouterr()
    assert not output.out and output.err.count(str(tmp_path / "broken")) == 1


def test_broken_kubeconfig_is_accepted_with_a_configured_or_saved_host(tmp_path, monkeypatch):
    config, hosts = ClusterConfig("prod", kubeconfig=str(tmp_path / "gone")), (ConfiguredHost("m1", "m1"),)
    with pytest.raises(ConfigError):
        cluster.require_usable_kubeconfig(config)
    cluster.require_usable_kubeconfig(replace(config, hosts=hosts))
    monkeypatch.setattr(cluster, "load_saved_inventory", lambda _: Inventory(hosts=hosts))
    cluster.require_usable_kubeconfig(config)


def test_check_of_the_kubeconfig_does_not_run_its_login_program(tmp_path):
    path, marker = tmp_path / "login", tmp_path / "ran"
    write_kubeconfig(path, "prod", PROD_API_URL)
    document = yaml.safe_load(path.read_text())
    document["contexts"][0]["context"]["user"] = "me"
    login = {"apiVersion": "client.authentication.k8s.io/v1", "command": "touch", "args": [str(marker)]}
    path.write_text(yaml.safe_dump(document | {"users": [{"name": "me", "user": {"exec": login}}]}))
    cluster.require_usable_kubeconfig(ClusterConfig("prod", kubeconfig=str(path)))
    assert not marker.exists()
