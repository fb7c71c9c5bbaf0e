"""Names hosts for a person who must touch one. A BareMetalHost may be named like another node."""

from etcdtui.openshift.bare_metal.fields import get_bmc_hostname
from etcdtui.procedures.replace.bare_metal.decision import OldHost
from etcdtui.procedures.replace.decision import ReplaceDecision
from etcdtui.text import join_with_and, sanitize


def name_old_server(decision: ReplaceDecision, old: OldHost) -> str:
    if old.attempt_node:
        return f"the failed successor {sanitize(old.attempt_node)} (BareMetalHost {old.name})"
    node = f"the failed successor of {decision.name}" if old.is_attempt else decision.name
    return f"{node} (BareMetalHost {old.name})" if old.uid else node


def describe_old_host(decision: ReplaceDecision) -> str:
    """Return the node's name, followed by every other one that the plan knows."""
    platform = decision.platform
    old_hosts = platform.bare_metal.old_hosts if platform.bare_metal else ()
    old = next((host for host in old_hosts if host.uid and not host.is_attempt), None)
    names = [sanitize(decision.target.host_address)]
    if old:
        names.append(f"BareMetalHost {old.name}")
        if old.bmc_address:
            names.append(f"BMC {get_bmc_hostname(old.bmc_address)}")
    elif platform.machine:
        names.append(f"machine {platform.machine}")
    details = ", ".join(name for name in names if name and name != decision.name)
    return f"{decision.name} ({details})" if details else decision.name


def describe_kept_hosts(decision: ReplaceDecision, *, also: str = "") -> str:
    """Name the hosts of the members that stay, followed by ``also``."""
    failed_ids = {*decision.ailing, *(member.id for member in decision.replaced_later)}
    hosts = decision.platform.bare_metal.member_hosts if decision.platform.bare_metal else {}
    names, kind = [], "BareMetalHost "
    for member in sorted(decision.remaining_members, key=lambda member: member.name):
        if not member.name or member.id in failed_ids or member.name == decision.target.name:
            continue
        if host := hosts.get(member.name):
            names.append(f"{member.label} ({kind}{host})")
            kind = ""
        else:
            names.append(member.label)
    return join_with_and([*names, also] if also else names)
