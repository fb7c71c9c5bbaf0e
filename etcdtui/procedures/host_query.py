"""Run one of etcdtui's scripts on a host to read its state. An incomplete answer counts as no answer."""

from __future__ import annotations

from collections.abc import Sequence

from etcdtui.model.cluster.hostnames import same_machine
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import ClusterAccess, StepContext
from etcdtui.refusals import Refusal
from etcdtui.shell import script
from etcdtui.text import clean

ASK = 20.0  # seconds
_HOSTNAME = ("sh", "-c", script("look/hostname"), "etcdtui-hostname")


def look(world: ClusterAccess, host: str, argv: Sequence[str], *, timeout: float) -> tuple[str, ...] | None:
    """Run a script and return its output lines between those of common/begin.sh and common/end.sh.

    Return None if the output is incomplete. Raises Unreachable and its subclasses.
    """
    done = world.runner(host).run(tuple(argv), timeout=timeout)
    lines = done.out().splitlines()
    whole = done.ok and lines[:1] == ["state"] and lines[-1:] == ["end"]
    return tuple(lines[1:-1]) if whole else None


def unknown(host: str) -> str:
    """Return the message for an incomplete answer."""
    return f"The files on {host} could not be read (check sudo and the shell there)."


@deferred
def is_machine(world: StepContext, host: str, node: str, alias: str) -> CheckResult:
    """Check that the machine that answers as ``host`` has the host name ``node`` or ``alias``."""
    lines = look(world, host, _HOSTNAME, timeout=ASK)
    if not lines:
        return CheckResult(False, f"{host} did not report its name. Try again.", code=Refusal.STALE_DATA)
    if same_machine(lines[0], node) or same_machine(lines[0], alias):
        return CheckResult(True, f"{host} is {node}.")
    return CheckResult(
        False,
        f"The host that answers as {host} is named {clean(lines[0], 100)}, not {node}, so it is left "
        "unchanged. Correct its address or its host name, then try again.",
        code=Refusal.OTHER_HOST,
    )
