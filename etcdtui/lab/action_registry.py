"""Registers functions as actions of a lab. The first line of an action's docstring is its help text."""

import enum
from collections.abc import Callable
from dataclasses import dataclass


class ActionTarget(enum.Enum):
    """What an action applies to. This determines which argument the action takes after the lab."""

    LAB = "the whole lab"  # no argument
    HOST = "a host"  # its fleet.Host, in any state
    RUNNING_HOST = "a host that is on"  # its fleet.Host
    NAME = "a name"  # a string; the host need not exist
    NAMESPACE = "a namespace"  # a string


@dataclass(frozen=True, slots=True)
class LabAction:
    """A registered lab action."""

    name: str
    target: ActionTarget
    run: Callable[..., str]
    read_only: bool = False

    @property
    def help(self) -> str:
        return (self.run.__doc__ or "").strip().splitlines()[0]


@dataclass(frozen=True, slots=True)
class LoggedAction:
    """An action that was run, with its time in epoch seconds."""

    action: str
    node: str | None
    at: float


ACTIONS: dict[str, LabAction] = {}


def register_action(
    name: str, target: ActionTarget, *, read_only: bool = False
) -> Callable[[Callable[..., str]], Callable[..., str]]:
    """Return a decorator that registers a function as a lab action."""

    def register(function: Callable[..., str]) -> Callable[..., str]:
        ACTIONS[name] = LabAction(name, target, function, read_only)
        return function

    return register
