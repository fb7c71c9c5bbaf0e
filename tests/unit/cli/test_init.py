"""init adds an entry only for a new cluster that answers, and prints only a timer that can work."""

import os
from dataclasses import replace

import pytest

from etcdtui.cli.main import main
from etcdtui.cli.setup import entry
from etcdtui.config.clusters import load_config
from etcdtui.config.user import get_backups_directory, get_config_path, get_state_directory
from etcdtui.errors import HostKeyUnknown
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring.problems import make_problem
from etcdtui.monitoring.state_directory.saved_inventory import Inventory, get_inventory_path, save_inventory
from etcdtui.procedures.doctor.results import DoctorCode, DoctorResult, Topic
from tests.support.clusters.views import make_healthy_view, make_host_view

INIT = ["init", "--ssh", "core@10.0.0.1"]


class FakeCluster:
    def __init__(self):
        self.view = make_healthy_view(name="prod.example.com")
        self.results = [DoctorResult(Topic.BACKUP, DoctorCode("backup-missing"), "No backup found.")]
        self.agent = None

    def check(self, config, options):
        self.agent = os.environ.get("SSH_AUTH_SOCK")
        return self.view, self.results


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    for variable in ("HOME", "XDG_CONFIG_HOME", "XDG_STATE_HOME", "XDG_DATA_HOME"):
        monkeypatch.setenv(variable, str(tmp_path))
    monkeypatch.delenv("KUBECONFIG", raising=False)


@pytest.fixture
def cluster(monkeypatch):
    fake = FakeCluster()
    monkeypatch.setattr(entry, "_read_first_view", lambda config: fake.view)
    monkeypatch.setattr("etcdtui.cli.doctor.check_cluster", fake.check)
    return fake


def list_names():
    return [cluster.name for cluster in load_config(get_config_path()).clusters]


def test_second_run_changes_nothing_however_it_selects_the_cluster(cluster, tmp_path):
    assert main([*INIT, "--store", str(tmp_path)]) == 0
    written = get_config_path().read_bytes()
    saved = Inventory(hosts=(("masternode2", "10.0.0.2"),))
    save_inventory(get_inventory_path(get_state_directory(), "prod.example.com"), saved)
    for arguments in (["init"], INIT, [*INIT, "--store", str(tmp_path)], ["init", "--ssh", "core@10.0.0.2"]):
        assert main(arguments) == 0
    for change in (["--name", "other"], ["--store", str(tmp_path.parent)]):
        assert main([*INIT, *change]) == 64
    assert get_config_path().read_bytes() == written


def test_cluster_that_has_an_entry_under_other_addresses_gets_no_second_one(cluster, monkeypatch):
    monkeypatch.setattr(type(cluster.view), "openshift", ClusterVersion("the-id"))
    assert main([*INIT, "--name", "prod"]) == 0
    save_inventory(get_inventory_path(get_state_directory(), "prod"), Inventory(openshift_id="the-id"))
    assert main(["init", "--ssh", "core@tunnel"]) == 0
    assert main(["init", "--ssh", "core@tunnel", "--name", "second"]) == 64
    assert list_names() == ["prod"]


def test_other_cluster_of_the_same_name_needs_a_name_of_its_own(cluster, capsys):
    assert main(INIT) == 0
    assert main(["init", "--ssh", "core@10.9.9.9"]) == 64
    assert main(["init", "--ssh", "core@10.9.9.9", "--name", "copy"]) == 0
    assert list_names() == ["prod.example.com", "copy"]
    assert "Add --cluster prod.example.com to any scheduled job" in capsys.readouterr().out


def test_cluster_that_does_not_answer_gets_no_entry(cluster):
    cluster.view = type(cluster.view)(name="typo", now=cluster.view.now)
    assert main(INIT) == 3
    assert not get_config_path().exists()


def test_advice_on_an_unknown_host_key_comes_last_and_names_the_command(cluster, capsys):
    error = HostKeyUnknown("10.0.0.1", 22, "ssh-rsa", "SHA256:abc", "")
    host = make_host_view(1, link=Reading().with_problem(make_problem(error), cluster.view.now))
    cluster.view = type(cluster.view)(name="new", now=cluster.view.now, hosts=(host,))
    assert main(INIT) == 3
    output = capsys.readouterr()
    assert not output.out and output.err.count("SHA256:abc") == 1
    assert " ".join(output.err.split()).endswith("etcdtui --ssh core@10.0.0.1 Then run init again.")


def test_failed_check_decides_the_exit_code_and_the_entry_stays(cluster):
    cluster.results.append(DoctorResult(Topic.SSH, DoctorCode.LOGIN_REFUSED, "Refused."))
    assert main(INIT) == 1
    assert list_names() == ["prod.example.com"]


@pytest.mark.parametrize(
    "arguments", [["--name", "a b"], ["--name", ""], ["--store", "/none"], ["--cronjob", "a\nb"]]
)
def test_nonsense_is_a_usage_error(arguments):
    with pytest.raises(SystemExit, match="64"):
        main([*INIT, *arguments])


def test_timer_is_checked_without_the_agent_and_is_alone_on_standard_output(cluster, monkeypatch, capsys):
    monkeypatch.setenv("SSH_AUTH_SOCK", "/an/agent")
    assert main([*INIT, "--timer"]) == 0
    assert capsys.readouterr().out.startswith("#!/bin/sh\n") and cluster.agent is None


@pytest.mark.parametrize(
    ("settings", "token", "exit_code"),
    [("", "sha256~abc", 1), ("", "of-a-service-account", 0), ("read_only = true", "other", 64)],
)
def test_timer_that_would_fail_at_night_is_not_printed(cluster, settings, token, exit_code, tmp_path, capsys):
    cluster.view = replace(cluster.view, hosts=(make_host_view(1, access_method=AccessMethod.API),))
    (tmp_path / "login").write_text(
        "current-context: x\ncontexts: [{name: x, context: {cluster: c, user: u}}]\n"
        f"users: [{{name: u, user: {{token: {token}}}}}]\n"
    )
    (tmp_path / "clusters.toml").write_text(f'[clusters.prod]\nkubeconfig = "{tmp_path}/login"\n{settings}')
    assert main(["init", "--config", str(tmp_path / "clusters.toml"), "--timer"]) == exit_code
    assert bool(capsys.readouterr().out) == (exit_code == 0)


@pytest.mark.parametrize("state", ["holds backups", "cannot be listed"])
@pytest.mark.parametrize("location", ["local", "store"])
def test_location_that_may_hold_earlier_backups_is_not_pruned(cluster, location, state, tmp_path, capsys):
    store = tmp_path / "nas"
    (store / "another").mkdir(parents=True)
    (store / "another/snapshot.db").write_text("data")
    directory = get_backups_directory("prod") if location == "local" else store / "prod"
    file = directory / "2026-01-01_020000-m1/snapshot.db" if state == "holds backups" else directory
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text("data")
    assert main([*INIT, "--name", "prod", "--store", str(store)]) == 0
    config = load_config(get_config_path()).get_cluster("prod")
    rules = {"local": config.backups.keep, "store": config.stores[0].keep}
    assert [name for name, rule in rules.items() if rule.is_empty] == [location]
    assert state in " ".join(capsys.readouterr().out.split())


@pytest.mark.parametrize(
    ("topic", "code", "exit_code"),
    [
        (Topic.SUDO, DoctorCode.SUDO_REFUSED, 1),
        (Topic.STORE, DoctorCode.DIRECTORY_UNWRITABLE, 1),
        (Topic.STORE, DoctorCode.UPLOAD_MISSING, 0),
        (Topic.SCRIPTS, DoctorCode.SCRIPT_UNKNOWN, 0),
        (Topic.API, DoctorCode.LOGIN_REFUSED, 0),
    ],
)
def test_timer_is_printed_only_if_the_checks_that_a_backup_needs_pass(
    cluster, topic, code, exit_code, capsys
):
    cluster.results.append(DoctorResult(topic, code, "It has failed."))
    assert main([*INIT, "--timer"]) == exit_code
    assert bool(capsys.readouterr().out) == (exit_code == 0)
