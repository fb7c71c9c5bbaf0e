"""Recognises a different machine at a member's address.

The right machine may have a host name that differs from its member's name. A different name therefore counts
only if the machines of all other members are named after their members.
"""

from __future__ import annotations

from etcdtui.model.cluster.health import ClusterHealth, MemberHealth


def stranger(health: ClusterHealth, row: MemberHealth, hostname: str) -> str:
    """Return ``hostname`` if it belongs to a different machine than the member's, and "" otherwise."""
    name = _short(row.member.name)
    if not name or not hostname or _short(hostname) == name:
        return ""
    others = [
        (_short(other.member.name), _short(other.host.facts.value.hostname))
        for other in health.members
        if other.member.id != row.member.id and other.host is not None and other.host.facts.value is not None
    ]
    return hostname if others and all(member == machine for member, machine in others) else ""


def _short(name: str) -> str:
    return name.partition(".")[0]
