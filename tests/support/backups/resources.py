"""Builds static pod resources archives like those of cluster-backup.sh, intact or with chosen defects."""

from __future__ import annotations

import io
import random
import tarfile
from collections.abc import Mapping

NUMBERS = {"etcd": 9, "kube-apiserver": 12, "kube-controller-manager": 7, "kube-scheduler": 6}


def packed(more: Mapping[str, bytes | tarfile.TarInfo] | None = None, leave: str = "") -> bytes:
    files: dict[str, bytes | tarfile.TarInfo] = {}
    for pod, number in NUMBERS.items():
        if pod != leave:
            folder = f"static-pod-resources/{pod}-pod-{number}"
            files[f"{folder}/{pod}-pod.yaml"] = b"kind: Pod\n"
            files[f"{folder}/configmaps/config/config.yaml"] = random.Random(number).randbytes(700)
    if leave != "etcd":
        files["static-pod-resources/etcd-pod-9/configmaps/restore-etcd-pod/pod.yaml"] = b"kind: Pod\n"
    buffer = io.BytesIO()
    with tarfile.open(mode="w:gz", fileobj=buffer) as archive:
        for name, content in {**files, **(more or {})}.items():
            if isinstance(content, tarfile.TarInfo):
                archive.addfile(content)
            else:
                info = tarfile.TarInfo(name)
                info.size = len(content)
                archive.addfile(info, io.BytesIO(content))
    return buffer.getvalue()


GOOD = packed()
