"""The configured backup locations of a cluster other than its hosts, with their retention rules."""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from pathlib import Path

from etcdtui.errors import NotAllowed
from etcdtui.local_files import Cancel, Progress
from etcdtui.model.backups.retention import Rule
from etcdtui.refusals import Refusal
from etcdtui.stores.base import Item, Store
from etcdtui.text import listed

Sealing = Callable[
    [Sequence[Item], Path, Progress | None, Cancel | None], AbstractContextManager[Sequence[Item]]
]
"""Encrypts items for a store. Its temporary files go to the given directory and are removed after use."""


@dataclass(frozen=True, slots=True)
class ConfiguredStore:
    """A store in the configuration, which is opened when needed.

    ``encrypt`` encrypts uploads, and is None if they stay unencrypted. ``identity`` is the file with the
    secret key that decrypts downloads.
    """

    name: str
    open: Callable[[], Store]
    rule: Rule = field(default_factory=Rule)
    seal: Sealing | None = None
    identity: Path | None = None


@dataclass(frozen=True, slots=True)
class BackupLocations:
    """Where the backups of a cluster are kept.

    ``directory`` is on this machine. ``max_age`` is the age in seconds at which the last backup counts as too
    old. ``former_directories`` are also on this machine, and hold backups made under an earlier name,
    possibly of other clusters too.
    """

    cluster: str
    folder: Path
    stores: tuple[ConfiguredStore, ...] = ()
    rule: Rule = field(default_factory=Rule)
    rule_on_hosts: Rule = field(default_factory=Rule)
    max_age: float = 86400.0
    former_folders: tuple[Path, ...] = ()

    def locate(self, name: str) -> Path:
        """Return the local directory of the backup ``name``, or the one that a new backup would use."""
        candidates = (folder / name for folder in (self.folder, *self.former_folders))
        return next(filter(os.path.isdir, candidates), self.folder / name)

    def is_former(self, backup_directory: str) -> bool:
        """Return whether a backup's local directory is inside one of the former directories."""
        return Path(backup_directory).parent in self.former_folders

    @property
    def rules(self) -> tuple[Rule, ...]:
        """The retention rules of all locations."""
        return (self.rule, self.rule_on_hosts, *(store.rule for store in self.stores))

    def store(self, name: str) -> ConfiguredStore:
        """Return the store with this name. Raises NotAllowed if it is not configured."""
        for store in self.stores:
            if store.name == name:
                return store
        known = listed([store.name for store in self.stores]) or "none"
        raise NotAllowed(
            f"{self.cluster} has no store called {name}; configured: {known}.",
            "Add it to clusters.toml, or leave it out.",
            code=Refusal.BAD_REQUEST,
        )
