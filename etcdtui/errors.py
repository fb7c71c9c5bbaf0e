"""All errors of etcdtui.

Every message is a sentence for a tired user: what failed, on which host, and the original message.
``hint`` is the next step. Foreign exceptions are converted once, where they occur, with ``from exc``.
"""

from __future__ import annotations

from collections.abc import Sequence

from etcdtui.refusals import Refusal
from etcdtui.way_on import WayOn


class EtcdTuiError(Exception):
    """``message``: what failed and where. ``hint``: what to do, may be empty."""

    def __init__(self, message: str, hint: str = "") -> None:
        super().__init__(message)
        self.message = message
        self.hint = hint

    def __str__(self) -> str:
        return f"{self.message} {self.hint}".strip()


class ConfigError(EtcdTuiError):
    """A file or an option of the user is invalid."""


def advise_extra(name: str) -> str:
    """The hint for a missing optional package. Under pipx or uv, "pip install" would not reach etcdtui."""
    return f"Install etcdtui with the extra [{name}]; see etcdtui help install."


class Unreachable(EtcdTuiError):
    """A host, a port or the API cannot be reached."""


class KubeletSilent(Unreachable):
    """The API responds, but the kubelet of the node does not."""


class TimedOut(Unreachable):
    """No response within the timeout; the message tells how far the connection got."""


class Unanswered(TimedOut):
    """The API took a request, and did not answer it in time."""


class ConnectionRefused(Unreachable):
    """The host responded that nothing listens there."""


class NameUnknown(Unreachable):
    """The name has no address."""


class Dropped(Unreachable):
    """A connection ended early."""


class WriteUnconfirmed(Unreachable):
    """The response to a write was lost: its result must be read back. ``reason``: what the API did."""

    def __init__(self, message: str, hint: str = "", *, reason: str = "gave no answer") -> None:
        super().__init__(message, hint)
        self.reason = reason


class DatabaseFull(WriteUnconfirmed):
    """etcd is at its quota. The write that raises the alarm is still applied."""


class HostKeyUnknown(EtcdTuiError):
    """An SSH host without an entry in any known_hosts file. ``fingerprint``: ``SHA256:…``."""

    def __init__(self, host: str, port: int, key_type: str, fingerprint: str, line: str) -> None:
        where = host if port == 22 else f"{host}:{port}"
        super().__init__(
            f"{where} shows an SSH host key that is in no known_hosts file: {key_type} {fingerprint}.",
            "Compare the fingerprint with the host's own before trusting it.",
        )
        self.host, self.port, self.key_type, self.fingerprint = host, port, key_type, fingerprint
        self.line = line  # new line for known_hosts


class HostKeyChanged(EtcdTuiError):
    """An SSH host with another key than the known one."""


class AuthFailed(EtcdTuiError):
    """SSH or the API refused the login."""


class SudoRefused(EtcdTuiError):
    """sudo on the host requires a password, or refuses the command."""


class TlsFailed(EtcdTuiError):
    """A TLS handshake failed: wrong CA, dates or names."""


class OwnCertificateFailed(TlsFailed):
    """The query host has no valid client certificate, which says nothing about the queried one."""


class CommandFailed(EtcdTuiError):
    """A command failed. ``status``: its exit code, ``said``: the end of its stderr."""

    def __init__(
        self, message: str, hint: str = "", *, argv: Sequence[str] = (), status: int = -1, said: str = ""
    ) -> None:
        super().__init__(message, hint)
        self.argv = tuple(argv)
        self.status = status
        self.said = said


class UnexpectedOutput(EtcdTuiError):
    """A response that cannot be parsed."""


class Forbidden(EtcdTuiError):
    """The API knows the user, but does not permit the request. ``right``: the missing one, if known."""

    def __init__(self, message: str, hint: str = "", *, right: str = "") -> None:
        super().__init__(message, hint)
        self.right = right


class NotFound(EtcdTuiError):
    """The object does not exist in the API."""


class PodMissing(NotFound, Unreachable):
    """A command did not start, because its pod or container is not there."""


class Conflict(EtcdTuiError):
    """The object in the API has changed since it was read."""


class AlreadyExists(Conflict):
    """An object with this name already exists."""


class Invalid(EtcdTuiError):
    """The API rejects the written object; the message has its reason."""


class NotAllowed(EtcdTuiError):
    """etcdtui refuses; the message says why and what would have happened. ``way`` gives the hint."""

    def __init__(
        self, message: str, hint: str = "", *, code: Refusal = Refusal.UNSPECIFIED, way: WayOn | None = None
    ) -> None:
        super().__init__(message, hint or (way.sentence if way else ""))
        self.code, self.way = code, way


class NothingToDo(NotAllowed):
    """Not done, because the goal is already reached."""

    def __init__(self, message: str, hint: str = "") -> None:
        super().__init__(message, hint, code=Refusal.NOTHING_TO_DO)


class Cancelled(EtcdTuiError):
    """Cancelled by the user."""
