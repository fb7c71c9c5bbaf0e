"""Without a retention rule, the hosts keep two backups, unless the store is down."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from etcdtui.config.clusters import load_config
from tests.live.backup_lab import ROOT
from tests.live.labs import Lab
from tests.support.waiting import PROCEDURE_TIMEOUT

pytestmark = [pytest.mark.live, pytest.mark.tier("all")]
BACKUP_COUNT = 30


def test_hosts_keep_two_of_thirty_backups_and_lose_none_while_the_store_is_down(tmp_path):
    with Lab(keys=100) as lab:
        config = load_config(lab.config).get_cluster(None)
        (store,) = config.stores
        assert all(rule.is_empty for rule in (store.keep, config.backups.keep, config.backups.keep_on_hosts))

        def back_up(*args):
            argv = (sys.executable, "-m", "etcdtui", "backup", "--config", lab.config, "--yes", *args)
            environment = {**os.environ, "XDG_STATE_HOME": str(tmp_path)}
            options = {"capture_output": True, "text": True, "timeout": PROCEDURE_TIMEOUT}
            return subprocess.run(argv, env=environment, cwd=ROOT, check=False, **options)

        def list_snapshots():
            directories = {host.name: Path(host.layout.resolve(host.layout.backups)) for host in config.hosts}
            return {name: set(directory.rglob("snapshot_*.db")) for name, directory in directories.items()}

        for _ in range(BACKUP_COUNT):
            result = back_up()
            assert result.returncode == 0, result.stdout + result.stderr
        before = list_snapshots()
        assert max(map(len, before.values())) == 2
        assert len(list(store.settings.path.rglob("snapshot_*.db"))) == BACKUP_COUNT

        store.settings.path.rename(store.settings.path.with_name("down"))
        host = max(before, key=lambda name: len(before[name]))
        result = back_up("--host", host)
        assert result.returncode == 1, result.stdout + result.stderr
        after = list_snapshots()
        assert all(before[name] <= after[name] for name in before) and len(after[host]) == 3
