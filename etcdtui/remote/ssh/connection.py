"""Open an SSH connection: create its sockets, check the host key, and log in."""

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

from etcdtui.advice_text import Advice
from etcdtui.errors import (
    AuthFailed,
    ConnectionRefused,
    EtcdTuiError,
    ForwardingRefused,
    HostKeyChanged,
    HostKeyUnknown,
    HostNotReady,
    NameNotResolved,
    TimedOut,
    Unreachable,
)
from etcdtui.parallel import BackgroundCall, Failure, Timeout
from etcdtui.remote.ssh import public_key_auth
from etcdtui.remote.ssh.config import SshTarget
from etcdtui.remote.ssh.host_key import HostKeyCheck
from etcdtui.remote.ssh.keywords import explain_ignored_keywords
from etcdtui.remote.ssh.paramiko_internals import PatchedTransport
from etcdtui.remote.ssh.proxy_command import ProxyCommand
from etcdtui.remote.ssh.ssh_socket import SshSocket
from etcdtui.remote.watchdog import Watchdog
from etcdtui.text import describe_exception

# Without a handler paramiko would print errors over the screen.
logging.getLogger("paramiko").addHandler(logging.NullHandler())

SLOW_LOGIN_HINT = "If logins are only slow, raise ConnectTimeout in ssh_config."
FAST_CIPHERS = ("aes128-gcm@openssh.com", "aes256-gcm@openssh.com")
_KEEPALIVE_INTERVAL = 15  # seconds
# paramiko wakes up ten times a second to see whether it was closed. Our own socket tells it at once.
_IDLE_WAKEUP_INTERVAL = 2.0  # seconds
_ADMINISTRATIVELY_PROHIBITED = 1  # SSH's reason code for a channel that the server does not allow

_FAMILIES = {"inet": (socket.AF_INET,), "inet6": (socket.AF_INET6,)}

_WATCHDOG = Watchdog()


class NoCommonAlgorithm(Unreachable):
    """ssh knows more algorithms than paramiko."""


@dataclass(frozen=True, slots=True)
class ConnectTimeouts:
    """The timeout in seconds for each phase of connecting to one hop."""

    tcp: float = 5.0
    banner: float = 8.0
    login: float = 10.0
    channel: float = 8.0

    def with_connect_timeout(self, seconds: float) -> ConnectTimeouts:
        """Apply ConnectTimeout. ssh does not limit the phases after the greeting, so they only grow."""
        if not seconds:
            return self
        return ConnectTimeouts(seconds, seconds, max(self.login, seconds), max(self.channel, seconds))


@dataclass(eq=False)
class SshConnection:
    """An authenticated connection. Once it is ``retired``, no new channels are opened on it."""

    transport: paramiko.Transport
    lower_layer_closers: list[Callable[[], None]]
    open_channels: int = 0
    capacity: int = 8  # the most channels that may be open at once
    retired: bool = False
    is_for_polls: bool = False  # it is compressed, which would slow a transfer down
    close_reason: str = ""
    """Why etcdtui closed the connection, as a clause. Empty if it is open or the other side closed it."""
    _close_lock: threading.Lock = field(default_factory=threading.Lock)

    @property
    def is_alive(self) -> bool:
        return self.transport.is_active() and not self.retired

    def close(self) -> None:
        """Close the connection and its underlying layers. It is safe to call twice, and from any thread."""
        self.retired = True
        with self._close_lock:
            try:
                self.transport.close()
            except AttributeError:  # paramiko trips over a channel that another thread is just opening
                self.transport.sock.close()
            _close_layers(self.lower_layer_closers)

    @contextlib.contextmanager
    def close_on_timeout(self, seconds: float) -> Iterator[None]:
        """Close the connection if the block takes too long, because some paramiko calls have no timeout."""

        def on_timeout() -> None:
            self.close_reason = self.close_reason or f"the host did not answer for {seconds:.2g} s"
            self.close()

        timer_id = _WATCHDOG.start_timer(seconds, on_timeout)
        try:
            yield
        finally:
            _WATCHDOG.cancel_timer(timer_id)


def open_connection(
    target: SshTarget, timeouts: ConnectTimeouts, on_phase: Callable[[str], None]
) -> SshConnection:
    """Connect to ``target``, checking the host key and logging in at every hop.

    ``on_phase`` receives the words that complete "waiting for".
    Raises Unreachable and its subclasses, AuthFailed, HostKeyUnknown or HostKeyChanged.
    """
    closers: list[Callable[[], None]] = []
    hop, has_host_answered = target, False
    try:
        via: paramiko.Transport | None = None
        jump_name = ""
        for hop in (*target.jumps, target):
            hop_timeouts = timeouts.with_connect_timeout(hop.connect_timeout)
            sock = _open_socket(hop, hop_timeouts, on_phase, closers, via, jump_name)
            has_host_answered = hop is target and _leads_to_host_itself(sock)
            via = _start_transport(hop, sock, hop_timeouts, on_phase, closers)
            jump_name = hop.name
        assert via is not None
        closers.pop()  # the last transport is closed by the connection itself
        return SshConnection(via, closers)
    except BaseException as exc:
        _close_layers(closers)
        if isinstance(exc, HostNotReady):  # no setting is to blame
            raise
        if isinstance(exc, HostKeyUnknown) and hop is not target:
            exc.is_first_key = False
        if isinstance(exc, Unreachable):
            exc.has_host_answered = has_host_answered
        if isinstance(exc, Unreachable | AuthFailed | HostKeyUnknown | HostKeyChanged):
            # An ignored option of ssh_config may be the reason.
            ignored = explain_ignored_keywords(hop.ignored_keywords, exc)
            exc.hint = Advice(exc.hint, *ignored, *hop.notes)
        is_user_doubtful = hop.user != "core" and not isinstance(exc, public_key_auth.LoginIncomplete)
        if isinstance(exc, AuthFailed) and hop is target and is_user_doubtful:
            exc.hint = Advice(exc.hint, f"On OpenShift the user is core: core@{hop.name}.")
        raise


def _leads_to_host_itself(sock: socket.socket | paramiko.Channel | ProxyCommand) -> bool:
    """Return whether the target accepted this stream. A ProxyCommand or a local tunnel opens without it."""
    if isinstance(sock, socket.socket):
        with contextlib.suppress(OSError):
            return not ipaddress.ip_address(sock.getpeername()[0]).is_loopback
    return isinstance(sock, paramiko.Channel)


def _close_layers(closers: list[Callable[[], None]]) -> None:
    # Close the lowest layer first, because closing a channel of a frozen connection could block.
    while closers:
        with contextlib.suppress(Exception):
            closers.pop(0)()


def _open_socket(
    hop: SshTarget,
    timeouts: ConnectTimeouts,
    on_phase: Callable[[str], None],
    closers: list[Callable[[], None]],
    via: paramiko.Transport | None,
    jump_name: str,
) -> socket.socket | paramiko.Channel | ProxyCommand:
    """Open a byte stream to ``hop`` through the jump host ``via``, its ProxyCommand, or plain TCP.

    The function that closes the stream is appended to ``closers``.
    """
    if via is not None:
        on_phase(f"the jump host {jump_name} to reach {hop.name}")
        try:
            channel = via.open_channel(
                "direct-tcpip", (hop.address, hop.port), ("127.0.0.1", 0), timeout=timeouts.channel
            )
        except paramiko.ChannelException as exc:
            if exc.code == _ADMINISTRATIVELY_PROHIBITED:
                raise Unreachable(
                    f"The jump host {jump_name} does not forward to {hop.address}:{hop.port}: {exc.text}.",
                    "Its sshd needs AllowTcpForwarding.",
                ) from exc
            raise ForwardingRefused(
                f"The jump host {jump_name} cannot reach {hop.address}:{hop.port}: {exc.text}.",
                f"Check that {hop.name} is running and that {jump_name} is allowed to reach it.",
            ) from exc
        except (paramiko.SSHException, EOFError, OSError) as exc:
            detail = describe_exception(exc, "it closed the connection")
            raise TimedOut(
                f"The jump host {jump_name} did not reach {hop.address}:{hop.port}: {detail}.",
                f"Check that {hop.name} is running. {SLOW_LOGIN_HINT}",
            ) from exc
        closers.append(channel.close)
        return channel
    if hop.proxy_command:
        command = ProxyCommand(hop.proxy_command)
        closers.append(command.close)
        return command
    on_phase(f"a connection to {hop.address}:{hop.port}")
    sock = _connect_tcp(hop, timeouts.tcp)
    closers.append(sock.close)
    return sock


def _connect_tcp(hop: SshTarget, timeout: float) -> socket.socket:
    """Try each address of ``hop`` and return the first socket that connects. Raises Unreachable."""
    deadline = time.monotonic() + timeout
    label = f"{hop.name} ({hop.address}:{hop.port})" if hop.name != hop.address else f"{hop.name}:{hop.port}"
    failures: list[OSError] = []
    families = _FAMILIES.get(hop.address_family, (socket.AF_INET, socket.AF_INET6))
    addresses = [
        (family, address) for family, address in _resolve_addresses(hop, timeout) if family in families
    ]
    for index, (family, address) in enumerate(addresses):
        # Split the time, so that an address that drops packets leaves some for the others.
        attempt_timeout = (deadline - time.monotonic()) / (len(addresses) - index)
        try:
            return _connect_to_address(family, address, hop.bind_address, max(0.1, attempt_timeout))
        except OSError as exc:
            failures.append(exc)
    failure = _choose_most_telling_failure(failures)
    if isinstance(failure, TimeoutError):
        raise TimedOut(
            f"{label} does not answer: no TCP connection within {timeout:g} s.",
            "The machine may be down, or a firewall may be dropping the packets.",
        ) from failure
    if isinstance(failure, ConnectionRefusedError):
        is_tunnel = all(ipaddress.ip_address(str(address[0])).is_loopback for _, address in addresses)
        refusal = ForwardingRefused if is_tunnel else ConnectionRefused
        raise refusal(
            f"{label} refuses the connection: nothing is listening on that port.",
            "The machine is up. Check that sshd is running and that the port is correct.",
        ) from failure
    if failure is None:
        raise Unreachable(
            f"{label} has no address that AddressFamily {hop.address_family} in ssh_config allows."
        )
    detail = failure.strerror or str(failure)
    raise Unreachable(
        f"{label} cannot be reached: {detail}.", "Check the network, VPN or route."
    ) from failure


def _choose_most_telling_failure(failures: Sequence[OSError]) -> OSError | None:
    """Choose the error to report for several addresses. A refusal comes first, as the host was reached."""
    for error_class in (ConnectionRefusedError, TimeoutError, OSError):
        for failure in failures:
            if isinstance(failure, error_class):
                return failure
    return None


def _connect_to_address(
    family: int, address: tuple[object, ...], bind_address: str, timeout: float
) -> socket.socket:
    sock = SshSocket(family, socket.SOCK_STREAM)  # fails where this machine has no IPv6
    try:
        sock.settimeout(timeout)
        if bind_address:
            sock.bind((bind_address, 0))
        sock.connect(address)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    except OSError:
        sock.close()
        raise
    return sock


def _resolve_addresses(hop: SshTarget, timeout: float) -> list[tuple[int, tuple[object, ...]]]:
    """Resolve the hop's address in a thread, because the system resolver has no timeout."""
    with contextlib.suppress(ValueError):  # raised for a name; an IP address needs no lookup
        ip = ipaddress.ip_address(hop.address)
        family = socket.AF_INET if ip.version == 4 else socket.AF_INET6
        return [(family, (hop.address, hop.port))]

    def resolve() -> list[tuple[int, tuple[object, ...]]]:
        try:
            entries = socket.getaddrinfo(hop.address, hop.port, type=socket.SOCK_STREAM)
        except (OSError, UnicodeError) as exc:
            detail = getattr(exc, "strerror", None) or exc
            raise NameNotResolved(
                f"The name {hop.address} does not resolve ({detail}).",
                "Check its spelling and DNS, or give the host an address in the configuration.",
            ) from exc
        return [(family, tuple(address)) for family, _, _, _, address in entries]

    outcome = BackgroundCall(f"resolving {hop.address}", resolve, timeout).wait()
    if isinstance(outcome, Failure):
        raise outcome.error
    if isinstance(outcome, Timeout) or not outcome.value:
        raise TimedOut(f"The name {hop.address} was not resolved within {timeout:g} s.", "Check DNS.")
    return outcome.value


def _start_transport(
    hop: SshTarget,
    sock: socket.socket | paramiko.Channel | ProxyCommand,
    timeouts: ConnectTimeouts,
    on_phase: Callable[[str], None],
    closers: list[Callable[[], None]],
) -> paramiko.Transport:
    """Run the SSH handshake on ``sock``, check the host key, and log in.

    The function that closes the transport is appended to ``closers``.
    """
    check_host_key = HostKeyCheck(hop)
    proxy_command = sock if isinstance(sock, ProxyCommand) else None
    channel_or_socket = sock.socket if isinstance(sock, ProxyCommand) else sock
    transport = PatchedTransport(channel_or_socket, request_certificate=check_host_key.has_authority)
    transport.daemon = True
    closers.append(transport.close)
    transport.banner_timeout = timeouts.banner
    transport.handshake_timeout = max(timeouts.banner, timeouts.channel)
    transport.auth_timeout = timeouts.login
    transport.channel_timeout = timeouts.channel
    transport.use_compression(bool(hop.compression))
    options = transport.get_security_options()
    options.ciphers = _put_preferred_first(FAST_CIPHERS, options.ciphers)
    options.key_types = _put_preferred_first(
        _list_signature_algorithms(check_host_key.key_types), options.key_types
    )
    on_phase(
        f"the ProxyCommand ({proxy_command.program})" if proxy_command else f"the SSH greeting of {hop.name}"
    )
    started = time.monotonic()
    try:
        # Longer than the banner and handshake timeouts together, so that those expire first.
        transport.start_client(timeout=timeouts.banner + transport.handshake_timeout + 1)
        key = transport.get_remote_server_key()
    except IncompatiblePeer as exc:
        raise NoCommonAlgorithm(
            f"{hop.name} offers no SSH algorithms that etcdtui supports: {describe_exception(exc)}."
        ) from exc
    except (paramiko.SSHException, EOFError, OSError) as exc:
        # After a timeout, the command may fail merely because its socket was closed.
        has_timed_out = time.monotonic() - started >= timeouts.banner - 0.2
        if proxy_command and not has_timed_out and (error_text := proxy_command.describe_failure()):
            raise Unreachable(f"The ProxyCommand to {hop.name} failed to connect: {error_text}.") from exc
        if has_timed_out:
            if proxy_command:
                output = f" It printed: {line}." if (line := proxy_command.last_error_line) else ""
                raise TimedOut(
                    f"The ProxyCommand ({proxy_command.program}) did not reach {hop.name} "
                    f"within {timeouts.banner:g} s.{output}",
                    SLOW_LOGIN_HINT,
                ) from exc
            raise make_unresponsive_error(hop, f"no SSH greeting within {timeouts.banner:g} s") from exc
        if proxy_command:
            raise Unreachable(
                f"The ProxyCommand ({proxy_command.program}) ended before the login to {hop.name}."
            ) from exc
        raise Unreachable(
            f"{hop.name} closed the connection before the login "
            f"({describe_exception(exc, 'no reason given')}).",
            "Its sshd may be overloaded (MaxStartups) or still starting, or that port may not be an sshd.",
        ) from exc
    check_host_key(key)
    public_key_auth.authenticate(transport, hop, on_phase)
    transport.set_keepalive(_KEEPALIVE_INTERVAL)
    if isinstance(sock, SshSocket):
        sock.settimeout(_IDLE_WAKEUP_INTERVAL)
    return transport


def make_unresponsive_error(hop: SshTarget, detail: str) -> TimedOut:
    """Return the error for a host whose kernel accepts connections while its sshd does not answer."""
    return TimedOut(
        f"{hop.name} accepts connections but does not answer: {detail}.",
        f"Its sshd is frozen or the machine is overloaded. Check its console. {SLOW_LOGIN_HINT}",
    )


def is_connection_error(exc: BaseException) -> bool:
    """Return whether a network or a server can cause this exception. Any other exception is a bug."""
    return isinstance(exc, EtcdTuiError | paramiko.SSHException | EOFError | OSError)


def convert_connection_error(exc: BaseException, name: str) -> EtcdTuiError:
    """Convert the exception of a broken connection into an etcdtui error."""
    if isinstance(exc, EtcdTuiError):
        return exc
    detail = str(exc) or "the other side closed it"
    return Unreachable(f"The SSH connection to {name} broke: {detail}.", "etcdtui will reconnect.")


def _list_signature_algorithms(key_types: tuple[str, ...]) -> tuple[str, ...]:
    """List the signature algorithms for the given known_hosts key types."""
    names: list[str] = []
    for key_type in key_types:
        names += ("rsa-sha2-512", "rsa-sha2-256") if key_type == "ssh-rsa" else (key_type,)
    return tuple(names)


def _put_preferred_first(preferred: Sequence[str], offered: Sequence[str]) -> tuple[str, ...]:
    first = [name for name in preferred if name in offered]
    others = [name for name in offered if name not in preferred]
    return (*first, *others)
