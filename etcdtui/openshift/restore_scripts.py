"""Restore scripts on a host, recognised by their commands.

The release does not tell which script a host has: the two can differ after an update, or with a backup from
before an update. Unknown scripts are refused rather than guessed at.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass

from etcdtui.errors import NotAllowed, UnexpectedOutput
from etcdtui.guidance.current_hints import choose_wording
from etcdtui.guidance.refusals import Refusal
from etcdtui.openshift import releases
from etcdtui.openshift.containers import RunningContainer, parse_containers
from etcdtui.openshift.host.host_scripts import COROSYNC_CONFIG_PATH
from etcdtui.openshift.host.job_directory import describe_job_directory_fault
from etcdtui.openshift.host.printed_values import group_by_keyword
from etcdtui.openshift.paths import Layout
from etcdtui.shell import load_script
from etcdtui.text import join_with_and, sanitize

QUORUM_RESTORE_POD = "quorum-restore-pod.yaml"

_REPORT_SCRIPT = load_script("restore/report")


@dataclass(frozen=True, slots=True)
class InstalledRestoreScript:
    """A recognised cluster-restore.sh, and the directories where it keeps manifests and old data."""

    traits: releases.RestoreScriptTraits
    stopped_manifests_directory: str
    old_data_directory: str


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
    related_files: frozenset[str]
    disks: Mapping[str, tuple[int, str]]
    data_size: int | None  # None: no data
    entries: tuple[str, ...]  # contents of the data directory
    # state by kind (peer, serving): valid, other (for another address), unchecked (no openssl)
    certificates: Mapping[str, str]
    has_crictl: bool
    other_files_size: int = 0  # everything else in the data directory
    old_data_size: int = 0  # old data that the script kept from an earlier restore
    raft_index: int | None = None  # highest one in revision.json, 0 if unreadable; None: no such file
    containers: tuple[RunningContainer, ...] = ()
    job_directory_fault: str = ""  # why no job can be started, as a clause
    lacks_raft_snapshot: bool = False  # its member has never compacted its raft log

    @property
    def are_certificates_checked(self) -> bool:
        return "unchecked" not in self.certificates.values()


def build_report_script(layout: Layout, node: str, address: str) -> tuple[str, ...]:
    """Return the command that collects the facts of a ``HostReport``. It changes nothing."""
    args = (
        layout.resolve(layout.restore_script),
        layout.common_tools,
        layout.resolve(layout.data),
        layout.resolve(layout.backups),
        layout.resolve(layout.host_certificates),
        node,
        address,
        layout.resolve(COROSYNC_CONFIG_PATH),
        layout.resolve(layout.jobs),
    )
    return (*layout.sudo, "sh", "-c", _REPORT_SCRIPT, "etcdtui-restore-look", *args)


def parse_report(output: str) -> HostReport:
    """Parse the output of ``build_report_script``. Raises UnexpectedOutput if it is incomplete."""
    lines = output.split("\n")
    if lines[0] != "etcdtui restore" or "end" not in lines:
        retry_hint = choose_wording("Press r to refresh", "Run the command again")
        raise UnexpectedOutput(f"The host's report for the restore is incomplete. {retry_hint}.")
    sections = group_by_keyword(lines[1:])
    disks = {}
    for line in sections.get("disk", []):
        keyword, _, rest = line.partition(" ")
        free, _, device = rest.partition(" ")
        if free.isdigit():
            disks[keyword] = int(free) * 1024, device
    sizes = _parse_sizes(sections.get("size", []))
    other_sizes = _parse_sizes(sections.get("beside-size", []))
    old_data_sizes = _parse_sizes(sections.get("kept-size", []))
    certificates: dict[str, str] = {}
    for line in sections.get("certificate", []):
        kind, _, state = line.partition(" ")
        certificates[kind] = state
    present = sections.get("has", [])
    raft_indexes = [int(text) if text.isdigit() else 0 for text in sections.get("raft-index", [])]
    return HostReport(
        hostname=sanitize(next(iter(sections.get("hostname", [])), "")),
        script="\n".join(sections.get("script", [])) if "script" in present else "",
        tools="\n".join(sections.get("tools", [])) if "tools" in present else "",
        related_files=frozenset(sections.get("beside", [])),
        disks=disks,
        data_size=sizes[0] if sizes else None,
        entries=tuple(sections.get("entry", [])),
        certificates=certificates,
        has_crictl="crictl" in sections,
        other_files_size=sum(other_sizes),
        old_data_size=sum(old_data_sizes),
        raft_index=raft_indexes[0] if raft_indexes else None,
        lacks_raft_snapshot="no-raft-snapshot" in sections,
        containers=parse_containers(sections.get("container", [])),
        job_directory_fault=describe_job_directory_fault(next(iter(sections.get("job-directory", [])), "")),
    )


def _parse_sizes(lines: list[str]) -> list[int]:
    """Parse sizes in KiB into bytes. Invalid lines are skipped."""
    return [int(text) * 1024 for text in lines if text.isdigit()]


_BACKUP_FILE_GLOBS = ("snapshot*.db", "static_kuberesources*.tar.gz")
_STATIC_POD_MANIFESTS = (
    "etcd-pod.yaml",
    "kube-apiserver-pod.yaml",
    "kube-controller-manager-pod.yaml",
    "kube-scheduler-pod.yaml",
)
_ASSIGNMENT_PATTERN = re.compile(r'^(?:export )?([A-Z][A-Z0-9_]*)="?([^"\n]*)"?$', re.MULTILINE)
_VARIABLE_REFERENCE_PATTERN = re.compile(r"\$\{([A-Z][A-Z0-9_]*)\}|\$([A-Z][A-Z0-9_]*)")


def recognise_restore_script(host: str, script: str, tools: str) -> InstalledRestoreScript:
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
    traits = releases.parse_restore_script(script) if releases.OPERATOR_SCRIPT_MARKER in script else None
    variables = dict(_ASSIGNMENT_PATTERN.findall(tools))
    stopped_directory = _expand_variable(variables, "MANIFEST_STOPPED_DIR")
    old_data_directory = _expand_variable(variables, "ETCD_DATA_DIR_BACKUP")
    # A script that does not name the pods it stops, or expects other files, is not OpenShift's.
    stopped_manifests = _STATIC_POD_MANIFESTS if traits and traits.stops_all_pods else ("etcd-pod.yaml",)
    expected_names = (*stopped_manifests, *_BACKUP_FILE_GLOBS)
    is_foreign = traits is not None and not all(expected in script for expected in expected_names)
    if (
        traits is None
        or is_foreign
        or not stopped_directory.startswith("/")
        or not old_data_directory.startswith("/")
    ):
        raise NotAllowed(
            f"This version of etcdtui does not recognise the cluster-restore.sh on {host}, "
            "and will not run it.",
            "Use a newer etcdtui, or restore by hand as the OpenShift documentation for your release says.",
            code=Refusal.UNKNOWN_SCRIPT,
        )
    return InstalledRestoreScript(traits, stopped_directory, old_data_directory)


def has_pacemaker(report: HostReport) -> bool:
    """Return whether Pacemaker, which would interfere with a restore, is set up on the host."""
    return COROSYNC_CONFIG_PATH.rpartition("/")[2] in report.related_files


def can_restore_quorum(report: HostReport) -> bool:
    """Return whether the host has quorum-restore.sh and the pod that it starts."""
    return {releases.QUORUM_RESTORE_SCRIPT_NAME, QUORUM_RESTORE_POD} <= report.related_files


def _expand_variable(variables: Mapping[str, str], name: str) -> str:
    """Return a shell variable's value with references expanded, or "" if they are nested too deeply."""
    value = variables.get(name, "")
    for _ in range(5):
        if not _VARIABLE_REFERENCE_PATTERN.search(value):
            return value
        value = _VARIABLE_REFERENCE_PATTERN.sub(lambda match: variables.get(match[1] or match[2], ""), value)
    return ""


def list_missing_script_inputs(report: HostReport, node: str) -> tuple[str, ...]:
    """Name what the restore script and its pod need and the host lacks, in clauses without a full stop."""
    reasons = []
    missing = [kind for kind in ("peer", "serving") if kind not in report.certificates]
    if missing:
        reasons.append(f"it has no {join_with_and(missing)} certificate for {node}")
    for kind, state in report.certificates.items():
        if state == "other":
            reasons.append(f"its {kind} certificate is not for its own address")
    if not report.has_crictl:
        reasons.append("it has no crictl, which is needed to list its containers")
    return tuple(reasons)
