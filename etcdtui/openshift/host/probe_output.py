"""Parses the output of the scripts in ``probe_scripts``. Invalid output is an error."""

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from etcdtui.errors import UnexpectedOutput
from etcdtui.etcd.stderr_causes import find_cause
from etcdtui.model.cluster.platform import DiskSpace
from etcdtui.model.cluster.probes.host_evidence import NOT_INSTALLED
from etcdtui.model.cluster.probes.probe import (
    ConnectionAttempt,
    ContainerInfo,
    DataDirectoryInfo,
    HealthResponse,
    HostInspection,
    MachineInfo,
    Port,
    ServerCertificate,
)
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.openshift.host import host_clock
from etcdtui.openshift.host.container_log import add_log, drop_stale_signatures
from etcdtui.openshift.host.crash_before_boot import parse_crash_before_boot
from etcdtui.openshift.host.disk_usage import parse_usage
from etcdtui.openshift.host.host_output import parse_time_source
from etcdtui.openshift.host.kubelet_kills import explain_exit
from etcdtui.openshift.host.printed_values import (
    get_first_line,
    group_by_keyword,
    parse_disk_space,
    parse_openssl_date,
)
from etcdtui.openshift.host.probe_scripts import MANIFEST
from etcdtui.openshift.json_values import dicts_at, parse_timestamp, text_at, value_at
from etcdtui.openshift.machine_api import is_control_plane_machine, read_instance_state
from etcdtui.openshift.paths import Layout
from etcdtui.text import sanitize

_VERIFY_RESULT_PATTERN = re.compile(r"Verify return code: (\d{1,4}) \((.*)\)")
_VERIFY_ERROR_PATTERN = re.compile(r"verify error:num=(\d{1,4}):(.*)")
_HTTP_STATUS_PATTERN = re.compile(r"HTTP/1\.[01] ([1-5]\d\d)")
_JSON_FIELD_PATTERN = re.compile(r'\s*"(\w+)": "?([^",]*)"?,?\s*\Z')
TIMEOUT_EXIT_CODES = frozenset({"124", "137", "143"})  # of timeout(1), and of processes it killed
_MAX_LINES = 2000


def parse_connection_attempts(
    stdout: bytes, host: str, targets: Mapping[Port, str], seconds: int
) -> tuple[ConnectionAttempt, ...]:
    """Parse the output of ``build_connect_script``, which ran on ``host`` with a timeout of ``seconds``.

    Raises UnexpectedOutput if there is no output.
    """
    lines = split_output(stdout, "etcdtui try", host)
    lines_by_port = group_by_keyword(line for line in lines if " " in line)
    return tuple(
        _parse_attempt(host, port, target, lines_by_port.get(str(port), []), seconds)
        for port, target in targets.items()
    )


def parse_member_probe(
    stdout: bytes, host: str, layout: Layout, request_times: host_clock.RequestTimes | None = None
) -> HostInspection:
    """Parse the output of ``build_member_script`` on ``host``.

    Without ``request_times`` the clock offset is unknown. Raises UnexpectedOutput if there is no output.
    """
    lines = split_output(stdout, "etcdtui member", host)
    first_container = next(
        (index for index, line in enumerate(lines) if line.startswith("container ")), len(lines)
    )
    sections = group_by_keyword(lines[:first_container])
    date = host_clock.parse_first_time(sections.get("date", ()))
    units = parse_assignments(sections.get("unit", ()))
    all_sections = group_by_keyword(lines)
    offset, error = host_clock.measure_clock_offset(
        sections.get("date", ()), all_sections.get("ended", ()), request_times
    )
    containers = drop_stale_signatures(tuple(parse_containers(lines[first_container:], date)), date)
    return HostInspection(
        name=host,
        hostname=sanitize(get_first_line(sections, "hostname"), 100),
        clock_offset=offset,
        clock_error=error,
        time_source=parse_time_source(sections),
        has_manifest={"yes": True, "no": False}.get(get_first_line(sections, "manifest")),
        manifest_path=f"{layout.resolve(layout.manifests)}/{MANIFEST}",
        manifest_placed_at=_parse_float(get_first_line(sections, "placed")),
        runtime_responded=get_first_line(sections, "runtime") == "0",
        containers=tuple(explain_exit(container, all_sections) for container in containers),
        runtime_error=sanitize(get_first_line(sections, "runtime-error"), 300),
        kubelet=_parse_kubelet_state(units),
        data=_parse_data_directory(sections, layout),
        disk=_parse_disk(sections),
        disk_contents=parse_usage(tuple(lines[:first_container])).contents,
        load=_parse_load_average(sections.get("load", ())),
        uptime=_parse_float(get_first_line(sections, "uptime")),
        crash_before_boot=parse_crash_before_boot(get_first_line(sections, "crash-before-boot")),
    )


def parse_machine_of_node(items: Sequence[Mapping[str, Any]], node: str) -> MachineInfo:
    """Return the Machine of ``node`` among those in the Machine API. Its name is empty if there is none."""
    control_plane = [item for item in items if is_control_plane_machine(item)]
    matches = []
    for item in control_plane or items:
        names = [value_at(item, "status", "nodeRef", "name")]
        names += [address.get("address") for address in dicts_at(item, "status", "addresses")]
        if node not in names:
            continue
        provider_kind = _clean_text_at(item, "spec", "providerSpec", "value", "kind")
        machine = MachineInfo(
            name=_clean_text_at(item, "metadata", "name"),
            phase=_clean_text_at(item, "status", "phase"),
            state=sanitize(read_instance_state(item), 200),
            message=_clean_text_at(item, "status", "errorMessage"),
            provider_kind=provider_kind,
        )
        matches.append(machine)
    # An old Machine may still name the node that a newer one is running.
    return min(
        matches, key=lambda machine: (machine.phase != "Running", not machine.is_gone), default=MachineInfo()
    )


def _clean_text_at(item: Any, *path: str) -> str:
    return sanitize(text_at(item, *path), 200)


def split_output(stdout: bytes, title: str, host: str) -> list[str]:
    """Return the lines after the script's title line. Raises UnexpectedOutput if the title is missing."""
    lines = stdout.decode("utf-8", "replace").split("\n")[:_MAX_LINES]
    if lines[0].strip() != title:
        excerpt = sanitize(lines[0], 200) or "an empty line"
        raise UnexpectedOutput(f"The state of etcd on {host} cannot be read: unexpected output, {excerpt}.")
    return lines[1:]


def parse_assignments(lines: Iterable[str]) -> dict[str, str]:
    """Parse lines of the form ``NAME=VALUE``."""
    parts = (line.partition("=") for line in lines)
    return {name: value for name, _, value in parts}


def _parse_float(text: str) -> float | None:
    try:
        return float(text)
    except ValueError:
        return None


# -- connection attempts


def _parse_attempt(
    host: str, port: Port, target: str, lines: Sequence[str], seconds: int
) -> ConnectionAttempt:
    """Parse the lines about one port: the connection, the certificate, and the HTTP responses in order."""
    sections = group_by_keyword(lines)
    output = "\n".join(sections.get("line", ()))
    certificate = _parse_certificate(sections.get("cert", ()))
    verify_code, verify_message = _parse_verify_result(sections.get("line", ()), certificate is not None)
    responses = _parse_http_responses(sections.get("http", ()))
    exit_code, http_exit_code = get_first_line(sections, "code"), get_first_line(sections, "ended")
    connected = "tcp" in sections
    return ConnectionAttempt(
        host=host,
        port=port,
        target=target,
        connected=connected,
        certificate=certificate,
        verify_code=verify_code,
        verify_message=sanitize(verify_message, 200),
        health=responses[0] if responses and port is Port.CLIENT else None,
        readyz=responses[1] if len(responses) > 1 else None,
        problem=_diagnose_attempt(
            port,
            output,
            exit_code,
            http_exit_code,
            connected,
            certificate,
            verify_code,
            verify_message,
            responses,
            seconds,
        ),
    )


def _diagnose_attempt(
    port: Port,
    output: str,
    exit_code: str,
    http_exit_code: str,
    connected: bool,
    certificate: ServerCertificate | None,
    verify_code: int | None,
    verify_message: str,
    responses: Sequence[HealthResponse],
    seconds: int,
) -> SourceFailure | None:
    """Return why the attempt failed, or None if there was a response and the certificate is valid."""
    timed_out = exit_code in TIMEOUT_EXIT_CODES
    if certificate is not None and verify_code:
        return SourceFailure(Fault.TLS, f"its certificate is invalid: {sanitize(verify_message, 200)}")
    if responses:
        return None
    explained = find_cause(output)
    if explained is not None and not (timed_out and explained.fault is Fault.TLS):
        return explained
    if timed_out and not connected:
        return SourceFailure(Fault.SILENT, f"no connection within {seconds} s")
    if timed_out and certificate is None:
        return SourceFailure(
            Fault.SILENT, f"it accepts the connection, but no TLS handshake within {seconds} s"
        )
    if timed_out or http_exit_code in TIMEOUT_EXIT_CODES:
        return SourceFailure(Fault.SILENT, f"TLS works, no HTTP answer within {seconds} s")
    if not exit_code:
        return SourceFailure(Fault.NOT_QUERIED, "it was not tried")
    if port is Port.PEER and certificate is not None:
        return None
    if not connected:
        return SourceFailure(Fault.UNREACHABLE, "no connection")
    return SourceFailure(Fault.DROPPED, "it closes the connection without answering")


def _parse_verify_result(lines: Sequence[str], has_certificate: bool) -> tuple[int | None, str]:
    """Return openssl's result for the server certificate. The first error is more specific than the last."""
    if not has_certificate:
        return None, ""
    for pattern in (_VERIFY_ERROR_PATTERN, _VERIFY_RESULT_PATTERN):
        for line in lines:
            match = pattern.search(line)
            if match:
                return int(match[1]), match[2].strip()
    return None, ""


def _parse_http_responses(lines: Sequence[str]) -> list[HealthResponse]:
    """Parse consecutive HTTP responses. They can share a line if a body does not end with a line break."""
    text = "\n".join(lines).strip().removesuffix("closed")
    starts = list(_HTTP_STATUS_PATTERN.finditer(text))
    boundaries = [*(match.start() for match in starts), len(text)]
    responses = []
    for match, end in zip(starts, boundaries[1:], strict=True):  # each ends where the next one starts
        _headers, _, body = text[match.end() : end].partition("\n\n")
        responses.append(HealthResponse(int(match[1]), sanitize(body.strip(), 300)))
    return responses


def _parse_certificate(lines: Sequence[str]) -> ServerCertificate | None:
    """Parse openssl's description of a server certificate. Return None if there is none."""
    if not lines:
        return None
    fields = parse_assignments(line.strip() for line in lines if "=" in line)
    names: tuple[str, ...] = ()
    for line in lines:
        if "DNS:" in line or "IP Address:" in line:
            names = tuple(sanitize(entry.strip().partition(":")[2], 100) for entry in line.split(",")[:40])
    return ServerCertificate(
        subject=sanitize(fields.get("subject", "").strip(), 200),
        issuer=sanitize(fields.get("issuer", "").strip(), 200),
        not_before=parse_openssl_date(fields.get("notBefore", "")),
        not_after=parse_openssl_date(fields.get("notAfter", "")),
        names=names,
    )


# -- the member's host


def _parse_kubelet_state(properties: Mapping[str, str]) -> str:
    state = sanitize(properties.get("ActiveState", ""), 40)
    if properties.get("LoadState") == "masked" and state != "active":
        return "masked"
    if properties.get("LoadState") == "not-found" and state != "active":
        return NOT_INSTALLED
    if properties.get("SubState", "").startswith("auto-restart"):
        return "restarting"
    return state if properties.get("LoadState") == "loaded" else ""


def parse_containers(lines: Sequence[str], now: float | None) -> Iterable[ContainerInfo]:
    """Yield the state and the log findings of each container. A ``container`` line starts the next one."""
    groups: list[list[str]] = []
    for line in lines:
        if line.startswith("container "):
            groups.append([line])
        elif groups and line.startswith(("inspect ", "process ", "url ", "log ", "logged ")):
            groups[-1].append(line)
    for group in groups:
        sections = group_by_keyword(group)
        fields: dict[str, str] = {}
        for line in sections.get("inspect", ()):
            match = _JSON_FIELD_PATTERN.match(line)
            if match:
                fields.setdefault(match[1], match[2])
        state = fields.get("state", "").removeprefix("CONTAINER_").lower()
        running = state == "running"
        container = ContainerInfo(
            id=sanitize(get_first_line(sections, "container"), 64),
            state=sanitize(state, 20),
            attempt=int(_parse_float(fields.get("attempt", "")) or 0),
            exit_code=None if running else _parse_int(fields.get("exitCode", "")),
            started=_parse_crictl_time(fields.get("startedAt", "") or fields.get("createdAt", "")),
            finished=None if running else _parse_crictl_time(fields.get("finishedAt", "")),
            reason=sanitize(fields.get("reason", ""), 60),
            process_state=get_first_line(sections, "process")[:1],
            peer_url=sanitize(get_first_line(sections, "url"), 200),
        )
        # If crictl failed, the lines are old ones or its own errors.
        is_log_complete = get_first_line(sections, "logged") == "0"
        yield add_log(container, sections.get("log", ()), now) if is_log_complete else container


def _parse_int(text: str) -> int | None:
    number = _parse_float(text)
    return None if number is None else int(number)


def _parse_crictl_time(text: str) -> float | None:
    """Parse a time from crictl. The year 1, which it prints for what has not happened yet, becomes None."""
    seconds = parse_timestamp(text)
    return seconds if seconds is not None and seconds > 0 else None


def _parse_data_directory(sections: Mapping[str, Sequence[str]], layout: Layout) -> DataDirectoryInfo:
    return DataDirectoryInfo(
        path=layout.resolve(layout.data),
        present="data" in sections,
        database_size=_parse_int(get_first_line(sections, "database")),
        wal_files=_parse_int(get_first_line(sections, "wal")),
        defrag_written_at=_parse_float(get_first_line(sections, "rewritten")),
        # stat prints 0 if the filesystem does not record when a file was created.
        defrag_started_at=_parse_float(get_first_line(sections, "born")) or None,
        database_written_at=_parse_float(get_first_line(sections, "written")),
    )


def _parse_load_average(lines: Sequence[str]) -> float | None:
    """Return the runnable processes per processor, averaged over a minute."""
    if len(lines) < 2:
        return None
    average, processors = _parse_float(lines[0]), _parse_float(lines[1])
    return average / processors if average is not None and processors else None


def _parse_disk(sections: Mapping[str, Sequence[str]]) -> DiskSpace | None:
    disk = parse_disk_space(get_first_line(sections, "df"), get_first_line(sections, "di"))
    return replace(disk, path=sanitize(disk.path, 200)) if disk else None
