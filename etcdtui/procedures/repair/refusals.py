"""Reasons against any repair, whatever its cause."""

from __future__ import annotations

from etcdtui.errors import NotAllowed
from etcdtui.model.cluster.topology import keeper
from etcdtui.model.cluster.view import ClusterView
from etcdtui.refusals import Refusal


def refuse_everywhere(view: ClusterView, what: str) -> None:
    """Raises NotAllowed; ``what`` is the clause about what is not done."""
    kept = keeper(view)
    if kept is not None:
        raise NotAllowed(
            f"{what[:1].upper()}{what[1:]}: {kept.why}.", kept.hint, code=Refusal.MANAGED_ELSEWHERE
        )
