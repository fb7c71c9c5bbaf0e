"""Parses the output of ``build_failure_script``. A failed or truncated query counts as not checked."""

import ipaddress
import json
import math
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from etcdtui.etcd.logs.parser import parse_prefix_time, remove_runtime_prefix
from etcdtui.etcd.logs.quotes import quote_log_message, quote_log_text
from etcdtui.model.cluster.probes.host_evidence import (
    KERNEL_LOG_SECONDS,
    KUBELET_LOG_SECONDS,
    NOT_INSTALLED,
    TMP_DATA_PATH,
    DataMounts,
    HostEvidence,
    HostMessage,
    PodContainer,
    PullFailure,
)
from etcdtui.openshift.host.images import list_failing_registries
from etcdtui.openshift.host.printed_values import get_first_line, group_by_keyword
from etcdtui.openshift.host.probe_output import TIMEOUT_EXIT_CODES, parse_assignments, split_output
from etcdtui.openshift.json_values import parse_timestamp
from etcdtui.openshift.paths import Layout
from etcdtui.text import sanitize

MAX_START_FAILURE_AGE_SECONDS = 120.0  # The kubelet repeats the error for as long as it lasts.
MAX_PULL_FAILURE_AGE_SECONDS = 300.0  # An attempt takes minutes if the registry and its mirrors are silent.
MAX_MOVED_DATA_AGE_SECONDS = 86400.0
_NOT_FOUND_EXIT_CODE = "127"
_MAX_KUBELET_ERRORS = 2  # about etcd, and again about anything else
# The container runtime does not know which containers are init containers. These are OpenShift's.
_INIT_CONTAINERS = frozenset({"setup", "etcd-ensure-env-vars", "etcd-resources-copy"})
_NUMBER_PATTERN = re.compile(r"-?\d{1,15}(\.\d{1,9})?\Z", re.ASCII)
_JOURNAL_LINE_PATTERN = re.compile(r"(\d{1,12})\.\d+ \S+ [^:]+: (?:[EF]\d{4} [^\]]*\] )?(.*)", re.ASCII)
_START_FAILURE_PATTERN = re.compile(r"([a-z0-9-]{1,63}) (\d{1,12}\.\d+) (\w{1,60})", re.ASCII)
_INSPECT_FIELD_PATTERN = re.compile(r'\s*"(\w+)": (.*?),?\s*\Z')
# A restore, a replacement and etcd's start-up program set aside data that must never be moved back.
# The pattern matches what follows the path of the data directory.
_SUPERSEDED_DATA_PATTERN = re.compile(
    r"-backup/member"  # cluster-restore.sh
    r"|(/|-leftover-)member-removed-archive-\d{4}-\d\d-\d\d-\d{6}"  # the start-up program
    r"|(/member)?-replaced-\d{4}-\d\d-\d\d_\d{6}(-\d+)?(/member)?"
    r"|(/member)?-(restore|before)-\d{8}-\d{6}(/member)?",
    re.ASCII,
)

_Sections = Mapping[str, Sequence[str]]


def parse_host_evidence(stdout: bytes, host: str, layout: Layout) -> HostEvidence:
    """Parse the script's output on ``host``. Raises UnexpectedOutput if there is none."""
    sections = group_by_keyword(split_output(stdout, "etcdtui failure", host))
    now = _parse_number(get_first_line(sections, "date"))
    manifest_changed = _parse_number(get_first_line(sections, "manifest-changed"))
    runtime_unit, runtime_state = _parse_runtime_service(sections)
    uptime = _parse_number(get_first_line(sections, "uptime"))
    permissions = _get_result(sections, "mode")
    containers, awaited_units = _parse_containers(sections, now), _get_result(sections, "awaited")
    awaited_output = _parse_journal(sections.get("awaited-output"), now, uptime or math.inf)
    return HostEvidence(
        containers=containers,
        awaited_units=None if awaited_units is None else tuple(sanitize(unit, 100) for unit in awaited_units),
        awaited_output=awaited_output[-1].text if awaited_output else "",
        pull_failure=_parse_pull_failure(sections, containers or (), now, uptime),
        failed_units=_parse_failed_units(sections),
        runtime_unit=runtime_unit,
        runtime_state=runtime_state,
        runtime_timed_out=get_first_line(sections, "containers-status") in TIMEOUT_EXIT_CODES,
        kernel_messages=_parse_journal(_get_result(sections, "kernel"), now, KERNEL_LOG_SECONDS),
        # The kernel's log starts at the last boot.
        kernel_log_seconds=_measure_journal(
            sections, "kernel", now, min(KERNEL_LOG_SECONDS, uptime or math.inf)
        ),
        kubelet_log_seconds=_measure_journal(sections, "kubelet", now, KUBELET_LOG_SECONDS),
        kubelet_errors=_parse_kubelet_errors(sections, now),
        uptime=uptime,
        log_before_boot=tuple(_parse_log_before_boot(sections, now)) or None,
        memory_available=_parse_memory(sections, "MemAvailable:"),
        memory_total=_parse_memory(sections, "MemTotal:"),
        mounts=_parse_mounts(sections, layout),
        data_permissions=sanitize(permissions[-1], 60) if permissions else "",
        moved_data=_find_moved_data(sections, layout, now, has_manifest=manifest_changed is not None),
        moved_manifests=tuple(sanitize(path, 200) for path in sections.get("moved-manifest", ())),
        lacks_crictl=get_first_line(sections, "containers-status") == _NOT_FOUND_EXIT_CODE,
        addresses=_parse_addresses(_get_result(sections, "addresses")),
        manifest_age=None if now is None or manifest_changed is None else now - manifest_changed,
        is_manifest_edited={"edited": True, "installed": False}.get(
            get_first_line(sections, "manifest-state")
        ),
    )


def _get_result(sections: _Sections, keyword: str) -> Sequence[str] | None:
    """Return the lines of a query, or None unless it succeeded."""
    if get_first_line(sections, f"{keyword}-status") != "0":
        return None
    return [line for line in sections.get(keyword, ()) if line.strip()]


def _parse_log_before_boot(sections: _Sections, now: float | None) -> Iterator[HostMessage]:
    for line in sections.get("before-boot", ()):
        if now is not None and (logged_at := parse_prefix_time(line, now)) is not None:
            yield HostMessage(quote_log_message(remove_runtime_prefix(line)), now - logged_at)


def _parse_number(text: str) -> float | None:
    return float(text) if _NUMBER_PATTERN.match(text) else None


def _parse_memory(sections: _Sections, label: str) -> int | None:
    for fields in map(str.split, sections.get("memory", ())):
        if len(fields) == 3 and fields[0] == label and (kibibytes := _parse_number(fields[1])) is not None:
            return int(kibibytes) * 1024
    return None


def _parse_failed_units(sections: _Sections) -> tuple[str, ...] | None:
    lines = _get_result(sections, "units")
    if lines is None:
        return None
    return tuple(sanitize(fields[0], 100) for fields in map(str.split, lines) if "failed" in fields[1:4])


def _parse_runtime_service(sections: _Sections) -> tuple[str, str]:
    """Return the name and the state of the container runtime's unit."""
    units = {
        unit: parse_assignments(_get_result(sections, f"service-{unit}") or ())
        for unit in ("crio", "containerd")
    }
    if all(properties.get("LoadState") == "not-found" for properties in units.values()):
        return "crio", NOT_INSTALLED
    for unit, properties in units.items():
        if properties.get("LoadState") == "masked":
            return unit, "masked"
        if properties.get("LoadState") == "loaded":
            return unit, sanitize(properties.get("ActiveState", ""), 40)
    return "", ""


def _parse_addresses(lines: Sequence[str] | None) -> tuple[str, ...] | None:
    """Parse the output of ``ip -o address`` or of ``hostname -I``."""
    addresses = []
    for fields in map(str.split, lines or ()):
        has_family = len(fields) > 3 and fields[2] in ("inet", "inet6")
        for field in fields[3:4] if has_family else fields:
            try:
                addresses.append(sanitize(str(ipaddress.ip_interface(field).ip), 60))
            except ValueError:
                continue
    return tuple(addresses) or None


def _measure_journal(sections: _Sections, keyword: str, now: float | None, max_seconds: float) -> float:
    """Return how many seconds of a journal were read, which are fewer if it has too many lines."""
    since = _parse_number(get_first_line(sections, f"{keyword}-since"))
    return max_seconds if now is None or since is None else min(max_seconds, max(0.0, now - since))


def _parse_journal(
    lines: Sequence[str] | None, now: float | None, max_age: float
) -> tuple[HostMessage, ...] | None:
    """Return the recent messages, with only the last of those that repeat."""
    if lines is None or now is None:
        return None
    messages: dict[str, HostMessage] = {}
    for match in filter(None, map(_JOURNAL_LINE_PATTERN.match, lines)):
        message = HostMessage(quote_log_text(match[2], 400), max(0.0, now - int(match[1])))
        if message.age <= max_age:
            messages.pop(message.text, None)
            messages[message.text] = message
    return tuple(messages.values())


def _parse_kubelet_errors(sections: _Sections, now: float | None) -> tuple[HostMessage, ...] | None:
    errors = _parse_journal(_get_result(sections, "kubelet"), now, KUBELET_LOG_SECONDS)
    if errors is None:
        return None
    about_etcd = _parse_journal(sections.get("kubelet-etcd", ()), now, KUBELET_LOG_SECONDS) or ()
    routine = _parse_journal(sections.get("kubelet-routine", ()), now, KUBELET_LOG_SECONDS) or ()
    others = [error for error in errors if error not in about_etcd]
    return (
        *others[-_MAX_KUBELET_ERRORS:],
        *about_etcd[-_MAX_KUBELET_ERRORS:],
        *(replace(error, is_routine=True) for error in routine),
    )


def _parse_containers(sections: _Sections, now: float | None) -> tuple[PodContainer, ...] | None:
    if get_first_line(sections, "containers-status") != "0":
        return None
    containers = {name: parse_container(sections, name) for name in reversed(sections.get("container", ()))}
    # The runtime knows nothing of a container that could not be created, as when its image is missing.
    for name, failed_at, reason in _parse_start_failures(sections, now):
        if name not in containers or (containers[name].created or math.inf) < failed_at:
            containers[name] = PodContainer(name, "waiting", name in _INIT_CONTAINERS, reason=reason)
    return tuple(containers.values())


def _parse_pull_failure(
    sections: _Sections, containers: Sequence[PodContainer], now: float | None, uptime: float | None
) -> PullFailure | None:
    """Return a recent failure since the boot, unless the pod has got a container after it."""
    if now is None:
        return None
    max_age = min(MAX_PULL_FAILURE_AGE_SECONDS, uptime or math.inf)
    since = max([now - max_age, *(container.created or 0.0 for container in containers)])
    for line in sections.get("awaited-pull" if "awaited" in sections else "sandbox-pull", ()):
        failed_at, _, message = line.partition(" ")
        if (_parse_number(failed_at) or 0.0) > since and (registries := list_failing_registries(message)):
            return PullFailure(registries, quote_log_text(message.partition("; artifact err")[0], 400))
    return None


def _parse_start_failures(sections: _Sections, now: float | None) -> Iterator[tuple[str, float, str]]:
    """Yield the name, the time and the reason for each container that the kubelet is failing to create."""
    for match in filter(None, map(_START_FAILURE_PATTERN.match, sections.get("start-failure", ()))):
        name, failed_at, reason = match[1], float(match[2]), match[3]
        was_created = reason in ("CrashLoopBackOff", "RunContainerError")
        if now is not None and now - failed_at <= MAX_START_FAILURE_AGE_SECONDS and not was_created:
            yield name, failed_at, reason


def parse_container(sections: _Sections, name: str) -> PodContainer:
    fields: dict[str, str] = {}
    for match in filter(None, map(_INSPECT_FIELD_PATTERN.match, sections.get(f"inspect:{name}", ()))):
        fields.setdefault(match[1], _unquote(match[2]))
    state = fields.get("state", "").removeprefix("CONTAINER_").lower()
    exit_code = _parse_number(fields.get("exitCode", "")) if state == "exited" else None
    output = _get_result(sections, f"output:{name}") or ()
    return PodContainer(
        name=sanitize(name, 63),
        state=sanitize(state, 20),
        is_init=name in _INIT_CONTAINERS,
        restarts=int(_parse_number(fields.get("attempt", "")) or 0),
        exit_code=None if exit_code is None else int(exit_code),
        reason=sanitize(fields.get("reason", ""), 60),
        message=quote_log_text(fields.get("message", "").strip()),
        created=parse_timestamp(fields.get("createdAt", "")),
        last_lines=tuple(map(quote_log_message, output)),
    )


def _unquote(value: str) -> str:
    """Return the text of a JSON value, which may have been truncated."""
    try:
        return str(json.loads(value)) if value.startswith('"') else value
    except ValueError:
        return value.strip('"')


@dataclass(frozen=True, slots=True)
class _Mount:
    path: str
    filesystem: str
    is_read_only: bool


def _parse_mounts(sections: _Sections, layout: Layout) -> DataMounts | None:
    """Compare what is mounted around the data directory with what fstab and the mount units declare."""
    data_path = get_first_line(sections, "data-path")
    # Of several mounts on one path, the last hides the others.
    mounts = {
        fields[0]: _Mount(fields[0], fields[1], "ro" in fields[2:])
        for fields in map(str.split, _get_result(sections, "mounted") or ())
        if len(fields) == 4
    }
    above = [mount for mount in mounts.values() if len(mount.path) <= len(data_path)]
    if not above:
        return None
    holder = max(above, key=lambda mount: len(mount.path))
    holders = [holder, *(mount for mount in mounts.values() if mount.path.startswith(f"{data_path}/member"))]
    fstab_paths = {layout.resolve(path.rstrip("/")) for path in sections.get("fstab", ())}
    declared: dict[str, str] = {}
    units_checked = True
    for line in sections.get("mount-point", ()):
        depth, _, path = line.partition(" ")
        unit_lines = _get_result(sections, f"mount-unit:{depth}")
        units_checked = units_checked and unit_lines is not None
        source = _describe_mount_unit(parse_assignments(unit_lines or ()))
        if path in fstab_paths:
            source = "/etc/fstab lists it"
        if source:
            declared[path] = source
    missing_path = min((path for path in declared if path not in mounts), key=len, default="")
    undeclared = [
        mount.path for mount in holders if len(mount.path) >= len(data_path) and mount.path not in declared
    ]
    return DataMounts(
        mount_point=sanitize(holder.path, 200),
        filesystem=sanitize(holder.filesystem, 40),
        read_only_path=sanitize(next((mount.path for mount in holders if mount.is_read_only), ""), 200),
        missing_path=sanitize(missing_path, 200),
        missing_source=declared.get(missing_path, ""),
        undeclared_path=sanitize(undeclared[0], 200) if undeclared and units_checked else "",
        units_checked=units_checked,
    )


def _describe_mount_unit(properties: Mapping[str, str]) -> str:
    """Describe a mount unit that somebody has written. Return "" for any other."""
    load_state, state = properties.get("LoadState"), sanitize(properties.get("ActiveState", ""), 40)
    if load_state in ("masked", "bad-setting", "error"):
        return f"its mount unit cannot be loaded ({load_state})"
    # systemd also makes up a unit, without a file, for everything that is mounted.
    if load_state == "loaded" and (properties.get("FragmentPath") or state == "failed"):
        return "its mount unit has failed" if state == "failed" else f"its mount unit is {state}"
    return ""


def _find_moved_data(sections: _Sections, layout: Layout, now: float | None, *, has_manifest: bool) -> str:
    """Return the directory of the newest database that somebody has moved out of its place.

    An old one is taken for a forgotten copy, unless it is in /tmp and etcd has had no manifest to run since.
    """
    data_path = layout.resolve(layout.data)
    for line in reversed(sections.get("database", ())):
        written, _, path = line.partition(" ")
        written_at = _parse_number(written)
        directory = path.removesuffix("/snap/db")
        if now is None or written_at is None:
            continue
        is_recent = now - written_at <= MAX_MOVED_DATA_AGE_SECONDS
        suffix = directory.removeprefix(data_path)
        if _SUPERSEDED_DATA_PATTERN.fullmatch(suffix):
            return ""  # etcd has run since the remaining ones
        if suffix != "/member" and (
            is_recent or (not has_manifest and directory == layout.resolve(TMP_DATA_PATH))
        ):
            return sanitize(directory, 200)
    return ""
