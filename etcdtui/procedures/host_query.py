"""Runs one of our scripts on a host to read its state; an incomplete answer counts as none."""

from __future__ import annotations

from collections.abc import Sequence

from etcdtui.model.cluster.hostnames import same_machine
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import ClusterAccess, StepContext
from etcdtui.refusals import Refusal
from etcdtui.shell import script
from etcdtui.text import clean

ASK = 20.0  # seconds for a host to tell its name
_HOSTNAME = ("sh", "-c", script("look/hostname"), "etcdtui-hostname")


def look(world: ClusterAccess, host: str, argv: Sequence[str], *, timeout: float) -> tuple[str, ...] | None:
    """The output lines of a script between common/begin.sh and common/end.sh; None if any are missing.

    Raises Unreachable and its subclasses.
    """
    done = world.runner(host).run(tuple(argv), timeout=timeout)
    lines = done.out().splitlines()
    whole = done.ok and lines[:1] == ["state"] and lines[-1:] == ["end"]
    return tuple(lines[1:-1]) if whole else None


def unknown(host: str) -> str:
    """The message for an incomplete answer."""
    return f"The files on {host} could not be read (sudo, or its shell)."


@deferred
def is_machine(world: StepContext, host: str, node: str, alias: str) -> CheckResult:
    """The machine that answers as ``host`` now calls itself ``node`` or ``alias``."""
    lines = look(world, host, _HOSTNAME, timeout=ASK)
    if not lines:
        return CheckResult(False, f"{host} does not tell its name. Try again.", code=Refusal.STALE_DATA)
    if same_machine(lines[0], node) or same_machine(lines[0], alias):
        return CheckResult(True, f"{host} is {node}.")
    return CheckResult(
        False,
        f"The host that answers as {host} calls itself {clean(lines[0], 100)}, not {node}: nothing is "
        "changed there. Correct its address or its host name, then try again.",
        code=Refusal.OTHER_HOST,
    )
