"""A backup sandbox whose store receives age-encrypted copies. Importing it skips the tests without pyrage."""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.model.backups.manifest import MANIFEST_SUFFIX
from etcdtui.procedures.backup import manifests
from etcdtui.procedures.engine.finished import Finished
from etcdtui.stores.backup_locations import BackupLocations, ConfiguredStore
from etcdtui.stores.directory import DirectorySettings, DirectoryStore
from etcdtui.stores.factory import Encryption, StoreConfig, _make_encryptor
from tests.support.backups.backup_sandbox import (
    BACKUP_FILE_NAMES,
    STAMP,
    BackupSandbox,
    download_again,
    hash_backup_files,
)
from tests.support.backups.backup_sandbox import sandbox as sandbox  # a fixture

pyrage = pytest.importorskip("pyrage", reason="pyrage is not installed")
IDENTITY = pyrage.x25519.Identity.generate()
PUBLIC_KEY = str(IDENTITY.to_public())


class EncryptedSandbox(BackupSandbox):
    """A sandbox whose store encrypts every backup file."""

    open_store: Callable[[str, Path], DirectoryStore] = DirectoryStore

    @property
    def backup_locations(self) -> BackupLocations:
        encryption = Encryption((PUBLIC_KEY,))
        encryptor = _make_encryptor(
            StoreConfig("share", DirectorySettings(self.store_directory), encryption=encryption)
        )
        store = ConfiguredStore(
            "share", lambda: self.open_store("share", self.store_directory), encrypt=encryptor
        )
        return replace(super().backup_locations, stores=(store,))

    def repeat_download(self, open_store: Callable[[str, Path], DirectoryStore] = DirectoryStore) -> Finished:
        self.open_store = open_store
        return download_again(self)

    @property
    def encrypted_files(self) -> list[Path]:
        return [self.store_copy / f"{name}.age" for name in BACKUP_FILE_NAMES]

    @property
    def store_manifest_path(self) -> Path:
        return self.store_copy / f"snapshot_{STAMP}{MANIFEST_SUFFIX}"

    def delete_local_copy(self) -> None:
        """Delete the local files, as if the download ran on a machine that never had the backup."""
        for path in self.local_copy.iterdir():
            path.unlink()

    def manifests_match_store(self) -> bool:
        """Return whether the local and the stored manifest both list exactly the files in the store."""
        stored_files = {
            path.name: (path.stat().st_size, hash_backup_files(self.store_copy)[path.name])
            for path in self.encrypted_files
        }
        return all(
            {file.name: (file.size, file.sha256) for copy in manifest.copies for file in copy.encrypted}
            == stored_files
            for manifest in (
                manifests.load_manifest(self.local_copy)[1],
                manifests.decode_manifest(self.store_manifest_path.read_bytes(), "there"),
            )
        )
