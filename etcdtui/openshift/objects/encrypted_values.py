"""Finds out which keys encrypt the values of a snapshot, and whether its backup has them."""

from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Final

from etcdtui.etcd.snapshot.contents import LiveKey, SnapshotReader
from etcdtui.model.backups.verification import Check, CheckOutcome
from etcdtui.openshift.objects.backup_objects import BackupKeyring
from etcdtui.openshift.objects.encryption import CIPHERS, KeyId, split_encrypted
from etcdtui.openshift.objects.wire import Undecodable
from etcdtui.text import format_large_count, format_number, join_with_and

CHECK_NAME: Final = "encryption"
MAX_LISTED_KEYS: Final = 12
SAMPLE_KEY: Final = b"/kubernetes.io/configmaps/kube-system/extension-apiserver-authentication"
"""Every cluster has this ConfigMap. It is encrypted like a Secret, but holds only public certificates."""

KeyCounts = Mapping[tuple[bool, KeyId], int]
"""The number of encrypted values by (whether they could be decrypted, key)."""


def count_encrypted_values(
    snapshot: Path, resources: Path | None, select: Callable[[LiveKey], bool] = lambda _: True
) -> KeyCounts:
    """Try the backup's keys on the live values. Raises ``DamagedDatabase`` and ``UnreadableDatabase``."""
    with SnapshotReader(snapshot) as contents:
        values = ((entry.key, value) for entry, value in contents.read_live_values(select))
        return _try_keys(values, BackupKeyring(contents, resources))


def count_encrypted_copies(etcd_key: bytes, copies: Iterable[bytes], resources: Path) -> KeyCounts:
    """Try the archive's keys on the copies of one value."""
    return _try_keys(((etcd_key, value) for value in copies), BackupKeyring(None, resources))


def _try_keys(values: Iterable[tuple[bytes, bytes]], keyring: BackupKeyring) -> KeyCounts:
    counts: Counter[tuple[bool, KeyId]] = Counter()
    for etcd_key, value in values:
        if encrypted := split_encrypted(value):
            key_id, _ = encrypted
            try:
                keyring.decrypt(etcd_key, value)
                counts[True, key_id] += 1
            except Undecodable:
                counts[False, key_id] += 1
    return counts


def describe_missing_keys(counts: KeyCounts) -> str:
    """Name the keys that open none of their values, or return "". No archive cures a single damaged value."""
    missing = sorted(key for _, key in counts if key.provider in CIPHERS and (True, key) not in counts)
    names = join_with_and([str(key) for key in missing[:MAX_LISTED_KEYS]])
    return f"The data is encrypted with {names}, which the resources archive lacks." if missing else ""


def check_encryption(counts: KeyCounts, *, has_resources: bool) -> tuple[Check, bool]:
    """Return the check, and whether the resources archive lacks a key that it should have."""
    details = tuple(
        f"{key}: {format_large_count(count, 'value')}, {'decrypted' if decrypted else 'NOT decrypted'}"
        for (decrypted, key), count in sorted(counts.items())[:MAX_LISTED_KEYS]
    )
    total = sum(counts.values())
    message = f"{format_large_count(total, 'value')} {'is' if total == 1 else 'are'} encrypted"
    undecrypted = {key: count for (decrypted, key), count in counts.items() if not decrypted}
    if not undecrypted:
        message += ", and the keys in the resources archive decrypt all of them."
        return Check(CHECK_NAME, CheckOutcome.OK, message, details), False
    without_key = sum(count for key, count in undecrypted.items() if key.provider in CIPHERS)
    archive_lacks_key = without_key > 0 and has_resources
    if archive_lacks_key:
        message += (
            f", and the resources archive has no key for {format_number(without_key)} of them. "
            "Take a new backup."
        )
    elif without_key:
        message += ", and the resources archive, which has the keys, is not next to the snapshot."
    elif any(key.provider == "kms" for key in undecrypted):
        message += ". A KMS key is never part of a backup, so a restore needs that KMS."
    else:
        message += " with a cipher that etcdtui does not support."
    return Check(CHECK_NAME, CheckOutcome.NOT_APPLICABLE, message, details), archive_lacks_key
