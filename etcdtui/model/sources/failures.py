"""Reasons why something does not respond, as far as they can be distinguished from outside."""

from dataclasses import dataclass
from enum import StrEnum


class Fault(StrEnum):
    """Kinds of failure that need different next steps."""

    REFUSED = "refused"  # the host responds, but nothing listens
    SILENT = "no answer"  # timeout: frozen, overloaded, powered off, or packets are dropped
    UNREACHABLE = "unreachable"  # no route, or an unknown host name
    KUBELET = "kubelet not responding"  # the API responds, but does not reach the node
    NO_POD = "no etcd pod"  # the API responds, but has no container there to run commands in
    DROPPED = "connection closed"  # accepts connections and closes them
    TLS = "TLS"  # the certificates do not match
    NO_LEADER = "no leader"  # responds, but has no leader
    NO_QUORUM_READ = "no quorum read"  # responds, but cannot confirm reads with the others
    LOGIN = "login"  # SSH, sudo or the API refuses access
    PERMISSION = "missing right"  # the API accepts the login, but does not permit the request
    OTHER_CLUSTER = "another cluster"  # the kubeconfig is not that of this cluster
    HOST_KEY = "host key"  # the host key of the SSH host is unknown
    HOST_KEY_CHANGED = "another host key"  # the SSH host has another key than before
    NO_TOOLS = "no tools"  # a required tool is missing on the host
    NOT_QUERIED = "not asked"  # no host to query it through, so its state is unknown
    NOT_SAVED = "not saved"  # the view is of saved files, which do not have it
    UNEXPECTED_RESPONSE = "unexpected answer"


NO_RESPONSE_FAULTS = frozenset({Fault.REFUSED, Fault.SILENT, Fault.UNREACHABLE, Fault.DROPPED})
ACCESS_FAULTS = frozenset({Fault.LOGIN, Fault.PERMISSION})
"""Faults in which the API or host responds but refuses access."""


@dataclass(frozen=True, slots=True)
class SourceFailure:
    """A failure of one source, with its kind, message and advice.

    If ``caused_by_query_host`` is set, the member being queried may be fine. ``host_key`` is a fingerprint
    that the user has to confirm.
    """

    fault: Fault
    message: str
    hint: str = ""
    caused_by_query_host: bool = False
    host_key: str = ""
    permission: str = ""  # the one that the login lacks, if the API named it

    def __str__(self) -> str:
        return self.message
