"""One object as a local backup has it, and as the cluster has it now. Every function blocks."""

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
    """None if the backup lacks it. Raises NotAllowed, Damaged, Unreadable, Cancelled."""
    wanted = key_name(key)
    return next(
        (one for one in _read_backup(backup, lambda name: name == wanted, look) if one.key == key), None
    )


def find_example(backup: Backup, key: str, look: ReadProgress) -> dict[str, Any]:
    """Any object of the same kind: a key does not say which API serves it. Raises EtcdTuiError."""
    wanted = key_name(key)
    kind = (wanted.group, wanted.kind)
    for one in _read_backup(backup, lambda name: (name.group, name.kind) == kind, look):
        if one.body is not None:
            return one.body
    raise EtcdTuiError("The backup has no readable object of this kind, so its API is not known.")


def read_live(api: KubernetesApi, key: str, example: dict[str, Any]) -> dict[str, Any] | None:
    """None if the cluster lacks it. ``example`` is of the same kind. Raises as ``Api.get``."""
    name, live = key_name(key), LiveObjects(api)
    ref = refer_to(example)._replace(namespace=name.namespace, name=name.name)
    live.find_collection(ref)  # that a kind is not served does not mean that the object is gone
    return live.find(ref)


def _read_backup(
    backup: Backup, select: Callable[[KeyName], bool], look: ReadProgress
) -> Iterator[StoredObject]:
    snapshot, copy = snapshot_here(backup), copy_here(backup)
    resources = snapshot.with_name(copy.set.resources.name) if copy and copy.set.resources else None
    look.at(snapshot.name)
    return read_objects(snapshot, resources, select, look.stopped)
