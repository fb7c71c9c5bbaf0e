"""The doctor on genuine nodes: no complaint about healthy nodes, and an exact report of injected faults."""

import json
import os
from contextlib import ExitStack

import pytest
from pyrage import x25519

from tests.rig.control_plane import run
from tests.rig.driving import etcdtui, kubectl, list_debug_pods, sudo, wait
from tests.rig.layout import ETCD, NODES, UP

pytestmark = [pytest.mark.rig, pytest.mark.usefixtures("rig")]

JOBS, BACKUPS = "/var/tmp/etcdtui", "/var/home/core/backup"
SCRIPT = "/usr/local/bin/cluster-restore.sh"


def write_config(folder, recipient, *, reach="ssh", max_age=24):
    (folder / "clusters.toml").write_text(f"""
[clusters.rig]
kubeconfig = "{folder}/kubeconfig"
reach = "{reach}"
ssh = {{config = "{UP}/ssh_config"}}
backups = {{max_age = {max_age}, age_identity = "{folder}/key"}}
stores = [{{kind = "directory", name = "nas", path = "{folder}/nas", age_recipients = ["{recipient}"]}}]
""")
    return "--config", folder / "clusters.toml"


def list_complaints(config, code):
    """Return the checks that are not ok, by name and code."""
    checks = json.loads(etcdtui(None, "doctor", "--json", *config, code=code))["checks"]
    return {(one["check"], one["code"]): one for one in checks if one["state"] != "ok"}


def list_files(*folders):
    return {path: path.stat().st_mtime_ns for folder in folders for path in folder.rglob("*")}


def rewrite(undo, path, text):
    undo.callback(path.write_text, path.read_text())
    path.write_text(text)


def bind(undo, account, role):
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


def test_doctor_names_each_broken_thing_and_nothing_on_sound_nodes(tmp_path, undo):
    account, key, nas = f"doctor-{os.urandom(3).hex()}", x25519.Identity.generate(), tmp_path / "nas"
    kubectl("create", "serviceaccount", account)
    undo.callback(kubectl, "delete", "serviceaccount", account)
    kubectl("create", "clusterrole", account, "--verb=get,list,watch", "--resource=*.*")
    undo.callback(kubectl, "delete", "clusterrole", account)
    bind(undo, account, account)
    admin = bind(undo, account, "cluster-admin")
    kubectl.log_in("default", account, tmp_path / "kubeconfig")
    wait(lambda: may_patch(account))
    nas.mkdir()
    (tmp_path / "key").write_text(str(key))
    config, last = write_config(tmp_path, key.to_public()), NODES[2]
    sudo(last, f"[ ! -e {BACKUPS} ] || mv {BACKUPS} {BACKUPS}.before")
    undo.callback(sudo, last, f"rm -rf {BACKUPS}; [ ! -e {BACKUPS}.before ] || mv {BACKUPS}.before {BACKUPS}")
    etcdtui(None, "backup", "--host", last.name, *config)
    etcdtui(None, "rehearse", "last", "--etcd-dir", ETCD, *config)

    watched = (nas, *(node.local_path(folder) for node in NODES for folder in (JOBS, BACKUPS)))
    before = list_files(*watched)
    assert list_complaints(config, 0) == {}
    by_api = list_complaints(write_config(tmp_path, key.to_public(), reach="api"), 0)
    assert set(by_api) == {("ssh", "not-configured"), ("scripts", "needs-write")}
    assert (list_files(*watched), list_debug_pods()) == (before, [])

    rewrite(undo, NODES[0].local_path("/etc/ssh/authorized_keys"), "")
    rewrite(undo, NODES[1].local_path("/etc/sudoers.d/rig"), "core ALL=(ALL) ALL\n")
    sudo(last, f"mv {SCRIPT} {SCRIPT}.away")
    undo.callback(sudo, last, f"mv {SCRIPT}.away {SCRIPT}")
    sudo(last, f"mount -t tmpfs -o size=2m,mode=700 full {JOBS}")
    undo.callback(sudo, last, f"umount -l {JOBS}")
    sudo(last, f"head -c 2M /dev/zero >{JOBS}/filling")
    kubectl("delete", "clusterrolebinding", admin)
    run("mount", "--bind", "-o", "ro", nas, nas)
    undo.callback(run, "umount", nas)
    (tmp_path / "key").write_text(str(x25519.Identity.generate()))
    wait(lambda: not may_patch(account))

    found = list_complaints(write_config(tmp_path, key.to_public(), max_age=0.0001), 1)
    assert {what: one["subjects"] for what, one in found.items()} == {
        ("rights", "right-missing"): ["fix", "replace", "restore", "recover"],
        ("ssh", "login-refused"): [NODES[0].name],
        ("sudo", "sudo-refused"): [NODES[1].name],
        ("scripts", "script-missing"): [last.name],
        ("jobs", "disk-full"): [last.name],
        ("store", "folder-unwritable"): ["nas"],
        ("key", "wrong-key"): ["nas"],
        ("backup", "backup-old"): [],
    }
    assert "patch etcds/cluster" in found["rights", "right-missing"]["details"]
