"""Finds a cluster's backups in a store: those in its own directory, and those that a job left anywhere."""

import posixpath
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from itertools import filterfalse

from etcdtui.errors import Forbidden
from etcdtui.model.backups.file_names import make_safe_name
from etcdtui.model.backups.host_files import ListedFile
from etcdtui.model.backups.locations import BackupCopy
from etcdtui.model.backups.manifest import MANIFEST_SUFFIX
from etcdtui.stores.base import OWN_NAME_PATTERN, TOP_DIRECTORY, BackupStore, StoreObjectInfo, TooManyFiles
from etcdtui.text import format_number, join_with_and, sanitize

MAX_SEARCHED_FILES = 10_000  # every command waits for the search
_UPLOAD_PATTERN = re.compile(r"(?P<cluster>.+)/\d{4}-\d\d-\d\d_\d{6}-[^/]+/[^/]+")
_MAX_NAMED_DIRECTORIES = 3


@dataclass(frozen=True, slots=True)
class StoreListing:
    """``search_gap`` says which part of the store was not searched for a job's backups, and what to do."""

    files: tuple[ListedFile, ...]
    archived: dict[tuple[str, str], str]  # the storage class, by directory and name
    search_gap: str = ""

    def mark_archived(self, copies: Iterable[BackupCopy]) -> tuple[BackupCopy, ...]:
        return tuple(map(self._mark_if_archived, copies)) if self.archived else tuple(copies)

    def _mark_if_archived(self, copy: BackupCopy) -> BackupCopy:
        for file in copy.file_set.files:
            if storage_class := self.archived.get((file.directory, copy.get_stored_name(file))):
                error = (
                    f"It is archived in the storage class {storage_class}. "
                    "Restore its files in S3 first, which can take hours."
                )
                return replace(copy, read_error=error)
        return copy


class ClusterLister:
    """Lists one store again and again. A store that is too large is searched only once."""

    def __init__(self, cluster: str) -> None:
        self._directory = make_safe_name(cluster)
        self._is_too_large = False

    def list_files(self, store: BackupStore, location_name: str) -> StoreListing:
        """Raises the store's errors, but only those that concern the cluster's own directory."""
        objects, gap = self._search(store)
        manifests = (stored for stored in objects if stored.name.endswith(MANIFEST_SUFFIX))
        other_clusters = set(filter(None, map(self._find_other_cluster, manifests)))
        files, archived = [], {}
        for stored in objects:
            if self._find_other_cluster(stored) in other_clusters:
                continue
            if stored.name.endswith(MANIFEST_SUFFIX) and not self._is_usable_manifest(stored):
                continue
            directory, name = posixpath.split(stored.name)
            directory = directory or TOP_DIRECTORY
            files.append(ListedFile(location_name, directory, name, stored.size, stored.modified or 0.0))
            if stored.archived_as:
                archived[directory, name] = stored.archived_as
        if other_clusters:
            gap = f"{gap} {_describe_skipped_uploads(store, sorted(other_clusters))}".strip()
        return StoreListing(tuple(files), archived, gap)

    def _find_other_cluster(self, stored: StoreObjectInfo) -> str:
        """Return the directory of the other cluster for which etcdtui would have given this name, or ""."""
        match = None if self._is_own(stored) else _UPLOAD_PATTERN.fullmatch(stored.name)
        return match["cluster"] if match else ""

    def _search(self, store: BackupStore) -> tuple[Sequence[StoreObjectInfo], str]:
        """Return all objects, or at least those in the cluster's directory, and what was left out."""
        only_own = f"Only the directory {self._directory} in “{store.name}” was searched, because"
        if self._is_too_large:
            return store.list(self._directory), (
                f"{only_own} the store holds more than {format_number(MAX_SEARCHED_FILES)} files. "
                "If a job uploads backups there, add a store whose path or prefix is that job's directory."
            )
        unreadable: list[str] = []
        try:
            objects = store.list(limit=MAX_SEARCHED_FILES, on_unreadable=unreadable.append)
        except TooManyFiles:
            self._is_too_large = True
            return self._search(store)
        except Forbidden:
            return store.list(self._directory), (
                f"{only_own} the login may list nothing else. If a job uploads backups there, allow that."
            )
        # The search follows no link and raises no error, whereas the cluster's own directory needs both.
        if unreadable or not any(self._is_own(stored) for stored in objects):
            objects = [*filterfalse(self._is_own, objects), *store.list(self._directory)]
        if not unreadable:
            return objects, ""
        others = f" and {len(unreadable) - 1} more" if len(unreadable) > 1 else ""
        return objects, (
            f"{sanitize(unreadable[0])}{others} in “{store.name}” cannot be read. "
            "If a job uploads backups there, let this user read them."
        )

    def _is_usable_manifest(self, stored: StoreObjectInfo) -> bool:
        """Only a copy with a manifest is ever pruned, so one that somebody else put there is left out."""
        is_uploaded = self._is_own(stored) and OWN_NAME_PATTERN.fullmatch(stored.name) is not None
        return is_uploaded and not stored.archived_as

    def _is_own(self, stored: StoreObjectInfo) -> bool:
        return stored.name.startswith(f"{self._directory}/")


def _describe_skipped_uploads(store: BackupStore, directories: Sequence[str]) -> str:
    names = [sanitize(directory, 60) for directory in directories[:_MAX_NAMED_DIRECTORIES]]
    if len(directories) > len(names):
        names.append(f"{len(directories) - len(names)} more")
    skipped = join_with_and(names)
    return f"In “{store.name}”, the backups that etcdtui stored under other names were skipped: {skipped}."
