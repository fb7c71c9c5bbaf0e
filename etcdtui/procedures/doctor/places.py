"""Check where backups and the journal are stored: local directories, stores, and their encryption keys."""

from __future__ import annotations

import os
from dataclasses import replace
from pathlib import Path

from etcdtui.errors import ConfigError, EtcdTuiError
from etcdtui.local_files import LocalFault, room_for
from etcdtui.model.backups.file_names import safe
from etcdtui.model.backups.locations import BackupCopy, Location, LocationKind
from etcdtui.model.cluster.backup_inventory import owed
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.backup_copies import SENDING
from etcdtui.procedures.backup.choose_host import needed
from etcdtui.procedures.doctor.results import Code, Result, Topic
from etcdtui.stores.directory import DirectorySettings
from etcdtui.stores.encryption import HEADER, can_open, encrypt_sample
from etcdtui.stores.factory import StoreConfig, open_recipients
from etcdtui.text import counted

JOURNAL = 1024 * 1024  # space that the record of one run may need


def check_local(view: ClusterView, backups: Path, state: Path) -> list[Result]:
    found = (check_folder(Topic.LOCAL, backups, needed(view)), check_folder(Topic.LOCAL, state, JOURNAL))
    fine = Result(Topic.LOCAL, Code.OK, "Backups and the journal can be written on this machine.")
    return [result for result in found if result is not None] or [fine]


def check_folder(topic: Topic, folder: Path, need: int) -> Result | None:
    """Return the problem that prevents writing ``required_bytes`` to ``directory``, or None.

    If the directory does not exist yet, its nearest existing parent is checked.
    """
    near = next(path for path in (folder, *folder.absolute().parents) if os.path.exists(path))
    if not os.path.isdir(near) or not os.access(near, os.W_OK | os.X_OK):
        cure = "Correct its owner and mode, or mount it writable."
        return Result(
            topic, Code.FOLDER_UNWRITABLE, "A directory is not writable.", cure, details=(str(near),)
        )
    try:
        room_for(near, need)
    except LocalFault as error:
        if error.full:
            code, sentence = Code.DISK_FULL, "Not enough space."
        else:
            code, sentence = Code.NO_ANSWER, "Free space is unknown."
        return Result(topic, code, sentence, error.hint, details=(error.message,))
    return None


def check_store(view: ClusterView, store: StoreConfig, identity: Path | None) -> list[Result]:
    place = Location(LocationKind.STORE, store.name)
    listing = next((seen.sets for seen in view.places if seen.place == place), None)
    copies = (listing.value or ()) if listing is not None else ()
    if listing is not None and (problem := listing.problem) is not None:
        result = Result(Topic.STORE, Code.LOCATION_UNLISTED, "It cannot be listed.", problem.hint)
        result, copies = replace(result, details=(problem.message,)), ()
    elif listing is None or listing.value is None:
        result = Result(Topic.STORE, Code.NO_ANSWER, "Listing it timed out.")
    else:
        result = _check_writing(view, store)
    return [result, check_key(store, identity, copies)]


def _check_writing(view: ClusterView, store: StoreConfig) -> Result:
    # Not with --store, because every other store would then be missing that backup.
    backup = (("etcdtui", "backup"),)
    folder = store.settings.path if isinstance(store.settings, DirectorySettings) else None
    if folder is not None and (fault := check_folder(Topic.STORE, folder / safe(view.name), needed(view))):
        return fault
    lacking = [b.manifest for b, _ in owed(view, (store.name,)) if b.manifest is not None]
    if any(view.now - manifest.proven.timestamp() >= SENDING for manifest in lacking):
        sentence = f"It is missing {counted(len(lacking), 'verified backup')}."
        return Result(Topic.STORE, Code.UPLOAD_MISSING, sentence, "Try an upload:", backup)
    if folder is None:
        return Result(Topic.STORE, Code.NEEDS_WRITE, "Reachable; writing not tested.", "To test it:", backup)
    return Result(Topic.STORE, Code.OK, "Reachable, writable, enough space.")


def check_key(store: StoreConfig, identity: Path | None, copies: tuple[BackupCopy, ...]) -> Result:
    """Check that the key decrypts future backups for this store, and the newest encrypted one in it."""
    newest = max((c for c in copies if c.encrypted and c.complete), key=lambda c: c.set.stamp, default=None)
    try:
        recipients = open_recipients(store)
        if recipients is None and newest is None:
            return Result(Topic.KEY, Code.NOT_CONFIGURED, "Backups are stored unencrypted.")
        if identity is None:
            cure = "Set age_identity in clusters.toml where the key is kept."
            return Result(Topic.KEY, Code.NOT_CONFIGURED, "Encrypted, but no key is configured.", cure)
        wrong = Result(Topic.KEY, Code.WRONG_KEY, "", details=(f"The key: {identity}",))
        if recipients is not None and not can_open(identity, encrypt_sample(recipients)):
            cure = "Correct age_identity or age_recipients. To show this key's recipient:"
            show = ("age-keygen", "-y", str(identity))
            return replace(wrong, sentence="The key cannot decrypt new backups.", cure=cure, commands=(show,))
        if newest is not None and not can_open(identity, _read_header(store, newest)):
            sentence = f"The key cannot decrypt backup {newest.set.stamp}."
            cure = "Add the earlier key to that file, or take a new backup:"
            return replace(wrong, sentence=sentence, cure=cure, commands=(("etcdtui", "backup"),))
    except EtcdTuiError as error:
        code = Code.BAD_CONFIGURATION if isinstance(error, ConfigError) else Code.NO_ANSWER
        return Result(Topic.KEY, code, "The key cannot be tested.", error.hint, details=(error.message,))
    opened = {(True, True): "new backups and the last one", (True, False): "new backups"}
    what = opened.get((recipients is not None, newest is not None), "the last encrypted backup")
    return Result(Topic.KEY, Code.OK, f"The key decrypts {what}.")


def _read_header(store: StoreConfig, copy: BackupCopy) -> bytes:
    file, head = copy.set.files[0], b""
    with store.open().read_back(f"{file.directory}/{copy.stored_name(file)}") as blocks:
        for block in blocks:
            head += block
            if len(head) >= HEADER:
                break
    return head[:HEADER]
