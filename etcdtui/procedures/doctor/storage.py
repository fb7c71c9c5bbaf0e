"""Check where backups and the journal are stored: local directories, stores, and their encryption keys.

A server that only accepts HTTP PUT fails the check, because its files cannot be listed.
"""

import errno
import os
from dataclasses import replace
from pathlib import Path

from etcdtui.errors import ConfigError, EtcdTuiError
from etcdtui.local_files import LocalFileError, require_free_space, suggest_file_remedy, translate_os_errors
from etcdtui.model.backups.file_names import make_safe_name
from etcdtui.model.backups.locations import BackupCopy, Location, LocationKind
from etcdtui.model.cluster.storage.backup_inventory import find_pending_uploads
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.backup_copies import UPLOAD_GRACE_SECONDS
from etcdtui.procedures.backup.host_selection import compute_required_bytes
from etcdtui.procedures.doctor.results import DoctorCode, DoctorResult, Topic
from etcdtui.stores.directory import DirectorySettings
from etcdtui.stores.encryption import MAX_HEADER_BYTES, can_decrypt, encrypt_sample
from etcdtui.stores.factory import StoreConfig, open_recipients
from etcdtui.stores.kept_versions import describe_kept_versions
from etcdtui.stores.public_access import TEST_FILE_NAME, advise_on_public_store
from etcdtui.text import format_count

JOURNAL_BYTES = 1024 * 1024  # space that the record of one run may need


def check_local_directories(
    view: ClusterView, backups_directory: Path, state_directory: Path
) -> list[DoctorResult]:
    """Check that the local directories for backups and the journal are writable and have enough space."""
    problems = (
        check_directory(Topic.LOCAL, backups_directory, compute_required_bytes(view)),
        check_directory(Topic.LOCAL, state_directory, JOURNAL_BYTES),
    )
    success = DoctorResult(
        Topic.LOCAL, DoctorCode.OK, "Backups and the journal can be written on this machine."
    )
    return [result for result in problems if result is not None] or [success]


def check_directory(topic: Topic, directory: Path, required_bytes: int) -> DoctorResult | None:
    """Return the problem that prevents writing ``required_bytes`` to ``directory``, or None.

    If the directory does not exist yet, its nearest existing parent is checked.
    """
    nearest_existing = next(
        path for path in (directory, *directory.absolute().parents) if os.path.exists(path)
    )
    unwritable = DoctorResult(
        topic,
        DoctorCode.DIRECTORY_UNWRITABLE,
        "A directory is not writable.",
        "Correct its owner and mode.",
        details=(str(nearest_existing),),
    )
    try:
        with translate_os_errors(f"The free space in {nearest_existing} cannot be checked"):
            stats = os.statvfs(nearest_existing)
        if stats.f_flag & os.ST_RDONLY:
            return replace(
                unwritable, message="The file system is read-only.", remedy=suggest_file_remedy(errno.EROFS)
            )
        if not os.path.isdir(nearest_existing) or not os.access(nearest_existing, os.W_OK | os.X_OK):
            return unwritable
        if stats.f_files and not stats.f_favail:
            raise LocalFileError(
                f"{nearest_existing} has no free inodes.", "Delete files there.", disk_full=True
            )
        require_free_space(nearest_existing, required_bytes)
    except LocalFileError as error:
        if error.disk_full:
            code, message = DoctorCode.DISK_FULL, "Not enough space."
        else:
            code, message = DoctorCode.NO_ANSWER, "Free space is unknown."
        return DoctorResult(topic, code, message, error.hint, details=(error.message,))
    return None


def _is_size_known(directory: Path) -> bool:
    try:
        return os.statvfs(directory).f_blocks > 0
    except OSError:
        return False


def check_store(view: ClusterView, store: StoreConfig, identity: Path | None) -> list[DoctorResult]:
    """Check that a store can be listed, that nothing visible prevents uploads, and that its key works."""
    location = Location(LocationKind.STORE, store.name)
    listing = next(
        (location_view.copies for location_view in view.locations if location_view.location == location), None
    )
    copies: tuple[BackupCopy, ...] = ()
    if listing is not None and listing.problem is not None:
        problem = listing.problem
        result = DoctorResult(
            Topic.STORE,
            DoctorCode.LOCATION_UNLISTED,
            "It cannot be listed.",
            problem.hint,
            details=(problem.message,),
        )
    elif listing is None or listing.value is None:
        result = DoctorResult(
            Topic.STORE,
            DoctorCode.NO_ANSWER,
            "Listing it timed out.",
            "Check the store's server and the network to it. A share that hangs must be mounted again.",
        )
    else:
        # A job's files may have other keys and other readers than etcdtui's uploads.
        own_prefix = f"{make_safe_name(view.storage_name)}/"
        copies = tuple(
            copy
            for copy in listing.value
            if f"{copy.file_set.directory}/".startswith(own_prefix) and not copy.read_error
        )
        result = _check_store_writable(view, store)
        if store.encryption is None and result.code not in (
            DoctorCode.DIRECTORY_UNWRITABLE,
            DoctorCode.DISK_FULL,
        ):
            result = _check_store_private(view, store, copies) or result
    return [result, *_check_versions(store, copies), check_encryption_key(store, identity, copies)]


def _check_versions(config: StoreConfig, copies: tuple[BackupCopy, ...]) -> list[DoctorResult]:
    """Return a warning if the store's retention rule frees nothing."""
    newest = next((copy for copy in copies if copy.is_verified), None)
    if newest is None or config.keep.is_empty:
        return []
    if not (warning := describe_kept_versions(config.open, newest)):
        return []
    return [DoctorResult(Topic.STORE, DoctorCode.VERSIONS_KEPT, "Pruning frees nothing there.", warning)]


def _check_store_private(
    view: ClusterView, config: StoreConfig, copies: tuple[BackupCopy, ...]
) -> DoctorResult | None:
    """Return a problem if everybody can read the store. An empty bucket shows that only at an upload."""
    names = (
        f"{file.directory}/{copy.get_stored_name(file)}" for copy in copies for file in copy.file_set.files
    )
    name = max(names, default=f"{make_safe_name(view.storage_name)}/{TEST_FILE_NAME}")
    try:
        store = config.open()
        if not store.is_public(name):
            return None
    except EtcdTuiError as error:
        message = "It is unknown who can read it."
        return DoctorResult(Topic.STORE, DoctorCode.NO_ANSWER, message, error.hint, details=(error.message,))
    message = "Everybody can read it, so it gets no backups."
    return DoctorResult(Topic.STORE, DoctorCode.BAD_CONFIGURATION, message, advise_on_public_store(store))


def _check_store_writable(view: ClusterView, store: StoreConfig) -> DoctorResult:
    """Check a store as far as possible without writing to it: its directory, and any overdue uploads."""
    # Suggest a backup without --store, because every other store would then be missing that backup.
    backup_commands = (("etcdtui", "backup"),)
    directory = store.settings.path if isinstance(store.settings, DirectorySettings) else None
    if directory is not None:
        cluster_directory = directory / make_safe_name(view.storage_name)
        problem = check_directory(Topic.STORE, cluster_directory, compute_required_bytes(view))
        if problem:
            return problem
    pending_manifests = [
        backup.manifest
        for backup, _ in find_pending_uploads(view, (store.name,))
        if backup.manifest is not None
    ]
    if any(
        view.now - manifest.verified_at.timestamp() >= UPLOAD_GRACE_SECONDS for manifest in pending_manifests
    ):
        message = f"It is missing {format_count(len(pending_manifests), 'verified backup')}."
        return DoctorResult(
            Topic.STORE, DoctorCode.UPLOAD_MISSING, message, "Try an upload:", backup_commands
        )
    if directory is None:
        return DoctorResult(
            Topic.STORE,
            DoctorCode.NEEDS_WRITE,
            "Reachable; writing not tested.",
            "To test it:",
            backup_commands,
        )
    space = "enough space" if _is_size_known(directory) else "space unknown"
    return DoctorResult(Topic.STORE, DoctorCode.OK, f"Write permission, {space}; writing not tested.")


def check_encryption_key(
    store: StoreConfig, identity: Path | None, copies: tuple[BackupCopy, ...]
) -> DoctorResult:
    """Check that the key decrypts future backups for this store, and the newest encrypted one in it."""
    newest = max(
        (copy for copy in copies if copy.encrypted and copy.is_complete),
        key=lambda copy: copy.file_set.stamp,
        default=None,
    )
    try:
        recipients = open_recipients(store)
        if recipients is None and newest is None:
            return DoctorResult(Topic.KEY, DoctorCode.NOT_CONFIGURED, "Backups are stored unencrypted.")
        if identity is None:
            remedy = "Set age_identity in clusters.toml where the key is kept."
            return DoctorResult(
                Topic.KEY, DoctorCode.NOT_CONFIGURED, "Encrypted, but no key is configured.", remedy
            )
        wrong_key = DoctorResult(Topic.KEY, DoctorCode.WRONG_KEY, "", details=(f"The key: {identity}",))
        if recipients is not None and not can_decrypt(identity, encrypt_sample(recipients)):
            remedy = "Correct age_identity or age_recipients. To show this key's recipient:"
            show_recipient = ("age-keygen", "-y", str(identity))
            return replace(
                wrong_key,
                message="The key cannot decrypt new backups.",
                remedy=remedy,
                commands=(show_recipient,),
            )
        if newest is not None and not can_decrypt(identity, _read_header(store, newest)):
            message = f"The key cannot decrypt backup {newest.file_set.stamp}."
            remedy = "Add the earlier key to that file, or take a new backup:"
            return replace(wrong_key, message=message, remedy=remedy, commands=(("etcdtui", "backup"),))
    except EtcdTuiError as error:
        code = DoctorCode.BAD_CONFIGURATION if isinstance(error, ConfigError) else DoctorCode.NO_ANSWER
        return DoctorResult(
            Topic.KEY, code, "The key cannot be tested.", error.hint, details=(error.message,)
        )
    if recipients is None:
        description = "the last encrypted backup"
    elif newest is None:
        description = "new backups"
    else:
        description = "new backups and the last one"
    return DoctorResult(Topic.KEY, DoctorCode.OK, f"The key decrypts {description}.")


def _read_header(store: StoreConfig, copy: BackupCopy) -> bytes:
    """Return the beginning of the copy's first encrypted file, which is enough to test a key."""
    file = copy.file_set.files[0]
    head = b""
    with store.open().open_object(f"{file.directory}/{copy.get_stored_name(file)}") as blocks:
        for block in blocks:
            head += block
            if len(head) >= MAX_HEADER_BYTES:
                break
    return head[:MAX_HEADER_BYTES]
