"""The container images on a host, and the errors of pulling one. No I/O.

After an unclean shutdown, CRI-O deletes all images, and the host must pull them again.
"""

import re
from collections.abc import Iterable

from etcdtui.openshift.paths import Layout
from etcdtui.shell import load_script

MAX_NAMED_REGISTRIES = 3
_HOST = r"([\w.:\[\]-]{1,260})"
# An error names each mirror that was tried, before the image's own registry.
_CONTACTED_REGISTRY_PATTERN = re.compile(rf"(?:https?://|manifest \S{{0,80}} in ){_HOST}/", re.ASCII)
_IMAGE_REGISTRY_PATTERN = re.compile(rf'(?:docker://|pull image "?){_HOST}/', re.ASCII)


def build_image_query(layout: Layout, manifests: Iterable[str]) -> tuple[str, ...]:
    script = ("sh", "-c", load_script("pods/images"), "etcdtui-images")
    return (*layout.sudo, *script, layout.resolve("/etc/crio"), *manifests)


def list_image_registries(images: Iterable[str]) -> list[str]:
    return sorted({image.partition("/")[0] for image in images})


def list_failing_registries(message: str) -> tuple[str, ...]:
    """Return the registries in an error of CRI-O, containerd or podman, or none if it is not about a pull."""
    of_image = _IMAGE_REGISTRY_PATTERN.findall(message)
    if not of_image:
        return ()
    registries = _CONTACTED_REGISTRY_PATTERN.findall(message) or of_image
    return tuple(dict.fromkeys(registries))[:MAX_NAMED_REGISTRIES]
