"""status --all gives each cluster the answer of status, and no cluster delays or hides another."""

import json
import signal
import subprocess
import sys
from dataclasses import replace

import pytest

from etcdtui.cli.health import fleet_rows
from etcdtui.cli.health.fleet_rows import FleetRow, FleetTable, find_worst_row, summarize
from etcdtui.cli.main import main
from etcdtui.model.assessment.assessment import assess_cluster
from tests.support.clusters.views import (
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_view_with_endpoints,
)
from tests.support.waiting import WAIT_TIMEOUT

# It runs in a process of its own, because that of the tests has threads and so must not fork.
PROGRAM = """
import os, signal, sys
from etcdtui.cli.health import fleet
from etcdtui.cli.main import main
from tests.support.clusters.views import make_healthy_view

def collect(config, timeout, on_warning):
    if config.name == "silent":
        signal.pause()
    if config.name == "killed":
        os.kill(os.getpid(), signal.SIGKILL)
    return make_healthy_view(name=config.name)

signal.signal(signal.SIGINT, signal.default_int_handler)  # a background job inherits that it is ignored
fleet.collect_live_view, fleet._SHARED_MODULES, fleet.CLUSTER_TIMEOUT = collect, (), float(sys.argv[1])
sys.exit(main(["status", "--all", *sys.argv[2:]]))
"""


def start_fleet(tmp_path, entries, timeout, *arguments):
    (tmp_path / "clusters.toml").write_text("".join(f"[clusters.{name}]\n{text}\n" for name, text in entries))
    argv = [sys.executable, "-c", PROGRAM, str(timeout), "--config", tmp_path / "clusters.toml", *arguments]
    return subprocess.Popen(argv, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


def summarize_view(view, fail_on=None):
    assessment = assess_cluster(view)
    return summarize(assessment, assessment.findings, fail_on)


def test_row_is_printed_while_an_earlier_cluster_is_silent_and_ctrl_c_ends_all(tmp_path):
    with start_fleet(tmp_path, [("silent", ""), ("good", "")], WAIT_TIMEOUT) as process:
        assert process.stdout.readline().startswith("CLUSTER")
        assert process.stdout.readline().startswith("good")
        process.send_signal(signal.SIGINT)
        assert process.communicate(timeout=WAIT_TIMEOUT) == ("", "")  # no child holds the pipes
    assert process.returncode == 130


def test_broken_entry_or_killed_check_takes_only_its_own_row(tmp_path):
    entries = [("killed", ""), ("typo", "colur = 'red'"), ("good", "")]
    with start_fleet(tmp_path, entries, WAIT_TIMEOUT, "--json") as process:
        report = json.loads(process.communicate()[0])
    rows = [(row["cluster"], row["verdict"], row["exit_code"]) for row in report["clusters"]]
    assert rows == [("killed", "CANNOT TELL", 3), ("typo", "CANNOT TELL", 64), ("good", "HEALTHY", 0)]
    assert process.returncode == report["exit_code"] == 64


def test_check_that_never_ends_is_given_up(tmp_path):
    with start_fleet(tmp_path, [("silent", "")], 0.1) as process:
        process.communicate(timeout=WAIT_TIMEOUT)
    assert process.returncode == 3


@pytest.mark.parametrize(("codes", "worst"), [((0, 1), 1), ((1, 3), 3), ((3, 2), 2), ((64, 70, 2), 2)])
def test_lost_quorum_is_worst_and_unknown_is_worse_than_degraded(codes, worst):
    assert find_worst_row([FleetRow("a", code) for code in codes]).exit_code == worst


def test_row_has_the_answer_of_status(monkeypatch, capsys):
    view = make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_down_endpoint(3))
    monkeypatch.setattr("etcdtui.cli.health.status._collect_live_view", lambda options: view)
    row = summarize_view(view, "critical")
    assert main(["status", "--json", "--fail-on", "critical"]) == row.exit_code
    status = json.loads(capsys.readouterr().out)
    assert json.loads(json.dumps(row.status)) == status
    assert (row.headline, row.can_lose) == (status["headline"], status["can_lose"])
    assert row.finding == status["findings"][0]["sentence"]


def test_what_was_not_read_is_unknown_and_not_zero_or_none():
    healthy = make_healthy_view()
    row = summarize_view(type(healthy)(name="far", now=healthy.now))
    assert (row.can_lose, row.quota_used, row.has_backup) == (None, None, None)
    assert FleetTable(["far"]).format_row(row).split()[:5] == ["far", "UNKNOWN", "?", "?", "?"]


def test_rows_fit_80_columns_without_cutting_a_finding_or_passing_a_control_sequence(monkeypatch):
    monkeypatch.setattr(fleet_rows, "is_terminal", lambda stream: True)
    monkeypatch.setattr("etcdtui.cli.terminal_output.is_terminal", lambda stream: True)
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.setenv("NO_COLOR", "1")
    name, finding = "production.frankfurt.example.com", "\x1b[2J" + "a long finding " * 8 + "end."
    table = FleetTable([name])
    text = table.format_row(replace(summarize_view(make_healthy_view(name=name)), finding=finding))
    assert max(map(len, [table.format_titles(), *text.splitlines()])) <= 80
    assert text.endswith("end.") and "\x1b" not in text


@pytest.mark.parametrize("option", ["--cluster", "--ssh", "--context", "--kubeconfig", "--from"])
def test_option_that_selects_one_cluster_is_refused(option, capsys):
    assert main(["status", "--all", option, "x"]) == 64
    assert f"{option} selects one" in capsys.readouterr().err
