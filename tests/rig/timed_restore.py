"""Restores a backup on a running rig, and prints the seconds of the outage as a client sees it.

The argument is "script", or the directory with the source of an etcdtui.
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

from tests.rig.driving import CONFIG, PROCEDURE_TIMEOUT, is_healthy, run_as_root, wait_until
from tests.rig.layout import API, FILES, NODES, UP
from tests.rig.openshift import make_ssl_context
from tests.support.waiting import poll_until

BACKUP = "/home/core/assets/backup"
RECOVERY, *OTHERS = NODES


def create_marker(created):
    """It exists from after the backup, so this succeeds again only on the restored cluster."""
    body = json.dumps({"metadata": {"name": "marker"}}).encode()
    url = f"{API}/api/v1/namespaces/default/configmaps"
    request = urllib.request.Request(url, body, {"Content-Type": "application/json"})
    with suppress(OSError), urllib.request.urlopen(request, timeout=70, context=make_ssl_context()):
        created.set()


def wait_for_write():
    created, deadline = threading.Event(), time.monotonic() + PROCEDURE_TIMEOUT
    while not created.wait(1):
        assert time.monotonic() < deadline, "the API accepts no write"
        threading.Thread(target=create_marker, args=(created,), daemon=True).start()


def start_script(pool):
    """The documented commands on all hosts at once, and the restart that ends the kubelet's wait."""
    for node in OTHERS:
        pool.submit(run_as_root, node, "/usr/local/bin/disable-etcd.sh; mv /var/lib/etcd/member /var/lib/old")
    pool.submit(
        run_as_root, RECOVERY, f"/usr/local/bin/cluster-restore.sh {BACKUP}; systemctl restart kubelet"
    )


def start_etcdtui(source):
    argv = [sys.executable, "-P", FILES / "restore_driver.py", CONFIG, UP / "state", RECOVERY.name]
    return subprocess.Popen(argv, env=os.environ | {"PYTHONPATH": source}, stdout=sys.stderr)


def main(method):
    wait_until(is_healthy)
    pool = ThreadPoolExecutor()
    if method == "script":
        run_as_root(RECOVERY, f"/usr/local/bin/cluster-backup.sh {BACKUP}")
    else:  # 0.5.0 restores only its own backups
        argv = [sys.executable, "-m", "etcdtui", "backup", "--config", CONFIG, "--cluster", "ssh"]
        subprocess.run(argv, cwd=method, stdout=subprocess.DEVNULL, check=True)
    wait_for_write()
    program = start_script(pool) if method == "script" else start_etcdtui(method)  # it ends with the rig
    manifests = [node.local_path("/etc/kubernetes/manifests/etcd-pod.yaml") for node in NODES]

    def has_stop_begun():
        assert program is None or program.poll() is None, "etcdtui has ended"
        return not all(path.exists() for path in manifests)

    poll_until(has_stop_begun, timeout=PROCEDURE_TIMEOUT, interval=0.05)
    stopped_at = time.monotonic()
    wait_for_write()
    print(f"{time.monotonic() - stopped_at:.1f}")


if __name__ == "__main__":
    main(sys.argv[1])
