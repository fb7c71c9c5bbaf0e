"""Build commands for etcd as argv tuples. Nothing is run or quoted here."""

from __future__ import annotations

import ipaddress
from collections.abc import Sequence
from dataclasses import dataclass, replace

COMMAND_TIMEOUT = "2s"
DIAL_TIMEOUT = "2s"
_ENVIRONMENT = ("ETCDCTL_ENDPOINTS", "ETCDCTL_CACERT", "ETCDCTL_CERT", "ETCDCTL_KEY")
_BY_FLAGS = (
    "exec env -u ETCDCTL_ENDPOINTS -u ETCDCTL_CACERT -u ETCDCTL_CERT -u ETCDCTL_KEY ETCDCTL_API=3 etcdctl "
    '${ETCDCTL_CACERT:+"--cacert=$ETCDCTL_CACERT"} ${ETCDCTL_CERT:+"--cert=$ETCDCTL_CERT"} '
    '${ETCDCTL_KEY:+"--key=$ETCDCTL_KEY"} "$@"'
)
# The static pod of a restore has no etcdctl container, but its etcd container has the program.
_IN_CONTAINER = (
    'for name in etcdctl etcd; do id=$("$0" ps -q --state Running --label '
    '"io.kubernetes.container.name=$name" --label io.kubernetes.pod.namespace=openshift-etcd | head -n 1); '
    '[ -z "$id" ] || exec "$0" exec "$id" "$@"; done; echo "no container of etcd runs here" >&2; exit 1'
)
# Found in the journals of earlier versions. It wrongly matches the containers of other pods too.
_IN_ANY_CONTAINER = (
    'for name in etcdctl etcd; do id=$("$0" ps -q --state Running --label '
    '"io.kubernetes.container.name=$name" | head -n 1); [ -z "$id" ] || exec "$0" exec "$id" "$@"; done; '
    'echo "no container of etcd runs here" >&2; exit 1'
)


@dataclass(frozen=True, slots=True)
class ClientAccess:
    """How etcdctl runs on a host, and which client certificate it uses.

    If ``container`` is set, etcdctl runs in that container. The certificate then comes from the container's
    environment, because the host's paths do not exist inside it.
    """

    ca: str = ""
    certificate: str = ""
    key: str = ""
    endpoints: tuple[str, ...] = ()
    etcdctl: str = "etcdctl"
    container: str = ""
    crictl: str = "crictl"
    sudo: tuple[str, ...] = ("sudo", "-n")
    by_name: bool = False  # the container is looked up when the command runs

    @property
    def lasting(self) -> ClientAccess:
        """A copy for commands that are shown now and run later, since a rollout changes the container ID."""
        return replace(self, by_name=True)


def etcdctl(
    access: ClientAccess,
    *words: str,
    endpoints: Sequence[str] | None = None,
    json: bool = False,
    timeout: str | None = COMMAND_TIMEOUT,
) -> tuple[str, ...]:
    """Build an etcdctl command. ``endpoints`` defaults to those of ``access``.

    etcdctl fails if an option is set both by a flag and in the environment, so the variables for the flags
    used here are unset.
    """
    where = tuple(access.endpoints if endpoints is None else endpoints)
    head = access.sudo
    if access.container:
        head = (*_inside(access), "env", "-u", _ENVIRONMENT[0])
        identity: tuple[str, ...] = ()
        program = "etcdctl"
    else:
        head = (*head, "env", *(word for name in _ENVIRONMENT for word in ("-u", name)))
        given = (("--cacert", access.ca), ("--cert", access.certificate), ("--key", access.key))
        identity = tuple(f"{flag}={value}" for flag, value in given if value)
        program = access.etcdctl
    limits = (f"--command-timeout={timeout}",) if timeout else ()
    return (
        *head,
        "ETCDCTL_API=3",
        program,
        *((f"--endpoints={','.join(where)}",) if where else ()),
        *identity,
        f"--dial-timeout={DIAL_TIMEOUT}",
        *limits,
        *(("-w", "json") if json else ()),
        *words,
    )


def _inside(access: ClientAccess) -> tuple[str, ...]:
    """Return the prefix that runs a command in the container."""
    if access.by_name:
        return (*access.sudo, "sh", "-c", _IN_CONTAINER, access.crictl)
    return (*access.sudo, access.crictl, "exec", access.container)


def correct_script(word: str) -> str:
    """Return an argument of a recorded command, replacing the faulty script of an earlier version."""
    return _IN_CONTAINER if word == _IN_ANY_CONTAINER else word


def endpoint_status_json(access: ClientAccess, endpoints: Sequence[str] | None = None) -> tuple[str, ...]:
    return etcdctl(access, "endpoint", "status", endpoints=endpoints, json=True)


def endpoint_health_json(access: ClientAccess, endpoints: Sequence[str] | None = None) -> tuple[str, ...]:
    return etcdctl(access, "endpoint", "health", endpoints=endpoints, json=True)


def endpoint_hashkv_json(
    access: ClientAccess, revision: int = 0, endpoints: Sequence[str] | None = None
) -> tuple[str, ...]:
    at = (f"--rev={revision}",) if revision else ()
    return etcdctl(access, "endpoint", "hashkv", *at, endpoints=endpoints, json=True, timeout="10s")


def member_list_json(access: ClientAccess, endpoints: Sequence[str] | None = None) -> tuple[str, ...]:
    return etcdctl(access, "member", "list", endpoints=endpoints, json=True)


def member_remove(
    access: ClientAccess, member_id: int, endpoints: Sequence[str] | None = None
) -> tuple[str, ...]:
    """Build ``member remove``. etcdctl expects the ID in hex without padding."""
    return etcdctl(access, "member", "remove", format(member_id, "x"), endpoints=endpoints, timeout="10s")


def member_add(
    access: ClientAccess,
    name: str,
    peer_urls: Sequence[str],
    *,
    learner: bool,
    endpoints: Sequence[str] | None = None,
) -> tuple[str, ...]:
    """Build ``member add``.

    The ETCD_INITIAL_CLUSTER that it prints lacks the names of members that never started, so the caller must
    build that value separately.
    """
    learner_flags = ("--learner",) if learner else ()
    words = ("member", "add", name, f"--peer-urls={','.join(peer_urls)}", *learner_flags)
    return etcdctl(access, *words, endpoints=endpoints, timeout="10s")


def member_promote(
    access: ClientAccess, member_id: int, endpoints: Sequence[str] | None = None
) -> tuple[str, ...]:
    """Build the command that promotes a learner to a voter.

    With authentication enabled, older versions of etcd need the leader's endpoint.
    """
    return etcdctl(access, "member", "promote", format(member_id, "x"), endpoints=endpoints, timeout="10s")


def move_leader(access: ClientAccess, member_id: int, leader: str) -> tuple[str, ...]:
    """Build ``move-leader``. It is sent to the current leader, which has to hand over leadership itself.

    Up to 3.4.20 and 3.5.4, this etcdctl command reads its environment twice and reports a conflict with
    itself. The certificate is therefore passed as flags, even in the container.
    """
    argv = etcdctl(access, "move-leader", format(member_id, "x"), endpoints=(leader,), timeout="10s")
    if not access.container:
        return argv
    words = argv[argv.index("etcdctl") + 1 :]
    return (*_inside(access), "sh", "-c", _BY_FLAGS, "etcdctl", *words)


def alarm_list_json(access: ClientAccess, endpoints: Sequence[str] | None = None) -> tuple[str, ...]:
    return etcdctl(access, "alarm", "list", endpoints=endpoints, json=True)


def alarm_disarm(access: ClientAccess, endpoints: Sequence[str] | None = None) -> tuple[str, ...]:
    return etcdctl(access, "alarm", "disarm", endpoints=endpoints, timeout="10s")


def defragment(access: ClientAccess, endpoint: str, timeout: str = "120s") -> tuple[str, ...]:
    """Build ``defrag`` for a single member, because a member does not respond while it is defragmented."""
    return etcdctl(access, "defrag", endpoints=(endpoint,), timeout=timeout)


def compact(
    access: ClientAccess, revision: int, endpoints: Sequence[str] | None = None, timeout: str = "1800s"
) -> tuple[str, ...]:
    """Build the command that discards revisions before ``revision`` and waits until the pages are free."""
    words = ("compaction", "--physical", str(revision))
    return etcdctl(access, *words, endpoints=endpoints, timeout=timeout)


def get_at(access: ClientAccess, revision: int, endpoints: Sequence[str] | None = None) -> tuple[str, ...]:
    """Build a read at ``revision``, which fails if that revision is compacted. The key need not exist."""
    return etcdctl(access, "get", "health", f"--rev={revision}", endpoints=endpoints, timeout="10s")


def put(
    access: ClientAccess, key: str, value: str, endpoints: Sequence[str] | None = None
) -> tuple[str, ...]:
    return etcdctl(access, "put", "--", key, value, endpoints=endpoints, timeout="10s")


def delete(access: ClientAccess, key: str, endpoints: Sequence[str] | None = None) -> tuple[str, ...]:
    return etcdctl(access, "del", "--", key, endpoints=endpoints, timeout="10s")


def openssl_pipe(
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
    bare = address.strip("[]")
    check = "-verify_ip" if is_address(bare) else "-verify_hostname"
    return (
        *sudo,
        openssl,
        "s_client",
        "-quiet",
        "-no_ign_eof",
        "-nocommands",
        "-connect",
        authority(bare, port),
        "-cert",
        certificate,
        "-key",
        key,
        "-CAfile",
        ca,
        "-no-CApath",
        "-verify_return_error",
        check,
        bare,
        *(("-servername", bare) if check == "-verify_hostname" else ()),
    )


def authority(address: str, port: int) -> str:
    """Return ``address:port``, with brackets around an IPv6 address."""
    bare = address.strip("[]")
    return f"[{bare}]:{port}" if ":" in bare else f"{bare}:{port}"


def is_address(name: str) -> bool:
    """Return whether ``name`` is an IPv4 or IPv6 address."""
    try:
        ipaddress.ip_address(name.partition("%")[0])
    except ValueError:
        return False
    return True
