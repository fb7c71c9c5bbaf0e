"""Finds second manifests of the control plane's pods.

The kubelet reads every file in its directory whose name does not begin with a dot, and of those that define
the same pod, it runs the last by name.
"""

import posixpath
import shlex

from etcdtui.model.cluster.platform import HostFacts
from etcdtui.model.diagnosis.causes import Cause, Confidence, Diagnosis
from etcdtui.model.sources.evidence_rows import make_rows
from etcdtui.model.sources.unknown import get_seen
from etcdtui.text import sanitize


def diagnose_manifest_copy(name: str, facts: HostFacts | None) -> Diagnosis | None:
    """Return the first copy on the host called ``name``. The next one shows once that has been moved."""
    copies = get_seen(facts.manifest_copies, ()) if facts else ()
    if facts is None or not copies:
        return None
    pod, path = copies[0].pod, sanitize(copies[0].path, 400)
    directory, file_name = posixpath.split(path)
    usual_name = f"{pod}-pod.yaml"
    if usual_name in facts.manifests:
        summary = f"{name} has a second manifest for {pod}, {file_name}"
        step = f"Move the copy out of the kubelet's directory, which may restart {pod}"
        command = ("sudo", "mv", "--backup=numbered", path, "/root/")
    else:
        summary = f"{name}'s manifest for {pod} was renamed to {file_name}"
        step = "Rename it back, because the kubelet reads it under any name"
        command = ("sudo", "mv", "-n", path, f"{directory}/{usual_name}")
    reasons = (
        *make_rows("Manifest", *(sanitize(copy.path, 400) for copy in copies)),
        *make_rows("Risk", f"it keeps {pod} running through a rollout, a replacement or a restore"),
    )
    return Diagnosis(Cause.MANIFEST_COPY, summary, reasons, Confidence.CERTAIN, step, shlex.join(command))
