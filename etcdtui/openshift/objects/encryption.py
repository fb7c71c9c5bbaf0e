"""Decrypts values that the API server encrypted, with the keys from a backup's resources archive."""

import gzip
import re
from base64 import b64decode
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

import yaml
from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.padding import PKCS7

from etcdtui.etcd.snapshot.resources_archive import ARCHIVE_ERRORS, SizeLimitedStream, read_members
from etcdtui.openshift.objects.values import parse_json
from etcdtui.openshift.objects.wire import Undecodable
from etcdtui.openshift.yaml_loader import load_documents
from etcdtui.text import sanitize

CIPHERS: Final = ("aescbc", "aesgcm")
MAX_CONFIG_BYTES: Final = 64 << 10  # real configurations have one or two kilobytes
_CONFIG_PATH_SUFFIX: Final = "/secrets/encryption-config/encryption-config"
_ENCRYPTED_PREFIX_PATTERN: Final = re.compile(rb"k8s:enc:([a-z]{1,20}):v\d:([^:]{0,253}):")


@dataclass(frozen=True, slots=True, order=True)
class KeyId:
    """The provider and name by which an encrypted value refers to its key."""

    provider: str
    name: str

    def __str__(self) -> str:
        return f"{self.provider} key {sanitize(self.name, 60)}"


@dataclass(frozen=True, slots=True)
class EncryptionKey:
    id: KeyId
    secret: bytes = field(repr=False)


def split_encrypted(value: bytes) -> tuple[KeyId, bytes] | None:
    """Return the key ID and the ciphertext, or None if the value is not encrypted."""
    if match := _ENCRYPTED_PREFIX_PATTERN.match(value):
        return KeyId(match[1].decode(), match[2].decode("utf-8", "replace")), value[match.end() :]
    return None


def parse_keys(config: bytes) -> list[EncryptionKey]:
    """Return the keys of an EncryptionConfiguration, or an empty list if it cannot be read."""
    try:
        return [
            EncryptionKey(KeyId(cipher, str(key["name"])), b64decode(key["secret"]))
            for resource in _parse_config(config)["resources"]
            for provider in resource["providers"]
            for cipher in CIPHERS
            for key in (provider.get(cipher) or {}).get("keys", ())
        ]
    except Undecodable, yaml.YAMLError, AttributeError, LookupError, TypeError, ValueError:
        return []  # the parser's message would quote a key


def _parse_config(config: bytes) -> Any:
    if config.lstrip().startswith(b"{"):
        return parse_json(config)
    is_cut = len(config) > MAX_CONFIG_BYTES
    return {} if is_cut else next(load_documents(config.decode()), {})


def read_archive_keys(resources: Path) -> list[EncryptionKey]:
    """Return the keys in the resources archive, as far as it is readable. ``verify`` reports any damage."""
    keys: list[EncryptionKey] = []
    with suppress(*ARCHIVE_ERRORS), gzip.open(resources, "rb") as inner:
        for archive, member in read_members(SizeLimitedStream(inner)):
            is_config = member.isfile() and member.name.endswith(_CONFIG_PATH_SUFFIX)
            if is_config and (file := archive.extractfile(member)):
                keys += parse_keys(file.read(MAX_CONFIG_BYTES + 1))
    return keys


def decrypt_value(etcd_key: bytes, key_id: KeyId, data: bytes, keys: Iterable[EncryptionKey]) -> bytes:
    """Decrypt a value. Keys may share a name, so every key with that name is tried. Raises Undecodable."""
    if key_id.provider == "kms":
        raise Undecodable(
            "It is encrypted by a KMS, whose key is never part of a backup. Only an API server can read it."
        )
    if key_id.provider not in CIPHERS:
        raise Undecodable(f"It is encrypted with {key_id.provider}, which etcdtui does not support.")
    problem = f"It is encrypted with {key_id}, which is not in this backup's resources archive."
    for key in keys:
        if key.id == key_id:
            problem = (
                f"It is encrypted with {key_id}, but the key of that name in this backup does not decrypt it."
            )
            with suppress(InvalidTag, ValueError):
                if key_id.provider == "aesgcm":
                    nonce, ciphertext = data[:12], data[12:]
                    return AESGCM(key.secret).decrypt(nonce, ciphertext, etcd_key)
                # CBC has no tag, and a wrong key gives valid padding once in 256 times. So check that the
                # result starts like protobuf or JSON.
                plaintext = _decrypt_cbc(key.secret, data)
                if plaintext.startswith((b"k8s\0", b'{"')):
                    return plaintext
    raise Undecodable(problem)


def _decrypt_cbc(secret: bytes, data: bytes) -> bytes:
    iv, ciphertext = data[:16], data[16:]
    decryptor = Cipher(algorithms.AES(secret), modes.CBC(iv)).decryptor()
    padded = decryptor.update(ciphertext) + decryptor.finalize()
    unpadder = PKCS7(128).unpadder()
    return unpadder.update(padded) + unpadder.finalize()
