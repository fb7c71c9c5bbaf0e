"""A backup sandbox whose store receives age-encrypted copies. Importing it skips the tests without pyrage."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.model.backups.manifest import MANIFEST_SUFFIX
from etcdtui.procedures.backup import manifests
from etcdtui.procedures.engine.events import Finished
from etcdtui.stores.backup_locations import BackupLocations, ConfiguredStore
from etcdtui.stores.directory import DirectorySettings, DirectoryStore
from etcdtui.stores.factory import Encryption, StoreConfig, _make_encryptor
from tests.support.backups.copies import NAMES, STAMP, Ground, bring_again, digests
from tests.support.backups.copies import ground as ground  # a fixture

pyrage = pytest.importorskip("pyrage", reason="pyrage is not installed")
IDENTITY = pyrage.x25519.Identity.generate()
KEY = str(IDENTITY.to_public())


class Sealed(Ground):
    """A sandbox whose store encrypts every backup file."""

    opened: Callable[[str, Path], DirectoryStore] = DirectoryStore

    @property
    def backup_locations(self) -> BackupLocations:
        wanted = Encryption((KEY,))
        sealing = _make_encryptor(StoreConfig("share", DirectorySettings(self.store), encryption=wanted))
        shelf = ConfiguredStore("share", lambda: self.opened("share", self.store), encrypt=sealing)
        return replace(super().backup_locations, stores=(shelf,))

    def again(self, opened: Callable[[str, Path], DirectoryStore] = DirectoryStore) -> Finished:
        self.opened = opened  # type: ignore[method-assign]
        return bring_again(self)

    @property
    def sealed(self) -> list[Path]:
        return [self.stored / f"{name}.age" for name in NAMES]

    @property
    def manifest(self) -> Path:
        return self.stored / f"snapshot_{STAMP}{MANIFEST_SUFFIX}"

    def forget(self) -> None:
        """Delete the local files, as if the download ran on a machine that never had the backup."""
        for path in self.kept.iterdir():
            path.unlink()

    def told(self) -> bool:
        """Return whether the local and the stored manifest both list exactly the files in the store."""
        there = {path.name: (path.stat().st_size, digests(self.stored)[path.name]) for path in self.sealed}
        return all(
            {f.name: (f.size, f.sha256) for c in manifest.copies for f in c.encrypted} == there
            for manifest in (
                manifests.load_manifest(self.kept)[1],
                manifests.decode_manifest(self.manifest.read_bytes(), "there"),
            )
        )
