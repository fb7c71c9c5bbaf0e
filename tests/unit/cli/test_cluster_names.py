"""A cluster has the same name however it is selected, and two clusters never share records."""

import argparse
import base64

import pytest

from etcdtui.cli.backup.backups import _override_retention
from etcdtui.cli.cluster import load_cluster_config, make_cluster
from etcdtui.cli.contexts import Contexts
from etcdtui.cli.dashboard import _select_initial_cluster
from etcdtui.config.clusters import ClusterConfig
from etcdtui.config.user import get_backups_directory, get_state_directory
from etcdtui.errors import ConfigError
from etcdtui.guidance.current_hints import format_cli_command, use_hint_style
from etcdtui.model.backups.retention import RetentionRule
from etcdtui.monitoring.state_directory.saved_inventory import (
    Inventory,
    SavedClusterState,
    get_inventory_path,
    save_inventory,
)
from tests.support.clusters.kubeconfig_home import (
    PROD_API_URL,
    TEST_API_URL,
    write_clusters_toml,
    write_kubeconfig,
)
from tests.support.clusters.kubeconfig_home import home as home


def embed_ca(text: str) -> dict[str, str]:
    return {"certificate-authority-data": base64.b64encode(text.encode()).decode()}


def select_cluster(**flags: object) -> ClusterConfig:
    return load_cluster_config(argparse.Namespace(**flags))


def switch_to(name: str) -> ClusterConfig:
    contexts = Contexts(argparse.Namespace(context="test"), select_cluster(context="test"))
    contexts.prepare(name)
    return contexts.switch_to(name).config


def list_records(config: ClusterConfig) -> set[object]:
    return {config.name, config.backups.directory, get_inventory_path(get_state_directory(), config.name)}


def save_hosts(config: ClusterConfig) -> None:
    inventory = Inventory((("master-0", "192.0.2.1"),), api_cluster=config.api_cluster)
    save_inventory(get_inventory_path(get_state_directory(), config.name), inventory)


def load_saved_hosts(config: ClusterConfig) -> tuple[tuple[str, str], ...]:
    return (
        SavedClusterState(get_inventory_path(get_state_directory(), config.name), config.api_cluster)
        .load()
        .hosts
    )


def test_cluster_name_is_the_same_however_it_is_selected_from_several_kubeconfig_files(home):
    routes = [
        select_cluster(),
        select_cluster(context="prod"),
        select_cluster(kubeconfig=str(home / "prod")),
        switch_to("prod"),
    ]
    assert {config.name for config in routes} == {"prod.invalid"}
    (home / "current").write_text("current-context: test")
    assert select_cluster().name == "test.invalid"


@pytest.mark.parametrize("login", ['kubeconfig = "{home}/prod"', 'kubeconfig = ""\ncontext = "prod"'])
def test_configured_cluster_keeps_its_name_and_stays_read_only_however_it_is_selected(home, login):
    write_clusters_toml(
        home, f'[clusters.live]\nread_only = true\nhosts = ["m1.invalid"]\n{login.format(home=home)}'
    )
    other_login = write_kubeconfig(home / "other", "kim", "https://API-INT.prod.invalid:6443/")
    routes = [
        select_cluster(),
        select_cluster(context="prod"),
        select_cluster(kubeconfig=other_login),
        select_cluster(ssh="core@m1.invalid"),
        select_cluster(ssh="core@m1.invalid", context="prod"),
        switch_to("prod"),
        switch_to("live"),
    ]
    assert {(config.name, config.read_only) for config in routes} == {("live", True)}
    assert all({"prod.invalid", "prod", "cluster"} <= set(config.former_names) for config in routes)
    assert select_cluster(ssh="core@m2.invalid", context="prod").read_only
    assert not select_cluster(context="test").read_only


def test_configured_host_used_with_another_clusters_context_gets_its_own_cluster_name(home):
    write_clusters_toml(home, f'[clusters.live]\nhosts = ["m1.invalid"]\nkubeconfig = "{home}/prod"')
    assert select_cluster(ssh="core@m1.invalid", context="test").name == "m1.invalid"


def test_context_does_not_inherit_the_hosts_of_a_cluster_configured_with_the_default_kubeconfig(
    home, monkeypatch
):
    write_clusters_toml(home, '[clusters.live]\nhosts = ["m1.invalid"]\nkubeconfig = ""\ncontext = "admin"')
    monkeypatch.setenv("KUBECONFIG", write_kubeconfig(home / "installer", "admin", TEST_API_URL))
    config = select_cluster(context="admin")
    assert (config.name, config.hosts) == ("test.invalid", ())


def test_context_is_opened_read_only_when_clusters_toml_is_broken(home, capsys):
    write_clusters_toml(home, "[clusters.live]\nread_onl = true")
    assert select_cluster(context="prod").read_only and switch_to("prod").read_only
    assert "read_onl" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("first", "second"),
    [
        ({"server": PROD_API_URL}, {"server": "https://api.prod.invalid:7443"}),
        ({"server": PROD_API_URL}, {"server": "https://prod.invalid:6443"}),
        ({"server": "https://rancher.invalid/k8s/c-1"}, {"server": "https://rancher.invalid/k8s/c-2"}),
        (
            {"server": "https://127.0.0.1:1", **embed_ca("a")},
            {"server": "https://127.0.0.1:2", **embed_ca("a")},
        ),
        (
            {"server": "https://[::1]:6443", **embed_ca("a")},
            {"server": "https://[::1]:6443", **embed_ca("b")},
        ),
        ({"server": "https://localhost:6443"}, {"server": "https://localhost:6443"}),
        (
            {"server": "https://192.0.2.1:6443"},
            {"server": "https://192.0.2.1:6443", "proxy-url": "p.invalid"},
        ),
        ({"server": ""}, {"server": ""}),
    ],
)
def test_two_clusters_with_the_same_context_name_share_no_backups_or_saved_hosts(home, first, second):
    first_config = select_cluster(kubeconfig=write_kubeconfig(home / "a", "admin", **first), context="admin")
    second_config = select_cluster(
        kubeconfig=write_kubeconfig(home / "b", "admin", **second), context="admin"
    )
    assert list_records(first_config).isdisjoint(list_records(second_config))


def test_tunneled_cluster_has_the_same_name_whether_its_ca_is_embedded_or_a_file(home):
    (home / "ca.crt").write_text("a\n")
    embedded = write_kubeconfig(home / "a", "one", "https://localhost:6443", **embed_ca("a"))
    named = write_kubeconfig(
        home / "b", "two", "https://localhost:6443", **{"certificate-authority": "ca.crt"}
    )
    assert select_cluster(kubeconfig=embedded).name == select_cluster(kubeconfig=named).name


def test_clusters_on_different_ssh_ports_of_a_host_share_no_backups_or_saved_hosts():
    assert list_records(select_cluster(ssh="core@b.invalid:2201")).isdisjoint(
        list_records(select_cluster(ssh="b.invalid:2202"))
    )
    assert select_cluster(ssh="core@b.invalid:22").name == select_cluster(ssh="b.invalid").name == "b.invalid"


def test_clusters_whose_names_differ_in_non_ascii_characters_share_no_backups_or_saved_hosts(home):
    write_clusters_toml(home, '[clusters."生产"]\n[clusters."测试"]\n')
    assert list_records(select_cluster(cluster="生产")).isdisjoint(
        list_records(select_cluster(cluster="测试"))
    )


def test_current_context_is_pinned_when_the_cluster_is_opened(home):
    assert select_cluster().context == "prod"
    write_clusters_toml(home, '[clusters.any]\nkubeconfig = ""')
    assert select_cluster().context == "prod"


def test_hosts_saved_for_another_api_server_are_not_loaded(home):
    write_clusters_toml(home, '[clusters.any]\nkubeconfig = ""')
    save_hosts(select_cluster())
    assert load_saved_hosts(select_cluster())
    (home / "current").write_text("current-context: test")
    assert not load_saved_hosts(select_cluster())


@pytest.mark.parametrize("server", ["https://localhost:6443", ""])
def test_saved_hosts_are_not_loaded_when_the_server_address_is_ambiguous(home, server):
    config = select_cluster(kubeconfig=write_kubeconfig(home / "a", "admin", server))
    save_hosts(config)
    assert not load_saved_hosts(config)


def test_cluster_flag_still_accepts_the_old_name_of_a_cluster(home):
    kubeconfig = write_kubeconfig(home / "a", "admin", "https://192.0.2.1:6443")
    assert select_cluster(kubeconfig=kubeconfig, cluster="192.0.2.1") == select_cluster(kubeconfig=kubeconfig)


CONFIG_WITH_RETENTION = """
[clusters.live]
kubeconfig = "{home}/prod"
hosts = ["m1.invalid:2201"]
reach = "ssh"
ssh = {{ user = "kim" }}
layout = {{ backups = "/srv/backups" }}
backups = {{ directory = "{home}/kept", keep = {{ daily = 7 }}, keep_on_hosts = {{ last = 5 }} }}
stores = [{{ name = "nas", kind = "directory", path = "{home}/nas", keep = {{ monthly = 12 }} }}]
"""


@pytest.mark.parametrize("keep", [None, RetentionRule(count=2, weekly=4)])
def test_cluster_selected_by_flags_has_the_configured_stores_and_prunes_only_its_own_directory(home, keep):
    write_clusters_toml(home, CONFIG_WITH_RETENTION.format(home=home))
    routes = {
        "prod.invalid": select_cluster(kubeconfig=str(home / "prod")),
        "m1.invalid_2201": select_cluster(ssh="m1.invalid:2201"),
    }
    for directory, selected in routes.items():
        config = _override_retention(selected, keep)
        assert (config.name, config.backups.keep_on_hosts) == ("live", RetentionRule())
        assert config.backups.host_minimum == RetentionRule(count=5, weekly=4 if keep else 0)
        assert [(store.name, store.keep) for store in config.stores] == [("nas", RetentionRule())]
        assert (config.backups.directory, config.backups.keep) == (
            get_backups_directory(directory),
            keep or RetentionRule(),
        )
        assert {holder.layout.backups for holder in (config, *config.hosts)} == {"/srv/backups"}
        assert home / "kept" in config.former_directories
        assert config.backups.directory in select_cluster(cluster="live").former_directories
    assert [store.name for store in switch_to("prod").stores] == ["nas"]


TWO_CLUSTERS = """
[clusters.stage]
kubeconfig = ""
context = "test"
[clusters.live]
kubeconfig = ""
context = "prod"
stores = [{ name = "nas", kind = "directory", path = "/nas" }]
"""


def test_command_must_choose_between_clusters_and_the_dashboard_follows_the_context(home):
    write_clusters_toml(home, TWO_CLUSTERS)
    with pytest.raises(ConfigError, match="live and stage"):
        select_cluster()
    assert _select_initial_cluster(argparse.Namespace()).name == "live"
    for unclear in (TWO_CLUSTERS.replace('context = "prod"', ""), TWO_CLUSTERS.replace('"test"', '"prod"')):
        write_clusters_toml(home, unclear)
        assert _select_initial_cluster(argparse.Namespace()) is None


def test_commands_in_the_dashboard_select_the_cluster_that_is_open(home):
    write_clusters_toml(home, TWO_CLUSTERS)
    contexts = Contexts(argparse.Namespace(), None)
    for name, command in (("stage", "--cluster stage"), ("prod", "--context prod")):
        contexts.prepare(name)
        contexts.switch_to(name)
        with use_hint_style(None, contexts.current_options):
            assert format_cli_command("resume") == f"etcdtui {command} resume"


def test_ssh_host_gets_the_stores_of_the_entry_that_has_discovered_it(home, capsys):
    write_clusters_toml(home, TWO_CLUSTERS)
    save_hosts(select_cluster(cluster="live"))
    for config in (select_cluster(ssh="192.0.2.1"), select_cluster(ssh="192.0.2.1", cluster="live")):
        assert (config.name, len(config.stores), len(config.hosts)) == ("live", 1, 1)
    assert not select_cluster(ssh="master-0").stores  # any cluster may have one
    assert "--cluster live" in " ".join(capsys.readouterr().err.split())
    assert select_cluster(ssh="master-0", cluster="live").stores
    for host, name in (("192.0.2.1", "stage"), ("192.0.2.9", "live")):
        with pytest.raises(ConfigError, match=f"not known to be a host of {name}"):
            select_cluster(ssh=host, cluster=name)


def test_kubeconfig_beside_ssh_never_loses_the_stores_or_the_hosts_rule_silently(home, capsys):
    entry = """
[clusters.live]
hosts = ["m1"]
backups = { keep_on_hosts = { last = 5 } }
stores = [{ name = "nas", kind = "directory", path = "/nas" }]
"""
    flags = {"ssh": "core@m1", "kubeconfig": str(home / "prod")}
    write_clusters_toml(home, entry)
    assert select_cluster(**flags).stores
    write_clusters_toml(home, f'{entry}kubeconfig = ""\ncontext = "test"')
    unsure = select_cluster(**flags)
    assert not unsure.stores and unsure.backups.host_minimum == RetentionRule(count=5)
    assert "--cluster live" in " ".join(capsys.readouterr().err.split())
    assert select_cluster(**flags, cluster="live").stores


def test_context_and_kubeconfig_flags_keep_separate_backup_directories(home):
    renamed, unchanged = select_cluster(context="prod"), select_cluster(kubeconfig=str(home / "prod"))
    assert unchanged.backups.directory == get_backups_directory("prod.invalid") != renamed.backups.directory
    assert unchanged.backups.directory in renamed.former_directories
    assert renamed.backups.directory in unchanged.former_directories


def test_cluster_selected_by_flags_ignores_the_configured_host_settings(home):
    unconfigured = select_cluster(kubeconfig=str(home / "prod"))
    save_hosts(unconfigured)
    write_clusters_toml(home, CONFIG_WITH_RETENTION.format(home=home))
    save_inventory(get_inventory_path(get_state_directory(), "live"), Inventory((("tunnel", "m1.invalid"),)))
    config = select_cluster(kubeconfig=str(home / "prod"))
    for option in ("hosts", "discover", "reach", "ssh"):
        assert getattr(config, option) == getattr(unconfigured, option)
    assert make_cluster(config)._watchers._saved_state.load().hosts == (("master-0", "192.0.2.1"),)
    assert switch_to("prod").reach == "ssh"


def test_cluster_is_renamed_and_remembers_its_old_name_if_a_configured_cluster_has_that_name(home):
    write_clusters_toml(home, '[clusters."prod.invalid"]\nhosts = ["m1.invalid"]\n[clusters.test]\n')
    config = select_cluster(kubeconfig=str(home / "prod"), cluster="prod.invalid")
    assert config.name != "prod.invalid" and "prod.invalid" in config.former_names
    assert get_backups_directory("prod.invalid") in config.former_directories
    assert select_cluster(context="test", cluster="test").name == "test.invalid"
