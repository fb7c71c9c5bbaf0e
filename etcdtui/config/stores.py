"""Parses the backup settings in clusters.toml: stores, retention and encryption.

The keys of each kind of store are the fields of its settings class, which is declared next to the store. The
manual page "stores" explains all keys. Secrets do not belong in the file.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from dataclasses import MISSING, fields
from pathlib import Path
from typing import Any, get_args, get_type_hints

from etcdtui.config.table import Table, nearest
from etcdtui.errors import ConfigError
from etcdtui.model.backups.retention import Rule
from etcdtui.stores.base import FilePath, Folder, MountPoint, StoreSettings
from etcdtui.stores.factory import KINDS, MAX_AGE, BackupsConfig, Encryption, StoreConfig, settings_of

_NAME = re.compile(r"[A-Za-z0-9_][A-Za-z0-9._-]*")
_COMMON = {"kind", "name", "keep", "age_recipients", "age_recipients_file", "age_identity"}
_SECRETS = {
    "password": "Set password_env to the environment variable that holds it, or use the keyring or netrc.",
    "access_key": "Use AWS_ACCESS_KEY_ID, or a profile in ~/.aws/credentials.",
    "secret_key": "Use AWS_SECRET_ACCESS_KEY, or a profile in ~/.aws/credentials.",
    "aws_access_key_id": "Use AWS_ACCESS_KEY_ID, or a profile in ~/.aws/credentials.",
    "aws_secret_access_key": "Use AWS_SECRET_ACCESS_KEY, or a profile in ~/.aws/credentials.",
}


def backups_of(table: Table) -> BackupsConfig:
    """Parse ``[clusters.NAME.backups]``. Raises ConfigError."""
    table.allow({each.name for each in fields(BackupsConfig)})
    max_age = table.number("max_age", whole=False)
    if max_age == 0:
        raise ConfigError(f"max_age in {table.place} must be more than 0 hours.")
    return BackupsConfig(
        directory=table.absolute("directory") or Path(),
        keep=_rule(table.table("keep")),
        keep_on_hosts=_rule(table.table("keep_on_hosts")),
        max_age=MAX_AGE if max_age is None else max_age,
        age_identity=table.file("age_identity"),
    )


def stores_of(values: Any, path: Path, where: str) -> tuple[StoreConfig, ...]:
    """Parse ``[[clusters.NAME.stores]]``. Raises ConfigError."""
    if not isinstance(values, list):
        raise ConfigError(f"stores in {path} must be {where} tables.")
    stores = tuple(_store(Table(each, path, where)) for each in values)
    names = [store.name for store in stores]
    for name in names:
        if names.count(name) > 1:
            raise ConfigError(f"Two stores in {where} of {path} are called {name!r}.", "Rename one of them.")
    return stores


def _store(table: Table) -> StoreConfig:
    name = table.text("name")
    if not name:
        raise ConfigError(f"A store in {table.place} has no name.", 'Give it one, like name = "nas".')
    if not _NAME.fullmatch(name) or name == "here":
        raise ConfigError(
            f"{name!r} in {table.place} is not a valid store name.",
            "Use only letters, digits, '.', '_' and '-'. The name \"here\" is reserved for this machine.",
        )
    table = table.named(name)
    kind = table.word("kind", KINDS)
    if not kind:
        raise ConfigError(f"{table.place} has no kind.", nearest(kind, KINDS))
    for key in table.values:
        if key in _SECRETS:
            raise ConfigError(f"{key} in {table.place}: secrets do not belong in this file.", _SECRETS[key])
    schema = settings_of(kind)
    table.allow(_COMMON | set(get_type_hints(schema)))
    return StoreConfig(name, _settings(kind, schema, table), _rule(table.table("keep")), _encryption(table))


def _settings(kind: str, schema: Any, table: Table) -> StoreSettings:
    """Parse each field according to its type. A missing field keeps its default."""
    types, given = get_type_hints(schema), {}
    for field in fields(schema):
        if field.default is MISSING and not table.text(field.name):
            raise ConfigError(f"{table.place} has no {field.name}.", f"A store of kind {kind} needs one.")
        type_ = next(iter(get_args(types[field.name])), types[field.name])  # unwrap `T | None`
        value = _READERS[type_](table, field.name)
        if value is not None:
            given[field.name] = value
    made: StoreSettings = schema(**given)
    return made


def _encryption(table: Table) -> Encryption | None:
    recipients = table.texts("age_recipients", '["age1…"]')
    listed = table.file("age_recipients_file")
    identity = table.file("age_identity")
    if not recipients and not listed:
        if "age_recipients" in table.values or identity:
            # An accidentally empty list would upload all of the cluster's secrets unencrypted.
            raise ConfigError(
                f"{table.place} has encryption settings but no recipient.",
                'Add one, like age_recipients = ["age1…"], or remove the age_* keys.',
            )
        return None
    return Encryption(recipients, listed, identity)


def _mount_point(table: Table, key: str) -> Path | None:
    value = table.values.get(key, False)
    if isinstance(value, bool):
        return table.absolute("path") if value else None
    if not isinstance(value, str) or not value:
        raise ConfigError(
            f"{key} in {table.place} must be true, false or the directory where the share is mounted.",
            "true means that the store's path is itself a mount point.",
        )
    point = table.absolute(key)
    if point == Path("/"):
        raise ConfigError(
            f"{key} in {table.place} cannot be /, because that is always mounted.",
            "Specify the directory where the share is mounted.",
        )
    return point


_READERS: Mapping[Any, Callable[[Table, str], Any]] = {
    str: Table.text,
    bool: Table.flag,
    FilePath: Table.file,
    Folder: Table.absolute,
    MountPoint: _mount_point,
}
"""The function that reads a setting, by the type of its field."""


def _rule(table: Table) -> Rule:
    table.allow({"last", "days", "daily", "weekly", "monthly"})
    last, daily, weekly, monthly = (
        int(table.number(key, whole=True) or 0) for key in ("last", "daily", "weekly", "monthly")
    )
    return Rule(last or None, table.number("days", whole=False) or None, daily, weekly, monthly)
