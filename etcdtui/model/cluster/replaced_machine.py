"""Recognises a different machine at a member's address.

The right machine may have a host name that differs from its member's name. A different name therefore counts
only if the machines of all other members are named after their members.
"""

from etcdtui.model.cluster.health import ClusterHealth, MemberHealth


def find_unexpected_hostname(health: ClusterHealth, row: MemberHealth, hostname: str) -> str:
    """Return ``hostname`` if the member's machine should not have that name, and "" otherwise."""
    name = _strip_domain(row.member.name)
    if not name or not hostname or _strip_domain(hostname) == name:
        return ""
    if is_default_hostname(hostname):
        return hostname
    other_names = [
        (_strip_domain(other.member.name), _strip_domain(other.host.facts.value.hostname))
        for other in health.members
        if other.member.id != row.member.id and other.host is not None and other.host.facts.value is not None
    ]
    # A different name means something only if all other machines are named after their members.
    if other_names and all(member_name == machine_name for member_name, machine_name in other_names):
        return hostname
    return ""


def is_default_hostname(hostname: str) -> bool:
    """Return whether this is the name of a machine that was not given one."""
    return _strip_domain(hostname) in ("localhost", "localhost6", "(none)")


def _strip_domain(name: str) -> str:
    return name.partition(".")[0]
