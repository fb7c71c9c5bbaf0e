"""The time for which a plan takes etcd and the API away. Pure."""

from __future__ import annotations

from dataclasses import dataclass

OUTAGE_LABEL = "Outage"
OUTAGE_PHRASE = "accept outage"  # typed for an outage that a plan cannot avoid
# For the restart of a voter that quorum needs. Its kubelet waits for the hanging API before it starts etcd.
RESTART_OUTAGE_SECONDS = 210.0
REBOOT_OUTAGE_SECONDS = 600.0  # for the update of such a voter's node


@dataclass(frozen=True, slots=True)
class Outage:
    """``seconds`` is the usual length of all interruptions together, or None if only the user can end them.

    ``when`` is a phrase for people that follows the length.
    """

    seconds: float | None
    when: str


def describe_outage(outage: Outage | None) -> str:
    if outage is None:
        return "none expected"
    if outage.seconds is None:
        return f"etcd and the API, {outage.when}"
    seconds = outage.seconds
    length = f"{round(seconds / 60)} min" if seconds >= 60 else f"{max(10, round(seconds, -1)):.0f} s"
    return f"etcd and the API, for about {length} {outage.when}"
