"""Parses static pod manifests for the simulated kubelet."""

import hashlib
import re
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from etcdtui.lab import yaml_file


@dataclass(frozen=True, slots=True)
class StaticPodContainer:
    """A container's command and environment, with paths inside the pod replaced by local ones."""

    name: str
    image: str
    command: tuple[str, ...]
    env: Mapping[str, str]
    mounts: Mapping[str, str]


@dataclass(frozen=True, slots=True)
class ParsedStaticPod:
    """A static pod. If its manifest changes, it counts as a new pod."""

    name: str
    namespace: str
    labels: Mapping[str, str]
    containers: tuple[StaticPodContainer, ...]
    grace_seconds: float
    manifest: str

    @property
    def uid(self) -> str:
        """A hash of the manifest, as in the real kubelet."""
        return hashlib.md5(self.manifest.encode(), usedforsecurity=False).hexdigest()


def parse_manifest(text: str, root: Path) -> ParsedStaticPod:
    """Parse a manifest for the host whose ``/`` is at ``root``. Raises ValueError if it is not a pod."""
    document = yaml_file.parse_yaml(text)
    try:
        meta, spec = document["metadata"], document["spec"]
        volumes = {
            volume["name"]: volume["hostPath"]["path"]
            for volume in spec.get("volumes") or []
            if "hostPath" in volume
        }
        return ParsedStaticPod(
            name=str(meta["name"]),
            namespace=str(meta.get("namespace", "default")),
            labels={str(key): str(value) for key, value in (meta.get("labels") or {}).items()},
            containers=tuple(_parse_container(container, volumes, root) for container in spec["containers"]),
            grace_seconds=float(spec.get("terminationGracePeriodSeconds", 30)),
            manifest=text,
        )
    except (KeyError, TypeError, AttributeError) as exc:
        raise ValueError(f"not a pod: {exc!r}") from exc


def translate_mount_paths(text: str, mounts: Mapping[str, str]) -> str:
    """Return ``text`` with all paths inside the pod replaced by local ones."""
    if not mounts:
        return text
    # Try the longest mount points first, and match only whole components at the start of a path.
    mount_points = "|".join(re.escape(path) for path in sorted(mounts, key=len, reverse=True))
    return re.sub(rf"(?<![\w./-])({mount_points})(?![\w.-])", lambda match: mounts[match.group(1)], text)


def _parse_container(spec: dict[str, Any], volumes: Mapping[str, str], root: Path) -> StaticPodContainer:
    """Parse a container's spec, and translate the paths in its command and environment to local ones."""
    mounts = {
        mount["mountPath"].rstrip("/"): str(root) + volumes[mount["name"]]
        for mount in spec.get("volumeMounts") or []
        if mount["name"] in volumes
    }
    command = spec.get("command") or []
    args = spec.get("args") or []
    argv = [*command, *args]
    return StaticPodContainer(
        name=str(spec["name"]),
        image=str(spec.get("image", "")),
        command=tuple(translate_mount_paths(str(arg), mounts) for arg in argv),
        env={
            variable["name"]: translate_mount_paths(str(variable.get("value", "")), mounts)
            for variable in spec.get("env") or []
        },
        mounts=mounts,
    )
