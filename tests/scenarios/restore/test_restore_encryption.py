"""An archive's keys are tried on encrypted data before the first change, here or on the host."""

import gzip
import io
import tarfile

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.openshift.objects.encrypted_values import SAMPLE_KEY
from etcdtui.procedures.recover.plan import RecoverRequest
from etcdtui.procedures.restore.step_keys import VERIFY
from etcdtui.procedures.states import Ending
from tests.sim import openshift_scripts
from tests.sim.cluster import NODE_2, NODE_3
from tests.sim.cron_backups import take_cron_backup
from tests.sim.faults import inject
from tests.sim.fixtures import SHORT_DELAYS
from tests.sim.user import User
from tests.support.objects import encrypt, make_encryption_config
from tests.support.restore.simulated import SLOW_LINK_SPEEDS, leave_after, list_host_changes, plan_undo

OLD_KEY, NEW_KEY = {("aescbc", "1"): b"1" * 32}, {("aescbc", "2"): b"2" * 32}
MISSING = "The data is encrypted with aescbc key 2, which the resources archive lacks."


class Ciphertext(str):
    """The simulated etcd stores text."""

    def encode(self):
        return super().encode("latin-1")


def put_encrypted(cluster, key):
    value = encrypt(key, b"k8s\0", "aescbc", "2", NEW_KEY["aescbc", "2"])
    cluster.put(key, Ciphertext(value.decode("latin-1")))


@pytest.fixture
def install_keys(monkeypatch):
    """Give the API servers these keys, so that every later archive has them."""
    pack = openshift_scripts.pack_resources

    def pack_with_keys(revisions, config):
        buffer = io.BytesIO(gzip.decompress(pack(revisions)))
        with tarfile.open(mode="a", fileobj=buffer) as archive:
            name = "static-pod-resources/kube-apiserver-pod-7/secrets/encryption-config/encryption-config"
            entry = tarfile.TarInfo(name)
            entry.size = len(config)
            archive.addfile(entry, io.BytesIO(config))
        return gzip.compress(buffer.getvalue(), mtime=0)

    def install(keys):
        config = make_encryption_config(keys)
        monkeypatch.setattr(openshift_scripts, "pack_resources", lambda pods: pack_with_keys(pods, config))

    return install


@pytest.mark.parametrize("is_on_host", [False, True])
@pytest.mark.parametrize("keys", [OLD_KEY, NEW_KEY], ids=["old key", "right key"])
def test_backup_is_restored_only_with_the_keys_of_its_snapshot(simulate, install_keys, keys, is_on_host):
    cluster, etcdtui = simulate()
    install_keys(keys)
    put_encrypted(cluster, SAMPLE_KEY.decode())
    take_cron_backup(cluster, NODE_3)
    inject(cluster, "wal", NODE_2, NODE_3)
    etcdtui.wait(60)
    cluster.link_speeds = SLOW_LINK_SPEEDS
    plan = etcdtui.plan_restore(verifies_fully=not is_on_host)
    assert plan.decision.verifies_on_host is is_on_host
    if keys is OLD_KEY:
        finished = etcdtui.run(plan)
        assert finished.ending is not Ending.DONE and MISSING in finished.message
        assert list_host_changes(cluster) == []
    else:
        etcdtui.run(plan, leave_after(VERIFY))
        expected = "open one encrypted value" if is_on_host else "open every encrypted value"
        assert expected in etcdtui.user.messages[VERIFY]


@pytest.mark.tier("ci")
def test_undo_takes_the_first_archive_that_opens_the_old_data(simulate, install_keys):
    cluster, etcdtui = simulate(delays=SHORT_DELAYS)
    install_keys(OLD_KEY)
    etcdtui.take_backup()
    put_encrypted(cluster, SAMPLE_KEY.decode())
    restore = etcdtui.plan_restore()
    etcdtui.run(restore, leave_after("api"))
    install_keys(NEW_KEY)
    etcdtui.run(plan_undo(etcdtui, restore), leave_after(VERIFY))
    assert MISSING in etcdtui.user.output
    assert "open every encrypted value" in etcdtui.user.messages[VERIFY]


def test_recovery_is_refused_if_the_archive_lacks_the_key_of_its_secrets(simulate, install_keys):
    cluster, etcdtui = simulate()
    install_keys(OLD_KEY)
    put_encrypted(cluster, "/kubernetes.io/secrets/shop/password")
    etcdtui.take_backup()
    with pytest.raises(NotAllowed, match=MISSING):
        etcdtui.plan(RecoverRequest("", "shop"))


@pytest.mark.parametrize("is_rotated", [False, True])
def test_api_servers_that_keep_running_must_have_the_keys_too(simulate, install_keys, is_rotated):
    cluster, etcdtui = simulate(release="4.19")
    install_keys(NEW_KEY)
    put_encrypted(cluster, SAMPLE_KEY.decode())
    etcdtui.take_backup()
    install_keys(OLD_KEY if is_rotated else NEW_KEY)
    finished = etcdtui.run(etcdtui.plan_restore(), User() if is_rotated else leave_after(VERIFY))
    assert ("lacks a key of this encrypted data" in finished.message) is is_rotated
    assert list_host_changes(cluster) == []


def test_keys_of_an_api_server_that_cannot_be_read_do_not_block_the_restore(simulate, install_keys):
    cluster, etcdtui = simulate(release="4.19")
    install_keys(NEW_KEY)
    put_encrypted(cluster, SAMPLE_KEY.decode())
    etcdtui.take_backup()
    plan = etcdtui.plan_restore()
    files = cluster.hosts[plan.decision.recovery.host].files
    for path in [path for path in files if "/kube-scheduler-pod-" in path]:
        del files[path]
    etcdtui.run(plan, leave_after(VERIFY))
    assert "The API server's keys were not tried" in etcdtui.user.messages[VERIFY]
