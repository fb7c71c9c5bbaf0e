"""Opening stores and backup locations from their configuration."""

from __future__ import annotations

import hashlib
import importlib.util
import subprocess
import sys
from pathlib import Path

import pytest

from etcdtui.errors import ConfigError
from etcdtui.model.backups.retention import RetentionRule
from etcdtui.stores.base import UploadItem, upload_and_verify
from etcdtui.stores.directory import DirectorySettings
from etcdtui.stores.factory import (
    BackupsConfig,
    Encryption,
    StoreConfig,
    open_backup_locations,
    open_recipients,
)
from etcdtui.stores.nexus import NexusSettings
from etcdtui.stores.s3 import S3Settings

URL = "https://nexus.example.com/repository/etcd"


@pytest.fixture
def local(tmp_path):
    (tmp_path / "x").write_bytes(b"x" * 1000)
    return UploadItem(tmp_path / "x", "x", hashlib.sha256(b"x" * 1000).hexdigest())


def test_a_folder(tmp_path, local):
    (tmp_path / "nas").mkdir()
    config = StoreConfig("nas", DirectorySettings(tmp_path / "nas"))
    assert open_recipients(config) is None
    upload_and_verify(config.open(), [local])
    assert (tmp_path / "nas/x").read_bytes() == b"x" * 1000


def test_all_that_a_cluster_keeps(tmp_path, local):
    pyrage = pytest.importorskip("pyrage", reason="pyrage is not installed")
    (tmp_path / "nas").mkdir()
    key = str(pyrage.x25519.Identity.generate().to_public())
    place = DirectorySettings(tmp_path / "nas")
    stores = (
        StoreConfig("nas", place, RetentionRule(count=3), Encryption((key,))),
        StoreConfig("plain", place),
        StoreConfig("bad", place, encryption=Encryption(("age1xyz",))),
    )
    backups = BackupsConfig(tmp_path, RetentionRule(count=7), RetentionRule(days=2), max_age=1.5)
    locations = open_backup_locations("prod", backups, stores)
    assert (locations.cluster, locations.directory, locations.max_age) == ("prod", tmp_path, 5400)
    assert (locations.rule, locations.rule_on_hosts) == (RetentionRule(count=7), RetentionRule(days=2))
    nas, plain, bad = locations.stores
    assert (nas.name, nas.rule, plain.encrypt) == ("nas", RetentionRule(count=3), None)
    assert nas.encrypt is not None and bad.encrypt is not None
    assert nas.identity is plain.identity is None
    with nas.encrypt([local], tmp_path, None, None) as sealed:
        upload_and_verify(nas.open(), sealed)
    assert (tmp_path / "nas/x.age").read_bytes().startswith(b"age-encryption.org/v1\n")
    with (
        pytest.raises(ConfigError, match=r"^bad: age_recipients: 'age1xyz' is not a valid age recipient"),
        bad.encrypt([local], tmp_path, None, None),
    ):
        pass


def test_what_opens_it_again_is_that_of_the_store_or_the_one_for_all(tmp_path):
    place = DirectorySettings(tmp_path)
    stores = (
        StoreConfig("own", place, encryption=Encryption(("age1",), identity="/own")),
        StoreConfig("sealed", place, encryption=Encryption(("age1",))),
        StoreConfig("formerly", place),
    )
    backups = BackupsConfig(tmp_path, age_identity="/all")
    locations = open_backup_locations("prod", backups, stores)
    assert [shelf.identity for shelf in locations.stores] == [Path("/own"), Path("/all"), Path("/all")]


def test_the_login_of_nexus(tmp_path):
    (tmp_path / "netrc").write_text("machine nexus.example.com login me password kept\n")
    (tmp_path / "netrc").chmod(0o600)
    config = StoreConfig("nexus", NexusSettings(URL, user_env="U", password_env="P"))
    with pytest.raises(ConfigError, match="variable U, which nexus logs in with, is not set"):
        config.open({})
    assert config.open({"U": "me", "P": "word"}).name == "nexus"
    assert StoreConfig("nexus", NexusSettings(URL, netrc=str(tmp_path / "netrc"))).open({}).name
    with pytest.raises(ConfigError, match="nexus: there is no netrc file /none"):
        StoreConfig("nexus", NexusSettings(URL, netrc="/none")).open({})


def test_what_is_wrong_is_said_with_the_name(monkeypatch):
    with pytest.raises(ConfigError, match="nexus: 'nonsense' is not a valid repository"):
        StoreConfig("nexus", NexusSettings("nonsense")).open({})
    monkeypatch.setattr(importlib.util, "find_spec", lambda name: None)
    with pytest.raises(ConfigError, match="minio is a store of kind s3, but boto3 is not installed"):
        StoreConfig("minio", S3Settings("etcd")).open()


def test_only_what_is_needed_is_imported():
    code = (
        "import sys\nfrom pathlib import Path\n"
        "from etcdtui.stores.factory import SETTINGS_CLASS_NAMES, StoreConfig, load_settings_class\n"
        "StoreConfig('nas', load_settings_class('directory')(Path('/nas'))).open()\n"
        "[load_settings_class(kind) for kind in SETTINGS_CLASS_NAMES]\n"
        "print([name for name in ('boto3', 'pyrage', 'urllib3') if name in sys.modules])"
    )
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout.strip() == "[]"
