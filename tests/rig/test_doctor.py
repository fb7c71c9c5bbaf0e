"""The doctor on genuine nodes: no complaint about healthy nodes, and an exact report of injected faults."""

import json
import os
from contextlib import ExitStack

import pytest
from pyrage import x25519

from tests.rig.control_plane import run_command
from tests.rig.driving import kubectl, list_debug_pods, run_as_root, run_etcdtui, wait_until
from tests.rig.layout import ETCD, NODES, UP

pytestmark = [pytest.mark.rig, pytest.mark.usefixtures("rig")]

JOBS, BACKUPS = "/var/tmp/etcdtui", "/var/home/core/backup"
SCRIPT = "/usr/local/bin/cluster-restore.sh"


def write_config(directory, recipient, *, reach="ssh", max_age=24):
    (directory / "clusters.toml").write_text(f"""
[clusters.rig]
kubeconfig = "{directory}/kubeconfig"
reach = "{reach}"
ssh = {{config = "{UP}/ssh_config"}}
backups = {{max_age = {max_age}, age_identity = "{directory}/key"}}
stores = [{{kind = "directory", name = "nas", path = "{directory}/nas", age_recipients = ["{recipient}"]}}]
""")
    return "--config", directory / "clusters.toml"


def list_failed_checks(config, code):
    """Return the checks that are not ok, by name and code."""
    checks = json.loads(run_etcdtui(None, "doctor", "--json", *config, code=code))["checks"]
    return {(check["check"], check["code"]): check for check in checks if check["state"] != "ok"}


def list_files(*directories):
    return {path: path.stat().st_mtime_ns for directory in directories for path in directory.rglob("*")}


def replace_file(undo, path, text):
    undo.callback(path.write_text, path.read_text())
    path.write_text(text)


def bind_role(undo, account, role):
    name = f"{account}-{role}"
    kubectl(
        "create", "clusterrolebinding", name, f"--clusterrole={role}", f"--serviceaccount=default:{account}"
    )
    undo.callback(kubectl, "delete", "clusterrolebinding", name, "--ignore-not-found")
    return name


def may_patch(account):
    user = f"--as=system:serviceaccount:default:{account}"
    return (kubectl("auth", "can-i", "patch", "nodes", user, check=False) or "").strip() == "yes"


@pytest.fixture
def undo():
    with ExitStack() as stack:
        yield stack


def test_doctor_passes_healthy_nodes_and_reports_each_injected_fault(tmp_path, undo):
    account, key, nas = f"doctor-{os.urandom(3).hex()}", x25519.Identity.generate(), tmp_path / "nas"
    kubectl("create", "serviceaccount", account)
    undo.callback(kubectl, "delete", "serviceaccount", account)
    kubectl("create", "clusterrole", account, "--verb=get,list,watch", "--resource=*.*")
    undo.callback(kubectl, "delete", "clusterrole", account)
    bind_role(undo, account, account)
    admin = bind_role(undo, account, "cluster-admin")
    kubectl.log_in("default", account, tmp_path / "kubeconfig")
    wait_until(lambda: may_patch(account))
    nas.mkdir()
    (tmp_path / "key").write_text(str(key))
    config, last = write_config(tmp_path, key.to_public()), NODES[2]
    run_as_root(last, f"[ ! -e {BACKUPS} ] || mv {BACKUPS} {BACKUPS}.before")
    undo.callback(
        run_as_root, last, f"rm -rf {BACKUPS}; [ ! -e {BACKUPS}.before ] || mv {BACKUPS}.before {BACKUPS}"
    )
    run_etcdtui(None, "backup", "--host", last.name, *config)
    run_etcdtui(None, "rehearse", "last", "--etcd-dir", ETCD, *config)

    watched = (nas, *(node.local_path(directory) for node in NODES for directory in (JOBS, BACKUPS)))
    before = list_files(*watched)
    assert list_failed_checks(config, 0) == {}
    by_api = list_failed_checks(write_config(tmp_path, key.to_public(), reach="api"), 0)
    assert set(by_api) == {("ssh", "not-configured"), ("scripts", "needs-write")}
    assert (list_files(*watched), list_debug_pods()) == (before, [])

    replace_file(undo, NODES[0].local_path("/etc/ssh/authorized_keys"), "")
    replace_file(undo, NODES[1].local_path("/etc/sudoers.d/rig"), "core ALL=(ALL) ALL\n")
    run_as_root(last, f"mv {SCRIPT} {SCRIPT}.away")
    undo.callback(run_as_root, last, f"mv {SCRIPT}.away {SCRIPT}")
    run_as_root(last, f"mount -t tmpfs -o size=2m,mode=700 full {JOBS}")
    undo.callback(run_as_root, last, f"umount -l {JOBS}")
    run_as_root(last, f"head -c 2M /dev/zero >{JOBS}/filling")
    kubectl("delete", "clusterrolebinding", admin)
    run_command("mount", "--bind", "-o", "ro", nas, nas)
    undo.callback(run_command, "umount", nas)
    (tmp_path / "key").write_text(str(x25519.Identity.generate()))
    wait_until(lambda: not may_patch(account))

    failed = list_failed_checks(write_config(tmp_path, key.to_public(), max_age=0.0001), 1)
    assert {name: check["subjects"] for name, check in failed.items()} == {
        ("rights", "right-missing"): ["fix", "replace", "restore", "recover"],
        ("ssh", "login-refused"): [NODES[0].name],
        ("sudo", "sudo-refused"): [NODES[1].name],
        ("scripts", "script-missing"): [last.name],
        ("jobs", "disk-full"): [last.name],
        ("store", "folder-unwritable"): ["nas"],
        ("key", "wrong-key"): ["nas"],
        ("backup", "backup-old"): [],
    }
    assert "patch etcds/cluster" in failed["rights", "right-missing"]["details"]
