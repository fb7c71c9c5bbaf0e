"""The environment of a command in a container: its mounted paths, variables and programs."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from etcdtui.lab import paths
from etcdtui.lab.hosts.fleet import LabHost
from etcdtui.lab.hosts.kubelet import ContainerState
from etcdtui.lab.hosts.pod import translate_mount_paths


@dataclass(frozen=True, slots=True)
class ContainerCommand:
    """A container's command, translated so that it can run on this machine."""

    argv: tuple[str, ...]
    environment: Mapping[str, str]
    cwd: Path
    mounts: Mapping[str, str]  # maps container paths to local paths

    @property
    def is_interactive_shell(self) -> bool:
        """Whether this is a shell that reads its commands from stdin. Those contain container paths too."""
        return self.argv in (("sh",), ("bash",))


def prepare_container_command(
    host: LabHost, container: ContainerState, container_argv: Sequence[str]
) -> ContainerCommand:
    """Return the local command that runs ``container_argv`` in a container of a static pod."""
    node = host.node
    base_environment = host.kubelet.environment
    environment = {
        **base_environment,
        **container.env,
        "PATH": f"{node.local_path(paths.CONTAINER_TOOLS_DIR)}:{base_environment['PATH']}",
        # When the host's power is cut, the lab recognizes its processes by this path.
        "HOME": str(node.local_path("/root")),
    }
    argv = tuple(translate_mount_paths(word, container.mounts) for word in container_argv)
    return ContainerCommand(argv, environment, node.root, container.mounts)
