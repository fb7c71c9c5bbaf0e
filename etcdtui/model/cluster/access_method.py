"""The methods by which a host can be accessed."""

from enum import StrEnum


class AccessMethod(StrEnum):
    """How a host is accessed. Plain API access reaches only the etcd pod, not the host."""

    SSH = "ssh"
    API = "api"  # exec into etcd's own pod
    DEBUG_POD = "debug pod"  # a debug pod on the node with root access to the host

    @property
    def has_host_access(self) -> bool:
        """Whether commands run on the host itself."""
        return self is not AccessMethod.API

    @property
    def label(self) -> str:
        return "SSH" if self is AccessMethod.SSH else "API"

    @property
    def via_phrase(self) -> str:
        """The access method as a phrase for use in a sentence."""
        return "over SSH" if self is AccessMethod.SSH else "through the API"
