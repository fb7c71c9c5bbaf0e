"""Scripts and commands for repairs on a host: kubelet, etcd container, static pod manifest. No I/O."""

import posixpath
from dataclasses import dataclass

from etcdtui.etcd.commands import CRICTL_TIMEOUT_OPTION
from etcdtui.openshift.host.printed_values import group_by_keyword
from etcdtui.openshift.paths import Layout
from etcdtui.shell import load_script

STATE_SCRIPT = load_script("repair/host_state")
_RESTORE_MANIFEST_SCRIPT = load_script("repair/restore_manifest")
MANIFEST = "etcd-pod.yaml"
SHORT_ID_LENGTH = 13  # characters of a container ID, as crictl lists it
# A container gets time to exit by itself, but a frozen process cannot use it.
STOP_GRACE_SECONDS, FROZEN_STOP_GRACE_SECONDS = 30, 1
_MAX_LISTED_MANIFESTS = 20


@dataclass(frozen=True, slots=True)
class ManifestCandidate:
    """A static pod manifest of etcd outside the kubelet's directory."""

    path: str
    revision: int
    moved: bool = False  # moved there by hand; otherwise it belongs to a revision


@dataclass(frozen=True, slots=True)
class StaticPodState:
    """What etcd's static pod needs on a host.

    ``kubelet`` is the state of the systemd unit, and ``container`` is the ID of etcd's container while it
    runs.
    """

    has_manifest: bool
    kubelet: str
    container: str
    candidates: tuple[ManifestCandidate, ...]

    @property
    def best_candidate(self) -> ManifestCandidate | None:
        """The newest revision; among equal ones the moved manifest, because it ran last."""
        return max(self.candidates, key=lambda candidate: (candidate.revision, candidate.moved), default=None)

    @property
    def installed_candidate(self) -> ManifestCandidate | None:
        """The operator's own copy, which nobody has edited. A revision that was moved away comes first."""
        moved = {candidate.revision for candidate in self.candidates if candidate.moved}
        installed = (candidate for candidate in self.candidates if not candidate.moved)
        return max(installed, key=lambda each: (each.revision in moved, each.revision), default=None)

    def has_resources(self, path: str) -> bool:
        """Return whether this manifest exists, and so do the files of the revision that it mounts."""
        installed = {candidate.revision for candidate in self.candidates if not candidate.moved}
        return any(
            candidate.path == path and candidate.revision in installed for candidate in self.candidates
        )


def build_state_script(layout: Layout) -> tuple[str, ...]:
    """Return the command whose output ``parse_state`` reads."""
    manifests = layout.resolve(layout.manifests)
    parent = posixpath.dirname(manifests)
    home = posixpath.dirname(layout.resolve(layout.backups))
    # Where to search for a manifest that was moved by hand.
    directories = (
        manifests,
        parent,
        home,
        f"{home}/assets/manifests-stopped",
        layout.resolve("/root"),
        layout.resolve("/tmp"),
        layout.resolve("/var/tmp"),
        f"{layout.resolve(layout.data)}-backup",
    )
    arguments = (manifests, layout.resolve(layout.resources), *directories)
    return (*layout.sudo, "sh", "-c", STATE_SCRIPT, "etcdtui-repair-state", *arguments)


def parse_state(lines: tuple[str, ...]) -> StaticPodState:
    """Parse the output; invalid lines are skipped."""
    sections = group_by_keyword(lines)
    manifests = []
    for keyword in ("revision", "moved"):
        for rest in sections.get(keyword, [])[-_MAX_LISTED_MANIFESTS:]:
            number, _, path = rest.partition(" ")
            if number.isdecimal() and path.startswith("/"):
                manifests.append(ManifestCandidate(path, int(number), keyword == "moved"))
    return StaticPodState(
        has_manifest="manifest" in sections,
        kubelet=next(iter(sections.get("kubelet", ())), ""),
        container=next(iter(sections.get("container", ())), ""),
        candidates=tuple(manifests),
    )


def build_stop_container_command(layout: Layout, container: str, *, frozen: bool) -> tuple[str, ...]:
    grace = FROZEN_STOP_GRACE_SECONDS if frozen else STOP_GRACE_SECONDS
    stop = ("stop", f"--timeout={grace}", container[:SHORT_ID_LENGTH])
    return (*layout.sudo, "crictl", CRICTL_TIMEOUT_OPTION, *stop)


def build_restore_manifest_command(layout: Layout, source: str) -> tuple[str, ...]:
    """Return the command that copies a manifest into the kubelet's directory. The source is kept."""
    target = f"{layout.resolve(layout.manifests)}/{MANIFEST}"
    return (*layout.sudo, "sh", "-c", _RESTORE_MANIFEST_SCRIPT, "etcdtui-put-back", source, target)
