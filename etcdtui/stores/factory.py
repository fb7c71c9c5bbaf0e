"""The kinds of stores and their configuration, from which stores and their encryption are created."""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from importlib import import_module
from pathlib import Path
from typing import TYPE_CHECKING

from etcdtui.local_files import Cancel, Progress
from etcdtui.model.backups.retention import Rule
from etcdtui.stores.backup_locations import BackupLocations, ConfiguredStore, Sealing
from etcdtui.stores.base import Item, Store, StoreSettings

if TYPE_CHECKING:
    from etcdtui.stores.encryption import Recipients

KINDS: Mapping[str, str] = {
    "directory": "DirectorySettings",
    "nexus": "NexusSettings",
    "s3": "S3Settings",
}
"""Maps each kind of store, which is also the name of its module, to its settings class."""

MAX_AGE = 24.0


@dataclass(frozen=True, slots=True)
class BackupsConfig:
    """The settings for backups on this machine. ``max_age`` is in hours, and an empty rule keeps everything.

    ``age_identity`` is the identity file for stores that have none of their own.
    """

    directory: Path = Path()
    keep: Rule = field(default_factory=Rule)
    keep_on_hosts: Rule = field(default_factory=Rule)
    max_age: float = MAX_AGE
    age_identity: str | None = None


@dataclass(frozen=True, slots=True)
class Encryption:
    """Recipients for encryption with age, and the identity file for decryption."""

    recipients: tuple[str, ...] = ()
    recipients_file: str | None = None
    identity: str | None = None


@dataclass(frozen=True, slots=True)
class StoreConfig:
    """The configuration of a store. If ``encryption`` is None, files are uploaded unencrypted."""

    name: str
    settings: StoreSettings
    keep: Rule = field(default_factory=Rule)
    encryption: Encryption | None = None

    def open(self, environ: Mapping[str, str] = os.environ) -> Store:
        """Create the store without connecting. Raises ConfigError."""
        return self.settings.open(self.name, environ)


def settings_of(kind: str) -> type[StoreSettings]:
    """Return the settings class for a kind of store. Raises KeyError for an unknown kind."""
    found: type[StoreSettings] = getattr(import_module(f"{__package__}.{kind}"), KINDS[kind])
    return found


def open_backup_locations(
    cluster: str, backups: BackupsConfig, stores: Sequence[StoreConfig], former_folders: Sequence[Path] = ()
) -> BackupLocations:
    """Return the locations where the backups of ``cluster`` are kept.

    Stores and recipients are opened only when they are used, so this never raises. A misconfigured store must
    not prevent monitoring the cluster.
    """
    return BackupLocations(
        cluster,
        backups.directory,
        tuple(
            ConfiguredStore(
                store.name,
                store.open,
                store.keep,
                _sealing(store),
                _identity(store, backups.age_identity),
            )
            for store in stores
        ),
        backups.keep,
        backups.keep_on_hosts,
        backups.max_age * 3600,
        tuple(former_folders),
    )


def open_recipients(config: StoreConfig) -> Recipients | None:
    """Return the recipients that ``config`` encrypts to, or None if it does not encrypt.

    Raises ConfigError if a recipient is invalid or pyrage is missing.
    """
    wanted = config.encryption
    if wanted is None:
        return None
    from etcdtui.stores.encryption import recipients_of

    return recipients_of(config.name, wanted.recipients, wanted.recipients_file)


def _identity(config: StoreConfig, otherwise: str | None) -> Path | None:
    """Return the store's identity file, or else the shared one, which earlier backups may need."""
    own = config.encryption.identity if config.encryption else None
    found = own or otherwise
    return Path(found) if found else None


def _sealing(config: StoreConfig) -> Sealing | None:
    if config.encryption is None:
        return None

    @contextmanager
    def sealing(
        items: Sequence[Item], folder: Path, progress: Progress | None, cancelled: Cancel | None
    ) -> Iterator[Sequence[Item]]:
        from etcdtui.stores.encryption import seal

        recipients = open_recipients(config)
        assert recipients is not None
        with seal(recipients, items, folder, progress, cancelled) as sealed:
            yield sealed

    return sealing
