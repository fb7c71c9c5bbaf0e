"""Reads one object from a local backup and from the running cluster. Every function blocks."""

from collections.abc import Callable, Iterator
from typing import Any

from etcdtui.errors import EtcdTuiError
from etcdtui.model.backups.contents import ObjectName, parse_object_name
from etcdtui.model.backups.locations import Backup
from etcdtui.openshift.objects.backup_objects import StoredObject, read_objects
from etcdtui.procedures.backup.local_backups import ReadProgress, find_local_copy, require_local_snapshot
from etcdtui.procedures.engine.procedure import KubernetesApi
from etcdtui.procedures.recover.live_objects import LiveObjects
from etcdtui.procedures.recover.object_bodies import make_object_ref


def read_stored_object(backup: Backup, key: str, progress: ReadProgress) -> StoredObject | None:
    """Return the object from the backup, or None if the backup does not have it.

    Raises NotAllowed, DamagedDatabase, UnreadableDatabase or Cancelled.
    """
    wanted_name = parse_object_name(key)
    for stored in _read_backup_objects(backup, lambda name: name == wanted_name, progress):
        if stored.key == key:
            return stored
    return None


def find_object_of_same_kind(backup: Backup, key: str, progress: ReadProgress) -> dict[str, Any]:
    """Return any object of the same kind, because a key alone does not say which API serves it.

    Raises EtcdTuiError.
    """
    wanted_name = parse_object_name(key)
    kind = (wanted_name.group, wanted_name.kind)
    for stored in _read_backup_objects(backup, lambda name: (name.group, name.kind) == kind, progress):
        if stored.body is not None:
            return stored.body
    raise EtcdTuiError("The backup has no readable object of this kind, so its API is unknown.")


def read_live_object(api: KubernetesApi, key: str, example: dict[str, Any]) -> dict[str, Any] | None:
    """Return the object from the cluster, or None if it does not exist.

    ``example`` is an object of the same kind. Raises the same errors as ``ApiClient.get``.
    """
    name = parse_object_name(key)
    live = LiveObjects(api)
    ref = make_object_ref(example)._replace(namespace=name.namespace, name=name.name)
    # This raises if the kind is not served, which must not be mistaken for a deleted object.
    live.find_collection_path(ref)
    return live.find(ref)


def _read_backup_objects(
    backup: Backup, select: Callable[[ObjectName], bool], progress: ReadProgress
) -> Iterator[StoredObject]:
    snapshot = require_local_snapshot(backup)
    copy = find_local_copy(backup)
    resources = None
    if copy and copy.file_set.resources:
        resources = snapshot.with_name(copy.file_set.resources.name)
    progress.update(snapshot.name)
    return read_objects(snapshot, resources, select, progress.is_stopped)
