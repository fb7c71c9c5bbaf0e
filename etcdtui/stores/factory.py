"""The kinds of stores and their configuration, from which stores and their encryption are created."""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from importlib import import_module
from pathlib import Path
from typing import TYPE_CHECKING

from etcdtui.local_files import CancelEvent, TransferCallback
from etcdtui.model.backups.retention import RetentionRule
from etcdtui.stores.backup_locations import BackupLocations, ConfiguredStore, EncryptItems
from etcdtui.stores.base import BackupStore, StoreSettings, UploadItem

if TYPE_CHECKING:
    from etcdtui.stores.encryption import Recipients

SETTINGS_CLASS_NAMES: Mapping[str, str] = {
    "directory": "DirectorySettings",
    "nexus": "NexusSettings",
    "s3": "S3Settings",
}
"""Maps each kind of store, which is also the name of its module, to its settings class."""

DEFAULT_MAX_AGE_HOURS = 24.0


@dataclass(frozen=True, slots=True)
class BackupsConfig:
    """The settings for backups on this machine. ``max_age`` is in hours, and an empty rule keeps everything.

    Only the hosts have a default rule, in ``procedures.backup.spare_copies``. ``age_identity`` is the
    identity file for stores that have none of their own.
    """

    directory: Path = Path()
    keep: RetentionRule = field(default_factory=RetentionRule)
    keep_on_hosts: RetentionRule = field(default_factory=RetentionRule)
    max_age: float = DEFAULT_MAX_AGE_HOURS
    age_identity: str | None = None
    entry_directory: Path | None = None  # if flags have opened a cluster of clusters.toml, its own directory
    host_minimum: RetentionRule = field(default_factory=RetentionRule)  # the hosts' default keeps these too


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
    keep: RetentionRule = field(default_factory=RetentionRule)
    encryption: Encryption | None = None

    def open(self, environ: Mapping[str, str] = os.environ) -> BackupStore:
        """Create the store without connecting. Raises ConfigError."""
        return self.settings.open(self.name, environ)


def load_settings_class(kind: str) -> type[StoreSettings]:
    """Return the settings class for a kind of store. Raises KeyError for an unknown kind."""
    module = import_module(f"{__package__}.{kind}")
    settings_class: type[StoreSettings] = getattr(module, SETTINGS_CLASS_NAMES[kind])
    return settings_class


def open_backup_locations(
    cluster: str,
    backups: BackupsConfig,
    stores: Sequence[StoreConfig],
    former_directories: Sequence[Path] = (),
) -> BackupLocations:
    """Return the locations where the backups of ``cluster`` are kept.

    Stores and recipients are opened only when they are used, so this never raises. A misconfigured store must
    not prevent monitoring the cluster.
    """
    configured_stores = tuple(
        ConfiguredStore(
            name=store.name,
            open=store.open,
            rule=store.keep,
            encrypt=_make_encryptor(store),
            identity=_choose_identity_file(store, backups.age_identity),
        )
        for store in stores
    )
    return BackupLocations(
        cluster=cluster,
        directory=backups.directory,
        stores=configured_stores,
        rule=backups.keep,
        rule_on_hosts=backups.keep_on_hosts,
        max_age=backups.max_age * 3600,  # from hours to seconds
        former_directories=tuple(former_directories),
        entry_directory=backups.entry_directory,
        host_minimum=backups.host_minimum,
    )


def open_recipients(config: StoreConfig) -> Recipients | None:
    """Return the recipients that ``config`` encrypts to, or None if it does not encrypt.

    Raises ConfigError if a recipient is invalid or pyrage is missing.
    """
    encryption = config.encryption
    if encryption is None:
        return None
    from etcdtui.stores.encryption import load_recipients

    return load_recipients(config.name, encryption.recipients, encryption.recipients_file)


def _choose_identity_file(config: StoreConfig, default_file: str | None) -> Path | None:
    """Return the store's identity file, or else the shared one, which earlier backups may need."""
    store_file = config.encryption.identity if config.encryption else None
    file = store_file or default_file
    return Path(file) if file else None


def _make_encryptor(config: StoreConfig) -> EncryptItems | None:
    """Return the function that encrypts uploads to this store, or None if it does not encrypt."""
    if config.encryption is None:
        return None

    @contextmanager
    def encrypt_items(
        items: Sequence[UploadItem],
        directory: Path,
        progress: TransferCallback | None,
        cancelled: CancelEvent | None,
    ) -> Iterator[Sequence[UploadItem]]:
        from etcdtui.stores.encryption import encrypt_for_upload

        recipients = open_recipients(config)
        assert recipients is not None
        with encrypt_for_upload(recipients, items, directory, progress, cancelled) as encrypted:
            yield encrypted

    return encrypt_items
