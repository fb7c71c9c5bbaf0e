"""The script of init --timer installs units that systemd accepts, and rules that Prometheus evaluates."""

import json
import shutil
import subprocess
from pathlib import Path

import pytest
import yaml

from etcdtui.cli.setup.alert_rules import make_cronjob_rules, make_timer_rules
from etcdtui.cli.setup.timer import Machine, format_install_script
from etcdtui.config.clusters import ClusterConfig
from etcdtui.errors import ConfigError

NAME = """a "b" 'c' $(touch x) `d` %h \\ {{e}} ü"""
MACHINE = Machine("root", ["/opt/my tools/etcdtui"], Path("/a.toml"), {"HOME": "/h %n $x"}, Path("/opt/etcd"))
HOUR = 3600


def needs(program):
    return pytest.mark.skipif(not shutil.which(program), reason=f"{program} is not installed")


@pytest.fixture
def install(tmp_path):
    """Return a function that runs the script below ``tmp_path``, with a systemctl that only takes notes."""
    (tmp_path / "etc/systemd/system").mkdir(parents=True)
    script = format_install_script(ClusterConfig(NAME), MACHINE).replace(" /etc/", f" {tmp_path}/etc/")
    script = 'systemctl() { echo "$@" >> calls; }\n' + script
    return lambda: subprocess.run(["sh", "-c", script], cwd=tmp_path, capture_output=True, check=False)


def test_script_enables_every_timer_and_never_overwrites_a_file(install, tmp_path):
    assert install().returncode == 0
    timers = list(tmp_path.rglob("*.timer"))
    enabled = next(line for line in (tmp_path / "calls").read_text().splitlines() if "enable" in line)
    assert len(timers) == 2 and all(timer.name in enabled.split() for timer in timers)
    assert not (tmp_path / "x").exists()
    (rules,) = tmp_path.rglob("*.yml")
    rules.write_text("edited")
    timers[0].unlink()
    assert install().returncode == 1
    assert rules.read_text() == "edited" and not timers[0].exists()


@needs("systemd-analyze")
def test_systemd_accepts_the_units_and_reads_every_value_as_text(install, tmp_path):
    install()
    units = sorted((tmp_path / "etc/systemd/system").iterdir())
    verify = ["systemd-analyze", "verify", *units]
    result = subprocess.run(verify, capture_output=True, text=True, check=True)
    assert "etcdtui" not in result.stderr
    dump = subprocess.run(["env", "SYSTEMD_LOG_LEVEL=debug", *verify], capture_output=True, text=True).stdout
    assert "Environment: HOME=/h %n $x\n" in dump
    command = next(line for line in dump.splitlines() if "Command Line:" in line and "--yes" in line)
    print_words = "printf '%s\\n' " + command.partition("Command Line:")[2]  # it is quoted for a shell
    words = subprocess.run(["sh", "-c", print_words], capture_output=True, text=True, cwd=tmp_path).stdout
    # systemd turns $$ into $ when it starts the command.
    assert {MACHINE.program[0], f"--cluster={NAME.replace('$', '$$')}"} <= set(words.splitlines())


def test_name_that_could_end_a_line_is_refused():
    with pytest.raises(ConfigError):
        format_install_script(ClusterConfig("a\nEND\nreboot"), MACHINE)


def make_series(metric, value, **labels):
    text = ",".join(f"{key}={json.dumps(label)}" for key, label in {"cluster": NAME, **labels}.items())
    return {"series": f"etcdtui_{metric}{{{text}}}", "values": f"{value}+0x400"}


@pytest.mark.tier("ci")
@needs("promtool")
def test_prometheus_fires_each_alert_for_its_fault_only(tmp_path):
    fresh = make_series("backup_last_proven_timestamp_seconds", 20 * HOUR, kind="here")
    cases = [
        ([], [fresh, make_series("backup_last_run_success", 1)]),
        ([], [fresh, make_series("backup_last_run_success", 0, cluster="another")]),
        ([], [fresh, make_series("backup_running_since_timestamp_seconds", 29 * HOUR)]),
        (["EtcdBackupMissing"], [make_series("backup_last_proven_timestamp_seconds", 0, kind="here")]),
        (
            ["EtcdBackupMissing"],
            [make_series("backup_last_proven_timestamp_seconds", 20 * HOUR, kind="host")],
        ),
        (["EtcdBackupFailed"], [fresh, make_series("backup_last_run_success", 0)]),
        (["EtcdBackupUnfinished"], [fresh, make_series("backup_running_since_timestamp_seconds", 24 * HOUR)]),
        (["EtcdRehearsalFailed"], [fresh, make_series("rehearsal_success", 0)]),
        (["EtcdRehearsalOverdue"], [fresh, make_series("rehearsal_timestamp_seconds", -200 * HOUR)]),
    ]
    tests = [
        {
            "interval": "5m",
            "input_series": series,
            "promql_expr_test": [
                {
                    "expr": 'count by (alertname) (ALERTS{alertstate="firing"})',
                    "eval_time": "30h",
                    "exp_samples": [{"labels": f'{{alertname="{name}"}}', "value": 1} for name in names],
                }
            ],
        }
        for names, series in cases
    ]
    documents = {
        "timer.yml": {"groups": [{"name": "a", "rules": make_timer_rules(NAME, has_rehearsal=True)}]},
        "job.yml": {"groups": [{"name": "a", "rules": make_cronjob_rules("etcdtui", "backup")}]},
        "tests.yml": {"rule_files": ["timer.yml"], "evaluation_interval": "5m", "tests": tests},
    }
    for name, document in documents.items():
        (tmp_path / name).write_text(yaml.safe_dump(document))
    subprocess.run(["promtool", "check", "rules", "timer.yml", "job.yml"], cwd=tmp_path, check=True)
    subprocess.run(["promtool", "test", "rules", "tests.yml"], cwd=tmp_path, check=True)
