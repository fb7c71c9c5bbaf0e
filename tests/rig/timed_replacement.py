"""Replaces a lost host of a running rig, and prints the times of that run as JSON.

The arguments are "script" or "etcdtui", and the seconds from the request for a new host until it boots.
"""

import json
import sys
import time
from contextlib import contextmanager, redirect_stdout
from functools import partial
from itertools import cycle

from etcdtui.lab.paths import CERTIFICATE_KINDS
from etcdtui.openshift import quorum_guard
from tests.rig import lost_host, nodes, writers
from tests.rig.driving import is_healthy, kubectl, monitor_rig, read_member_ids, run_as_root, wait_until
from tests.rig.layout import UP
from tests.rig.lost_host import LOST, SURVIVORS


def run_until_accepted(*args):
    """A user repeats a command that an outage has failed."""
    lost_host.wait_for(lambda: kubectl(*args, check=False) is not None)


def run_script(member_id, wait_for_delivery):
    """OpenShift's documented commands for a member whose machine is not running."""
    patch = partial(run_until_accepted, "patch", "etcd/cluster", "--type=merge", "-p")
    patch(json.dumps(quorum_guard.build_disable_patch()))
    pod = f"etcd-{SURVIVORS[0].name}"
    kubectl(
        "exec", "-n", "openshift-etcd", pod, "-c", "etcdctl", "--", "etcdctl", "member", "remove", member_id
    )
    secrets = [f"etcd-{kind}-{LOST.name}" for kind in CERTIFICATE_KINDS]
    run_until_accepted("delete", "secret", "--ignore-not-found", "-n", "openshift-etcd", *secrets)
    run_until_accepted("delete", "node", "--ignore-not-found", LOST.name)
    wait_for_delivery()
    lost_host.boot_empty_host()
    patch(json.dumps(quorum_guard.build_enable_patch(None)))


def lose_host():
    lost_host.lose_host()
    nodes.use_default_backoff(LOST)


@contextmanager
def prepare_script():
    member_id = read_member_ids()[LOST.name]
    lose_host()
    yield partial(run_script, member_id)


@contextmanager
def prepare_etcdtui():
    with monitor_rig("ssh", UP / "state/etcdtui") as monitor:
        lose_host()
        yield partial(lost_host.run_replacement, monitor, lost_host.plan_replacement(monitor))


def time_replacement(method, delivery_seconds):
    wait_until(is_healthy)
    for node in SURVIVORS:
        nodes.use_default_backoff(node)
        run_as_root(node, "systemctl restart kubelet")
    wait_until(is_healthy)
    survivors = cycle(SURVIVORS)
    with (
        {"script": prepare_script, "etcdtui": prepare_etcdtui}[method]() as replace_host,
        writers.Writer(lambda name: writers.put_key(next(survivors), name)) as etcd_writer,
        writers.Writer(writers.create_config_map) as api_writer,
    ):
        started_at = time.monotonic()
        replace_host(partial(time.sleep, delivery_seconds))
        settled_at = lost_host.wait_until_settled()
    return {
        "run": round(settled_at - started_at, 1),
        "without quorum": round(sum(etcd_writer.outages), 1),
        "without the API": round(sum(api_writer.outages), 1),
        "longest gap of the API": round(max(api_writer.gaps), 1),
    }


if __name__ == "__main__":
    with redirect_stdout(sys.stderr):  # the steps
        seconds = time_replacement(sys.argv[1], float(sys.argv[2]))
    print(json.dumps(seconds))
