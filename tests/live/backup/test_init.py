"""From an SSH key to a nightly backup, which status --all then shows."""

import json
import re
import shlex
import subprocess
import sys
from dataclasses import replace

import pytest

from etcdtui.cli.main import main
from etcdtui.config import clusters
from etcdtui.config.user import get_config_path
from tests.live.labs import Lab
from tests.live.ssh_flag import route_ssh_to_lab
from tests.support.waiting import WAIT_TIMEOUT

pytestmark = pytest.mark.live


@pytest.fixture
def lab(tmp_path, monkeypatch):
    for variable in ("XDG_CONFIG_HOME", "XDG_STATE_HOME", "XDG_DATA_HOME"):
        monkeypatch.setenv(variable, str(tmp_path))
    with Lab(keys=100, pace=0.2) as lab:
        yield lab


def test_command_of_the_timer_backs_up_the_new_entry_to_its_store(lab, tmp_path, monkeypatch, capsys):
    layout = clusters.load_config(lab.config).get_cluster(None).hosts[0].layout
    route_ssh_to_lab(lab.config, monkeypatch.setattr)
    parse_host = clusters._parse_host
    monkeypatch.setattr(clusters, "_parse_host", lambda *args: replace(parse_host(*args), layout=layout))
    (tmp_path / "nas").mkdir()
    assert (
        main(["init", "--ssh", "door1", "--name", "prod", "--store", str(tmp_path / "nas"), "--timer"]) == 0
    )
    script, report = capsys.readouterr()
    assert "All 3 hosts: The login works." in report
    arguments = shlex.split(re.search(r"^  (backup --yes .*) \\$", script, re.MULTILINE)[1])
    assert main(arguments) == 0
    assert len(list((tmp_path / "nas/prod").rglob("snapshot_*.db"))) == 1
    written = get_config_path().read_bytes()
    assert main(["init", "--ssh", "door2"]) == 0
    assert "prod already has an entry" in capsys.readouterr().out
    assert get_config_path().read_bytes() == written


def test_status_of_all_clusters_advises_commands_for_each_of_them(lab, tmp_path):
    config = tmp_path / "fleet.toml"
    config.write_text(f"[clusters.empty]\n{lab.config.read_text()}")
    argv = [sys.executable, "-m", "etcdtui", "status", "--all", "--json", "--config", config]
    result = subprocess.run(argv, stdout=subprocess.PIPE, timeout=3 * WAIT_TIMEOUT, check=False)
    empty, healthy = json.loads(result.stdout)["clusters"]
    assert (result.returncode, empty["verdict"], healthy["verdict"]) == (3, "CANNOT TELL", "HEALTHY")
    assert (healthy["can_lose"], healthy["has_backup"]) == (1, False) and 0 <= healthy["quota_used"] < 0.01
    assert "--cluster lab backup" in json.dumps(healthy["status"]["findings"])
