"""Read private keys, public keys and certificates from files, whichever program wrote them."""

import base64
import io
import re
from contextlib import suppress
from pathlib import Path

import paramiko
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from paramiko.message import Message
from paramiko.pkey import PublicBlob

from etcdtui.config.text_files import decode_key_file, read_bytes

_OPENSSH_KEY_MAGIC = b"openssh-key-v1\0"  # starts an OpenSSH private key, before its public part
_OPENSSH_LABEL = "OPENSSH PRIVATE KEY"
_SSH_CURVES = ("secp256r1", "secp384r1", "secp521r1")
# openssl writes parameters, attributes or a description around the key.
_PRIVATE_KEY_PATTERN = re.compile(
    r"-----BEGIN (?P<label>[A-Z ]*PRIVATE KEY)-----(?P<body>.+?)-----END (?P=label)-----", re.DOTALL
)


def load_private_key(path: str) -> paramiko.PKey:
    """Load the first private key in a file. paramiko's own parser accepts fewer files than ssh.

    Raises OSError, ValueError, TypeError for an encrypted key, or UnsupportedAlgorithm for a security key.
    """
    block = _find_private_key(path)
    pem = f"{block[0]}\n".encode()
    loaded: object
    if block["label"] == _OPENSSH_LABEL:
        loaded = serialization.load_ssh_private_key(pem, None)
    else:
        loaded = serialization.load_pem_private_key(pem, None)
    if isinstance(loaded, rsa.RSAPrivateKey):
        return paramiko.RSAKey(key=loaded)
    if isinstance(loaded, ec.EllipticCurvePrivateKey) and loaded.curve.name in _SSH_CURVES:
        return paramiko.ECDSAKey(vals=(loaded, loaded.public_key()))
    if not isinstance(loaded, ed25519.Ed25519PrivateKey):
        raise ValueError("it is not an RSA, Ed25519 or NIST ECDSA key")
    openssh_pem = loaded.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.OpenSSH, serialization.NoEncryption()
    )
    return paramiko.Ed25519Key.from_private_key(io.StringIO(openssh_pem.decode()))


def read_public_blob(path: str) -> PublicBlob:
    """Return the first public key or certificate in a file. Raises OSError or ValueError."""
    for line in _read_text(path).split("\n"):
        with suppress(ValueError):
            key_type, encoded = line.split()[:2]  # a comment may follow
            blob = base64.b64decode(encoded, validate=True)
            if Message(blob).get_binary() == key_type.encode():
                return PublicBlob(key_type, blob)
    raise ValueError("it is not in OpenSSH's format")


def find_public_key(path: str) -> bytes | None:
    """Return the public key from the .pub file, or else from the private key file, even if encrypted."""
    with suppress(OSError, ValueError):
        return bytes(read_public_blob(path.removesuffix(".pub") + ".pub").key_blob)
    try:
        message = Message(base64.b64decode(_find_private_key(path)["body"]))
    except OSError, ValueError:
        return None
    if message.get_bytes(len(_OPENSSH_KEY_MAGIC)) != _OPENSSH_KEY_MAGIC:
        return None
    for _ in ("cipher", "key derivation", "its options"):  # skip these three fields
        message.get_binary()
    key_count = message.get_int()
    return message.get_binary() if key_count == 1 else None


def _find_private_key(path: str) -> re.Match[str]:
    block = _PRIVATE_KEY_PATTERN.search(_read_text(path))
    if block is None:
        raise ValueError("it is not a complete private key in OpenSSH's or PEM format")
    return block


def _read_text(path: str) -> str:
    return decode_key_file(read_bytes(Path(path)))
