"""The command line without a cluster: errors are plain messages, with exit codes of their own."""

import io
import json
import os
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.cli import main
from etcdtui.cli.backup import backups
from etcdtui.cli.cluster import load_cluster_config
from etcdtui.cli.dashboard import open_dashboard
from etcdtui.cli.health.status_text import format_status, status_to_json
from etcdtui.config import clusters
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.backups.retention import RetentionRule
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.sources.readings import Reading
from etcdtui.stores.directory import DirectorySettings
from etcdtui.stores.factory import BackupsConfig, StoreConfig
from tests.support.clusters.finding_helpers import make_changed_host
from tests.support.clusters.views import (
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_host_view,
    make_view_with_endpoints,
)
from tests.support.tiers import parametrize_by_tier
from tests.support.waiting import assert_does_not_hang

KUBECONFIG = """
current-context: admin
contexts: [{name: admin, context: {cluster: prod, user: admin}}]
clusters: [{name: prod, cluster: {server: "https://api.prod.example.com:6443"}}]
users: [{name: admin, user: {token: x}}]
"""


def run_cli(*args: str) -> int:
    try:
        return main.main(args)
    except SystemExit as exit_request:
        return int(exit_request.code or 0)


@pytest.mark.parametrize(
    ("args", "expected"),
    [
        (("status", "--bogus"), "no option '--bogus'.\nTo see all options, run: etcdtui status --help"),
        (("status", "nonsense"), "usage: etcdtui status"),
        (("status", "nonsense"), "unrecognized arguments: nonsense"),
        (("status", "--timeout", "abc"), "'abc' is not a number of seconds"),
        (("status", "--timeout", "-1"), "is not a number of seconds"),
        (("status", "--config", "/does/not/exist"), "There is no configuration file /does/not/exist."),
        (("status", "--config", "a", "--ssh", "b"), "--config and --ssh both select a cluster"),
        (("status", "--config", "a", "--context", "b"), "cannot be used with --config"),
        (("status", "--config", "~nobody-here/x"), "There is no configuration file ~nobody-here/x."),
        (("fetch", "S", "--identity", "~nobody-here/x", "--config", "/no"), "no configuration file /no."),
        (("status", "--ssh", "core@"), "has no valid host name"),
        (("status", "--ssh", "core@m1:99999"), "is not a valid port"),
        (("demo", "--drill", "member-dwon"), "There is no drill 'member-dwon'. Did you mean 'member-down'?"),
        (("demo", "--drill", "two-failed", "--nodes", "3"), "The drill two-failed has 5 nodes."),
        (("demo", "--drill", "two-failed"), "A drill needs a terminal."),
        (("nonsense",), "There is no command 'nonsense'.\nTo see all commands, run: etcdtui --help"),
        (("exchange", "masternode3"), "The dashboard has this command. Run etcdtui, and then type :exchange"),
        (("lab", "do", "/does/not/exist", "stop", "masternode1"), "/does/not/exist"),
    ],
)
def test_bad_arguments_exit_with_64_and_a_plain_message(args, expected, capsys):
    assert run_cli(*args) == 64
    output = capsys.readouterr()
    assert expected in output.err and "Traceback" not in output.err and not output.out


def test_unreadable_home_is_treated_as_having_no_configuration(tmp_path, monkeypatch, capsys):
    """HOME stays as it was after su, and in a container it may be that of the image."""
    stat = os.stat

    def denied(path: object, **options: object) -> os.stat_result:
        if str(path).startswith(str(tmp_path)):
            raise PermissionError(13, "Permission denied", str(path))
        return stat(path, **options)

    for name in ("XDG_CONFIG_HOME", "KUBECONFIG"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setattr(os, "stat", denied)
    assert run_cli("status") == 64
    assert "No cluster is configured" in capsys.readouterr().err


def test_help_replaces_characters_that_the_terminal_cannot_encode(monkeypatch):
    stdout = io.BytesIO()
    monkeypatch.setattr("sys.stdout", io.TextIOWrapper(stdout, encoding="latin-1", write_through=True))
    assert run_cli("demo", "--help") == 0
    assert b"?list? names them all" in stdout.getvalue()


def test_help_lists_every_command_once_under_its_job_before_the_options(capsys):
    assert run_cli("--help") == 0
    output = capsys.readouterr().out
    _, *groups = output.partition("\n\nexamples:")[0].split("\n\n")
    names = {job: [row.split()[0] for row in rows] for job, *rows in map(str.splitlines, groups)}
    assert names["get data back:"] == ["recover", "extract", "restore"]
    assert sorted(name for group in names.values() for name in group) == sorted(main.build_parser().commands)
    assert output.count("repair a member in place") == 1 and max(map(len, output.splitlines())) < 80


def test_status_fails_immediately_without_hosts_or_a_kubeconfig(tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.setattr("etcdtui.monitoring.readiness.CONFIRMATION_SECONDS", 0)
    (tmp_path / "clusters.toml").write_text("[clusters.prod.ssh]\nuser = 'core'\n")
    with assert_does_not_hang():
        assert (
            run_cli("status", "--json", "--timeout", "600", "--config", str(tmp_path / "clusters.toml")) == 3
        )
    output = capsys.readouterr()
    assert "prod has neither hosts nor a kubeconfig" in output.err
    assert json.loads(output.out)["cluster"] == "prod"


def test_tilde_in_an_option_value_is_expanded(tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("HOME", str(tmp_path))
    assert run_cli("status", "--config=~/none.toml") == 64
    assert f"There is no configuration file {tmp_path}/none.toml." in capsys.readouterr().err
    options = main.build_parser().parse_args(["backups", "--metrics-file=~/m.prom"])
    assert options.metrics_file == tmp_path / "m.prom"


def test_default_kubeconfig_is_used_with_the_ssh_option_only_if_a_context_is_given():
    options = main.build_parser().parse_args(["status", "--ssh", "core@m1", "--context", "admin"])
    config = load_cluster_config(options)
    assert (config.kubeconfig, config.context) == ("", "admin"), "the default kubeconfig is used"
    assert (
        load_cluster_config(main.build_parser().parse_args(["status", "--ssh", "core@m1"])).kubeconfig is None
    )


@pytest.mark.parametrize(
    ("command", "events"),
    [("backup", True), ("prune", True), ("fetch", True), ("resume", True), ("maintenance", True)]
    + [(name, False) for name in ("backups", "verify", "rehearse", "restore", "status")],
)
def test_help_mentions_json_lines_only_for_commands_that_stream_events(command, events, capsys):
    assert run_cli(command, "--help") == 0
    assert ("one object per line" in " ".join(capsys.readouterr().out.split())) is events


def test_missing_kubeconfig_is_a_usage_error(tmp_path, capsys):
    """No cluster was queried, so the verdict UNKNOWN would be misleading."""
    assert run_cli("status", "--kubeconfig", str(tmp_path / "none")) == 64
    assert "There is no kubeconfig" in capsys.readouterr().err


def test_dashboard_without_a_terminal_suggests_the_status_command(capsys):
    assert run_cli("--ssh", "core@masternode1") == 64
    assert "etcdtui --ssh core@masternode1 status" in capsys.readouterr().err


CONFIG = """
[clusters.prod.backups]
directory = "{directory}"
[[clusters.prod.hosts]]
name = "masternode1"
address = "127.0.0.1"
"""


@pytest.mark.parametrize(
    ("args", "code", "expected"),
    [
        (("backup", "--store", "nas"), 64, "There is no store nas. None is configured."),
        (("verify", "n" * 256), 2, "File name too long"),
        (("backup",), 2, "cannot be"),
        (("prune", "--keep", "1"), 2, "cannot be"),
        (("resume",), 2, "cannot be"),
        (("restore", "--dry-run"), 2, "cannot be"),
        (("journal",), 2, "cannot be"),
    ],
)
def test_runtime_failures_and_usage_errors_have_different_exit_codes(
    args, code, expected, tmp_path, monkeypatch, capsys
):
    (tmp_path / "clusters.toml").write_text(CONFIG.format(directory=tmp_path / "backups"))
    (tmp_path / "state").write_text("a file where the state directory should be")
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    assert run_cli(args[0], "--config", str(tmp_path / "clusters.toml"), *args[1:]) == code
    output = capsys.readouterr()
    assert expected in output.out + output.err and "This is a bug" not in output.err


@pytest.mark.logs_exception("ZeroDivisionError")
def test_internal_error_is_reported_as_a_bug_with_exit_code_70(monkeypatch, capsys):
    def broken(options: object) -> int:
        raise ZeroDivisionError("oops \x1b[2J")

    monkeypatch.setattr("etcdtui.cli.health.status._run_status_command", broken)
    assert run_cli("status") == 70
    output = capsys.readouterr().err
    assert "This is a bug" in output and "\x1b" not in output


def test_crashed_dashboard_exits_with_70(tmp_path, monkeypatch):
    (tmp_path / "clusters.toml").write_text(CONFIG.format(directory=tmp_path / "backups"))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    screen = type("Screen", (), {"run": lambda self, mouse: None, "return_code": 1, "failure": None})
    screen.controller = type("Controller", (), {"run": None})
    cluster = clusters.load_config(tmp_path / "clusters.toml").get_cluster(None)
    assert open_dashboard(cluster, lambda *parts: screen(), mouse=False) == 70
    screen.return_code = 0
    assert open_dashboard(cluster, lambda *parts: screen(), mouse=False) == 0


@parametrize_by_tier("buffered", ["", "1"], quick=[0])
def test_full_stdout_gives_a_plain_error_and_exit_code_70(tmp_path, buffered):
    env = {**os.environ, "XDG_STATE_HOME": str(tmp_path), "PYTHONUNBUFFERED": buffered}
    args = [sys.executable, "-m", "etcdtui", "journal"]
    with open("/dev/full", "w") as full:
        completed = subprocess.run(args, env=env, stdout=full, stderr=subprocess.PIPE, text=True, check=False)
    assert completed.returncode == 70
    assert completed.stderr == "etcdtui: cannot write to standard output: No space left on device.\n"


def test_closed_pipe_exits_quietly_with_141(tmp_path):
    """This happens when the output is piped to head."""
    reader, writer = os.pipe()
    os.close(reader)
    args = [sys.executable, "-m", "etcdtui", "journal"]
    env = {**os.environ, "XDG_STATE_HOME": str(tmp_path)}
    with os.fdopen(writer, "wb") as closed_pipe:
        completed = subprocess.run(args, env=env, stdout=closed_pipe, stderr=subprocess.PIPE, check=False)
    assert (completed.returncode, completed.stderr) == (141, b"")


def test_journal_command_reports_an_empty_journal(monkeypatch, tmp_path, capsys):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    assert run_cli("journal") == 0
    assert "is empty" in capsys.readouterr().out


def test_cluster_from_a_kubeconfig_is_named_after_its_server(tmp_path):
    file = tmp_path / "kubeconfig"
    file.write_text(KUBECONFIG)
    config = clusters.make_config_from_kubeconfig(str(file), None).get_cluster(None)
    assert (config.name, config.ssh.user, config.discover) == ("prod.example.com", "core", True)
    (tmp_path / "broken").write_text("][")
    assert (
        clusters.make_config_from_kubeconfig(str(tmp_path / "broken"), "admin")
        .get_cluster(None)
        .name.startswith("admin-")
    )


class TestStatus:
    def test_status_json_has_the_health_verdict_member_faults_backups_and_leader(self):
        view = make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_down_endpoint(3))
        status = status_to_json(assess_cluster(view))
        assert json.loads(json.dumps(status)) == status
        assert (status["verdict"], status["exit_code"], status["can_lose"]) == ("DEGRADED", 1, 0)
        assert [m["fault"] for m in status["members"]] == [None, None, "refused"]
        assert status["backups"][0]["complete"] is True and status["leader"] == "masternode1"

    def test_json_shows_how_each_host_is_reached(self):
        new = make_host_view(3, name="new", link=Reading())
        view = make_healthy_view(
            hosts=(
                make_host_view(1),
                make_host_view(2, access_method=AccessMethod.API),
                make_host_view(3, address="local"),
                new,
            )
        )
        status = status_to_json(assess_cluster(view))
        assert [entry["reach"] for entry in status["hosts"]] == ["ssh", "api", "local", None]

    def test_status_text_lists_hosts_that_are_reachable_only_through_the_api(self):
        view = make_healthy_view(
            hosts=(
                make_host_view(1),
                replace(make_changed_host(2, has_host_access=False), access_method=AccessMethod.API),
                make_host_view(3, access_method=AccessMethod.API, link=Reading(), facts=Reading()),
            )
        )
        lines = list(format_status(assess_cluster(view)))
        unread = "masternode2 (no SSH, so only the etcd pod is read); masternode3 (no answer yet)"
        assert f"  · Not read: {unread}." in lines
        assert "Not read" not in "".join(format_status(assess_cluster(make_healthy_view())))

    def test_status_text_of_a_healthy_cluster_counts_its_members_once_and_lists_each_check(self):
        view = make_healthy_view()
        health = assess_cluster_health(view)
        output = "\n".join(format_status(assess_cluster(view)))
        assert output.count("3/3") == 1
        assert health.invariants and all(output.count(check.summary) == 1 for check in health.invariants)

    def test_status_text_escapes_terminal_control_sequences(self):
        view = make_healthy_view(name="\x1b[2J[/red]")
        lines = list(format_status(assess_cluster(view)))
        assert lines[0].startswith("\\x1b[2J[/red]: HEALTHY, 3/3 healthy, tolerates 1 failure")
        assert not any("\x1b" in line for line in lines)


def test_retention_override_applies_locally_and_to_locations_that_have_a_rule():
    store_rule, host_rule, override = RetentionRule(count=2), RetentionRule(daily=3), RetentionRule(count=1)
    settings = DirectorySettings(Path("/mnt"))
    stores = (StoreConfig("ruled", settings, keep=store_rule), StoreConfig("archive", settings))
    config = clusters.ClusterConfig("prod", stores=stores)
    overridden = backups._override_retention(config, override)
    assert overridden.backups.keep == override and overridden.backups.keep_on_hosts.is_empty
    assert [store.keep for store in overridden.stores] == [override, RetentionRule()]
    on_hosts = replace(config, backups=BackupsConfig(keep_on_hosts=host_rule))
    assert backups._override_retention(on_hosts, override).backups.keep_on_hosts == override
    assert backups._override_retention(on_hosts, None) == on_hosts


@pytest.mark.parametrize(
    ("args", "suggestion"),
    [
        (("bakup",), "etcdtui: There is no command 'bakup'. Did you mean: backup?"),
        (("back",), "Did you mean: backup or backups?"),
        (("--read-only", "statsu"), "Did you mean: status?"),
        (("--raed-only",), "etcdtui: There is no option '--raed-only'. Did you mean: --read-only?"),
        (("--clutser", "prod"), "Did you mean: --cluster?"),
        (("--clutser=prod", "status"), "Did you mean: --cluster?"),
        (
            ("status", "--tiemout", "5"),
            "etcdtui status: There is no option '--tiemout'. Did you mean: --time",
        ),
        (("backup", "--stroe", "nas"), "Did you mean: --store?"),
    ],
)
def test_misspelled_command_or_option_gets_a_suggestion_on_the_first_line(args, suggestion, capsys):
    assert run_cli(*args) == 64
    stderr = capsys.readouterr().err
    assert suggestion in stderr.splitlines()[0] and len(stderr.splitlines()) == 2


def test_abbreviated_options_are_accepted():
    assert main.build_parser().parse_args(["--read", "status", "--time", "3"]).timeout == 3
