"""Starts the nodes, then runs the tests or stays up. `tests/rig/run` calls it in the rig's namespaces."""

import os
import subprocess
import sys
import threading
import time

from etcdtui.lab.host_files import mark_founded
from etcdtui.lab.hosts.certificates import CertificateAuthority, generate_ssh_key, write_private_file
from tests.live.labs import acquire_lab_slot
from tests.rig import etcd_operator, nodes, openshift
from tests.rig.control_plane import Kubectl, write_kubeconfig, write_pki
from tests.rig.layout import API, BALANCER, NODES, PLAN, UP
from tests.support.waiting import poll_until

STAGE_TIMEOUT = 600  # seconds for each stage


def write_logins(key, host_key):
    """Write what a user of the rig needs: an SSH key, and a cluster configuration for each transport."""
    write_private_file(PLAN.operator_key, key)
    PLAN.known_hosts.write_text("".join(f"{node.name},{node.address} {host_key}\n" for node in NODES))
    lines = ["User core", f"IdentityFile {PLAN.operator_key}", f"UserKnownHostsFile {PLAN.known_hosts}"]
    lines += ["KexAlgorithms curve25519-sha256"]  # the default takes 0.2 s of CPU for each command
    lines += [f"Host {node.name}\nHostName {node.address}" for node in NODES]
    (UP / "ssh_config").write_text("\n".join(lines) + "\n")
    write_private_file(UP / "bin/rig-ssh", f'#!/bin/sh\nexec ssh -F "{UP}/ssh_config" "$@"\n'.encode(), 0o755)
    clusters = (
        f'[clusters.{name}]\nkubeconfig = "{PLAN.kubeconfig}"\nreach = "{reach}"\n'
        f'ssh = {{config = "{UP}/ssh_config", user = "{user}"}}\n'
        for name, reach, user in (("ssh", "ssh", "core"), ("api", "api", "core"), ("second", "ssh", "second"))
    )
    write_private_file(UP / "config/etcdtui/clusters.toml", "\n".join(clusters).encode())


def start_rig():
    os.umask(0o022)
    authority, (key, authorized), (host_key, public_host_key) = (
        CertificateAuthority("rig"),
        generate_ssh_key("user"),
        generate_ssh_key("node"),
    )
    write_logins(key, public_host_key)
    write_kubeconfig(PLAN.kubeconfig, API, authority, "system:admin", "system:masters")
    write_pki(UP / "pki", authority, ("localhost", BALANCER, *(node.address for node in NODES)))
    nodes.make_network()
    nodes.make_image()
    for node in NODES:
        nodes.mount_root(node)
        nodes.install_system(node, host_key, authorized)
        nodes.install_kubernetes(node, authority)
        nodes.save_empty_disk(node)
        nodes.install_etcd(node, authority)
        nodes.power_on(node)
    wait_for(
        "the nodes", lambda: len(openshift.try_request(f"{API}/api/v1/nodes").get("items", ())) == len(NODES)
    )
    kubectl = Kubectl(PLAN.kubeconfig)
    kubectl("label", "nodes", "--all", openshift.CONTROL_PLANE_LABEL)
    openshift.install_objects(kubectl)
    wait_for("etcd's pods", openshift.are_pods_ready)
    etcd_operator.start_operator(authority)
    for node in NODES:
        mark_founded(node)


def wait_for(description, is_ready):
    def read_logs():
        return f"No sign of {description}. " + "".join(log.read_text() for log in UP.glob("*.log"))

    print(f"Waiting for {description}.", flush=True)
    poll_until(is_ready, read_logs, timeout=STAGE_TIMEOUT, interval=1)


if os.getppid() != 1 or "ETCDTUI_RIG_GROUP" not in os.environ:
    sys.exit("The rig needs namespaces of its own. Run: tests/rig/run")
slot = acquire_lab_slot(skips_queue=True)  # the rig counts as a lab until it ends
start_time = time.monotonic()
start_rig()
print(f"The rig is up after {time.monotonic() - start_time:.0f} s.", flush=True)
if sys.argv[1:] == ["up"]:
    print("Ctrl-C ends it. In another terminal: tests/rig/run enter", flush=True)
    threading.Event().wait()
sys.exit(
    subprocess.call(["pytest", "-x", "-m", "rig", "--tier=all", "-o", "testpaths=tests/rig", *sys.argv[1:]])
)
