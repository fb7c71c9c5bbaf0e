"""Refusals that apply to every repair, whatever its cause."""

from __future__ import annotations

from etcdtui.errors import NotAllowed
from etcdtui.model.cluster.topology import keeper
from etcdtui.model.cluster.view import ClusterView
from etcdtui.refusals import Refusal


def refuse_everywhere(view: ClusterView, what: str) -> None:
    """Raise NotAllowed if something else manages this etcd.

    ``consequence`` is a clause that says what will not be done. It starts the message.
    """
    kept = keeper(view)
    if kept is not None:
        raise NotAllowed(
            f"{what[:1].upper()}{what[1:]}: {kept.why}.", kept.hint, code=Refusal.MANAGED_ELSEWHERE
        )
