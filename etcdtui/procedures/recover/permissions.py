"""The permissions of a recovery. A dry run cannot show them for a namespace that does not exist yet."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from etcdtui.openshift.permissions import Permission, make_permission
from etcdtui.procedures.permission_check import find_missing_permissions
from etcdtui.procedures.recover.decision import Disposition, DispositionReason, RecoverDecision
from etcdtui.procedures.recover.live_objects import LiveObjects
from etcdtui.procedures.recover.object_bodies import make_object_ref
from etcdtui.procedures.recover.scope import RecoveryScope
from etcdtui.procedures.recover.text import format_first_names
from etcdtui.text import sanitize

if TYPE_CHECKING:
    from etcdtui.monitoring import Cluster


def warn_about_permissions(cluster: Cluster, decision: RecoverDecision, scope: RecoveryScope) -> str:
    """Return a warning or "". It is no refusal, because the other objects are still worth recovering."""
    needed = _iter_permissions(LiveObjects(cluster.get_api_client()), decision, scope)
    missing = [sanitize(str(permission)) for permission in find_missing_permissions(cluster, needed)]
    if not missing:
        return ""
    return f"Your login may not {format_first_names(missing)}. Log in as an administrator to recover all."


def _iter_permissions(
    live: LiveObjects, decision: RecoverDecision, scope: RecoveryScope
) -> Iterator[Permission]:
    bodies = {stored.key: stored.body for stored in (*scope.related, *scope.selected) if stored.body}
    for item in decision.list_items(Disposition.CREATE):
        ref = make_object_ref(bodies[item.key])
        if version := live.find_served_version(ref):
            path = live.find_collection_path(ref._replace(version=version))
            yield from (make_permission(verb, path) for verb in ("create", "patch"))
        if item.reason is DispositionReason.VOLUME_KEPT:
            yield Permission("patch", "persistentvolumes")
