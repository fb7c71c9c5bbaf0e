"""Parses the output of the host scripts (see ``host_scripts``). Invalid output is an error."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from types import MappingProxyType

from etcdtui.errors import CommandFailed, EtcdTuiError, SudoRefused, UnexpectedOutput
from etcdtui.etcd.commands import ClientAccess
from etcdtui.etcd.stderr_causes import explain, last_words
from etcdtui.model.backups.host_files import FoundFile
from etcdtui.model.cluster.platform import Certificate, DiskSpace, HostFacts, TimeSource
from etcdtui.model.cluster.restore_pod import recognize_restore_pod
from etcdtui.model.problems import Fault
from etcdtui.openshift.host import host_clock
from etcdtui.openshift.host.chrony import parse_tracking
from etcdtui.openshift.host.lock_state import parse_lock
from etcdtui.openshift.host.printed_values import by_word, disk_space, first_line, openssl_date
from etcdtui.text import clean

_EXPORT = re.compile(r"\s*(?:export\s+)?([A-Za-z_][A-Za-z0-9_]*)=(.*?)\s*\Z")
_NODE = re.compile(r"NODE_(.+)_(ETCD_NAME|ETCD_URL_HOST|IP)\Z")
_ENDPOINT = re.compile(r"https?://(\[[0-9A-Fa-f:.%]+\]|[A-Za-z0-9._-]+):(\d{1,5})/?\Z")
_PORT = re.compile(r"https?://\S*?:(\d{1,5})(?=[/,\s\"']|\Z)")
_FILE = re.compile(r"(\d{1,20}) (-?\d{1,20}(?:\.\d+)?) ([0-7]{1,6}) (/.*)\Z", re.DOTALL)
_CERTIFICATE = re.compile(r"notAfter=([^/]*) (/.*)\Z", re.DOTALL)
_LINES = 20_000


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
    # Addresses by which others may know the host. Not compared: a virtual IP that
    # moves does not affect the queries.
    addresses: tuple[str, ...] = field(default=(), compare=False)

    @property
    def can_pipe(self) -> bool:
        """Whether a persistent TLS connection can be opened from this host."""
        return bool((self.openssl or self.python) and self.ca and self.certificate and self.key)

    @property
    def can_etcdctl(self) -> bool:
        return bool(self.container or (self.etcdctl and self.ca and self.certificate and self.key))

    def client(self, sudo: Sequence[str], endpoints: Sequence[str] | None = None) -> ClientAccess:
        """Return the access for etcdctl commands: the program if it is installed, otherwise the container."""
        where = tuple(self.endpoints if endpoints is None else endpoints)
        if self.etcdctl and self.certificate:
            return ClientAccess(
                self.ca, self.certificate, self.key, where, etcdctl=self.etcdctl, sudo=tuple(sudo)
            )
        return ClientAccess(endpoints=where, container=self.container, sudo=tuple(sudo))


def script_failed(host: str, status: int, output: str) -> EtcdTuiError:
    """Return the error for a script that failed because sudo refused or there is no shell."""
    problem = explain(output)
    if problem is not None and problem.fault is Fault.LOGIN:
        return SudoRefused(f"On {host} {problem.message}.", problem.hint)
    return CommandFailed(
        f"The state of {host} cannot be read: exit code {status}, {last_words(output) or 'no output'}.",
        status=status,
        said=output[-2000:],
    )


def parse_access(stdout: bytes | str, host: str = "") -> HostAccess:
    """Parse the output of ``build_access_script``. Raises UnexpectedOutput if there is none."""
    sections = _sections(stdout, "etcdtui access", host)
    env = parse_env("\n".join(sections.get("env", ())))
    hostname = first_line(sections, "hostname")
    peers = _peers(env)
    certificate = first_line(sections, "cert")
    endpoints = _endpoints(env)
    missing = [f"{clean(path)} cannot be read" for path in sections.get("noenv", ())]
    if not endpoints and not missing:
        missing.append("etcd.env names no endpoints")
    for key, what in (("ca", "CA certificate"), ("cert", "client certificate"), ("key", "client key")):
        if f"no{key}" in sections:
            path = clean(first_line(sections, f"no{key}"))
            missing.append(f"the {what} {path} is missing" if path else f"etcd.env names no {what}")
    if "openssl" not in sections and "python" not in sections:
        missing.append("there is no openssl")
    return HostAccess(
        hostname=hostname,
        node=_own_name(peers, certificate, hostname),
        endpoints=endpoints,
        peers=peers,
        ca=first_line(sections, "ca"),
        certificate=certificate,
        key=first_line(sections, "key"),
        openssl=first_line(sections, "openssl"),
        python=first_line(sections, "python"),
        etcdctl=first_line(sections, "etcdctl"),
        container=first_line(sections, "container"),
        http_port=_http_port(sections.get("http", ())),
        missing=tuple(missing),
        addresses=tuple(a for a in map(_routable, sections.get("address", ())) if a),
    )


def parse_look(stdout: bytes | str, asked: host_clock.Asked, host: str = "") -> HostFacts:
    """Parse the output of ``build_full_probe_script``.

    Missing sections leave their fields empty. Raises UnexpectedOutput if there is no output.
    """
    sections = _sections(stdout, "etcdtui look", host)
    hostname = first_line(sections, "hostname")
    backups = first_line(sections, "backups")
    running = _jobs(sections.get("job", ()))
    offset, error = host_clock.measure(sections.get("date", ()), sections.get("ended", ()), asked)
    return HostFacts(
        hostname=hostname,
        clock_offset=offset,
        clock_error=error,
        utc_offset=host_clock.utc_offset(first_line(sections, "zone")),
        time_source=time_source(sections),
        data_disk=_disk(sections, "data"),
        data_directory=first_line(sections, "data"),
        data_mounted="mounted" in sections,
        pacemaker="pacemaker" in sections,
        leftovers=tuple(sections.get("leftover", ())),
        backup_disk=_disk(sections, "backups"),
        manifests=tuple(sorted(sections.get("manifest", ()))),
        certificates=_certificates(sections.get("certificate", ())),
        backup_directory=backups,
        searched=tuple(folder for folder in sections.get("searched", ()) if folder),
        backups=_files(sections.get("file", ()), host or hostname),
        backups_cut=sum(int(n) for n in sections.get("cut", ()) if n.isdecimal() and len(n) < 10),
        backup_script="script" in sections,
        etcdctl=first_line(sections, "etcdctl"),
        openssl="openssl" in sections,
        running_jobs=tuple(name for name, _ in running),
        lock=parse_lock(first_line(sections, "lock")),
        writing_since=_writing_since(running),
        changes=_changes(sections),
        restore_pod=recognize_restore_pod(first_line(sections, "restore-pod")),
    )


def parse_glance(
    stdout: bytes | str, asked: host_clock.Asked, before: HostFacts, host: str = ""
) -> HostFacts | None:
    """Return ``previous`` updated with the output of a quick probe, or None if files have changed since.

    Raises UnexpectedOutput if there is no output.
    """
    sections = _sections(stdout, "etcdtui glance", host)
    if not before.changes or _changes(sections) != before.changes:
        return None
    running = _jobs(sections.get("job", ()))
    free = {disk.path: disk.free for disk in map(disk_space, sections.get("df", ())) if disk}
    offset, error = host_clock.measure(sections.get("date", ()), (), asked)

    def now(disk: DiskSpace | None) -> DiskSpace | None:
        return replace(disk, free=free.get(disk.path, disk.free)) if disk else None

    return replace(
        before,
        clock_offset=offset,
        clock_error=error,
        time_source=time_source(sections),
        utc_offset=host_clock.utc_offset(first_line(sections, "zone")),
        data_disk=now(before.data_disk),
        backup_disk=now(before.backup_disk),
        running_jobs=tuple(name for name, _ in running),
        lock=parse_lock(first_line(sections, "lock")),
        writing_since=_writing_since(running),
    )


def _writing_since(running: Sequence[tuple[str, float | None]]) -> float | None:
    return min((at for name, at in running if name.startswith("backup-") and at), default=None)


def _changes(found: Mapping[str, Sequence[str]]) -> str:
    """Return the digest of the directories, or "" (which never matches) if the host could not compute it."""
    digest = first_line(found, "changes")
    return "" if digest.endswith(" 0") else digest


def parse_env(text: str) -> Mapping[str, str]:
    """Parse lines like ``export NAME="value"``; others are skipped, nothing is expanded."""
    values: dict[str, str] = {}
    for line in text.split("\n"):
        match = _EXPORT.match(line)
        if match is None:
            continue
        name, value = match[1], match[2]
        if len(value) >= 2 and value[0] == value[-1] and value[0] in "\"'":
            value = value[1:-1]
        values[name] = value
    return MappingProxyType(values)


def time_source(found: Mapping[str, Sequence[str]]) -> TimeSource | None:
    """Parse chrony's output. Return None if chrony is not installed."""
    lines = found.get("chrony")
    return parse_tracking("\n".join(lines), host_clock.first_time(found.get("date", ()))) if lines else None


def _sections(stdout: bytes | str, title: str, host: str) -> dict[str, list[str]]:
    """Group the lines by their first word. Raises UnexpectedOutput if the expected title is missing."""
    text = stdout.decode("utf-8", "replace") if isinstance(stdout, bytes) else stdout
    sections = by_word(text.split("\n")[:_LINES])
    if title.partition(" ")[2] not in sections.get("etcdtui", ()):
        shown = clean(text.strip(), 120) or "no output"
        raise UnexpectedOutput(f"{host or 'The host'} did not run etcdtui's script: {shown}.")
    return sections


def _endpoints(env: Mapping[str, str]) -> tuple[str, ...]:
    """Return ETCDCTL_ENDPOINTS, which excludes the bootstrap member, or else all endpoints."""
    for name in ("ETCDCTL_ENDPOINTS", "ALL_ETCD_ENDPOINTS"):
        urls = [url.strip() for url in env.get(name, "").split(",")]
        good = [url.rstrip("/") for url in urls if _ENDPOINT.match(url)]
        if good:
            return tuple(dict.fromkeys(good))
    return ()


def _peers(env: Mapping[str, str]) -> tuple[tuple[str, str], ...]:
    """Return member names and addresses from the variables NODE_…_ETCD_NAME, …_ETCD_URL_HOST and …_IP.

    The operator writes IPv6 addresses with brackets into the latter two.
    """
    nodes: dict[str, dict[str, str]] = {}
    for name, value in env.items():
        match = _NODE.match(name)
        if match and value and match[1] != "NODE_ENVVAR_NAME":
            nodes.setdefault(match[1], {})[match[2]] = value
    return tuple(
        (variables["ETCD_NAME"], (variables.get("IP") or variables.get("ETCD_URL_HOST", "")).strip("[]"))
        for variables in nodes.values()
        if "ETCD_NAME" in variables
    )


def _own_name(peers: Sequence[tuple[str, str]], certificate: str, hostname: str) -> str:
    """Return this host's name in etcd, from the file name of its certificate or else from its host name."""
    names = [name for name, _ in peers]
    stem = certificate.rpartition("/")[2].removesuffix(".crt")
    for kind in ("etcd-peer-", "etcd-serving-"):
        own = stem.removeprefix(kind)
        if own != stem and (own in names or not names):
            return own
    if hostname in names:
        return hostname
    short = hostname.partition(".")[0]
    alike = [name for name in names if not _is_ip(name) and name.partition(".")[0] == short]
    if len(alike) == 1:
        return alike[0]
    return names[0] if len(names) == 1 else ""


def _http_port(lines: Sequence[str]) -> int | None:
    for line in lines:
        match = _PORT.search(line)
        if match and 0 < int(match[1]) < 65536:
            return int(match[1])
    return None


def _disk(sections: Mapping[str, Sequence[str]], which: str) -> DiskSpace | None:
    return disk_space(first_line(sections, f"df-{which}"), first_line(sections, f"di-{which}"))


def _files(lines: Sequence[str], host: str) -> tuple[FoundFile, ...]:
    files = []
    for line in lines:
        match = _FILE.match(line)
        if match:
            directory, _, name = match[4].rpartition("/")
            files.append(
                FoundFile(host, directory or "/", name, int(match[1]), float(match[2]), int(match[3], 8))
            )
    return tuple(files)


def _jobs(lines: Sequence[str]) -> tuple[tuple[str, float | None], ...]:
    """Return the ID of each running job and its start time by the host's clock."""
    words = [line.partition(" ") for line in lines]
    return tuple(
        (name, float(start) if start.isdecimal() and len(start) < 13 else None)
        for start, _, name in words
        if name
    )


def _certificates(lines: Sequence[str]) -> tuple[Certificate, ...]:
    """Return one certificate for each file.

    A bundle is represented by the signer that expires last, unless a member's certificate expires together
    with an earlier signer, which is then still in use.
    """
    matches = filter(None, map(_CERTIFICATE.match, lines))
    found = [Certificate(match[2], end) for match in matches if (end := openssl_date(match[1])) is not None]
    members = [one for one in found if not one.bundle]
    used = [
        ca for ca in found for own in members if own.is_capped_by(ca) and own.not_after < ca.not_after + 60
    ]
    latest = sorted(found, key=lambda one: one.not_after)
    return tuple({one.path: one for one in (*found, *latest, *used)}.values())


def _routable(word: str) -> str:
    """Return the normalised address if other machines can reach it, otherwise ""."""
    try:
        address = ipaddress.ip_address(word.strip())
    except ValueError:
        return ""
    return "" if address.is_loopback or address.is_link_local or address.is_unspecified else str(address)


def _is_ip(name: str) -> bool:
    try:
        ipaddress.ip_address(name)
    except ValueError:
        return False
    return True
