"""The time for which a plan takes etcd and the API away. Pure."""

from __future__ import annotations

from dataclasses import dataclass

OUTAGE_PHRASE = "accept outage"  # typed for an outage that a plan cannot avoid


@dataclass(frozen=True, slots=True)
class Outage:
    """``seconds`` is the usual length of all interruptions together. ``when`` is a clause for people."""

    seconds: float
    when: str
