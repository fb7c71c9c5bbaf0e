"""Parses the output of the host scripts (see ``host_scripts``). Invalid output is an error."""

import ipaddress
import posixpath
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from types import MappingProxyType

from etcdtui.errors import CommandFailed, EtcdTuiError, SudoRefused, UnexpectedOutput
from etcdtui.etcd.commands import ClientAccess
from etcdtui.model.backups.host_files import ListedFile
from etcdtui.model.cluster.platform import Certificate, DiskSpace, HostFacts, ManifestCopy, TimeSource
from etcdtui.model.cluster.restore_pod import recognize_restore_pod
from etcdtui.model.sources.failures import Fault
from etcdtui.openshift.host import host_clock
from etcdtui.openshift.host.chrony import parse_tracking
from etcdtui.openshift.host.job_directory import describe_job_directory_fault
from etcdtui.openshift.host.lock_state import parse_lock
from etcdtui.openshift.host.printed_values import (
    get_first_line,
    group_by_keyword,
    parse_disk_space,
    parse_openssl_date,
)
from etcdtui.openshift.host.reservation_state import parse_reservation
from etcdtui.text import sanitize

_EXPORT_PATTERN = re.compile(r"\s*(?:export\s+)?([A-Za-z_][A-Za-z0-9_]*)=(.*?)\s*\Z")
_NODE_VARIABLE_PATTERN = re.compile(r"NODE_(.+)_(ETCD_NAME|ETCD_URL_HOST|IP)\Z")
_ENDPOINT_PATTERN = re.compile(r"https?://(\[[0-9A-Fa-f:.%]+\]|[A-Za-z0-9._-]+):(\d{1,5})/?\Z")
_PORT_PATTERN = re.compile(r"https?://\S*?:(\d{1,5})(?=[/,\s\"']|\Z)")
_FILE_PATTERN = re.compile(r"(\d{1,20}) (-?\d{1,20}(?:\.\d+)?) ([0-7]{1,6}) (/.*)\Z", re.DOTALL)
_CERTIFICATE_PATTERN = re.compile(r"notAfter=([^/]*) (/.*)\Z", re.DOTALL)
_MAX_LINES = 20_000


@dataclass(frozen=True, slots=True)
class HostAccess:
    """How to query etcd from one host. Paths are on that host; empty if not found."""

    hostname: str = ""
    node: str = ""  # the host's name in etcd
    endpoints: tuple[str, ...] = ()
    peers: tuple[tuple[str, str], ...] = ()  # (name in etcd, address) of all nodes in etcd.env
    ca: str = ""
    certificate: str = ""
    key: str = ""
    openssl: str = ""
    python: str = ""  # path of the program, used without openssl
    etcdctl: str = ""  # path of the program
    container: str = ""  # ID of the running etcdctl container
    http_port: int | None = None  # port of the gateway if it differs from the client port
    missing: tuple[str, ...] = ()  # messages about the missing parts
    offers_api: bool = False  # whether it has oc and a kubeconfig
    api_url: str = ""  # of the cluster's load balancer
    # Addresses by which others may know the host. Not compared: a virtual IP that
    # moves does not affect the queries.
    addresses: tuple[str, ...] = field(default=(), compare=False)

    @property
    def can_open_pipe(self) -> bool:
        """Whether a persistent TLS connection can be opened from this host."""
        return bool((self.openssl or self.python) and self.ca and self.certificate and self.key)

    @property
    def can_run_etcdctl(self) -> bool:
        return bool(self.container or (self.etcdctl and self.ca and self.certificate and self.key))

    def make_client_access(self, sudo: Sequence[str], endpoints: Sequence[str] | None = None) -> ClientAccess:
        """Return the access for etcdctl commands: the container while it runs, otherwise the host's program.

        OpenShift's backup and restore scripts overwrite that program, and fail if it is running. It is also
        only as new as the host's last backup.
        """
        target_endpoints = tuple(self.endpoints if endpoints is None else endpoints)
        if not (self.etcdctl and self.certificate):
            return ClientAccess(endpoints=target_endpoints, container=self.container, sudo=tuple(sudo))
        on_host = ClientAccess(
            self.ca, self.certificate, self.key, target_endpoints, etcdctl=self.etcdctl, sudo=tuple(sudo)
        )
        if not self.container:
            return on_host
        return replace(on_host, container=self.container, fallback_directory=posixpath.dirname(self.etcdctl))


def make_script_error(host: str, status: int, output: str) -> EtcdTuiError:
    """Return the error for a script that failed because sudo refused or there is no shell."""
    from etcdtui.etcd.stderr_causes import find_cause, find_last_error_line

    problem = find_cause(output)
    if problem is not None and problem.fault is Fault.LOGIN:
        return SudoRefused(f"On {host} {problem.message}.", problem.hint)
    return CommandFailed(
        f"The state of {host} cannot be read: exit code {status}, "
        f"{find_last_error_line(output) or 'no output'}.",
        status=status,
        stderr=output[-2000:],
    )


def parse_access(stdout: bytes | str, host: str = "") -> HostAccess:
    """Parse the output of ``build_access_script``. Raises UnexpectedOutput if there is none."""
    sections = _split_sections(stdout, "etcdtui access", host)
    env = parse_env("\n".join(sections.get("env", ())))
    hostname = get_first_line(sections, "hostname")
    peers = _parse_peers(env)
    certificate = get_first_line(sections, "cert")
    endpoints = _parse_endpoints(env)
    missing = [f"{sanitize(path)} cannot be read" for path in sections.get("noenv", ())]
    if not endpoints and not missing:
        missing.append("etcd.env names no endpoints")
    for key, label in (("ca", "CA certificate"), ("cert", "client certificate"), ("key", "client key")):
        if f"no{key}" in sections:
            path = sanitize(get_first_line(sections, f"no{key}"))
            missing.append(f"the {label} {path} is missing" if path else f"etcd.env names no {label}")
    if "openssl" not in sections and "python" not in sections:
        missing.append("there is no openssl")
    return HostAccess(
        hostname=hostname,
        node=_find_own_member_name(peers, certificate, hostname),
        endpoints=endpoints,
        peers=peers,
        ca=get_first_line(sections, "ca"),
        certificate=certificate,
        key=get_first_line(sections, "key"),
        openssl=get_first_line(sections, "openssl"),
        python=get_first_line(sections, "python"),
        etcdctl=get_first_line(sections, "etcdctl"),
        container=get_first_line(sections, "container"),
        http_port=_parse_http_port(sections.get("http", ())),
        missing=tuple(missing),
        offers_api="api" in sections,
        api_url=get_first_line(sections, "server"),
        addresses=tuple(
            address for address in map(_normalize_routable_address, sections.get("address", ())) if address
        ),
    )


def parse_full_probe(
    stdout: bytes | str,
    request_times: host_clock.RequestTimes,
    host: str = "",
    last_facts: HostFacts | None = None,
) -> HostFacts:
    """Parse the output of ``build_full_probe_script``, which was given the same ``last_facts``.

    Missing sections leave their fields empty. Raises UnexpectedOutput if there is no output.
    """
    sections = _split_sections(stdout, "etcdtui look", host)
    hostname = get_first_line(sections, "hostname")
    backups = get_first_line(sections, "backups")
    uptime = get_first_line(sections, "uptime").partition(".")[0]
    running = _parse_jobs(sections.get("job", ()))
    offset, error = host_clock.measure_clock_offset(
        sections.get("date", ()), sections.get("ended", ()), request_times
    )
    certificates = _parse_certificates(sections.get("certificate", ()))
    if last_facts and "same-certificates" in sections:
        certificates = last_facts.certificates
    return HostFacts(
        hostname=hostname,
        clock_offset=offset,
        clock_error=error,
        utc_offset=host_clock.parse_utc_offset(get_first_line(sections, "zone")),
        time_source=parse_time_source(sections),
        data_disk=_parse_disk(sections, "data"),
        data_directory=get_first_line(sections, "data"),
        data_is_mount_point="mounted" in sections,
        has_pacemaker="pacemaker" in sections,
        leftover_files=tuple(sections.get("leftover", ())),
        backup_disk=_parse_disk(sections, "backups"),
        manifests=tuple(sorted(sections.get("manifest", ()))),
        manifest_copies=tuple(
            sorted(ManifestCopy(*line.partition(" ")[::2]) for line in sections.get("manifest-copy", ()))
        ),
        pods_without_resources=tuple(sections.get("pruned", ())),
        certificates=certificates,
        backup_directory=backups,
        searched_directories=tuple(dict.fromkeys(filter(None, sections.get("searched", ())))),
        backups=_parse_files(sections.get("file", ()), host or hostname),
        omitted_backup_files=sum(
            int(count) for count in sections.get("cut", ()) if count.isdecimal() and len(count) < 10
        ),
        job_directory_fault=describe_job_directory_fault(get_first_line(sections, "job-directory")),
        has_backup_script="script" in sections,
        etcdctl=get_first_line(sections, "etcdctl"),
        openssl="openssl" in sections,
        running_jobs=tuple(name for name, _ in running),
        lock=parse_lock(get_first_line(sections, "lock")),
        reservation=parse_reservation(get_first_line(sections, "reservation")),
        writing_since=_find_backup_start_time(running),
        listing_digest=_parse_files_digest(sections),
        restore_pod=recognize_restore_pod(get_first_line(sections, "restore-pod")),
        former_members=parse_member_ids(sections.get("former", ())),
        booted_at=request_times.started - int(uptime) if uptime.isdecimal() and len(uptime) < 12 else None,
        boot_id=_parse_boot_id(sections),
        chassis_id=sanitize(get_first_line(sections, "chassis")),
    )


def parse_member_ids(lines: Sequence[str]) -> tuple[int, ...]:
    return tuple(int(line, 16) for line in lines if re.fullmatch(r"[0-9a-f]{1,16}", line))


def parse_quick_probe(
    stdout: bytes | str, request_times: host_clock.RequestTimes, previous: HostFacts, host: str = ""
) -> HostFacts | None:
    """Return ``previous`` updated with the output of a quick probe, or None if files have changed since.

    Raises UnexpectedOutput if there is no output.
    """
    sections = _split_sections(stdout, "etcdtui glance", host)
    if not previous.listing_digest or _parse_files_digest(sections) != previous.listing_digest:
        return None
    if previous.job_directory_fault:  # only the full probe sees that it was repaired
        return None
    if _parse_boot_id(sections) != previous.boot_id:
        return None
    running = _parse_jobs(sections.get("job", ()))
    free = {disk.path: disk.free for disk in map(parse_disk_space, sections.get("df", ())) if disk}
    offset, error = host_clock.measure_clock_offset(sections.get("date", ()), (), request_times)

    def with_current_free_space(disk: DiskSpace | None) -> DiskSpace | None:
        return replace(disk, free=free.get(disk.path, disk.free)) if disk else None

    return replace(
        previous,
        clock_offset=offset,
        clock_error=error,
        time_source=parse_time_source(sections),
        utc_offset=host_clock.parse_utc_offset(get_first_line(sections, "zone")),
        data_disk=with_current_free_space(previous.data_disk),
        backup_disk=with_current_free_space(previous.backup_disk),
        running_jobs=tuple(name for name, _ in running),
        lock=parse_lock(get_first_line(sections, "lock")),
        reservation=parse_reservation(get_first_line(sections, "reservation")),
        writing_since=_find_backup_start_time(running),
    )


def _parse_boot_id(sections: Mapping[str, Sequence[str]]) -> str:
    return sanitize(get_first_line(sections, "boot"), 40)


def _find_backup_start_time(running: Sequence[tuple[str, float | None]]) -> float | None:
    """Return when the oldest running backup job started, or None if there is none."""
    return min((started for name, started in running if name.startswith("backup-") and started), default=None)


def _parse_files_digest(sections: Mapping[str, Sequence[str]]) -> str:
    """Return the digest of the directories, or "" (which never matches) if the host could not compute it."""
    if any(line.startswith("unread ") for line in sections.get("certificate", ())):
        return ""  # so that the next probe reads it again
    digest = get_first_line(sections, "changes")
    # The digest is the output of cksum, which ends with the number of bytes that it has read.
    return "" if digest.endswith(" 0") else digest


def parse_env(text: str) -> Mapping[str, str]:
    """Parse lines like ``export NAME="value"``; others are skipped, nothing is expanded."""
    values: dict[str, str] = {}
    for line in text.split("\n"):
        match = _EXPORT_PATTERN.match(line)
        if match is None:
            continue
        name, value = match[1], match[2]
        if len(value) >= 2 and value[0] == value[-1] and value[0] in "\"'":
            value = value[1:-1]
        values[name] = value
    return MappingProxyType(values)


def parse_time_source(sections: Mapping[str, Sequence[str]]) -> TimeSource | None:
    """Parse chrony's output. Return None if chrony is not installed."""
    lines = sections.get("chrony")
    if not lines:
        return None
    host_time = host_clock.parse_first_time(sections.get("date", ()))
    return parse_tracking("\n".join(lines), host_time)


def _split_sections(stdout: bytes | str, title: str, host: str) -> dict[str, list[str]]:
    """Group the lines by their first word. Raises UnexpectedOutput if the expected title is missing."""
    text = stdout.decode("utf-8", "replace") if isinstance(stdout, bytes) else stdout
    sections = group_by_keyword(text.split("\n")[:_MAX_LINES])
    script_name = title.removeprefix("etcdtui ")
    if script_name not in sections.get("etcdtui", ()):
        excerpt = sanitize(text.strip(), 120) or "no output"
        raise UnexpectedOutput(f"{host or 'The host'} did not run etcdtui's script: {excerpt}.")
    return sections


def _parse_endpoints(env: Mapping[str, str]) -> tuple[str, ...]:
    """Return ETCDCTL_ENDPOINTS, which excludes the bootstrap member, or else all endpoints."""
    for name in ("ETCDCTL_ENDPOINTS", "ALL_ETCD_ENDPOINTS"):
        urls = [url.strip() for url in env.get(name, "").split(",")]
        valid_urls = [url.rstrip("/") for url in urls if _ENDPOINT_PATTERN.match(url)]
        if valid_urls:
            return tuple(dict.fromkeys(valid_urls))
    return ()


def _parse_peers(env: Mapping[str, str]) -> tuple[tuple[str, str], ...]:
    """Return member names and addresses from the variables NODE_…_ETCD_NAME, …_ETCD_URL_HOST and …_IP.

    The operator writes IPv6 addresses with brackets into the latter two.
    """
    nodes: dict[str, dict[str, str]] = {}
    for name, value in env.items():
        match = _NODE_VARIABLE_PATTERN.match(name)
        if match is None or not value:
            continue
        node, suffix = match.groups()
        if node != "NODE_ENVVAR_NAME":  # a placeholder, not a node
            nodes.setdefault(node, {})[suffix] = value
    peers = []
    for variables in nodes.values():
        if "ETCD_NAME" in variables:
            address = variables.get("IP") or variables.get("ETCD_URL_HOST", "")
            peers.append((variables["ETCD_NAME"], address.strip("[]")))
    return tuple(peers)


def _find_own_member_name(peers: Sequence[tuple[str, str]], certificate: str, hostname: str) -> str:
    """Return this host's name in etcd, from the file name of its certificate or else from its host name."""
    names = [name for name, _ in peers]
    stem = certificate.rpartition("/")[2].removesuffix(".crt")
    for prefix in ("etcd-peer-", "etcd-serving-"):
        from_certificate = stem.removeprefix(prefix)
        if from_certificate != stem and (from_certificate in names or not names):
            return from_certificate
    if hostname in names:
        return hostname
    short = hostname.partition(".")[0]
    same_short_name = [name for name in names if not _is_ip(name) and name.partition(".")[0] == short]
    if len(same_short_name) == 1:
        return same_short_name[0]
    return names[0] if len(names) == 1 else ""


def _parse_http_port(lines: Sequence[str]) -> int | None:
    for line in lines:
        match = _PORT_PATTERN.search(line)
        if match and 0 < int(match[1]) < 65536:
            return int(match[1])
    return None


def _parse_disk(sections: Mapping[str, Sequence[str]], disk_name: str) -> DiskSpace | None:
    return parse_disk_space(
        get_first_line(sections, f"df-{disk_name}"), get_first_line(sections, f"di-{disk_name}")
    )


def _parse_files(lines: Sequence[str], host: str) -> tuple[ListedFile, ...]:
    """Parse lines of the form ``SIZE MTIME MODE PATH``. Invalid lines are skipped."""
    files = []
    for line in dict.fromkeys(lines):  # the searched directories may overlap
        match = _FILE_PATTERN.match(line)
        if match:
            size, modified, mode, path = match.groups()
            directory, _, name = path.rpartition("/")
            files.append(ListedFile(host, directory or "/", name, int(size), float(modified), int(mode, 8)))
    return tuple(files)


def _parse_jobs(lines: Sequence[str]) -> tuple[tuple[str, float | None], ...]:
    """Return the ID of each running job and its start time by the host's clock."""
    rows = [line.partition(" ") for line in lines]
    return tuple(
        (name, float(start) if start.isdecimal() and len(start) < 13 else None)
        for start, _, name in rows
        if name
    )


def _parse_certificates(lines: Sequence[str]) -> tuple[Certificate, ...]:
    """Return one certificate for each file.

    A bundle is represented by the signer that expires last, unless a member's certificate expires together
    with an earlier signer, which is then still in use.
    """
    certificates = []
    for line in lines:
        if match := _CERTIFICATE_PATTERN.match(line):
            date_text, path = match.groups()
            not_after = parse_openssl_date(date_text)
            if not_after is not None:
                certificates.append(Certificate(path, not_after))
    member_certificates = [certificate for certificate in certificates if not certificate.is_ca_bundle]
    # Two certificates expire together if they do so within a minute of each other.
    signers_in_use = [
        ca
        for ca in certificates
        for member_certificate in member_certificates
        if member_certificate.is_capped_by(ca) and member_certificate.not_after < ca.not_after + 60
    ]
    by_expiry = sorted(certificates, key=lambda certificate: certificate.not_after)
    by_path = {certificate.path: certificate for certificate in certificates}  # sets the order of the files
    for certificate in (*by_expiry, *signers_in_use):  # the last one for a path wins
        by_path[certificate.path] = certificate
    return tuple(by_path.values())


def _normalize_routable_address(text: str) -> str:
    """Return the normalised address if other machines can reach it, otherwise ""."""
    try:
        address = ipaddress.ip_address(text.strip())
    except ValueError:
        return ""
    return "" if address.is_loopback or address.is_link_local or address.is_unspecified else str(address)


def _is_ip(name: str) -> bool:
    try:
        ipaddress.ip_address(name)
    except ValueError:
        return False
    return True
