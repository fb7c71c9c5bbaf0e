"""Builds static pod resources archives like those of cluster-backup.sh, intact or with chosen defects."""

import io
import random
import tarfile
from collections.abc import Mapping

POD_REVISIONS = {"etcd": 9, "kube-apiserver": 12, "kube-controller-manager": 7, "kube-scheduler": 6}


def make_resources_archive(
    extra_files: Mapping[str, bytes | tarfile.TarInfo] | None = None, omit_pod: str = ""
) -> bytes:
    files: dict[str, bytes | tarfile.TarInfo] = {}
    for pod, revision in POD_REVISIONS.items():
        if pod != omit_pod:
            directory = f"static-pod-resources/{pod}-pod-{revision}"
            files[f"{directory}/{pod}-pod.yaml"] = b"kind: Pod\n"
            files[f"{directory}/configmaps/config/config.yaml"] = random.Random(revision).randbytes(700)
    if omit_pod != "etcd":
        files["static-pod-resources/etcd-pod-9/configmaps/restore-etcd-pod/pod.yaml"] = b"kind: Pod\n"
    buffer = io.BytesIO()
    with tarfile.open(mode="w:gz", fileobj=buffer) as archive:
        for name, content in {**files, **(extra_files or {})}.items():
            if isinstance(content, tarfile.TarInfo):
                archive.addfile(content)
            else:
                info = tarfile.TarInfo(name)
                info.size = len(content)
                archive.addfile(info, io.BytesIO(content))
    return buffer.getvalue()


VALID_ARCHIVE = make_resources_archive()
