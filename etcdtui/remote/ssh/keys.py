"""Collect the keys and certificates for a login from files and the ssh-agent, in OpenSSH's order."""

from __future__ import annotations

import base64
import copy
import io
import os
import re
from dataclasses import dataclass, field
from pathlib import Path

import paramiko
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from paramiko.agent import AgentKey
from paramiko.message import Message
from paramiko.pkey import PublicBlob, UnknownKeyType

from etcdtui.remote.ssh.certificates import certified_key
from etcdtui.remote.ssh.config import SshTarget
from etcdtui.remote.ssh.paramiko_internals import Agent
from etcdtui.text import reason

# The agent may ask its user to confirm (ssh-add -c), so this allows time for a person to react.
AGENT_TIMEOUT = 30.0
_MAGIC = b"openssh-key-v1\0"  # starts an OpenSSH private key, before its public part


_PKCS8 = b"-----BEGIN PRIVATE KEY-----"
_OPENSSH = re.compile(rb"-----BEGIN OPENSSH PRIVATE KEY-----(.+)-----END", re.DOTALL)
_KINDS: dict[type, type[paramiko.PKey]] = {
    rsa.RSAPrivateKey: paramiko.RSAKey,
    ec.EllipticCurvePrivateKey: paramiko.ECDSAKey,
    ed25519.Ed25519PrivateKey: paramiko.Ed25519Key,
}


class AgentCertificate(AgentKey):
    """A certificate in the agent. The agent may lack the plain key, which paramiko would ask for."""

    def __init__(self, held: AgentKey) -> None:
        super().__init__(held.agent, held.blob, held.comment)
        self.public_blob = PublicBlob(type_=held.name, blob=held.blob)  # type: ignore[assignment]

    def asbytes(self) -> bytes:
        return self.blob


@dataclass
class KeyRing:
    """The keys to try, each with a display name, and the reasons why others were skipped."""

    keys: list[tuple[str, paramiko.PKey]] = field(default_factory=list)
    locked: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)


def open_agent(path: str) -> tuple[Agent | None, str]:
    """Return the ssh-agent at ``path`` and "", or None and a message that says why it is unusable.

    An empty path gives None and no message.
    """
    if not path:
        return None, ""
    try:
        return Agent(path, AGENT_TIMEOUT), ""
    except (OSError, paramiko.SSHException) as exc:
        return None, f"The ssh-agent at {path} does not answer ({reason(exc)})."


def key_ring(target: SshTarget, agent: Agent | None) -> KeyRing:
    """Collect the keys to try, in order.

    Certificates come first, followed by the configured keys that the agent holds, the agent's other keys, and
    the key files. If the agent holds none of the configured keys, the files come before its other keys, to
    save login attempts.
    """
    ring = KeyRing()
    held: tuple[AgentKey, ...] = agent.get_keys() if agent else ()
    from_files: list[tuple[str, paramiko.PKey]] = []
    named: list[tuple[str, paramiko.PKey]] = []
    used: set[bytes] = set()
    for path in target.identities:
        blob = _public(path)
        match = next((key for key in held if blob and key.blob == blob), None)
        if match is not None:
            named.append((f"{_short(path)} (agent)", match))
            used.add(match.blob)
            continue
        if not os.path.exists(path):
            continue
        if path.endswith(".pub") and blob:
            ring.notes.append(f"{_short(path)} is a public key, and its private key is not in the ssh-agent.")
            continue
        try:
            key = _private(path)
            key.public_blob = None  # the certificate beside it is tried separately
            from_files.append((_short(path), key))
        # TypeError is cryptography's error for an encrypted key
        except (paramiko.PasswordRequiredException, TypeError):
            ring.locked.append(_short(path))
        except UnsupportedAlgorithm:
            name = _short(path)
            ring.notes.append(f"{name} is for a security key, which needs the ssh-agent: run ssh-add {name}.")
        except (OSError, ValueError, paramiko.SSHException, UnknownKeyType) as exc:
            ring.notes.append(f"The key {_short(path)} cannot be used: {reason(exc)}.")
    certificates = _certificates(target, [*named, *from_files, *((key.comment, key) for key in held)], ring)
    blobs = {key.public_blob.key_blob for _, key in certificates if key.public_blob}
    others: list[tuple[str, paramiko.PKey]] = []
    if not target.identities_only:
        for key in held:
            name = f"{key.comment or key.name} (agent)"
            if "-cert-" in key.name:
                if key.blob not in blobs:
                    certificates.append((name, AgentCertificate(key)))
            elif key.blob not in used:
                others.append((name, key))
    files_first = bool(from_files) and not named
    plain = [*from_files, *others] if files_first else [*named, *others, *from_files]
    ring.keys = [*certificates, *plain]
    return ring


def _certificates(
    target: SshTarget, keys: list[tuple[str, paramiko.PKey]], ring: KeyRing
) -> list[tuple[str, paramiko.PKey]]:
    """Load the certificate files, each paired with its key.

    As in ssh, the certificates next to the keys are used only if none is configured.
    """
    beside = [f"{path.removesuffix('.pub')}-cert.pub" for path in target.identities]
    certificates: list[tuple[str, paramiko.PKey]] = []
    for path in target.certificates or beside:
        if not os.path.exists(path):
            continue
        try:
            blob = PublicBlob.from_file(path)
            wanted = certified_key(blob.key_type, blob.key_blob)
        except (OSError, ValueError, IndexError) as exc:
            ring.notes.append(f"The certificate {_short(path)} cannot be used: {reason(exc)}.")
            continue
        signer = next(
            (key for _, key in keys if key.asbytes() == wanted and "-cert-" not in key.get_name()), None
        )
        if signer is None:
            ring.notes.append(f"The certificate {_short(path)} has no matching key here.")
            continue
        if isinstance(signer, AgentKey):  # an AgentKey cannot be copied
            certified: paramiko.PKey = AgentKey(signer.agent, signer.blob, signer.comment)
        else:
            certified = copy.copy(signer)
        certified.public_blob = blob
        certificates.append((_short(path), certified))
    return certificates


def _private(path: str) -> paramiko.PKey:
    """Load a private key file, including the PKCS #8 format of openssl that paramiko cannot read."""
    data = Path(path).read_bytes()
    if _PKCS8 not in data:
        return paramiko.PKey.from_path(path)
    loaded = serialization.load_pem_private_key(data, None)
    kind = next((ours for theirs, ours in _KINDS.items() if isinstance(loaded, theirs)), None)
    if kind is None:
        raise ValueError("ssh does not support this key type")
    form = (serialization.Encoding.PEM, serialization.PrivateFormat.OpenSSH, serialization.NoEncryption())
    return kind.from_private_key(io.StringIO(loaded.private_bytes(*form).decode()))


def _public(path: str) -> bytes | None:
    """Return the public key from the .pub file, or else from the private key file, even if encrypted."""
    try:
        words = Path(path.removesuffix(".pub") + ".pub").read_text(encoding="utf-8").split()
        return base64.b64decode(words[1], validate=True)
    except (OSError, ValueError, IndexError):
        pass
    try:
        found = _OPENSSH.search(Path(path).read_bytes())
        message = Message(base64.b64decode(found[1]) if found else b"")
    except (OSError, ValueError):
        return None
    if message.get_bytes(len(_MAGIC)) != _MAGIC:
        return None
    for _ in ("cipher", "key derivation", "its options"):
        message.get_binary()
    return message.get_binary() if message.get_int() == 1 else None


def _short(path: str) -> str:
    home = str(Path.home())
    return "~" + path[len(home) :] if path.startswith(home + "/") else path
