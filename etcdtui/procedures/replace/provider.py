"""The part of a replacement that depends on the platform: how a host is retired and provided."""

from abc import ABC, abstractmethod
from collections.abc import Iterable

from etcdtui.procedures.engine.conditions import StepSelector
from etcdtui.procedures.engine.procedure import Condition, Step
from etcdtui.procedures.replace.decision import ReplaceDecision


class HostProvider(ABC):
    """Builds steps from a decision alone, so that a resumed run gets the same ones.

    The planner orders them and numbers their keys. It requires that the member is removed before a host is
    retired.
    """

    def __init__(self, decision: ReplaceDecision) -> None:
        self._decision = decision

    @abstractmethod
    def summarize(self) -> str:
        """Say in a few words what happens to the host."""

    def make_prepare_steps(self) -> Iterable[Step]:
        """Save what later steps need, before anything is deleted."""
        return ()

    def make_retire_steps(self) -> Iterable[Step]:
        """Delete the old host's objects. In an exchange, the deletion of its Machine has already begun."""
        return ()

    def make_provide_steps(self) -> Iterable[Step]:
        """Clear away failed attempts, provide the new host, and wait until it asks to join."""
        return ()

    def make_link_steps(self) -> Iterable[Step]:
        """Give the new Node, which is Ready by now, whatever the etcd operator requires."""
        return ()

    def make_conditions(self, steps: StepSelector) -> Iterable[Condition]:
        """Return what must hold before which effects. ``steps`` are all steps for this member."""
        return ()
