"""Configured backup locations of a cluster apart from its hosts, with their retention rules."""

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
"""Encrypts items for a store, using a folder for temporary files, which are removed after use."""


@dataclass(frozen=True, slots=True)
class ConfiguredStore:
    """A store in the configuration, opened on use. ``seal`` encrypts uploads; None: they stay unencrypted.

    ``identity``: file with the secret key that decrypts downloads.
    """

    name: str
    open: Callable[[], Store]
    rule: Rule = field(default_factory=Rule)
    seal: Sealing | None = None
    identity: Path | None = None


@dataclass(frozen=True, slots=True)
class BackupLocations:
    """``folder``: on this machine. ``max_age``: seconds after which the last backup counts as too old.
    ``former_folders``: on this machine, with backups from under a former name, also of other clusters."""

    cluster: str
    folder: Path
    stores: tuple[ConfiguredStore, ...] = ()
    rule: Rule = field(default_factory=Rule)
    rule_on_hosts: Rule = field(default_factory=Rule)
    max_age: float = 86400.0
    former_folders: tuple[Path, ...] = ()

    def locate(self, name: str) -> Path:
        """The local folder of the backup ``name``: where it is, or else where a new one belongs."""
        candidates = (folder / name for folder in (self.folder, *self.former_folders))
        return next(filter(os.path.isdir, candidates), self.folder / name)

    def is_former(self, backup_directory: str) -> bool:
        """Whether the local directory of a backup lies in one of the former folders."""
        return Path(backup_directory).parent in self.former_folders

    @property
    def rules(self) -> tuple[Rule, ...]:
        """The retention rules of all locations."""
        return (self.rule, self.rule_on_hosts, *(store.rule for store in self.stores))

    def store(self, name: str) -> ConfiguredStore:
        """The store with this name. Raises NotAllowed if none is configured."""
        for store in self.stores:
            if store.name == name:
                return store
        known = listed([store.name for store in self.stores]) or "none"
        raise NotAllowed(
            f"{self.cluster} has no store called {name}; configured: {known}.",
            "Name it in clusters.toml, or leave it out.",
            code=Refusal.BAD_REQUEST,
        )
