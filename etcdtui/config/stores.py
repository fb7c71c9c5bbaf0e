"""Parses the backup settings in clusters.toml: stores, retention and encryption.

The keys of each kind of store are the fields of its settings class, which is declared next to the store. The
manual page "stores" explains all keys. Secrets do not belong in the file.
"""

import re
from collections.abc import Callable, Mapping
from dataclasses import MISSING, fields
from pathlib import Path
from typing import Any, get_args, get_type_hints

from etcdtui.config.table import ConfigTable, suggest_choice
from etcdtui.errors import ConfigError
from etcdtui.model.backups.retention import RetentionRule
from etcdtui.stores.base import DirectoryPath, FilePath, MountPoint, StoreSettings
from etcdtui.stores.factory import (
    DEFAULT_MAX_AGE_HOURS,
    SETTINGS_CLASS_NAMES,
    BackupsConfig,
    Encryption,
    StoreConfig,
    load_settings_class,
)

_STORE_NAME_PATTERN = re.compile(r"[A-Za-z0-9_][A-Za-z0-9._-]*")
_COMMON_KEYS = {"kind", "name", "keep", "age_recipients", "age_recipients_file", "age_identity"}
_SECRET_KEY_HINTS = {
    "password": "Set password_env to the environment variable that holds it, or use the keyring or netrc.",
    "access_key": "Use AWS_ACCESS_KEY_ID, or a profile in ~/.aws/credentials.",
    "secret_key": "Use AWS_SECRET_ACCESS_KEY, or a profile in ~/.aws/credentials.",
    "aws_access_key_id": "Use AWS_ACCESS_KEY_ID, or a profile in ~/.aws/credentials.",
    "aws_secret_access_key": "Use AWS_SECRET_ACCESS_KEY, or a profile in ~/.aws/credentials.",
}


def parse_backups_config(table: ConfigTable) -> BackupsConfig:
    """Parse ``[clusters.NAME.backups]``. Raises ConfigError."""
    table.reject_unknown_keys(
        {config_field.name for config_field in fields(BackupsConfig)} - {"entry_directory", "host_minimum"}
    )
    max_age = table.get_number("max_age", integer=False)
    if max_age == 0:
        raise ConfigError(f"max_age in {table.location} must be more than 0 hours.")
    return BackupsConfig(
        directory=table.get_absolute_path("directory") or Path(),
        keep=_parse_retention_rule(table.get_table("keep")),
        keep_on_hosts=_parse_retention_rule(table.get_table("keep_on_hosts")),
        max_age=DEFAULT_MAX_AGE_HOURS if max_age is None else max_age,
        age_identity=table.get_path("age_identity"),
    )


def parse_stores(values: Any, path: Path, header: str) -> tuple[StoreConfig, ...]:
    """Parse ``[[clusters.NAME.stores]]``. Raises ConfigError."""
    if not isinstance(values, list):
        raise ConfigError(f"stores in {path} must be {header} tables.")
    stores = tuple(_parse_store(ConfigTable(entry, path, header)) for entry in values)
    names = [store.name for store in stores]
    for name in names:
        if names.count(name) > 1:
            raise ConfigError(f"Two stores in {header} of {path} are called {name!r}.", "Rename one of them.")
    return stores


def _parse_store(table: ConfigTable) -> StoreConfig:
    name = table.get_string("name")
    if not name:
        raise ConfigError(f"A store in {table.location} has no name.", 'Give it one, like name = "nas".')
    if not _STORE_NAME_PATTERN.fullmatch(name) or name == "here":
        raise ConfigError(
            f"{name!r} in {table.location} is not a valid store name.",
            "Use only letters, digits, '.', '_' and '-'. The name \"here\" is reserved for this machine.",
        )
    table = table.with_name(name)
    kind = table.get_choice("kind", SETTINGS_CLASS_NAMES)
    if not kind:
        raise ConfigError(f"{table.location} has no kind.", suggest_choice(kind, SETTINGS_CLASS_NAMES))
    for key in table.values:
        if key in _SECRET_KEY_HINTS:
            raise ConfigError(
                f"{key} in {table.location}: secrets do not belong in this file.", _SECRET_KEY_HINTS[key]
            )
    schema = load_settings_class(kind)
    table.reject_unknown_keys(_COMMON_KEYS | set(get_type_hints(schema)))
    return StoreConfig(
        name,
        _parse_settings(kind, schema, table),
        _parse_retention_rule(table.get_table("keep")),
        _parse_encryption(table),
    )


def _parse_settings(kind: str, schema: Any, table: ConfigTable) -> StoreSettings:
    """Parse each field according to its type. A missing field keeps its default."""
    types = get_type_hints(schema)
    values: dict[str, Any] = {}
    for field in fields(schema):
        if field.default is MISSING and not table.get_string(field.name):
            raise ConfigError(f"{table.location} has no {field.name}.", f"A store of kind {kind} needs one.")
        type_args = get_args(types[field.name])
        field_type = type_args[0] if type_args else types[field.name]  # the T of `T | None`
        value = _READERS_BY_TYPE[field_type](table, field.name)
        if value is not None:
            values[field.name] = value
    settings: StoreSettings = schema(**values)
    return settings


def _parse_encryption(table: ConfigTable) -> Encryption | None:
    """Parse a store's age_* keys. Return None if the store is not encrypted."""
    recipients = table.get_string_list("age_recipients", '["age1…"]')
    recipients_file = table.get_path("age_recipients_file")
    identity = table.get_path("age_identity")
    if not recipients and not recipients_file:
        if "age_recipients" in table.values or identity:
            # An accidentally empty list would upload all of the cluster's secrets unencrypted.
            raise ConfigError(
                f"{table.location} has encryption settings but no recipient.",
                'Add one, like age_recipients = ["age1…"], or remove the age_* keys.',
            )
        return None
    return Encryption(recipients, recipients_file, identity)


def _parse_mount_point(table: ConfigTable, key: str) -> Path | None:
    """Return the required mount point: the given directory, the store's path for true, or None for false."""
    value = table.values.get(key, False)
    if isinstance(value, bool):
        return table.get_absolute_path("path") if value else None
    if not isinstance(value, str) or not value:
        raise ConfigError(
            f"{key} in {table.location} must be true, false or the directory where the share is mounted.",
            "true means that the store's path is itself a mount point.",
        )
    mount_point = table.get_absolute_path(key)
    if mount_point == Path("/"):
        raise ConfigError(
            f"{key} in {table.location} cannot be /, because that is always mounted.",
            "Specify the directory where the share is mounted.",
        )
    return mount_point


_READERS_BY_TYPE: Mapping[Any, Callable[[ConfigTable, str], Any]] = {
    str: ConfigTable.get_string,
    bool: ConfigTable.get_bool,
    FilePath: ConfigTable.get_path,
    DirectoryPath: ConfigTable.get_absolute_path,
    MountPoint: _parse_mount_point,
}
"""The function that reads a setting, by the type of its field."""


def _parse_retention_rule(table: ConfigTable) -> RetentionRule:
    table.reject_unknown_keys({"last", "days", "daily", "weekly", "monthly"})
    last, daily, weekly, monthly = (
        int(table.get_number(key, integer=True) or 0) for key in ("last", "daily", "weekly", "monthly")
    )
    days = table.get_number("days", integer=False)
    return RetentionRule(last or None, days or None, daily, weekly, monthly)
