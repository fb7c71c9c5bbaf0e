"""All of etcdtui's exceptions.

Every message is a sentence for a tired user: what failed, on which host, and the original error. ``hint`` is
the next step. Exceptions from libraries are converted once, where they occur, with ``from exc``.
"""

from collections.abc import Sequence

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.next_step import NextStep
from etcdtui.guidance.refusals import Refusal


class EtcdTuiError(Exception):
    """Base class of all errors. ``message`` says what failed and where. The optional ``hint`` says what to
    do.
    """

    def __init__(self, message: str, hint: str = "") -> None:
        super().__init__(message)
        self.message = message
        self.hint = hint

    def __str__(self) -> str:
        return Advice(self.message, self.hint)


class InternalError(EtcdTuiError):
    """An unexpected exception, ``defect``, interrupted ``activity``. This says nothing about the cluster.

    The message leaves out the exception's text, which may quote a secret.
    """

    def __init__(self, activity: str, defect: BaseException) -> None:
        super().__init__(
            f"Bug in etcdtui: {type(defect).__name__} while {activity}.",
            "To log the details, add --log-file PATH.",
        )
        self.defect = defect


class ConfigError(EtcdTuiError):
    """A file or an option that the user supplied is invalid."""


class ClusterMismatch(ConfigError):
    """The kubeconfig is that of another cluster. The message names both."""


def suggest_installing_extra(name: str) -> str:
    """Return the hint for a missing optional package.

    It does not say "pip install", which would miss etcdtui's environment under pipx or uv.
    """
    return Advice(f"Install etcdtui with the [{name}] extra. See", ShellCommand("etcdtui help install"))


class Unreachable(EtcdTuiError):
    """A host, a port or the API cannot be reached."""

    has_host_answered = False  # set if the target itself accepted an SSH connection, and so is powered on


class KubeletUnreachable(Unreachable):
    """The API responds, but the kubelet of the node does not."""


class TimedOut(Unreachable):
    """There was no response within the timeout. The message says how far the connection got."""


class RequestTimedOut(TimedOut):
    """The API accepted a request but did not respond in time."""


class ConnectionRefused(Unreachable):
    """The host responded that nothing is listening on that port."""


class ForwardingRefused(ConnectionRefused):
    """A jump host or a port of this machine refused the connection, so the target itself may be off."""


class NameNotResolved(Unreachable):
    """The host name could not be resolved."""


class ConnectionDropped(Unreachable):
    """The connection was closed prematurely."""


class WriteUnconfirmed(Unreachable):
    """The response to a write was lost, so its result must be read back. ``reason`` says what the API did."""

    def __init__(self, message: str, hint: str = "", *, reason: str = "did not respond") -> None:
        super().__init__(message, hint)
        self.reason = reason


class WebhookFailed(WriteUnconfirmed):
    """The API could not call the admission webhook with the name ``webhook``, and therefore wrote nothing."""

    def __init__(self, message: str, hint: str = "", *, reason: str, webhook: str) -> None:
        super().__init__(message, hint, reason=reason)
        self.webhook = webhook


class DatabaseFull(WriteUnconfirmed):
    """etcd is at its quota. The write that raises the alarm is still applied."""


class HostKeyUnknown(EtcdTuiError):
    """An SSH host has no entry in any known_hosts file. ``fingerprint`` has the form ``SHA256:…``."""

    is_first_key = False  # set if it is not a jump host's, and all known_hosts files could be read

    def __init__(self, host: str, port: int, key_type: str, fingerprint: str, line: str) -> None:
        address = host if port == 22 else f"{host}:{port}"
        super().__init__(
            f"{address} presented an SSH host key that is not in known_hosts: {key_type} {fingerprint}.",
            "Compare the fingerprint with the host's own, then run :trust in the dashboard.",
        )
        self.host, self.port, self.key_type, self.fingerprint = host, port, key_type, fingerprint
        self.line = line  # the line to add to known_hosts
        self.file = "~/.ssh/known_hosts"  # where it is added


class HostKeyChanged(EtcdTuiError):
    """An SSH host presented a key that differs from the known one."""


class AuthFailed(EtcdTuiError):
    """SSH or the API refused the login."""


class HostNotReady(AuthFailed):
    """An SSH host accepted the key and then closed the connection, as it does while it boots."""


class SudoRefused(EtcdTuiError):
    """sudo on the host requires a password, or refuses the command."""


class TlsFailed(EtcdTuiError):
    """A TLS handshake failed: wrong CA, dates or names."""


class ClientCertificateInvalid(TlsFailed):
    """The query host has no valid client certificate. This says nothing about the member being queried."""


class ClientCertificateRejected(TlsFailed):
    """The member is running, but rejects the query host's certificate. It may accept another host's."""


class CommandFailed(EtcdTuiError):
    """A command failed. ``status`` is its exit code, and ``stderr`` is the end of its error output."""

    def __init__(
        self, message: str, hint: str = "", *, argv: Sequence[str] = (), status: int = -1, stderr: str = ""
    ) -> None:
        super().__init__(message, hint)
        self.argv = tuple(argv)
        self.status = status
        self.stderr = stderr


class UnexpectedOutput(EtcdTuiError):
    """A response that cannot be parsed."""


class Forbidden(EtcdTuiError):
    """The API knows the user but does not permit the request. ``permission`` is the missing one, if known."""

    def __init__(self, message: str, hint: str = "", *, permission: str = "") -> None:
        super().__init__(message, hint)
        self.permission = permission


class NotFound(EtcdTuiError):
    """The object does not exist in the API."""


class PodMissing(NotFound, Unreachable):
    """A command did not start, because its pod or container is not there."""


class Conflict(EtcdTuiError):
    """The object in the API has changed since it was read."""


class AlreadyExists(Conflict):
    """An object with this name already exists."""


class InvalidObject(EtcdTuiError):
    """The API rejected the object that was written. The message includes its reason."""


class NotAllowed(EtcdTuiError):
    """etcdtui refuses to do something.

    The message says why, and what would have happened. Without a hint, it takes that of ``next_step``, or
    else the step of its code.
    """

    def __init__(
        self,
        message: str,
        hint: str = "",
        *,
        code: Refusal = Refusal.UNSPECIFIED,
        next_step: NextStep | None = None,
    ) -> None:
        if not hint and next_step:
            hint = next_step.instruction
        super().__init__(message, hint or ("" if code is Refusal.UNSPECIFIED else code.step))
        self.code = code
        self.next_step = next_step


class CheckRefused(NotAllowed):
    """A planner's check has refused. Its reason ends with the step, as it does during a run."""

    def __init__(self, result: CheckResult) -> None:
        super().__init__(result.reason, code=result.code)
        self.hint = ""


class NeedsFetch(NotAllowed):
    """The same request can be planned once the backup with this stamp has been fetched."""

    def __init__(self, stamp: str, message: str, hint: str) -> None:
        super().__init__(message, hint, code=Refusal.NO_BACKUP)
        self.stamp = stamp


class DamagedBackup(NotAllowed):
    """A copy that was to be fetched is damaged or incomplete. ``source`` says where it is."""

    def __init__(self, source: str, message: str) -> None:
        super().__init__(message, "Use another location or another backup.", code=Refusal.BAD_BACKUP)
        self.source = source


class NothingToDo(NotAllowed):
    """Nothing was done because the goal is already reached."""

    def __init__(self, message: str, hint: str = "") -> None:
        super().__init__(message, hint, code=Refusal.NOTHING_TO_DO)


class Cancelled(EtcdTuiError):
    """Cancelled by the user."""
