"""The command line without a cluster: errors are plain messages, with exit codes of their own."""

from __future__ import annotations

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
from etcdtui.cli.status_text import format_status, status_to_json
from etcdtui.config import clusters
from etcdtui.model.backups.retention import RetentionRule
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.health import assess_cluster_health
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.sources.readings import Reading
from etcdtui.stores.directory import DirectorySettings
from etcdtui.stores.factory import BackupsConfig, StoreConfig
from tests.views import endpoint, gone, healthy, host, with_endpoints
from tests.waiting import soon

KUBECONFIG = """
current-context: admin
contexts: [{name: admin, context: {cluster: prod, user: admin}}]
clusters: [{name: prod, cluster: {server: "https://api.prod.example.com:6443"}}]
users: [{name: admin, user: {token: x}}]
"""


def run(*words: str) -> int:
    try:
        return main.main(words)
    except SystemExit as end:
        return int(end.code or 0)


@pytest.mark.parametrize(
    ("words", "said"),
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
        (("lab", "do", "/does/not/exist", "stop", "masternode1"), "/does/not/exist"),
    ],
)
def test_bad_arguments_are_refused_in_words(
    words: tuple[str, ...], said: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(*words) == 64
    told = capsys.readouterr()
    assert said in told.err and "Traceback" not in told.err and not told.out


def test_the_home_of_another_user_is_one_without_a_configuration(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """HOME stays as it was after su, and in a container it may be that of the image."""
    stat = os.stat

    def denied(path: object, **options: object) -> os.stat_result:
        if str(path).startswith(str(tmp_path)):
            raise PermissionError(13, "Permission denied", str(path))
        return stat(path, **options)  # type: ignore[call-overload,no-any-return]

    for name in ("XDG_CONFIG_HOME", "KUBECONFIG"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setattr(os, "stat", denied)
    assert run("status") == 64
    assert "No cluster is configured" in capsys.readouterr().err


def test_a_terminal_without_a_sign_in_the_help_shows_the_rest(monkeypatch: pytest.MonkeyPatch) -> None:
    shown = io.BytesIO()
    monkeypatch.setattr("sys.stdout", io.TextIOWrapper(shown, encoding="latin-1", write_through=True))
    assert run("demo", "--help") == 0
    assert b"?list? names them all" in shown.getvalue()


def test_a_cluster_without_any_way_to_it_is_not_waited_for(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    (tmp_path / "clusters.toml").write_text("[clusters.prod.ssh]\nuser = 'core'\n")
    with soon():
        assert run("status", "--json", "--timeout", "600", "--config", str(tmp_path / "clusters.toml")) == 3
    said = capsys.readouterr()
    assert "prod has neither hosts nor a kubeconfig" in said.err
    assert json.loads(said.out)["cluster"] == "prod"


def test_a_home_is_found_where_no_shell_put_it_in(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    assert run("status", "--config=~/none.toml") == 64
    assert f"There is no configuration file {tmp_path}/none.toml." in capsys.readouterr().err
    asked = main.build_parser().parse_args(["backups", "--metrics-file=~/m.prom"])
    assert asked.metrics_file == tmp_path / "m.prom"


def test_a_context_beside_a_host_is_one_of_the_kubeconfig() -> None:
    asked = main.build_parser().parse_args(["status", "--ssh", "core@m1", "--context", "admin"])
    chosen = load_cluster_config(asked)
    assert (chosen.kubeconfig, chosen.context) == ("", "admin"), "the default kubeconfig is used"
    assert (
        load_cluster_config(main.build_parser().parse_args(["status", "--ssh", "core@m1"])).kubeconfig is None
    )


@pytest.mark.parametrize(
    ("command", "events"),
    [("backup", True), ("prune", True), ("fetch", True), ("resume", True)]
    + [(name, False) for name in ("backups", "verify", "maintenance", "rehearse", "restore", "status")],
)
def test_the_help_says_whether_json_comes_line_by_line(
    command: str, events: bool, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(command, "--help") == 0
    assert ("one object per line" in " ".join(capsys.readouterr().out.split())) is events


def test_a_kubeconfig_that_is_not_there_is_a_bad_argument(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """No cluster was queried, so the verdict UNKNOWN would be misleading."""
    assert run("status", "--kubeconfig", str(tmp_path / "none")) == 64
    assert "There is no kubeconfig" in capsys.readouterr().err


def test_without_a_terminal_the_dashboard_says_what_to_use(capsys: pytest.CaptureFixture[str]) -> None:
    assert run("--ssh", "core@masternode1") == 64
    assert "etcdtui --ssh core@masternode1 status" in capsys.readouterr().err


CONFIG = """
[clusters.prod.backups]
directory = "{folder}"
[[clusters.prod.hosts]]
name = "masternode1"
address = "127.0.0.1"
"""


@pytest.mark.parametrize(
    ("words", "code", "said"),
    [
        (("backup", "--store", "nas"), 64, "There is no store nas. None is configured."),
        (("prune",), 64, "prod has no retention rule"),
        (("verify", "n" * 256), 2, "File name too long"),
        (("backup",), 2, "cannot be"),
        (("prune", "--keep", "1"), 2, "cannot be"),
        (("resume",), 2, "cannot be"),
        (("restore", "--dry-run"), 2, "cannot be"),
        (("journal",), 2, "cannot be"),
    ],
)
def test_what_could_not_be_done_is_no_bad_argument(
    words: tuple[str, ...],
    code: int,
    said: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    (tmp_path / "clusters.toml").write_text(CONFIG.format(folder=tmp_path / "backups"))
    (tmp_path / "state").write_text("a file where the state directory should be")
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    assert run(words[0], "--config", str(tmp_path / "clusters.toml"), *words[1:]) == code
    told = capsys.readouterr()
    assert said in told.out + told.err and "This is a bug" not in told.err


@pytest.mark.logs_exception("ZeroDivisionError")
def test_a_defect_is_told_as_one_and_is_no_verdict(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def broken(options: object) -> int:
        raise ZeroDivisionError("oops \x1b[2J")

    monkeypatch.setattr("etcdtui.cli.status._run_status_command", broken)
    assert run("status") == 70
    told = capsys.readouterr().err
    assert "This is a bug" in told and "\x1b" not in told


def test_a_screen_that_broke_is_told_by_the_exit_code(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "clusters.toml").write_text(CONFIG.format(folder=tmp_path / "backups"))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    screen = type("Screen", (), {"run": lambda self, mouse: None, "return_code": 1, "failure": None})
    cluster = clusters.load_config(tmp_path / "clusters.toml").get_cluster(None)
    assert open_dashboard(cluster, lambda *parts: screen(), mouse=False) == 70
    screen.return_code = 0  # type: ignore[attr-defined]
    assert open_dashboard(cluster, lambda *parts: screen(), mouse=False) == 0


@pytest.mark.parametrize("buffered", ["", "1"])
def test_what_cannot_be_printed_is_no_defect_and_no_verdict(tmp_path: Path, buffered: str) -> None:
    told = {**os.environ, "XDG_STATE_HOME": str(tmp_path), "PYTHONUNBUFFERED": buffered}
    words = [sys.executable, "-m", "etcdtui", "journal"]
    with open("/dev/full", "w") as full:
        done = subprocess.run(words, env=told, stdout=full, stderr=subprocess.PIPE, text=True, check=False)
    assert done.returncode == 70
    assert done.stderr == "etcdtui: cannot write to standard output: No space left on device.\n"


def test_whoever_has_read_enough_ends_it_quietly(tmp_path: Path) -> None:
    """This happens when the output is piped to head."""
    reader, writer = os.pipe()
    os.close(reader)
    words = [sys.executable, "-m", "etcdtui", "journal"]
    told = {**os.environ, "XDG_STATE_HOME": str(tmp_path)}
    with os.fdopen(writer, "wb") as gone:
        done = subprocess.run(words, env=told, stdout=gone, stderr=subprocess.PIPE, check=False)
    assert (done.returncode, done.stderr) == (141, b"")


def test_an_empty_journal(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    assert run("journal") == 0
    assert "is empty" in capsys.readouterr().out


def test_a_kubeconfig_alone_names_the_cluster_after_its_server(tmp_path: Path) -> None:
    file = tmp_path / "kubeconfig"
    file.write_text(KUBECONFIG)
    found = clusters.make_config_from_kubeconfig(str(file), None).get_cluster(None)
    assert (found.name, found.ssh.user, found.discover) == ("prod.example.com", "core", True)
    (tmp_path / "broken").write_text("][")
    assert (
        clusters.make_config_from_kubeconfig(str(tmp_path / "broken"), "admin")
        .get_cluster(None)
        .name.startswith("admin-")
    )


class TestStatus:
    def test_the_json_says_what_the_screen_says(self) -> None:
        view = with_endpoints(endpoint(1), endpoint(2), gone(3))
        health = assess_cluster_health(view)
        told = status_to_json(view, health, collect_findings(view, health))
        assert json.loads(json.dumps(told)) == told
        assert (told["verdict"], told["exit_code"], told["can_lose"]) == ("DEGRADED", 1, 0)
        assert [m["fault"] for m in told["members"]] == [None, None, "refused"]
        assert told["backups"][0]["complete"] is True and told["leader"] == "masternode1"

    def test_each_host_says_how_it_is_reached(self) -> None:
        new = host(3, name="new", link=Reading())
        view = healthy(
            hosts=(host(1), host(2, access_method=AccessMethod.API), host(3, address="local"), new)
        )
        told = status_to_json(view, assess_cluster_health(view), ())
        assert [one["reach"] for one in told["hosts"]] == ["ssh", "api", "local", None]

    def test_the_lines_say_what_only_the_api_reaches(self) -> None:
        view = healthy(
            hosts=(
                host(1),
                host(2, access_method=AccessMethod.API),
                host(3, access_method=AccessMethod.API, link=Reading()),
            )
        )
        lines = list(format_status(view, assess_cluster_health(view), ()))
        assert lines[2] == "  Reachable only through the API: masternode2."
        assert "API" not in "".join(format_status(healthy(), assess_cluster_health(healthy()), ()))

    def test_the_lines_hold_nothing_that_a_terminal_obeys(self) -> None:
        view = healthy(name="\x1b[2J[/red]")
        health = assess_cluster_health(view)
        lines = list(format_status(view, health, collect_findings(view, health)))
        assert lines[0].startswith("\\x1b[2J[/red]: HEALTHY, 3/3 healthy, tolerates 1 failure")
        assert not any("\x1b" in line for line in lines)


def test_a_rule_that_is_given_is_for_here_and_for_places_that_have_one() -> None:
    one, two, given = RetentionRule(count=2), RetentionRule(daily=3), RetentionRule(count=1)
    where = DirectorySettings(Path("/mnt"))
    stores = (StoreConfig("ruled", where, keep=one), StoreConfig("archive", where))
    ruled = clusters.ClusterConfig("prod", stores=stores)
    kept = backups._override_retention(ruled, given)
    assert kept.backups.keep == given and kept.backups.keep_on_hosts.is_empty
    assert [store.keep for store in kept.stores] == [given, RetentionRule()]
    on_hosts = replace(ruled, backups=BackupsConfig(keep_on_hosts=two))
    assert backups._override_retention(on_hosts, given).backups.keep_on_hosts == given
    assert backups._override_retention(on_hosts, None) == on_hosts


@pytest.mark.parametrize(
    ("words", "meant"),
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
def test_the_closest_word_is_named_first(
    words: tuple[str, ...], meant: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(*words) == 64
    said = capsys.readouterr().err
    assert meant in said.splitlines()[0] and len(said.splitlines()) == 2


def test_an_option_cut_short_is_still_one() -> None:
    assert main.build_parser().parse_args(["--read", "status", "--time", "3"]).timeout == 3
