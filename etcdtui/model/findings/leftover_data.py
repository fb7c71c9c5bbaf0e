"""A rule about old files in etcd's data directory, which would make cluster-restore.sh fail."""

from __future__ import annotations

import shlex
from collections.abc import Iterator

from etcdtui.model.cluster.etcd_versions import parse
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.codes import Code
from etcdtui.model.findings.finding import Finding, Rule, Severity
from etcdtui.model.write_keys import WriteKey
from etcdtui.text import clean, listed

# From this OpenShift version on, cluster-restore.sh moves such files away itself.
CLEARS = (4, 23, 0)
SHOWN = 3


def leftovers(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report old data that a replacement, a restore or the etcd operator has left in the data directory."""
    version = parse(view.api.value.version) if view.api.value else None
    if version is not None and version >= CLEARS:
        return
    for host in view.hosts:
        facts = host.facts.value
        # While a procedure is running on this host, the files may belong to it.
        if facts is None or not facts.leftovers or (facts.lock is not None and not facts.lock.over):
            continue
        paths = [f"{facts.data_directory}/{name}" for name in facts.leftovers]
        rest = [f"{len(paths) - SHOWN} more"] if len(paths) > SHOWN else []
        by_hand = shlex.join(("sudo", "rm", "-r", "--", *paths[:SHOWN]))
        if facts.data_mounted:
            # Moving files off a separate mount would copy them to the system disk.
            step = f"Delete what you no longer need: {clean(by_hand)}"
        else:
            step = f"Move it out: {WriteKey.LEFTOVERS.shown(view.read_only)}"
        yield Finding(
            Code.LEFTOVER_DATA,
            f"leftovers-{host.name}",
            Severity.WARNING,
            f"{host.name}: old data in etcd's directory would break a restore.",
            f"cluster-restore.sh stops etcd, then fails unless {clean(facts.data_directory)} is empty. It "
            f"contains {listed([*map(clean, paths[:SHOWN]), *rest])}.",
            step,
            host.name,
        )


RULES: tuple[Rule, ...] = (leftovers,)
