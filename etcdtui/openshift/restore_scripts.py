"""Restore scripts on a host, recognised by their commands.

The release does not tell which script a host has: the two can differ after an update, or with a backup from
before an update. Unknown scripts are refused rather than guessed at.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass

from etcdtui.errors import NotAllowed, UnexpectedOutput
from etcdtui.model.hints import pick
from etcdtui.openshift import releases as eras
from etcdtui.openshift.containers import RunningContainer, parse_containers
from etcdtui.openshift.host.host_scripts import COROSYNC
from etcdtui.openshift.host.printed_values import by_word
from etcdtui.openshift.paths import Layout
from etcdtui.refusals import Refusal
from etcdtui.shell import script
from etcdtui.text import clean, listed

QUORUM_POD = "quorum-restore-pod.yaml"
LIMIT = 60_000  # real scripts have about 6,000

_REPORT = script("restore/report")


@dataclass(frozen=True, slots=True)
class RestoreScript:
    """A recognised cluster-restore.sh, and the directories where it keeps manifests and old data."""

    does: eras.RestoreScript
    stopped: str
    kept: str


@dataclass(frozen=True, slots=True)
class HostReport:
    """The facts about a host that a restore needs. Sizes are in bytes.

    ``related_files`` are OpenShift's other scripts and pods on the host, and corosync's configuration.
    ``disks`` has (free space, device) under the keys "data", "parent" (of the data directory), "folder" (the
    backups) and "kept" (the old data that the script keeps).
    """

    hostname: str
    script: str
    tools: str
    beside: frozenset[str]
    disks: Mapping[str, tuple[int, str]]
    data_size: int | None  # None: no data
    entries: tuple[str, ...]  # contents of the data directory
    # state by kind (peer, serving): valid, ended, other (for another address)
    certificates: Mapping[str, str]
    crictl: bool
    others_size: int = 0  # everything else in the data directory
    kept_size: int = 0  # old data that the script kept from an earlier restore
    raft_index: int | None = None  # highest one in revision.json, 0 if unreadable; None: no such file
    containers: tuple[RunningContainer, ...] = ()


def report_script(layout: Layout, node: str, address: str) -> tuple[str, ...]:
    """Return the command that collects the facts of a ``HostReport``. It changes nothing."""
    words = (
        layout.at(layout.restore_script),
        layout.common_tools,
        layout.at(layout.data),
        layout.at(layout.backups),
        layout.at(layout.host_certificates),
        node,
        address,
        layout.at(COROSYNC),
    )
    return (*layout.sudo, "sh", "-c", _REPORT, "etcdtui-restore-look", *words)


def parse_report(output: str) -> HostReport:
    """Parse the output. Raises UnexpectedOutput."""
    lines = output.split("\n")
    if lines[0] != "etcdtui restore" or "end" not in lines:
        again = pick("Press r to refresh", "Run the command again")
        raise UnexpectedOutput(f"The host's report for the restore is incomplete. {again}.")
    sections = by_word(lines[1:])
    disks = {}
    for line in sections.get("disk", []):
        what, free, device = [*line.split(" ", 2), "", ""][:3]
        if free.isdigit():
            disks[what] = int(free) * 1024, device
    sizes, others, kept = (
        [int(word) * 1024 for word in sections.get(what, []) if word.isdigit()]
        for what in ("size", "beside-size", "kept-size")
    )
    certificates: dict[str, str] = {}
    for line in sections.get("certificate", []):
        kind, _, state = line.partition(" ")
        certificates[kind] = state
    has = sections.get("has", [])
    index = [int(word) if word.isdigit() else 0 for word in sections.get("raft-index", [])]
    return HostReport(
        hostname=clean("".join(sections.get("hostname", [])[:1])),
        script="\n".join(sections.get("script", [])) if "script" in has else "",
        tools="\n".join(sections.get("tools", [])) if "tools" in has else "",
        beside=frozenset(sections.get("beside", [])),
        disks=disks,
        data_size=sizes[0] if sizes else None,
        entries=tuple(sections.get("entry", [])),
        certificates=certificates,
        crictl="crictl" in sections,
        others_size=sum(others),
        kept_size=sum(kept),
        raft_index=index[0] if index else None,
        containers=parse_containers(sections.get("container", [])),
    )


_TAKES = ("snapshot*.db", "static_kuberesources*.tar.gz")
_PODS = (
    "etcd-pod.yaml",
    "kube-apiserver-pod.yaml",
    "kube-controller-manager-pod.yaml",
    "kube-scheduler-pod.yaml",
)
_VARIABLE = re.compile(r'^(?:export )?([A-Z][A-Z0-9_]*)="?([^"\n]*)"?$', re.MULTILINE)
_USE = re.compile(r"\$\{([A-Z][A-Z0-9_]*)\}|\$([A-Z][A-Z0-9_]*)")


def recognise(host: str, script: str, tools: str) -> RestoreScript:
    """Recognise cluster-restore.sh and etcd-common-tools of ``host``. Raises NotAllowed for unknown ones."""
    if not script:
        raise NotAllowed(
            f"{host} has no cluster-restore.sh.",
            "The etcd operator installs it. On other platforms set layout.restore_script.",
            code=Refusal.UNKNOWN_SCRIPT,
        )
    if not tools:
        raise NotAllowed(
            f"{host} has no etcd-common-tools, so cluster-restore.sh would fail immediately.",
            "Choose a host that has an etcd static pod.",
            code=Refusal.UNKNOWN_SCRIPT,
        )
    does = eras.parse_restore(script) if eras.MARK in script else None
    variables = dict(_VARIABLE.findall(tools))
    stopped, kept = (_resolved(variables, name) for name in ("MANIFEST_STOPPED_DIR", "ETCD_DATA_DIR_BACKUP"))
    # A script that does not name the pods it stops, or expects other files, is not OpenShift's.
    names = (*(_PODS if does and does.stops_all else _PODS[:1]), *_TAKES)
    strange = does is not None and not all(word in script for word in names)
    if does is None or strange or not stopped.startswith("/") or not kept.startswith("/"):
        raise NotAllowed(
            f"This version of etcdtui does not recognise the cluster-restore.sh on {host}, "
            "and will not run it.",
            "Use a newer etcdtui, or restore by hand as the OpenShift documentation for your release says.",
            code=Refusal.UNKNOWN_SCRIPT,
        )
    return RestoreScript(does, stopped, kept)


def disabled(report: HostReport) -> str:
    """Return the directory to which the host's disable-etcd.sh moves etcd's manifest, or "" without that
    script.
    """
    folder = _resolved(dict(_VARIABLE.findall(report.tools)), "MANIFEST_STOPPED_DIR")
    return folder if eras.DISABLE in report.beside and folder.startswith("/") else ""


def runs_pacemaker(report: HostReport) -> bool:
    """Return whether Pacemaker, which would interfere with a restore, is set up on the host."""
    return COROSYNC.rpartition("/")[2] in report.beside


def restores_quorum(report: HostReport) -> bool:
    """Return whether the host has quorum-restore.sh and the pod that it starts."""
    return {eras.QUORUM_RESTORE, QUORUM_POD} <= report.beside


def _resolved(variables: Mapping[str, str], name: str) -> str:
    value = variables.get(name, "")
    for _ in range(5):
        if not _USE.search(value):
            return value
        value = _USE.sub(lambda match: variables.get(match[1] or match[2], ""), value)
    return ""


def unfit(report: HostReport, node: str) -> tuple[str, ...]:
    """Return the reasons against a restore on this host, as clauses without a full stop.

    Its script and its disks are checked elsewhere.
    """
    reasons = []
    missing = [kind for kind in ("peer", "serving") if kind not in report.certificates]
    if missing:
        reasons.append(f"it has no {listed(missing)} certificate for {node}")
    for kind, state in report.certificates.items():
        if state == "ended":
            reasons.append(f"its {kind} certificate has expired")
        elif state == "other":
            reasons.append(f"its {kind} certificate is not for its own address")
    if not report.crictl:
        reasons.append("it has no crictl, which is needed to list its containers")
    return tuple(reasons)
