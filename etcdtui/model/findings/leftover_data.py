"""A rule about old files in etcd's data directory, which would make cluster-restore.sh fail."""

import shlex
from collections.abc import Iterator

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.guidance.next_step import NextStep, NextStepKind, make_manual_step
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.etcd_versions import parse_version
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Rule, Severity
from etcdtui.model.sources.evidence_rows import make_rows
from etcdtui.text import join_with_and, sanitize

# From this OpenShift version on, cluster-restore.sh moves such files away itself.
FIRST_VERSION_CLEARING_LEFTOVERS = (4, 23, 0)
MAX_LISTED_FILES = 3


def check_leftover_data(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report old data that a replacement, a restore or the etcd operator has left in the data directory."""
    version = parse_version(view.openshift.version)
    if version is not None and version >= FIRST_VERSION_CLEARING_LEFTOVERS:
        return
    for host in view.hosts:
        facts = host.facts.value
        if facts is None or not facts.leftover_files:
            continue
        if facts.lock is not None and not facts.lock.end_reason:
            continue  # a procedure is running on this host, so the files may belong to it
        paths = [f"{facts.data_directory}/{name}" for name in facts.leftover_files]
        listed_files = [sanitize(path) for path in paths[:MAX_LISTED_FILES]]
        if len(paths) > MAX_LISTED_FILES:
            listed_files.append(f"{len(paths) - MAX_LISTED_FILES} more")
        delete_command = shlex.join(("sudo", "rm", "-r", "--", *paths[:MAX_LISTED_FILES]))
        if facts.data_is_mount_point:
            # Moving files off a separate mount would copy them to the system disk.
            step = make_manual_step(
                Advice(
                    "Delete what you no longer need:",
                    sanitize(ShellCommand(delete_command, host.name, is_held=True)),
                )
            )
        else:
            key = view.hints.format_write_key(WriteKey.LEFTOVERS, view.read_only)
            command = view.hints.format_command(WriteKey.LEFTOVERS)
            step = NextStep(
                NextStepKind.LEFTOVERS,
                Advice("Move the old data out:", key),
                command=command,
                problem=FindingCode.LEFTOVER_DATA,
            )
        yield Finding(
            FindingCode.LEFTOVER_DATA,
            f"leftovers-{host.name}",
            Severity.WARNING,
            f"{host.name}: old data in etcd's directory would break a restore.",
            make_rows("Old data", join_with_and(listed_files))
            + make_rows(
                "Risk", f"cluster-restore.sh stops etcd, then fails unless {facts.data_directory} is empty."
            ),
            step,
            host.name,
        )


RULES: tuple[Rule, ...] = (check_leftover_data,)
