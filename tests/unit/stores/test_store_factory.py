"""Opening stores and backup locations from their configuration."""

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
def upload_item(tmp_path):
    (tmp_path / "x").write_bytes(b"x" * 1000)
    return UploadItem(tmp_path / "x", "x", hashlib.sha256(b"x" * 1000).hexdigest())


def test_directory_store_is_opened_from_its_config(tmp_path, upload_item):
    (tmp_path / "nas").mkdir()
    config = StoreConfig("nas", DirectorySettings(tmp_path / "nas"))
    assert open_recipients(config) is None
    upload_and_verify(config.open(), [upload_item])
    assert (tmp_path / "nas/x").read_bytes() == b"x" * 1000


def test_backup_locations_carry_retention_and_encryption_settings(tmp_path, upload_item):
    pyrage = pytest.importorskip("pyrage", reason="pyrage is not installed")
    (tmp_path / "nas").mkdir()
    key = str(pyrage.x25519.Identity.generate().to_public())
    settings = DirectorySettings(tmp_path / "nas")
    stores = (
        StoreConfig("nas", settings, RetentionRule(count=3), Encryption((key,))),
        StoreConfig("plain", settings),
        StoreConfig("bad", settings, encryption=Encryption(("age1xyz",))),
    )
    backups = BackupsConfig(tmp_path, RetentionRule(count=7), RetentionRule(days=2), max_age=1.5)
    locations = open_backup_locations("prod", backups, stores)
    assert (locations.cluster, locations.directory, locations.max_age) == ("prod", tmp_path, 5400)
    assert (locations.rule, locations.rule_on_hosts) == (RetentionRule(count=7), RetentionRule(days=2))
    nas, plain, bad = locations.stores
    assert (nas.name, nas.rule, plain.encrypt) == ("nas", RetentionRule(count=3), None)
    assert nas.encrypt is not None and bad.encrypt is not None
    assert nas.identity is plain.identity is None
    with nas.encrypt([upload_item], tmp_path, None, None) as encrypted:
        upload_and_verify(nas.open(), encrypted)
    assert (tmp_path / "nas/x.age").read_bytes().startswith(b"age-encryption.org/v1\n")
    with (
        pytest.raises(ConfigError, match=r"^bad: age_recipients: 'age1xyz' is not a valid age recipient"),
        bad.encrypt([upload_item], tmp_path, None, None),
    ):
        pass


def test_age_identity_of_a_store_takes_precedence_over_the_global_one(tmp_path):
    settings = DirectorySettings(tmp_path)
    stores = (
        StoreConfig("own", settings, encryption=Encryption(("age1",), identity="/own")),
        StoreConfig("sealed", settings, encryption=Encryption(("age1",))),
        StoreConfig("formerly", settings),
    )
    backups = BackupsConfig(tmp_path, age_identity="/all")
    locations = open_backup_locations("prod", backups, stores)
    assert [store.identity for store in locations.stores] == [Path("/own"), Path("/all"), Path("/all")]


def test_nexus_login_is_read_from_the_configured_variables_or_netrc(tmp_path):
    (tmp_path / "netrc").write_text("machine nexus.example.com login me password kept\n")
    (tmp_path / "netrc").chmod(0o600)
    config = StoreConfig("nexus", NexusSettings(URL, user_env="U", password_env="P"))
    with pytest.raises(ConfigError, match="variable U, which nexus logs in with, is not set"):
        config.open({})
    assert config.open({"U": "me", "P": "word"}).name == "nexus"
    assert StoreConfig("nexus", NexusSettings(URL, netrc=str(tmp_path / "netrc"))).open({}).name
    with pytest.raises(ConfigError, match="nexus: there is no netrc file /none"):
        StoreConfig("nexus", NexusSettings(URL, netrc="/none")).open({})


def test_config_errors_name_the_store(monkeypatch):
    with pytest.raises(ConfigError, match="nexus: 'nonsense' is not a valid repository"):
        StoreConfig("nexus", NexusSettings("nonsense")).open({})
    monkeypatch.setattr(importlib.util, "find_spec", lambda name: None)
    with pytest.raises(ConfigError, match="minio is a store of kind s3, but boto3 is not installed"):
        StoreConfig("minio", S3Settings("etcd")).open()


def test_opening_a_directory_store_imports_no_optional_libraries():
    code = (
        "import sys\nfrom pathlib import Path\n"
        "from etcdtui.stores.factory import SETTINGS_CLASS_NAMES, StoreConfig, load_settings_class\n"
        "StoreConfig('nas', load_settings_class('directory')(Path('/nas'))).open()\n"
        "[load_settings_class(kind) for kind in SETTINGS_CLASS_NAMES]\n"
        "print([name for name in ('boto3', 'pyrage', 'urllib3') if name in sys.modules])"
    )
    result = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert result.stdout.strip() == "[]"
