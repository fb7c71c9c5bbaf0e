"""The fields that name a cluster in JSON output."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from etcdtui.model.cluster.view import ClusterView


def names_to_json(view: ClusterView) -> dict[str, str]:
    """``cluster`` stays the same whether or not a host has answered, so that scripts can rely on it."""
    fields = {"cluster": view.storage_name}
    if view.former_name:
        fields["own_name"] = view.name
    return fields
