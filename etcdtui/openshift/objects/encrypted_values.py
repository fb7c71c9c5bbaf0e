"""Finds out which keys encrypt the values of a snapshot, and whether its backup has them."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from etcdtui.etcd.snapshot.contents import Contents
from etcdtui.model.backups.verification import Check, Outcome, counted_grouped
from etcdtui.openshift.objects.backup_objects import Keyring
from etcdtui.openshift.objects.encryption import CIPHERS, KeyId, split_encrypted
from etcdtui.openshift.objects.wire import Undecodable
from etcdtui.text import grouped

NAME: Final = "encryption"
SHOWN: Final = 12


def count_encrypted(snapshot: Path, resources: Path | None) -> Counter[tuple[bool, KeyId]]:
    """Count the live encrypted values by (whether they could be decrypted, key).

    Raises ``DamagedDatabase`` and ``UnreadableDatabase``.
    """
    counts: Counter[tuple[bool, KeyId]] = Counter()
    with Contents(snapshot) as contents:
        keyring = Keyring(contents, resources)
        for entry, value in contents.read_live(lambda _: True):
            if encrypted := split_encrypted(value):
                try:
                    keyring.decrypt(entry.key, value)
                    counts[True, encrypted[0]] += 1
                except Undecodable:
                    counts[False, encrypted[0]] += 1
    return counts


def judge_encryption(counts: Mapping[tuple[bool, KeyId], int], *, has_resources: bool) -> tuple[Check, bool]:
    """Return the check, and whether the resources archive lacks a key that it should have."""
    details = tuple(
        f"{key}: {counted_grouped(count, 'value')}, {'decrypted' if opened else 'NOT decrypted'}"
        for (opened, key), count in sorted(counts.items())[:SHOWN]
    )
    total = sum(counts.values())
    said = f"{counted_grouped(total, 'value')} {'is' if total == 1 else 'are'} encrypted"
    closed = {key: count for (opened, key), count in counts.items() if not opened}
    if not closed:
        said += ", and the keys in the resources archive decrypt all of them."
        return Check(NAME, Outcome.OK, said, details), False
    lacking = sum(count for key, count in closed.items() if key.provider in CIPHERS)
    if lacking and has_resources:
        said += f", and the resources archive has no key for {grouped(lacking)} of them. Take a new backup."
    elif lacking:
        said += ", and the resources archive, which has the keys, is not next to the snapshot."
    elif any(key.provider == "kms" for key in closed):
        said += ". A KMS key is never part of a backup, so a restore needs that KMS."
    else:
        said += " with a cipher that etcdtui does not support."
    return Check(NAME, Outcome.NOT_APPLICABLE, said, details), bool(lacking and has_resources)
