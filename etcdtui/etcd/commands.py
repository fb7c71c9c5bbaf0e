"""Commands for etcd as argv tuples. Nothing is run or quoted here."""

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
# In the records of earlier versions. It also finds the containers of other pods.
_IN_ANY_CONTAINER = (
    'for name in etcdctl etcd; do id=$("$0" ps -q --state Running --label '
    '"io.kubernetes.container.name=$name" | head -n 1); [ -z "$id" ] || exec "$0" exec "$id" "$@"; done; '
    'echo "no container of etcd runs here" >&2; exit 1'
)


@dataclass(frozen=True, slots=True)
class ClientAccess:
    """How etcdctl runs on a host, and with which client certificate.

    ``container``: the container to run it in. Its environment then sets the certificate, because
    the host's paths do not exist inside.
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
        """For commands that are shown first and run later: each rollout changes the container's ID."""
        return replace(self, by_name=True)


def etcdctl(
    access: ClientAccess,
    *words: str,
    endpoints: Sequence[str] | None = None,
    json: bool = False,
    timeout: str | None = COMMAND_TIMEOUT,
) -> tuple[str, ...]:
    """An etcdctl command. ``endpoints`` defaults to those of ``access``.

    etcdctl fails if an option is set both by a flag and in the environment, so variables
    for the flags used here are unset.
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
    """Prefix that runs a command in the container."""
    if access.by_name:
        return (*access.sudo, "sh", "-c", _IN_CONTAINER, access.crictl)
    return (*access.sudo, access.crictl, "exec", access.container)


def correct_script(word: str) -> str:
    """A word of a recorded command; a script that an earlier version got wrong is replaced."""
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
    """etcdctl expects the ID in hex without padding."""
    return etcdctl(access, "member", "remove", format(member_id, "x"), endpoints=endpoints, timeout="10s")


def member_add(
    access: ClientAccess,
    name: str,
    peer_urls: Sequence[str],
    *,
    learner: bool,
    endpoints: Sequence[str] | None = None,
) -> tuple[str, ...]:
    """ETCD_INITIAL_CLUSTER in its output lacks the names of members that never
    started, so it must be built separately."""
    words = ("member", "add", name, f"--peer-urls={','.join(peer_urls)}", *(("--learner",) * learner))
    return etcdctl(access, *words, endpoints=endpoints, timeout="10s")


def member_promote(
    access: ClientAccess, member_id: int, endpoints: Sequence[str] | None = None
) -> tuple[str, ...]:
    """Promote a learner to a voter. With authentication enabled, older
    versions need the leader's endpoint."""
    return etcdctl(access, "member", "promote", format(member_id, "x"), endpoints=endpoints, timeout="10s")


def move_leader(access: ClientAccess, member_id: int, leader: str) -> tuple[str, ...]:
    """``leader``: client URL of the present leader, which has to transfer the leadership itself.

    Up to 3.4.20 and 3.5.4 this etcdctl command reads its environment twice and reports a conflict with
    itself. So the certificate is given by flags even in the container.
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
    """For one member at a time, because it does not respond during its defragmentation."""
    return etcdctl(access, "defrag", endpoints=(endpoint,), timeout=timeout)


def compact(
    access: ClientAccess, revision: int, endpoints: Sequence[str] | None = None, timeout: str = "1800s"
) -> tuple[str, ...]:
    """Discard older revisions than ``revision``; returns when the pages are free."""
    words = ("compaction", "--physical", str(revision))
    return etcdctl(access, *words, endpoints=endpoints, timeout=timeout)


def get_at(access: ClientAccess, revision: int, endpoints: Sequence[str] | None = None) -> tuple[str, ...]:
    """Read a key, which need not exist, at ``revision``: fails if that is compacted."""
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
    """TLS connection to etcd over standard input and output.

    The private key stays on the host. The server certificate must be valid for ``address``, and only
    ``ca`` is trusted. ``-no_ign_eof`` after ``-quiet`` ends openssl
    with its input, so it does not outlive the SSH channel. ``-nocommands`` keeps input that starts
    with Q or R from being read as a command.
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
    """``address:port``, with brackets around an IPv6 address."""
    bare = address.strip("[]")
    return f"[{bare}]:{port}" if ":" in bare else f"{bare}:{port}"


def is_address(name: str) -> bool:
    """Whether it is an IPv4 or IPv6 address."""
    try:
        ipaddress.ip_address(name.partition("%")[0])
    except ValueError:
        return False
    return True
