"""Which clusters `:ctx` offers, and which command-line options apply to them."""

import argparse
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from etcdtui.cli.cluster import load_cluster_config
from etcdtui.cli.contexts import Contexts
from etcdtui.config.clusters import ClusterConfig
from etcdtui.errors import ConfigError
from tests.support.tiers import parametrize_by_tier

SERVERS = {"one": "https://api.one.invalid:6443", "two": "https://api.two.invalid:6443"}


def write_kubeconfig(path: Path, servers: dict[str, str], current: str = "one") -> None:
    contexts = [{"name": name, "context": {"cluster": name}} for name in servers]
    clusters = [{"name": name, "cluster": {"server": server}} for name, server in servers.items()]
    path.write_text(yaml.safe_dump({"current-context": current, "contexts": contexts, "clusters": clusters}))


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    for variable in ("XDG_CONFIG_HOME", "XDG_STATE_HOME", "XDG_DATA_HOME"):
        monkeypatch.setenv(variable, str(tmp_path))
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "kubeconfig"))
    write_kubeconfig(tmp_path / "kubeconfig", SERVERS)
    (tmp_path / "etcdtui").mkdir()
    return tmp_path


def configure(home: Path, text: str) -> None:
    (home / "etcdtui" / "clusters.toml").write_text(text)


def make_contexts(**flags: object) -> Contexts:
    options = argparse.Namespace(**flags)
    return Contexts(options, load_cluster_config(options))


def switch_context(contexts: Contexts, name: str) -> ClusterConfig:
    contexts.prepare(name)
    return contexts.switch_to(name).config


def list_names(contexts: Contexts) -> list[str]:
    return [f"{entry.name}{'*' * entry.current}" for entry in contexts.list_entries()[0]]


def test_configured_clusters_are_listed_before_kubeconfig_contexts_and_all_names_are_unique(home):
    configure(home, '[clusters.prod]\nhosts = ["a.invalid"]\n[clusters.two]\nhosts = ["b.invalid"]\n')
    contexts = make_contexts(cluster="prod")
    assert list_names(contexts) == ["prod*", "two", "one", "context/two"]
    assert switch_context(contexts, "context/two").context == "two"
    assert list_names(contexts) == ["prod", "two", "one", "context/two*"]


def test_ssh_and_context_flags_apply_only_to_the_cluster_opened_at_startup():
    contexts = make_contexts(ssh="core@a.invalid", context="one")
    other = switch_context(contexts, "two")
    assert (other.name, other.hosts, other.context, other.read_only) == ("two.invalid", (), "two", False)
    back = switch_context(contexts, "a.invalid")
    assert (back.hosts[0].address, back.context) == ("a.invalid", "one")


def test_read_only_flag_applies_to_every_cluster(home):
    configure(home, '[clusters.a]\nhosts = ["a.invalid"]\n[clusters.b]\nhosts = ["b.invalid"]\n')
    contexts = make_contexts(cluster="a", read_only=True)
    assert all(switch_context(contexts, name).read_only for name in ("b", "one", "a"))


def test_context_of_a_read_only_cluster_is_read_only(home):
    configure(home, f'[clusters.prod]\nkubeconfig = "{home}/kubeconfig"\nread_only = true\n')
    contexts = make_contexts()
    assert switch_context(contexts, "one").read_only and not switch_context(contexts, "two").read_only


def test_context_of_a_configured_cluster_opens_that_cluster_with_the_contexts_login(home):
    write_kubeconfig(home / "other", {"admin": SERVERS["two"]}, current="admin")
    configure(home, f'[clusters.prod]\nkubeconfig = "{home}/other"\ncolour = "red"\nhosts = ["a.invalid"]\n')
    contexts = make_contexts()
    prod = switch_context(contexts, "prod")
    assert switch_context(contexts, "two") == replace(
        prod, kubeconfig="", context="two", former_names=("two.invalid", "two", "cluster")
    )
    assert switch_context(contexts, "one").name == "one.invalid"


@pytest.mark.parametrize(
    ("server", "pin"), [(SERVERS["one"], ""), ("https://localhost:1", 'context = "one"')]
)
def test_context_gets_no_configured_hosts_when_its_cluster_is_ambiguous(home, server, pin):
    write_kubeconfig(home / "kubeconfig", SERVERS | {"one": server})
    configure(home, f'[clusters.prod]\nkubeconfig = "{home}/kubeconfig"\nhosts = ["a.invalid"]\n{pin}')
    assert switch_context(make_contexts(), "one").hosts == ()


def test_context_is_renamed_when_a_configured_cluster_has_its_name(home):
    configure(home, '[clusters."two.invalid"]\nhosts = ["a.invalid"]\n')
    contexts = make_contexts()
    configured, context = switch_context(contexts, "two.invalid"), switch_context(contexts, "two")
    assert context.name != configured.name and configured.name in context.former_names
    assert context.backups.directory != configured.backups.directory and not context.hosts


def test_returning_to_the_initial_hosts_is_refused_if_their_api_server_changed(home):
    contexts = make_contexts(ssh="core@a.invalid", kubeconfig=str(home / "kubeconfig"))
    switch_context(contexts, "two")
    write_kubeconfig(home / "kubeconfig", SERVERS | {"one": SERVERS["two"]})
    with pytest.raises(ConfigError):
        contexts.prepare("a.invalid")


@pytest.mark.parametrize("name", ["serverless", "on", "unknown"])
def test_context_that_is_unknown_or_has_no_server_is_refused(home, name):
    write_kubeconfig(home / "kubeconfig", SERVERS | {"serverless": ""})
    contexts = make_contexts()
    with pytest.raises(ConfigError):
        contexts.prepare(name)
    assert contexts.current == "one.invalid"


def test_initial_cluster_keeps_its_context_when_the_current_context_changes(home):
    contexts = make_contexts()
    switch_context(contexts, "two")
    write_kubeconfig(home / "kubeconfig", SERVERS, current="two")
    assert switch_context(contexts, "one.invalid").context == "one"
    assert switch_context(contexts, "one").name == "one.invalid"


@parametrize_by_tier("text", ["token: [secret", "- secret", "contexts: [secret]", "[" * 5000], quick=range(3))
def test_broken_config_files_are_reported_without_their_content_and_other_clusters_are_listed(home, text):
    configure(home, "[")
    (home / "kubeconfig").write_text(text)
    entries, problems = make_contexts(ssh="core@a.invalid").list_entries()
    assert [entry.name for entry in entries] == ["a.invalid"]
    assert len(problems) == 2 and "secret" not in " ".join(problems).replace(str(home), "")


def test_named_node_keeps_the_login_settings_and_read_only_mode_of_the_open_cluster(home: Path) -> None:
    entry = f'[clusters.prod]\nkubeconfig = "{home}/kubeconfig"\nread_only = true\nreach = "api"\n'
    configure(home, entry + 'ssh.known_hosts = "/k"')
    contexts = make_contexts()
    config = contexts.switch_to(contexts.prepare_node("core@m1:2222")).config
    (host,) = config.hosts
    assert (host.user, host.address, host.port) == ("core", "m1", 2222) and config.discover
    assert (config.read_only, config.reach, config.ssh.known_hosts) == (True, "", "/k")
    assert config.kubeconfig == f"{home}/kubeconfig" and config.name != "prod"
    entries, _ = contexts.list_entries()
    assert [entry.name for entry in entries if entry.current] == ["ssh/core@m1:2222"]
