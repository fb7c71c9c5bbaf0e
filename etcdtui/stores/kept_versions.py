"""Finds out whether pruning a store only hides its backups, as in a bucket with versions."""

from collections.abc import Callable
from contextlib import suppress

from etcdtui.errors import EtcdTuiError
from etcdtui.model.backups.locations import BackupCopy
from etcdtui.stores.base import BackupStore
from etcdtui.stores.s3 import S3Store


def describe_kept_versions(open_store: Callable[[], BackupStore], copy: BackupCopy) -> str:
    """Return a warning with its cure if the data of ``copy`` is seen to outlast its removal, or else ""."""
    with suppress(EtcdTuiError):  # the listing or the removal reports a store that fails
        store = open_store()
        if isinstance(store, S3Store) and (file := next(iter(copy.file_set.files), None)):
            return store.describe_kept_versions(f"{file.directory}/{copy.get_stored_name(file)}")
    return ""
