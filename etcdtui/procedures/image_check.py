"""Checks that a host has the images of the pods that a procedure will start, before it stops anything."""

import shlex
from collections.abc import Sequence

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import Unreachable
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.openshift.host.images import build_image_query, list_image_registries
from etcdtui.openshift.host.printed_values import group_by_keyword
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.engine.procedure import ClusterAccess, pass_with_warnings
from etcdtui.procedures.host_query import query_host_state
from etcdtui.text import format_count, join_with_and, sanitize

QUERY_TIMEOUT = 30.0


def list_missing_images(
    cluster: ClusterAccess, host: str, layout: Layout, manifests: Sequence[str]
) -> list[str] | None:
    """Return the images of these manifests that the host lacks, or None if that is unknown."""
    try:
        lines = query_host_state(cluster, host, build_image_query(layout, manifests), timeout=QUERY_TIMEOUT)
    except Unreachable:
        return None
    images_by_state = group_by_keyword(lines or ())
    if missing := images_by_state.get("missing"):
        return [sanitize(image, 400) for image in missing]
    return [] if images_by_state.keys() == {"present"} else None


def describe_image_risk(host: str, missing: Sequence[str] | None) -> str:
    """Return a warning, or "" if the host was seen to have all images."""
    if missing is None:
        return f"The images on {host} could not all be checked. A missing one must be pulled first."
    return f"{_describe_missing(host, missing)}, so a pod there must wait for the pull." if missing else ""


def _describe_missing(host: str, images: Sequence[str]) -> str:
    registries = join_with_and(list_image_registries(images))
    return f"{host} lacks {format_count(len(images), 'image')} from {registries}"


def require_images(host: str, missing: Sequence[str] | None) -> CheckResult:
    """Refuse if images are missing. A check that could not run only warns, so that it blocks no cure."""
    if missing is None:
        return pass_with_warnings("", describe_image_risk(host, missing))
    if not missing:
        return CheckResult(True, f"{host} has the pods' images.")
    # Unlike podman under sudo, CRI-O has the cluster's proxy settings.
    message = Advice(
        f"{_describe_missing(host, missing)}, so its pods could not start.",
        "If a pull fails, repair that registry or its mirror first. Run this there, then try again:",
        *(ShellCommand(f"sudo crictl pull {shlex.quote(image)}") for image in missing),
    )
    return CheckResult(False, message, code=Refusal.IMAGE_MISSING)
