"""The objects in a backup, read without a cluster."""

from base64 import b64decode
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from typing import Any, Final

from etcdtui.etcd.snapshot.contents import SnapshotReader
from etcdtui.model.backups.contents import ObjectName, parse_object_name
from etcdtui.openshift.objects.decode import decode_value
from etcdtui.openshift.objects.encryption import (
    EncryptionKey,
    decrypt_value,
    parse_keys,
    read_archive_keys,
    split_encrypted,
)
from etcdtui.openshift.objects.wire import Undecodable

# The Secrets with the keys of OpenShift's own API servers, for Routes and OAuth tokens.
_ENCRYPTION_CONFIG_PREFIX: Final = b"/kubernetes.io/secrets/openshift-config-managed/encryption-config-"


@dataclass(frozen=True, slots=True)
class StoredObject:
    """An object from a backup.

    ``body`` is what the API server would print, including secrets. If it is None, ``problem`` says why.
    ``unknown_fields`` are stored fields that are missing from the field table, and therefore from the body.
    """

    key: str
    name: ObjectName
    body: dict[str, Any] | None = field(repr=False)
    unknown_fields: tuple[str, ...] = ()
    problem: str = ""


class BackupKeyring:
    """The encryption keys of a backup, read when a value first needs them."""

    def __init__(self, contents: SnapshotReader | None, resources: Path | None) -> None:
        self._contents, self._resources = contents, resources

    @cached_property
    def _archive_keys(self) -> list[EncryptionKey]:
        return read_archive_keys(self._resources) if self._resources else []

    @cached_property
    def _snapshot_keys(self) -> list[EncryptionKey]:
        """The keys in the snapshot's encryption-config Secrets. Unreadable Secrets are skipped."""
        keys: list[EncryptionKey] = []
        if self._contents is None:
            return keys
        for entry, value in self._contents.read_live_values(
            lambda entry: entry.key.startswith(_ENCRYPTION_CONFIG_PREFIX)
        ):
            with suppress(Undecodable, LookupError, TypeError, ValueError):
                if encrypted := split_encrypted(value):
                    value = decrypt_value(entry.key, *encrypted, self._archive_keys)
                secret, _ = decode_value(value)
                keys += parse_keys(b64decode(secret["data"]["encryption-config"]))
        return keys

    def _iter_keys(self) -> Iterator[EncryptionKey]:
        yield from self._archive_keys
        yield from self._snapshot_keys

    def decrypt(self, etcd_key: bytes, value: bytes) -> bytes:
        """Return the decrypted value, or the value itself if it is not encrypted. Raises Undecodable."""
        encrypted = split_encrypted(value)
        return decrypt_value(etcd_key, *encrypted, self._iter_keys()) if encrypted else value


def read_objects(
    snapshot: Path,
    resources: Path | None,
    select: Callable[[ObjectName], bool],
    cancelled: Callable[[], bool] | None = None,
) -> Iterator[StoredObject]:
    """Yield the selected objects of a verified snapshot, in the order of their last changes.

    ``resources`` is the resources archive of the same backup. Raises ``DamagedDatabase``,
    ``UnreadableDatabase`` and ``Cancelled``.
    """
    with SnapshotReader(snapshot, cancelled=cancelled) as contents:
        keyring = BackupKeyring(contents, resources)
        for entry, value in contents.read_live_values(lambda entry: select(parse_object_name(entry.text))):
            name = parse_object_name(entry.text)
            try:
                body, unknown_fields = decode_value(keyring.decrypt(entry.key, value))
            except Undecodable as error:
                yield StoredObject(entry.text, name, None, problem=error.message)
            else:
                main_revision, _ = entry.revision
                body["metadata"]["resourceVersion"] = str(main_revision)
                yield StoredObject(entry.text, name, body, unknown_fields)
