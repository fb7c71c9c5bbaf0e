"""Faults of a host that stop its member. Each is diagnosed without advice to replace it, and then undone."""

import json
from contextlib import contextmanager

import pytest
import yaml

from etcdtui.lab.paths import DATA_DIR, MANIFESTS_DIR
from etcdtui.model.diagnosis.causes import Cause
from tests.rig import nodes, openshift
from tests.rig.driving import FIND_ETCD, TRANSPORTS, run_as_root, run_etcdtui, wait_until
from tests.rig.layout import IMAGE, NODES

pytestmark = [pytest.mark.rig, pytest.mark.usefixtures("rig")]

NODE = NODES[2]
MANIFEST = f"{MANIFESTS_DIR}/etcd-pod.yaml"
STOP_ETCD = f"systemctl stop kubelet; kill $({FIND_ETCD}); while {FIND_ETCD}; do sleep 0.2; done"


@contextmanager
def inject_fault(script, undo_script):
    try:
        run_as_root(NODE, script)
        yield
    finally:
        run_as_root(NODE, undo_script)
        wait_until(lambda: openshift.is_serving(NODE))


@contextmanager
def change_pod(change):
    original = NODE.local_path(MANIFEST).read_text()
    pod = yaml.safe_load(original)
    change(pod["spec"])
    try:
        nodes.write_node_file(NODE, MANIFEST, yaml.safe_dump(pod))
        yield
    finally:
        nodes.write_node_file(NODE, MANIFEST, original)
        wait_until(lambda: openshift.is_serving(NODE))


def wait_for_cause(cause, transport="ssh"):
    """Return the first diagnosis with this cause. None before it may recommend a replacement."""

    def diagnose():
        output = run_etcdtui(transport, "diagnose", NODE.name, "--json", code=None)
        (diagnosis,) = json.loads(output)["diagnoses"]
        assert "Replace the member" not in diagnosis["next_step"]
        return diagnosis if diagnosis["cause"] == cause else None

    return wait_until(diagnose)


def get_evidence(diagnosis, topic):
    return "\n".join(next(entry["lines"] for entry in diagnosis["host_evidence"] if entry["topic"] == topic))


def test_host_that_lost_its_name_is_not_taken_for_another_machine():
    # On OpenShift, the kubelet waits until the host has a name.
    with inject_fault(
        f"{STOP_ETCD}; hostname localhost.localdomain", f"hostname {NODE.name}; systemctl start kubelet"
    ):
        diagnosis = wait_for_cause(Cause.WRONG_HOSTNAME)
    assert f"set-hostname {NODE.name}" in diagnosis["next_step"]


def test_failing_init_container_is_named_with_its_output_and_the_kubelet_is_not_restarted():
    def add_init_container(spec):
        check = '[ "$NODE_IP" = 192.0.2.77 ] || { echo "expected 192.0.2.77, got $NODE_IP"; exit 1; }'
        address = {"name": "NODE_IP", "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}}
        spec["initContainers"] = [
            {"name": "etcd-ensure-env-vars", "image": IMAGE, "command": ["sh", "-c", check], "env": [address]}
        ]

    with change_pod(add_init_container):
        for transport in TRANSPORTS:
            diagnosis = wait_for_cause(Cause.POD_BLOCKED, transport)
            assert "etcd-ensure-env-vars" in diagnosis["summary"]
        assert f"got {NODE.address}" in get_evidence(diagnosis, "containers")
        assert "kubelet" not in run_etcdtui("ssh", "fix", NODE.name, "--dry-run", code=2)


def test_failed_mount_is_not_taken_for_deleted_data():
    unit = "/etc/systemd/system/var-lib-etcd.mount"
    with inject_fault(
        f"""{STOP_ETCD}; mkdir /var/etcd-disk; mv {DATA_DIR}/member /var/etcd-disk
        printf '[Mount]\\nWhat=/var/etcd-disk\\nWhere={DATA_DIR}\\nType=xfs\\n' >{unit}
        systemctl daemon-reload; systemctl start var-lib-etcd.mount || systemctl start kubelet""",
        f"""mv -T /var/etcd-disk/member {DATA_DIR}/member; rmdir /var/etcd-disk; rm {unit}
        systemctl daemon-reload; systemctl reset-failed""",
    ):
        diagnosis = wait_for_cause(Cause.NOT_MOUNTED)
    assert diagnosis["certainty"] == "certain"
    assert "var-lib-etcd.mount" in get_evidence(diagnosis, "failed units")


def test_container_that_exceeds_its_memory_limit_is_diagnosed_as_out_of_memory():
    def limit_memory(spec):
        etcd = next(container for container in spec["containers"] if container["name"] == "etcd")
        etcd["resources"] = {"limits": {"memory": "12Mi"}}

    with change_pod(limit_memory):
        for transport in TRANSPORTS:
            assert "OOMKilled" in " ".join(wait_for_cause(Cause.OUT_OF_MEMORY, transport)["evidence"])


def test_container_runtime_that_fails_to_start_is_named():
    config = "/etc/containerd/config.toml"
    with inject_fault(
        f"""{STOP_ETCD}; cp {config} {config}.good; echo '[broken' >>{config}
        if systemctl restart containerd; then exit 1; fi""",
        f"mv {config}.good {config}; systemctl start containerd kubelet",
    ):
        diagnosis = wait_for_cause(Cause.RUNTIME_DOWN)
    assert "systemctl status containerd" in diagnosis["next_step"]
    assert "containerd.service" in get_evidence(diagnosis, "failed units")
