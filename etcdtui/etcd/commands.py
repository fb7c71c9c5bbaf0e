"""Build commands for etcd as argv tuples. Nothing is run or quoted here."""

import ipaddress
from collections.abc import Sequence
from dataclasses import dataclass, replace

COMMAND_TIMEOUT = "2s"
DIAL_TIMEOUT = "2s"
_ETCDCTL_VARIABLES = ("ETCDCTL_ENDPOINTS", "ETCDCTL_CACERT", "ETCDCTL_CERT", "ETCDCTL_KEY")
_ENV_TO_FLAGS_SCRIPT = (
    "exec env -u ETCDCTL_ENDPOINTS -u ETCDCTL_CACERT -u ETCDCTL_CERT -u ETCDCTL_KEY ETCDCTL_API=3 etcdctl "
    '${ETCDCTL_CACERT:+"--cacert=$ETCDCTL_CACERT"} ${ETCDCTL_CERT:+"--cert=$ETCDCTL_CERT"} '
    '${ETCDCTL_KEY:+"--key=$ETCDCTL_KEY"} "$@"'
)
CRICTL_TIMEOUT_OPTION = "--timeout=10s"  # for each request to the runtime; the default is 2 s
# The static pod of a restore has no etcdctl container, but its etcd container has the program.
_TRY_CONTAINERS = (
    f'for name in etcdctl etcd; do id=$("$0" {CRICTL_TIMEOUT_OPTION} ps -q --state Running --label '
    '"io.kubernetes.container.name=$name" --label io.kubernetes.pod.namespace=openshift-etcd | head -n 1); '
    f'[ -z "$id" ] || exec "$0" {CRICTL_TIMEOUT_OPTION} exec "$id" "$@"; done'
)
_EXEC_IN_CONTAINER_SCRIPT = f'{_TRY_CONTAINERS}; echo "no container of etcd runs here" >&2; exit 1'
# On the host, the command gets the variables that the container has. crictl's errors would pass for its own.
_EXEC_IN_CONTAINER_OR_ON_HOST_SCRIPT = (
    f"bin=$1 ca=$2 cert=$3 key=$4; shift 4; {_TRY_CONTAINERS.replace(' | head', ' 2>/dev/null | head')}; "
    'exec env "PATH=$bin:$PATH" "ETCDCTL_CACERT=$ca" "ETCDCTL_CERT=$cert" "ETCDCTL_KEY=$key" "$@"'
)


@dataclass(frozen=True, slots=True)
class ClientAccess:
    """How etcdctl runs on a host, and which client certificate it uses.

    If ``container`` is set, etcdctl runs in that container. The certificate then comes from the container's
    environment, because the host's paths do not exist inside it. If ``fallback_directory`` is set too, the
    container is always looked up, and the etcdctl in that directory is used if there is none.
    """

    ca: str = ""
    certificate: str = ""
    key: str = ""
    endpoints: tuple[str, ...] = ()
    etcdctl: str = "etcdctl"
    container: str = ""
    crictl: str = "crictl"
    sudo: tuple[str, ...] = ("sudo", "-n")
    find_container_by_name: bool = False  # the container is looked up when the command runs
    fallback_directory: str = ""

    @property
    def with_container_lookup(self) -> ClientAccess:
        """A copy for commands that are shown now and run later, since a rollout changes the container ID."""
        return replace(self, find_container_by_name=True)


def make_etcdctl_command(
    access: ClientAccess,
    *args: str,
    endpoints: Sequence[str] | None = None,
    json: bool = False,
    timeout: str | None = COMMAND_TIMEOUT,
) -> tuple[str, ...]:
    """Build an etcdctl command. ``endpoints`` defaults to those of ``access``.

    etcdctl fails if an option is set both by a flag and in the environment, so the variables for the flags
    used here are unset.
    """
    urls = tuple(access.endpoints if endpoints is None else endpoints)
    prefix: tuple[str, ...]
    if access.container:
        prefix = (*_make_container_prefix(access), "env", "-u", "ETCDCTL_ENDPOINTS")
        tls_flags: tuple[str, ...] = ()
        program = "etcdctl"
    else:
        unset_args = [arg for name in _ETCDCTL_VARIABLES for arg in ("-u", name)]
        prefix = (*access.sudo, "env", *unset_args)
        tls_options = (("--cacert", access.ca), ("--cert", access.certificate), ("--key", access.key))
        tls_flags = tuple(f"{flag}={value}" for flag, value in tls_options if value)
        program = access.etcdctl
    endpoint_flags = (f"--endpoints={','.join(urls)}",) if urls else ()
    timeout_flags = (f"--command-timeout={timeout}",) if timeout else ()
    output_flags = ("-w", "json") if json else ()
    return (
        *prefix,
        "ETCDCTL_API=3",
        program,
        *endpoint_flags,
        *tls_flags,
        f"--dial-timeout={DIAL_TIMEOUT}",
        *timeout_flags,
        *output_flags,
        *args,
    )


def _make_container_prefix(access: ClientAccess) -> tuple[str, ...]:
    """Return the prefix that runs a command in the container."""
    if access.fallback_directory:
        host_paths = (access.fallback_directory, access.ca, access.certificate, access.key)
        return (*access.sudo, "sh", "-c", _EXEC_IN_CONTAINER_OR_ON_HOST_SCRIPT, access.crictl, *host_paths)
    if access.find_container_by_name:
        return (*access.sudo, "sh", "-c", _EXEC_IN_CONTAINER_SCRIPT, access.crictl)
    return (*access.sudo, access.crictl, CRICTL_TIMEOUT_OPTION, "exec", access.container)


def make_endpoint_status_command(
    access: ClientAccess, endpoints: Sequence[str] | None = None
) -> tuple[str, ...]:
    return make_etcdctl_command(access, "endpoint", "status", endpoints=endpoints, json=True)


def make_endpoint_health_command(
    access: ClientAccess, endpoints: Sequence[str] | None = None
) -> tuple[str, ...]:
    return make_etcdctl_command(access, "endpoint", "health", endpoints=endpoints, json=True)


def make_endpoint_hashkv_command(
    access: ClientAccess, revision: int = 0, endpoints: Sequence[str] | None = None
) -> tuple[str, ...]:
    revision_flags = (f"--rev={revision}",) if revision else ()
    return make_etcdctl_command(
        access, "endpoint", "hashkv", *revision_flags, endpoints=endpoints, json=True, timeout="10s"
    )


def make_member_list_command(access: ClientAccess, endpoints: Sequence[str] | None = None) -> tuple[str, ...]:
    return make_etcdctl_command(access, "member", "list", endpoints=endpoints, json=True)


def make_member_remove_command(
    access: ClientAccess, member_id: int, endpoints: Sequence[str] | None = None
) -> tuple[str, ...]:
    """Build ``member remove``. etcdctl expects the ID in hex without padding."""
    return make_etcdctl_command(
        access, "member", "remove", format(member_id, "x"), endpoints=endpoints, timeout="10s"
    )


def make_member_promote_command(
    access: ClientAccess, member_id: int, endpoints: Sequence[str] | None = None
) -> tuple[str, ...]:
    """Build the command that promotes a learner to a voter.

    With authentication enabled, older versions of etcd need the leader's endpoint.
    """
    return make_etcdctl_command(
        access, "member", "promote", format(member_id, "x"), endpoints=endpoints, timeout="10s"
    )


def make_move_leader_command(access: ClientAccess, member_id: int, leader_url: str) -> tuple[str, ...]:
    """Build ``move-leader``. It is sent to the current leader, which has to hand over leadership itself.

    Up to 3.4.20 and 3.5.4, this etcdctl command reads its environment twice and reports a conflict with
    itself. The certificate is therefore passed as flags, even in the container.
    """
    argv = make_etcdctl_command(
        access, "move-leader", format(member_id, "x"), endpoints=(leader_url,), timeout="10s"
    )
    if not access.container:
        return argv
    etcdctl_args = argv[argv.index("etcdctl") + 1 :]
    return (*_make_container_prefix(access), "sh", "-c", _ENV_TO_FLAGS_SCRIPT, "etcdctl", *etcdctl_args)


def make_alarm_list_command(access: ClientAccess, endpoints: Sequence[str] | None = None) -> tuple[str, ...]:
    return make_etcdctl_command(access, "alarm", "list", endpoints=endpoints, json=True)


def make_alarm_disarm_command(
    access: ClientAccess, endpoints: Sequence[str] | None = None
) -> tuple[str, ...]:
    return make_etcdctl_command(access, "alarm", "disarm", endpoints=endpoints, timeout="10s")


def make_defrag_command(access: ClientAccess, endpoint: str, timeout: str = "120s") -> tuple[str, ...]:
    """Build ``defrag`` for a single member, because a member does not respond while it is defragmented."""
    return make_etcdctl_command(access, "defrag", endpoints=(endpoint,), timeout=timeout)


def make_compact_command(
    access: ClientAccess, revision: int, endpoints: Sequence[str] | None = None, timeout: str = "1800s"
) -> tuple[str, ...]:
    """Build the command that discards revisions before ``revision`` and waits until the pages are free."""
    args = ("compaction", "--physical", str(revision))
    return make_etcdctl_command(access, *args, endpoints=endpoints, timeout=timeout)


def make_get_at_revision_command(
    access: ClientAccess, revision: int, endpoints: Sequence[str] | None = None
) -> tuple[str, ...]:
    """Build a read at ``revision``, which fails if that revision is compacted. The key need not exist."""
    return make_etcdctl_command(
        access, "get", "health", f"--rev={revision}", endpoints=endpoints, timeout="10s"
    )


def make_put_command(
    access: ClientAccess, key: str, value: str, endpoints: Sequence[str] | None = None
) -> tuple[str, ...]:
    return make_etcdctl_command(access, "put", "--", key, value, endpoints=endpoints, timeout="10s")


def make_delete_command(
    access: ClientAccess, key: str, endpoints: Sequence[str] | None = None
) -> tuple[str, ...]:
    return make_etcdctl_command(access, "del", "--", key, endpoints=endpoints, timeout="10s")


def make_openssl_pipe_command(
    address: str,
    port: int,
    *,
    certificate: str,
    key: str,
    ca: str,
    sudo: Sequence[str] = ("sudo", "-n"),
    openssl: str = "openssl",
) -> tuple[str, ...]:
    """Build the command that opens a TLS connection to etcd over standard input and output.

    The private key stays on the host. The server certificate must be valid for ``address``, and only ``ca``
    is trusted. ``-no_ign_eof`` after ``-quiet`` makes openssl exit when its input ends, so it does not
    outlive the SSH channel. ``-nocommands`` keeps input that starts with Q or R from being read as a command.
    """
    host = address.strip("[]")
    if is_ip_address(host):
        host_flags: tuple[str, ...] = ("-verify_ip", host)
    else:
        host_flags = ("-verify_hostname", host, "-servername", host)
    return (
        *sudo,
        openssl,
        "s_client",
        "-quiet",
        "-no_ign_eof",
        "-nocommands",
        "-connect",
        format_host_port(host, port),
        "-cert",
        certificate,
        "-key",
        key,
        "-CAfile",
        ca,
        "-no-CApath",
        "-verify_return_error",
        *host_flags,
    )


def format_host_port(address: str, port: int) -> str:
    """Return ``address:port``, with brackets around an IPv6 address."""
    host = address.strip("[]")
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def is_ip_address(name: str) -> bool:
    """Return whether ``name`` is an IPv4 or IPv6 address."""
    try:
        ipaddress.ip_address(name.partition("%")[0])  # without an IPv6 zone such as %eth0
    except ValueError:
        return False
    return True
