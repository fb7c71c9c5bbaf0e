"""Reads one object from a local backup and from the running cluster. Every function blocks."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from etcdtui.errors import EtcdTuiError
from etcdtui.model.backups.contents import KeyName, key_name
from etcdtui.model.backups.locations import Backup
from etcdtui.openshift.objects.backup_objects import StoredObject, read_objects
from etcdtui.procedures.backup.inspect import ReadProgress, copy_here, snapshot_here
from etcdtui.procedures.engine.procedure import KubernetesApi
from etcdtui.procedures.recover.bodies import refer_to
from etcdtui.procedures.recover.live_objects import LiveObjects


def read_stored(backup: Backup, key: str, look: ReadProgress) -> StoredObject | None:
    """Return the object from the backup, or None if the backup does not have it.

    Raises NotAllowed, Damaged, Unreadable or Cancelled.
    """
    wanted = key_name(key)
    return next(
        (one for one in _read_backup(backup, lambda name: name == wanted, look) if one.key == key), None
    )


def find_example(backup: Backup, key: str, look: ReadProgress) -> dict[str, Any]:
    """Return any object of the same kind, because a key alone does not say which API serves it.

    Raises EtcdTuiError.
    """
    wanted = key_name(key)
    kind = (wanted.group, wanted.kind)
    for one in _read_backup(backup, lambda name: (name.group, name.kind) == kind, look):
        if one.body is not None:
            return one.body
    raise EtcdTuiError("The backup has no readable object of this kind, so its API is not known.")


def read_live(api: KubernetesApi, key: str, example: dict[str, Any]) -> dict[str, Any] | None:
    """Return the object from the cluster, or None if it does not exist.

    ``example`` is an object of the same kind. Raises the same errors as ``Api.get``.
    """
    name, live = key_name(key), LiveObjects(api)
    ref = refer_to(example)._replace(namespace=name.namespace, name=name.name)
    # This raises if the kind is not served, which must not be mistaken for a deleted object.
    live.find_collection(ref)
    return live.find(ref)


def _read_backup(
    backup: Backup, select: Callable[[KeyName], bool], look: ReadProgress
) -> Iterator[StoredObject]:
    snapshot, copy = snapshot_here(backup), copy_here(backup)
    resources = snapshot.with_name(copy.set.resources.name) if copy and copy.set.resources else None
    look.at(snapshot.name)
    return read_objects(snapshot, resources, select, look.stopped)
