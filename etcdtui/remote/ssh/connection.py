"""Open an SSH connection: create its sockets, check the host key, and log in."""

from __future__ import annotations

import contextlib
import ipaddress
import logging
import socket
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field

import paramiko
from paramiko.ssh_exception import IncompatiblePeer

from etcdtui.errors import (
    AuthFailed,
    ConnectionRefused,
    EtcdTuiError,
    HostKeyUnknown,
    NameUnknown,
    TimedOut,
    Unreachable,
)
from etcdtui.remote.ssh import auth as ssh_auth
from etcdtui.remote.ssh.config import SshTarget
from etcdtui.remote.ssh.host_key import HostKeyCheck
from etcdtui.remote.ssh.paramiko_internals import Transport
from etcdtui.remote.ssh.proxy_command import ProxyCommand
from etcdtui.remote.watchdog import Watchdog
from etcdtui.text import reason

# Without a handler paramiko would print errors over the screen.
logging.getLogger("paramiko").addHandler(logging.NullHandler())

FAST_CIPHERS = ("aes128-gcm@openssh.com", "aes256-gcm@openssh.com")

_FAMILIES = {"inet": (socket.AF_INET,), "inet6": (socket.AF_INET6,)}

_WATCHDOG = Watchdog()


@dataclass(frozen=True, slots=True)
class Limits:
    """The timeout in seconds for each phase of connecting to one hop."""

    tcp: float = 5.0
    banner: float = 8.0
    login: float = 10.0
    channel: float = 8.0


@dataclass(eq=False)
class Link:
    """An authenticated connection. Once it is ``retired``, no new channels are opened on it."""

    transport: paramiko.Transport
    below: list[Callable[[], None]]
    users: int = 0
    capacity: int = 8
    retired: bool = False
    given_up: str = ""
    """Why etcdtui closed the connection, as a clause. Empty if it is open or the other side closed it."""
    _closing: threading.Lock = field(default_factory=threading.Lock)

    @property
    def alive(self) -> bool:
        return self.transport.is_active() and not self.retired

    def close(self) -> None:
        """Close the connection and its underlying layers. It is safe to call twice, and from any thread."""
        self.retired = True
        with self._closing:
            self.transport.close()
            _undo(self.below)

    @contextlib.contextmanager
    def guard(self, seconds: float) -> Iterator[None]:
        """Close the connection if the block takes too long, because some paramiko calls have no timeout."""

        def bite() -> None:
            self.given_up = self.given_up or f"the host did not answer for {seconds:.2g} s"
            self.close()

        number = _WATCHDOG.start(seconds, bite)
        try:
            yield
        finally:
            _WATCHDOG.cancel(number)


def connect(target: SshTarget, limits: Limits, phase: Callable[[str], None]) -> Link:
    """Connect to ``target``, checking the host key and logging in at every hop.

    ``on_phase`` receives a clause that says what did not happen, for use if the current phase times out.
    Raises Unreachable and its subclasses, AuthFailed, HostKeyUnknown or HostKeyChanged.
    """
    below: list[Callable[[], None]] = []
    hop = target
    try:
        via: paramiko.Transport | None = None
        before = ""
        for hop in (*target.jumps, target):
            sock = _socket(hop, limits, phase, below, via, before)
            via, before = _transport(hop, sock, limits, phase, below), hop.name
        assert via is not None
        below.pop()  # the last transport is closed by the connection itself
        return Link(via, below)
    except BaseException as exc:
        _undo(below)
        if isinstance(exc, Unreachable | AuthFailed | HostKeyUnknown):
            # An ignored option of ssh_config may be the reason.
            exc.hint = " ".join(filter(None, (exc.hint, *hop.notes)))
        if isinstance(exc, AuthFailed) and hop is not target:
            exc.hint += (
                f" ssh itself may be able to log in. Keep a connection open with ControlMaster, and give "
                f"{target.name} ProxyCommand ssh -W %h:%p {hop.name} in ssh_config instead of ProxyJump."
            )
        elif isinstance(exc, AuthFailed) and hop.user != "core":
            exc.hint += f" On OpenShift the user is core: core@{hop.name}."
        raise


def _undo(below: list[Callable[[], None]]) -> None:
    # Close the lowest layer first, because closing a channel of a frozen connection could block.
    while below:
        with contextlib.suppress(Exception):
            below.pop(0)()


def _socket(
    hop: SshTarget,
    limits: Limits,
    phase: Callable[[str], None],
    below: list[Callable[[], None]],
    via: paramiko.Transport | None,
    before: str,
) -> socket.socket | paramiko.Channel | ProxyCommand:
    if via is not None:
        phase(f"the jump host {before} did not reach {hop.name}")
        try:
            channel = via.open_channel(
                "direct-tcpip", (hop.address, hop.port), ("127.0.0.1", 0), timeout=limits.channel
            )
        except paramiko.ChannelException as exc:
            if exc.code == 1:
                raise Unreachable(
                    f"The jump host {before} does not forward to {hop.address}:{hop.port}: {exc.text}.",
                    "Its sshd needs AllowTcpForwarding.",
                ) from exc
            raise ConnectionRefused(
                f"The jump host {before} cannot reach {hop.address}:{hop.port}: {exc.text}.",
                f"Check that {hop.name} is running and that {before} is allowed to reach it.",
            ) from exc
        except (paramiko.SSHException, EOFError, OSError) as exc:
            detail = reason(exc, "it closed the connection")
            raise TimedOut(
                f"The jump host {before} did not reach {hop.address}:{hop.port}: {detail}."
            ) from exc
        below.append(channel.close)
        return channel
    if hop.proxy_command:
        phase("its ProxyCommand did not start")
        command = ProxyCommand(hop.proxy_command)
        below.append(command.end)
        return command
    phase(f"{hop.address}:{hop.port} did not accept a connection")
    sock = _tcp(hop, limits.tcp)
    below.append(sock.close)
    return sock


def _tcp(hop: SshTarget, timeout: float) -> socket.socket:
    deadline = time.monotonic() + timeout
    where = f"{hop.name} ({hop.address}:{hop.port})" if hop.name != hop.address else f"{hop.name}:{hop.port}"
    failures: list[OSError] = []
    families = _FAMILIES.get(hop.address_family, (socket.AF_INET, socket.AF_INET6))
    addresses = [(family, address) for family, address in _addresses(hop, timeout) if family in families]
    for number, (family, address) in enumerate(addresses):
        # Split the time, so that an address that drops packets leaves some for the others.
        left = (deadline - time.monotonic()) / (len(addresses) - number)
        try:
            return _connected(family, address, hop.bind_address, max(0.1, left))
        except OSError as exc:
            failures.append(exc)
    # With several addresses, a refusal says the most about the host, because it was reached.
    told = (ConnectionRefusedError, TimeoutError, OSError)
    failure = next((exc for kind in told for exc in failures if isinstance(exc, kind)), None)
    if isinstance(failure, TimeoutError):
        raise TimedOut(
            f"{where} does not answer: no TCP connection within {timeout:g} s.",
            "The machine may be down, or a firewall may be dropping the packets.",
        ) from failure
    if isinstance(failure, ConnectionRefusedError):
        raise ConnectionRefused(
            f"{where} refuses the connection: nothing is listening on that port.",
            "The machine is up. Check that sshd is running and that the port is correct.",
        ) from failure
    if failure is None:
        raise Unreachable(
            f"{where} has no address that AddressFamily {hop.address_family} in ssh_config allows."
        )
    detail = failure.strerror or str(failure)
    raise Unreachable(
        f"{where} cannot be reached: {detail}.", "Check the network, VPN or route."
    ) from failure


def _connected(family: int, address: tuple[object, ...], source: str, timeout: float) -> socket.socket:
    sock = socket.socket(family, socket.SOCK_STREAM)  # fails where this machine has no IPv6
    try:
        sock.settimeout(timeout)
        if source:
            sock.bind((source, 0))
        sock.connect(address)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    except OSError:
        sock.close()
        raise
    return sock


def _addresses(hop: SshTarget, timeout: float) -> list[tuple[int, tuple[object, ...]]]:
    """Resolve the hop's address in a thread, because the system resolver has no timeout."""
    with contextlib.suppress(ValueError):
        number = ipaddress.ip_address(hop.address)
        family = socket.AF_INET if number.version == 4 else socket.AF_INET6
        return [(family, (hop.address, hop.port))]
    addresses: list[tuple[int, tuple[object, ...]]] = []
    failure: list[OSError | UnicodeError] = []

    def ask() -> None:
        try:
            for family, _, _, _, address in socket.getaddrinfo(
                hop.address, hop.port, type=socket.SOCK_STREAM
            ):
                addresses.append((family, tuple(address)))
        except (OSError, UnicodeError) as exc:
            failure.append(exc)

    thread = threading.Thread(target=ask, name=f"resolve {hop.address}", daemon=True)
    thread.start()
    thread.join(timeout)
    if failure:
        detail = getattr(failure[0], "strerror", None) or failure[0]
        raise NameUnknown(
            f"The name {hop.address} does not resolve ({detail}).",
            "Check its spelling and DNS, or give the host an address in the configuration.",
        ) from failure[0]
    if thread.is_alive() or not addresses:
        raise TimedOut(f"The name {hop.address} was not resolved within {timeout:g} s.", "Check DNS.")
    return list(addresses)


def _transport(
    hop: SshTarget,
    sock: socket.socket | paramiko.Channel | ProxyCommand,
    limits: Limits,
    phase: Callable[[str], None],
    below: list[Callable[[], None]],
) -> paramiko.Transport:
    check = HostKeyCheck(hop)
    command = sock if isinstance(sock, ProxyCommand) else None
    transport = Transport(sock.socket if isinstance(sock, ProxyCommand) else sock, check.certified)
    transport.daemon = True
    below.append(transport.close)
    transport.banner_timeout = transport.handshake_timeout = limits.banner
    transport.auth_timeout = limits.login
    transport.channel_timeout = limits.channel
    options = transport.get_security_options()
    options.ciphers = _first(FAST_CIPHERS, options.ciphers)
    options.key_types = _first(_algorithms(check.key_types), options.key_types)
    phase(f"the sshd of {hop.name} sent no greeting")
    started = time.monotonic()
    try:
        transport.start_client(timeout=2 * limits.banner + 1)
        key = transport.get_remote_server_key()
    except IncompatiblePeer as exc:
        raise Unreachable(
            f"{hop.name} offers only SSH algorithms that are no longer accepted: {reason(exc)}.",
            "Servers that support nothing newer than SHA-1 cannot be used. Update its sshd.",
        ) from exc
    except (paramiko.SSHException, EOFError, OSError) as exc:
        if command and (error_text := command.last_words()):
            raise Unreachable(
                f"The ProxyCommand to {hop.name} failed to connect: {error_text}.",
                f"Try it by hand: ssh {hop.name}",
            ) from exc
        if time.monotonic() - started >= limits.banner - 0.2:
            raise silent(hop, f"no SSH greeting within {limits.banner:g} s") from exc
        raise Unreachable(
            f"{hop.name} closed the connection before the login ({reason(exc, 'no reason given')}).",
            "Its sshd may be overloaded (MaxStartups) or still starting, or that port may not be an sshd.",
        ) from exc
    check(key)
    phase(f"{hop.name} did not respond to the login of {hop.user}")
    ssh_auth.authenticate(transport, hop)
    transport.set_keepalive(15)
    return transport


def silent(hop: SshTarget, what: str) -> TimedOut:
    """Return the error for a host whose kernel accepts connections while its sshd does not answer."""
    return TimedOut(
        f"{hop.name} accepts connections but does not answer: {what}.",
        "Its sshd is frozen or the machine is overloaded. Check its console.",
    )


def is_connection_error(exc: BaseException) -> bool:
    """Return whether a network or a server can cause this exception. Any other exception is a bug."""
    return isinstance(exc, EtcdTuiError | paramiko.SSHException | EOFError | OSError)


def as_error(exc: BaseException, name: str) -> EtcdTuiError:
    """Convert the exception of a broken connection into an etcdtui error."""
    if isinstance(exc, EtcdTuiError):
        return exc
    said = str(exc) or "the other side closed it"
    return Unreachable(f"The SSH connection to {name} broke: {said}.", "etcdtui will reconnect.")


def _algorithms(key_types: tuple[str, ...]) -> tuple[str, ...]:
    """List the signature algorithms for the given known_hosts key types."""
    names: list[str] = []
    for key_type in key_types:
        names += ("rsa-sha2-512", "rsa-sha2-256") if key_type == "ssh-rsa" else (key_type,)
    return tuple(names)


def _first(wanted: Sequence[str], offered: Sequence[str]) -> tuple[str, ...]:
    return tuple(w for w in wanted if w in offered) + tuple(o for o in offered if o not in wanted)
