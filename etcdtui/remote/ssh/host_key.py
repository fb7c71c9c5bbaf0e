"""Check a presented host key against all the sources in ssh_config."""

import base64
import subprocess

import paramiko

from etcdtui.advice_text import Advice
from etcdtui.errors import HostKeyChanged, HostKeyUnknown
from etcdtui.remote.ssh import certificates, known_hosts
from etcdtui.remote.ssh.config import SshTarget
from etcdtui.remote.ssh.revoked_keys import check_revoked_host_keys
from etcdtui.text import describe_exception, sanitize

MAX_NOTES = 3  # about ignored known_hosts lines, shown with an unknown host key
COMMAND_TIMEOUT = 10.0
"""Seconds for KnownHostsCommand, which may query a directory service."""


class HostKeyCheck:
    """A callable that checks the presented key. Raises HostKeyUnknown or HostKeyChanged."""

    def __init__(self, hop: SshTarget) -> None:
        self._hop = hop
        self._known_from_files = known_hosts.read_known_hosts(hop.known_hosts)
        # As in ssh, "ORDER" tells the command that its keys are needed to order the host key algorithms.
        known = self._known_from_files.merge(self._run_known_hosts_command("ORDER"))
        self.key_types = known.list_key_types(hop.address, hop.port, hop.host_key_alias)
        self.has_authority = bool(known.find_authorities(hop.address, hop.port, hop.host_key_alias))

    def __call__(self, key: paramiko.PKey) -> None:
        """Accept a key that is not revoked, and is either known or validly certified by a known CA."""
        hop = self._hop
        blob = key.asbytes()
        presented = (key.get_name(), blob)
        signer = b""  # the key of the CA, if there is one
        if key.public_blob:  # the host presented a certificate
            presented = (key.public_blob.key_type, key.public_blob.key_blob)
            signer = _read_signing_key(hop, presented)
        if hop.revoked_host_keys:
            check_revoked_host_keys(hop.revoked_host_keys, hop.name, presented, (blob, signer))
        known = self._known_from_files.merge(self._run_known_hosts_command("HOSTNAME", key))
        alias = hop.host_key_alias
        known.check_not_revoked(hop.address, hop.port, key.get_name(), (blob, signer), alias=alias)
        if signer and signer in known.find_authorities(hop.address, hop.port, alias):
            problem = certificates.describe_certificate_problem(*presented, alias or hop.address)
            if problem:
                raise HostKeyChanged(
                    f"{hop.name} presented an invalid certificate from a known CA: {problem}.",
                    "Request a new one from whoever signs your host certificates.",
                )
            return
        # The key may be in a source that was not read, or in an ignored line.
        reason = " ".join(source.message for source in known.unread)
        try:
            known.check_host_key(hop.address, hop.port, key.get_name(), blob, alias=alias)
        except HostKeyChanged as changed:
            changed.message = f"{reason} {changed.message}".lstrip()
            raise
        except HostKeyUnknown as unknown:
            if hop.pinned_key and not reason:
                _check_pinned_key(hop, unknown)
                return
            error = unknown
            error.is_first_key = not reason
            if reason:
                # A trusted key is added to the first file.
                blocked_files = {source.name for source in known.unread if not source.can_append}
                can_trust = blocked_files.isdisjoint(hop.known_hosts[:1])
                error = known_hosts.KnownHostsUnreadable(unknown, reason, can_trust=can_trust)
            error.file = str(next(iter(hop.known_hosts), error.file))
            error.hint = Advice(error.hint, *known.notes[:MAX_NOTES])
            raise error from None

    def _run_known_hosts_command(
        self, invocation_reason: str, key: paramiko.PKey | None = None
    ) -> known_hosts.KnownHosts:
        """Run KnownHostsCommand with the same tokens as ssh would, and parse its output."""
        hop = self._hop
        if not hop.known_hosts_command:
            return known_hosts.KnownHosts(())
        tokens = {
            "%H": known_hosts.format_host_label(hop.address, hop.port, hop.host_key_alias),
            "%I": invocation_reason,
            "%t": key.get_name() if key else "NONE",
            "%f": known_hosts.format_fingerprint(key.asbytes()) if key else "NONE",
            "%K": base64.b64encode(key.asbytes()).decode() if key else "NONE",
        }
        argv = [_substitute_tokens(arg, tokens) for arg in hop.known_hosts_command]
        try:
            result = subprocess.run(
                argv,
                capture_output=True,
                stdin=subprocess.DEVNULL,
                timeout=max(COMMAND_TIMEOUT, hop.connect_timeout),
            )
        except (OSError, subprocess.TimeoutExpired) as exc:
            return _make_command_failure(describe_exception(exc))
        known = known_hosts.parse_known_hosts(result.stdout, "KnownHostsCommand")
        if not result.returncode:
            return known
        output = sanitize(result.stderr.decode(errors="replace").strip().rpartition("\n")[2], 200)
        return known.merge(_make_command_failure(output.rstrip(".") or f"exit code {result.returncode}"))


def _check_pinned_key(hop: SshTarget, presented: HostKeyUnknown) -> None:
    if presented.fingerprint != hop.pinned_key:
        raise HostKeyChanged(
            f"{hop.name} presented a different SSH host key than earlier in this run: "
            f"{presented.fingerprint} instead of {hop.pinned_key}.",
            "Compare the fingerprint on its console before you trust it.",
        ) from None


def _make_command_failure(reason: str) -> known_hosts.KnownHosts:
    return known_hosts.KnownHosts.from_failure("KnownHostsCommand", f"KnownHostsCommand failed: {reason}.")


def _substitute_tokens(arg: str, tokens: dict[str, str]) -> str:
    for token, value in tokens.items():
        arg = arg.replace(token, value)
    return arg


def _read_signing_key(hop: SshTarget, presented: tuple[str, bytes]) -> bytes:
    try:
        return certificates.get_signing_key(*presented)
    except ValueError as exc:
        raise HostKeyChanged(
            f"{hop.name} presented an unreadable certificate: {describe_exception(exc)}."
        ) from exc
