"""Finds out whether everybody can read a store, so that no unencrypted backup goes there."""

import hashlib
import tempfile
from contextlib import suppress
from pathlib import Path

from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.local_files import translate_os_errors
from etcdtui.stores.base import BackupStore

TEST_FILE_NAME = "access-test.txt"
_TEST_CONTENT = b"etcdtui has tested who can read this directory. This file can be deleted.\n"


def advise_on_public_store(store: BackupStore) -> str:
    return (
        f"{store.privacy_advice}. Or set the store's age_recipients, "
        "and remove any unencrypted backups from it."
    )


def require_private(store: BackupStore, directory: str) -> None:
    """Raise NotAllowed if everybody could read a file in ``directory``. Raises the store's errors."""
    name = f"{directory}/{TEST_FILE_NAME}"
    is_public = store.is_public(name)
    if is_public is None:
        is_public = _try_test_file(store, name)
    if is_public:
        raise NotAllowed(
            f"Everybody can read {store.name}, and a backup contains all of the cluster's secrets. "
            "It was not uploaded.",
            advise_on_public_store(store),
            code=Refusal.UNSAFE_FILE,
        )


def _try_test_file(store: BackupStore, name: str) -> bool | None:
    """A public bucket denies a request for a missing file just as a private one does."""
    if store.stat(name) is None:
        with translate_os_errors("A temporary file cannot be written"), tempfile.NamedTemporaryFile() as file:
            file.write(_TEST_CONTENT)
            file.flush()
            store.put(Path(file.name), name, hashlib.sha256(_TEST_CONTENT).hexdigest())
    try:
        return store.is_public(name)
    finally:
        with suppress(EtcdTuiError):  # only pruning needs the permission to delete
            store.delete(name)
