"""The configured backup locations of a cluster other than its hosts, with their retention rules."""

import os
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from pathlib import Path

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.local_files import CancelEvent, TransferCallback
from etcdtui.model.backups.retention import RetentionRule
from etcdtui.stores.base import BackupStore, UploadItem
from etcdtui.text import join_with_and

EncryptItems = Callable[
    [Sequence[UploadItem], Path, TransferCallback | None, CancelEvent | None],
    AbstractContextManager[Sequence[UploadItem]],
]
"""Encrypts items for a store. Its temporary files go to the given directory and are removed after use."""


@dataclass(frozen=True, slots=True)
class ConfiguredStore:
    """A store in the configuration, which is opened when needed.

    ``encrypt`` encrypts uploads, and is None if they stay unencrypted. ``identity`` is the file with the
    secret key that decrypts downloads.
    """

    name: str
    open: Callable[[], BackupStore]
    rule: RetentionRule = field(default_factory=RetentionRule)
    encrypt: EncryptItems | None = None
    identity: Path | None = None


@dataclass(frozen=True, slots=True)
class BackupLocations:
    """Where the backups of a cluster are kept.

    ``directory`` is on this machine. ``max_age`` is the age in seconds at which the last backup counts as too
    old. ``former_directories`` are also on this machine, and hold backups made under an earlier name,
    possibly of other clusters too.
    """

    cluster: str
    directory: Path
    stores: tuple[ConfiguredStore, ...] = ()
    rule: RetentionRule = field(default_factory=RetentionRule)
    rule_on_hosts: RetentionRule = field(default_factory=RetentionRule)
    max_age: float = 86400.0
    former_directories: tuple[Path, ...] = ()
    entry_directory: Path | None = None  # the one of them that only this cluster uses
    host_minimum: RetentionRule = field(default_factory=RetentionRule)  # the hosts' default keeps these too

    def get_backup_directory(self, name: str) -> Path:
        """Return the local directory of the backup ``name``, or the one that a new backup would use."""
        for directory in (self.directory, *self.former_directories):
            if os.path.isdir(directory / name):
                return directory / name
        return self.directory / name

    def is_in_former_directory(self, backup_directory: str) -> bool:
        """Return whether a backup's local directory is inside one of the former directories."""
        return Path(backup_directory).parent in self.former_directories

    @property
    def rules(self) -> tuple[RetentionRule, ...]:
        """The retention rules of all locations."""
        return (self.rule, self.rule_on_hosts, *(store.rule for store in self.stores))

    def get_store(self, name: str) -> ConfiguredStore:
        """Return the store with this name. Raises NotAllowed if it is not configured."""
        for store in self.stores:
            if store.name == name:
                return store
        known = join_with_and([store.name for store in self.stores]) or "none"
        raise NotAllowed(
            f"{self.cluster} has no store called {name}; configured: {known}.",
            "Add it to clusters.toml, or leave it out.",
            code=Refusal.BAD_REQUEST,
        )
