"""The environment of a command in a container: its mounted paths, variables and programs."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from etcdtui.lab import paths as places
from etcdtui.lab.hosts.fleet import Host
from etcdtui.lab.hosts.kubelet import ContainerState
from etcdtui.lab.hosts.pod import mounted


@dataclass(frozen=True, slots=True)
class Entered:
    """A container's command, translated so that it can run on this machine."""

    words: tuple[str, ...]
    environment: Mapping[str, str]
    folder: Path
    mounts: Mapping[str, str]  # maps container paths to local paths

    @property
    def typed(self) -> bool:
        """Whether this is a shell that reads its commands from stdin. Those contain container paths too."""
        return self.words in (("sh",), ("bash",))


def enter(host: Host, container: ContainerState, words: Sequence[str]) -> Entered:
    """Return the local command that runs ``container_argv`` in a container of a static pod."""
    node, given = host.node, host.kubelet.environment
    environment = {
        **given,
        **container.env,
        "PATH": f"{node.at(places.CONTAINER_TOOLS)}:{given['PATH']}",
        # Identifies the host's processes when its power is cut.
        "HOME": str(node.at("/root")),
    }
    argv = tuple(mounted(word, container.mounts) for word in words)
    return Entered(argv, environment, node.root, container.mounts)
