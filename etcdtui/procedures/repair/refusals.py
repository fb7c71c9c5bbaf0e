"""Refusals that apply to every repair, whatever its cause."""

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.topology import find_external_manager
from etcdtui.model.cluster.view import ClusterView


def refuse_if_externally_managed(view: ClusterView, consequence: str) -> None:
    """Raise NotAllowed if something else manages this etcd.

    ``consequence`` is a clause that says what will not be done. It starts the message.
    """
    external_manager = find_external_manager(view)
    if external_manager is not None:
        raise NotAllowed(
            f"{consequence[:1].upper()}{consequence[1:]}: {external_manager.reason}.",
            external_manager.hint,
            code=Refusal.MANAGED_ELSEWHERE,
        )
