"""Builders for backups that hold given values, optionally encrypted the way the API server encrypts them."""

import gzip
import io
import json
import tarfile
from base64 import b64encode

from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from etcdtui.etcd.snapshot.resources_archive import STATIC_PODS
from tests.support.backups import synthetic_snapshot
from tests.support.backups.snapshot_files import recompute_digest

STAMP = "2026-11-23_020000"
SECRET = {
    "apiVersion": "v1",
    "kind": "Secret",
    "metadata": {
        "name": "login",
        "annotations": {
            "kubectl.kubernetes.io/last-applied-configuration": '{"stringData":{"password":"hunter2"}}',
            "openshift.io/token-secret.value": "hunter2",
        },
    },
    "data": {"password": "aHVudGVyMg=="},
}
ROUTE = {
    "apiVersion": "route.openshift.io/v1",
    "kind": "Route",
    "metadata": {"name": "web"},
    "spec": {
        "to": {"kind": "Service", "name": "web", "weight": 0},
        "port": {"targetPort": 8080},
        "tls": {"termination": "edge", "key": "hunter2"},
    },
}


def make_encryption_config(keys, resources=("secrets", "configmaps")):
    """Return an EncryptionConfiguration.

    ``keys`` maps (cipher, name) to the secret. The first key is used for writing.
    """
    providers = [
        {cipher: {"keys": [{"name": name, "secret": b64encode(secret).decode()}]}}
        for (cipher, name), secret in keys.items()
    ]
    entry = {"resources": list(resources), "providers": [*providers, {"identity": {}}]}
    kind = {"apiVersion": "apiserver.config.k8s.io/v1", "kind": "EncryptionConfiguration"}
    return json.dumps({**kind, "resources": [entry]}).encode()


def encrypt(key, value, cipher, name, secret):
    iv = bytes(range(16 if cipher == "aescbc" else 12))
    if cipher == "aesgcm":
        data = AESGCM(secret).encrypt(iv, value, key.encode())
    else:
        padding = 16 - len(value) % 16
        data = (
            Cipher(algorithms.AES(secret), modes.CBC(iv))
            .encryptor()
            .update(value + bytes([padding] * padding))
        )
    return f"k8s:enc:{cipher}:v1:{name}:".encode() + iv + data


def write_resources_archive(directory, config=None):
    files = {f"{pod}-pod-1/{pod}-pod.yaml": b"kind: Pod" for pod in STATIC_PODS}
    if config is not None:
        files["kube-apiserver-pod-1/secrets/encryption-config/encryption-config"] = config
    path = directory / f"static_kuberesources_{STAMP}.tar.gz"
    with gzip.open(path, "wb") as packed, tarfile.open(fileobj=packed, mode="w") as archive:
        for name, content in files.items():
            member = tarfile.TarInfo(f"static-pod-resources/{name}")
            member.size = len(content)
            archive.addfile(member, io.BytesIO(content))
    return path


def write_backup(directory, values, config=None):
    """Write both files of a backup. ``values`` maps etcd keys to their values."""
    snapshot = directory / f"snapshot_{STAMP}.db"
    synthetic_snapshot.write_values(snapshot, values)
    snapshot.write_bytes(recompute_digest(snapshot.read_bytes()))
    return snapshot, write_resources_archive(directory, config)
