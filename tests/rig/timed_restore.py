"""Restores a running rig, and prints the seconds from the start of the run as a client of the API sees them.

The arguments are "backup" or "survivor", and then "script" or "etcdtui".
"""

import json
import os
import subprocess
import sys
import threading
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from itertools import pairwise

from tests.rig import nodes
from tests.rig.driving import CONFIG, PROCEDURE_TIMEOUT, boot_nodes, is_healthy, run_as_root, wait_until
from tests.rig.layout import API, FILES, NODES, UP
from tests.rig.openshift import make_ssl_context
from tests.support.releases import ROOT
from tests.support.waiting import poll_until

BACKUP = "/home/core/assets/backup"
RECOVERY, *OTHERS = NODES
MAX_WRITE_GAP_SECONDS = 3.0  # a longer time between two accepted writes is an outage


def create_config_map(metadata, accepted_times):
    url = f"{API}/api/v1/namespaces/default/configmaps"
    body = json.dumps({"metadata": metadata}).encode()
    request = urllib.request.Request(url, body, {"Content-Type": "application/json"})
    with suppress(OSError), urllib.request.urlopen(request, timeout=70, context=make_ssl_context()):
        accepted_times.append(time.monotonic())


def write_until(is_done, **metadata):
    """Try a write every second, and return when each was accepted. ``is_done`` gets those times."""
    accepted_times = []

    def write_and_check():
        threading.Thread(target=create_config_map, args=(metadata, accepted_times), daemon=True).start()
        return is_done(accepted_times)

    poll_until(write_and_check, timeout=PROCEDURE_TIMEOUT, interval=1)
    return accepted_times


def start_script():
    """The documented commands, on all hosts at once."""
    pool = ThreadPoolExecutor()
    for node in OTHERS:
        pool.submit(run_as_root, node, "/usr/local/bin/disable-etcd.sh; mv /var/lib/etcd/member /var/lib/old")
    pool.submit(run_as_root, RECOVERY, f"/usr/local/bin/cluster-restore.sh {BACKUP}")


def start_etcdtui(data):
    """Return the process once its run has started. It ends with the rig at the latest."""
    argv = [
        sys.executable,
        "-P",
        FILES / "restore_driver.py",
        CONFIG,
        UP / "state/etcdtui",
        RECOVERY.name,
        data,
    ]
    program = subprocess.Popen(argv, env=os.environ | {"PYTHONPATH": str(ROOT)}, stdout=subprocess.PIPE)
    assert program.stdout.readline(), "etcdtui has made no plan"
    return program


def time_backup_restore(method):
    """The marker exists from after the backup, so only the restored cluster accepts it again."""
    for node in NODES:
        run_as_root(node, "systemctl restart kubelet")
    run_as_root(RECOVERY, f"/usr/local/bin/cluster-backup.sh {BACKUP}")
    wait_until(is_healthy)
    write_until(bool, name="marker")
    if method == "script":
        start_script()
    else:
        start_etcdtui("backup")
    started_at = time.monotonic()
    return write_until(bool, name="marker")[0] - started_at


def time_survivor_restore():
    """Add up both outages. After a power cut, OpenShift's script alone would wait for etcd to stop."""
    argv = [sys.executable, "-m", "etcdtui", "status", "--config", CONFIG, "--cluster", "ssh"]
    subprocess.run(argv, stdout=subprocess.DEVNULL, check=False)  # it saves the hosts' addresses
    nodes.cut_power()
    for node in OTHERS:
        nodes.damage_database(node)
    boot_nodes()
    program, started_at = start_etcdtui("survivor"), time.monotonic()
    during_run = write_until(lambda _: program.poll() is not None, generateName="write-")
    assert program.returncode == 0
    afterwards = write_until(bool, generateName="write-")
    gaps = (later - earlier for earlier, later in pairwise(sorted([started_at, *during_run, *afterwards])))
    return sum(gap for gap in gaps if gap > MAX_WRITE_GAP_SECONDS)


def main(data, method):
    wait_until(is_healthy)
    for node in NODES:
        nodes.use_default_backoff(node)
    seconds = time_backup_restore(method) if data == "backup" else time_survivor_restore()
    print(f"{seconds:.1f}")


if __name__ == "__main__":
    main(*sys.argv[1:])
