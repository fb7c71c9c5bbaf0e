"""Collect the keys and certificates for a login from files and the ssh-agent, in OpenSSH's order."""

import copy
import os
import shlex
from dataclasses import dataclass, field
from pathlib import Path

import paramiko
from cryptography.exceptions import UnsupportedAlgorithm
from paramiko.agent import AgentKey
from paramiko.pkey import PublicBlob

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.remote.ssh.certificates import get_certified_key
from etcdtui.remote.ssh.config import SshTarget
from etcdtui.remote.ssh.key_files import find_public_key, load_private_key, read_public_blob
from etcdtui.remote.ssh.paramiko_internals import SocketAgent
from etcdtui.text import describe_exception

# The agent may ask its user to confirm (ssh-add -c), so this allows time for a person to react.
AGENT_TIMEOUT = 30.0


class AgentCertificate(AgentKey):
    """A certificate in the agent. The agent may lack the plain key, which paramiko would ask for."""

    def __init__(self, agent_key: AgentKey) -> None:
        super().__init__(agent_key.agent, agent_key.blob, agent_key.comment)
        self.public_blob = PublicBlob(type_=agent_key.name, blob=agent_key.blob)  # type: ignore[assignment]

    def asbytes(self) -> bytes:
        return self.blob


@dataclass
class KeyRing:
    """The keys to try, each with a display name, and the reasons why others were skipped."""

    keys: list[tuple[str, paramiko.PKey]] = field(default_factory=list)
    encrypted_files: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    has_agent: bool = False  # and ssh-add would add a key to it, which it does not for an IdentityAgent

    def describe_missing_key(self, name: str, reason: str) -> str:
        """Say that only an agent could use this key, with the command that adds it if that can work."""
        sentence = f"{name} {reason} and not in the ssh-agent"
        if not self.has_agent:
            return f"{sentence}."
        return Advice(f"{sentence}: run", ShellCommand(f"ssh-add {shlex.quote(os.path.expanduser(name))}"))


def open_agent(path: str, connect_timeout: float) -> tuple[SocketAgent | None, str]:
    """Return the ssh-agent at ``path`` and "", or None and a message that says why it is unusable.

    An empty path gives None and no message.
    """
    if not path:
        return None, ""
    try:
        return SocketAgent(path, max(AGENT_TIMEOUT, connect_timeout)), ""
    except (OSError, paramiko.SSHException) as exc:
        return None, f"The ssh-agent at {path} does not answer ({describe_exception(exc)})."


def build_key_ring(target: SshTarget, agent: SocketAgent | None) -> KeyRing:
    """Collect the keys to try, in order.

    Certificates come first, followed by the configured keys that the agent holds, the agent's other keys, and
    the key files. If the agent holds none of the configured keys, the files come before its other keys, to
    save login attempts.
    """
    ring = KeyRing(has_agent=agent is not None and target.agent == os.environ.get("SSH_AUTH_SOCK"))
    agent_keys: tuple[AgentKey, ...] = agent.get_keys() if agent else ()
    from_files: list[tuple[str, paramiko.PKey]] = []
    configured_in_agent: list[tuple[str, paramiko.PKey]] = []
    used_blobs: set[bytes] = set()
    for path in target.identities:
        blob = find_public_key(path)
        agent_key = next((key for key in agent_keys if blob and key.blob == blob), None)
        if agent_key is not None:
            configured_in_agent.append((f"{_abbreviate_home(path)} (agent)", agent_key))
            used_blobs.add(agent_key.blob)
            continue
        if not os.path.exists(path):
            continue
        if path.endswith(".pub") and blob:
            ring.notes.append(
                f"{_abbreviate_home(path)} is a public key, and its private key is not in the ssh-agent."
            )
            continue
        try:
            from_files.append((_abbreviate_home(path), load_private_key(path)))
        # TypeError is cryptography's error for an encrypted key
        except TypeError:
            ring.encrypted_files.append(_abbreviate_home(path))
        except UnsupportedAlgorithm:
            name = _abbreviate_home(path)
            ring.notes.append(ring.describe_missing_key(name, "is for a security key"))
        except (OSError, ValueError, paramiko.SSHException) as exc:
            ring.notes.append(f"The key {_abbreviate_home(path)} cannot be used: {describe_exception(exc)}.")
    named_agent_keys = [(key.comment, key) for key in agent_keys]
    certificates = _load_certificates(target, [*configured_in_agent, *from_files, *named_agent_keys], ring)
    certificate_blobs = {key.public_blob.key_blob for _, key in certificates if key.public_blob}
    other_agent_keys: list[tuple[str, paramiko.PKey]] = []
    if not target.identities_only:
        for key in agent_keys:
            name = f"{key.comment or key.name} (agent)"
            if "-cert-" in key.name:
                if key.blob not in certificate_blobs:
                    certificates.append((name, AgentCertificate(key)))
            elif key.blob not in used_blobs:
                other_agent_keys.append((name, key))
    if from_files and not configured_in_agent:
        plain_keys = [*from_files, *other_agent_keys]
    else:
        plain_keys = [*configured_in_agent, *other_agent_keys, *from_files]
    ring.keys = [*certificates, *plain_keys]
    return ring


def _load_certificates(
    target: SshTarget, keys: list[tuple[str, paramiko.PKey]], ring: KeyRing
) -> list[tuple[str, paramiko.PKey]]:
    """Load the certificate files, each paired with its key.

    As in ssh, the certificates next to the keys are used only if none is configured.
    """
    default_paths = [f"{path.removesuffix('.pub')}-cert.pub" for path in target.identities]
    certificates: list[tuple[str, paramiko.PKey]] = []
    for path in target.certificates or default_paths:
        if not os.path.exists(path):
            continue
        try:
            blob = read_public_blob(path)
            certified_blob = get_certified_key(blob.key_type, blob.key_blob)
        except (OSError, ValueError) as exc:
            ring.notes.append(
                f"The certificate {_abbreviate_home(path)} cannot be used: {describe_exception(exc)}."
            )
            continue
        signer = _find_plain_key(keys, certified_blob)
        if signer is None:
            ring.notes.append(f"The certificate {_abbreviate_home(path)} has no matching key here.")
            continue
        if isinstance(signer, AgentKey):  # an AgentKey cannot be copied
            certified: paramiko.PKey = AgentKey(signer.agent, signer.blob, signer.comment)
        else:
            certified = copy.copy(signer)
        certified.public_blob = blob
        certificates.append((_abbreviate_home(path), certified))
    return certificates


def _find_plain_key(keys: list[tuple[str, paramiko.PKey]], public_key: bytes) -> paramiko.PKey | None:
    """Return the first of ``keys`` that has this public key and is not itself a certificate."""
    for _, key in keys:
        if key.asbytes() == public_key and "-cert-" not in key.get_name():
            return key
    return None


def _abbreviate_home(path: str) -> str:
    home = str(Path.home())
    return "~" + path.removeprefix(home) if path.startswith(home + "/") else path
