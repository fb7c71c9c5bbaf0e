"""Scripts and commands for repairs on a host: kubelet, etcd container, static pod manifest. No I/O."""

from __future__ import annotations

import posixpath
from dataclasses import dataclass

from etcdtui.openshift.host.printed_values import by_word
from etcdtui.openshift.paths import Layout
from etcdtui.shell import script

STATE, _PUT_BACK = script("repair/host_state"), script("repair/put_back")
MANIFEST = "etcd-pod.yaml"
UNIT = "kubelet.service"
SHORT = 13  # characters of a container ID, as crictl lists it
# A container gets time to exit by itself, but a frozen process cannot use it.
GRACE, FROZEN_GRACE = 30, 1
_MOVED = 20


@dataclass(frozen=True, slots=True)
class FoundManifest:
    """A static pod manifest of etcd outside the kubelet's directory."""

    path: str
    revision: int
    moved: bool = False  # moved there by hand; otherwise it belongs to a revision


@dataclass(frozen=True, slots=True)
class HostState:
    """What etcd's static pod needs on a host.

    ``kubelet`` is the state of the systemd unit, and ``container`` is the ID of etcd's container while it
    runs.
    """

    manifest: bool
    kubelet: str
    container: str
    found: tuple[FoundManifest, ...]

    @property
    def best(self) -> FoundManifest | None:
        """The newest revision; among equal ones the moved manifest, because it ran last."""
        return max(self.found, key=lambda one: (one.revision, one.moved), default=None)


def state_script(layout: Layout) -> tuple[str, ...]:
    """Return the command whose output ``parse_state`` reads."""
    manifests = layout.at(layout.manifests)
    above = posixpath.dirname(manifests)
    home = posixpath.dirname(layout.at(layout.backups))
    folders = (
        manifests,
        above,
        home,
        f"{home}/assets/manifests-stopped",
        layout.at("/root"),
        layout.at("/tmp"),
        layout.at("/var/tmp"),
        f"{layout.at(layout.data)}-backup",
    )
    arguments = (manifests, layout.at(layout.resources), *folders)
    return (*layout.sudo, "sh", "-c", STATE, "etcdtui-repair-state", *arguments)


def parse_state(lines: tuple[str, ...]) -> HostState:
    """Parse the output; invalid lines are skipped."""
    sections = by_word(lines)
    manifests = []
    for word in ("revision", "moved"):
        for rest in sections.get(word, [])[-_MOVED:]:
            number, _, path = rest.partition(" ")
            if number.isdecimal() and path.startswith("/"):
                manifests.append(FoundManifest(path, int(number), word == "moved"))
    return HostState(
        "manifest" in sections,
        next(iter(sections.get("kubelet", ())), ""),
        next(iter(sections.get("container", ())), ""),
        tuple(manifests),
    )


def start_kubelet(layout: Layout, *, running: bool) -> tuple[str, ...]:
    """Return the command that starts the kubelet.

    A kubelet that is running but starts nothing is restarted, which does not affect containers.
    """
    return (*layout.sudo, "systemctl", "restart" if running else "start", UNIT)


def end_container(layout: Layout, container: str, *, frozen: bool) -> tuple[str, ...]:
    grace = FROZEN_GRACE if frozen else GRACE
    return (*layout.sudo, "crictl", "stop", f"--timeout={grace}", container[:SHORT])


def put_back(layout: Layout, source: str) -> tuple[str, ...]:
    """Return the command that copies a manifest into the kubelet's directory. The source is kept."""
    target = f"{layout.at(layout.manifests)}/{MANIFEST}"
    return (*layout.sudo, "sh", "-c", _PUT_BACK, "etcdtui-put-back", source, target)
