"""Finds out which keys encrypt the values of a snapshot, and whether its backup has them."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from etcdtui.etcd.snapshot.contents import SnapshotReader
from etcdtui.model.backups.verification import Check, CheckOutcome
from etcdtui.openshift.objects.backup_objects import BackupKeyring
from etcdtui.openshift.objects.encryption import CIPHERS, KeyId, split_encrypted
from etcdtui.openshift.objects.wire import Undecodable
from etcdtui.text import format_large_count, format_number

CHECK_NAME: Final = "encryption"
MAX_LISTED_KEYS: Final = 12


def count_encrypted_values(snapshot: Path, resources: Path | None) -> Counter[tuple[bool, KeyId]]:
    """Count the live encrypted values by (whether they could be decrypted, key).

    Raises ``DamagedDatabase`` and ``UnreadableDatabase``.
    """
    counts: Counter[tuple[bool, KeyId]] = Counter()
    with SnapshotReader(snapshot) as contents:
        keyring = BackupKeyring(contents, resources)
        for entry, value in contents.read_live_values(lambda _: True):
            if encrypted := split_encrypted(value):
                key_id, _ = encrypted
                try:
                    keyring.decrypt(entry.key, value)
                    counts[True, key_id] += 1
                except Undecodable:
                    counts[False, key_id] += 1
    return counts


def check_encryption(counts: Mapping[tuple[bool, KeyId], int], *, has_resources: bool) -> tuple[Check, bool]:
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
