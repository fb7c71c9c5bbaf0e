"""Check a presented host key against all the sources in ssh_config."""

from __future__ import annotations

import base64
import subprocess

import paramiko

from etcdtui.errors import HostKeyChanged, HostKeyUnknown
from etcdtui.remote.ssh import certificates, known_hosts
from etcdtui.remote.ssh.config import SshTarget
from etcdtui.remote.ssh.revoked_keys import refuse_revoked
from etcdtui.text import reason

NOTES = 3  # about ignored known_hosts lines, shown with an unknown host key
COMMAND_TIMEOUT = 10.0
"""Seconds for KnownHostsCommand, which may query a directory service."""


class HostKeyCheck:
    """A callable that checks the presented key. Raises HostKeyUnknown or HostKeyChanged."""

    def __init__(self, hop: SshTarget) -> None:
        self._hop = hop
        self._files = known_hosts.read(hop.known_hosts)
        known = self._files.with_(self._commanded("ORDER"))
        self.key_types = known.key_types(hop.address, hop.port, hop.host_key_alias)
        self.certified = bool(known.authorities(hop.address, hop.port, hop.host_key_alias))

    def __call__(self, key: paramiko.PKey) -> None:
        hop, blob = self._hop, key.asbytes()
        shown, signer = (key.get_name(), blob), b""
        if key.public_blob:
            shown = (key.public_blob.key_type, key.public_blob.key_blob)
            signer = _signer(hop, shown)
        if hop.revoked_host_keys:
            refuse_revoked(hop.revoked_host_keys, hop.name, shown, (blob, signer))
        known = self._files.with_(self._commanded("HOSTNAME", key))
        alias = hop.host_key_alias
        known.refuse_revoked(hop.address, hop.port, key.get_name(), (blob, signer), alias=alias)
        if signer and signer in known.authorities(hop.address, hop.port, alias):
            fault = certificates.fault(*shown, alias or hop.address)
            if fault:
                raise HostKeyChanged(
                    f"{hop.name} presented an invalid certificate from a known CA: {fault}.",
                    "Request a new one from whoever signs your host certificates.",
                )
            return
        try:
            known.check(hop.address, hop.port, key.get_name(), blob, alias=alias)
        except HostKeyUnknown as unknown:
            # The key may be in an ignored line.
            unknown.hint = " ".join((unknown.hint, *known.notes[:NOTES]))
            raise

    def _commanded(self, why: str, key: paramiko.PKey | None = None) -> known_hosts.KnownHosts:
        """Run KnownHostsCommand with the same tokens as ssh would, and parse its output."""
        hop = self._hop
        if not hop.known_hosts_command:
            return known_hosts.KnownHosts(())
        tokens = {
            "%H": known_hosts.label(hop.address, hop.port, hop.host_key_alias),
            "%I": why,
            "%t": key.get_name() if key else "NONE",
            "%f": known_hosts.fingerprint(key.asbytes()) if key else "NONE",
            "%K": base64.b64encode(key.asbytes()).decode() if key else "NONE",
        }
        argv = [_filled(word, tokens) for word in hop.known_hosts_command]
        try:
            done = subprocess.run(
                argv, capture_output=True, stdin=subprocess.DEVNULL, timeout=COMMAND_TIMEOUT
            )
        except (OSError, subprocess.TimeoutExpired) as exc:
            return known_hosts.KnownHosts((), (f"KnownHostsCommand failed: {reason(exc)}.",))
        return known_hosts.parse(done.stdout, "KnownHostsCommand")


def _filled(word: str, tokens: dict[str, str]) -> str:
    for token, value in tokens.items():
        word = word.replace(token, value)
    return word


def _signer(hop: SshTarget, shown: tuple[str, bytes]) -> bytes:
    try:
        return certificates.signer(*shown)
    except ValueError as exc:
        raise HostKeyChanged(f"{hop.name} presented an unreadable certificate: {reason(exc)}.") from exc
