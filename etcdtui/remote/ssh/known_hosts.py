"""Read known_hosts files, compare host keys, and add a key at the user's explicit request.

Hashed names, lists, ``[host]:port``, wildcards, negation, ``@revoked`` and ``@cert-authority`` are supported.
Host keys are compared strictly, and only ``trust_host_key`` adds one.
``paramiko.HostKeys`` is not used, because it knows neither wildcards nor those two markers.
"""

import base64
import binascii
import errno
import hashlib
import hmac
import json
import os
import re
import shlex
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.config.text_files import decode_key_file, read_bytes
from etcdtui.errors import ConfigError, HostKeyChanged, HostKeyUnknown
from etcdtui.text import describe_exception, sanitize

MAX_FILE_BYTES = 64 * 1024 * 1024
"""The size limit of a known_hosts file, which is enough for 150,000 hosts."""


@dataclass(frozen=True, slots=True)
class KnownHostsEntry:
    """One line of a known_hosts file."""

    file: str
    line: int
    names: str
    key_type: str
    blob: bytes
    revoked: bool = False
    is_authority: bool = False
    """Whether the key signs host certificates instead of being a host key itself."""

    def matches_host(self, name: str) -> bool:
        """Return whether this line applies to ``name``, which is a host or ``[host]:port``."""
        name = name.lower()
        if self.names.startswith("|1|"):  # a hashed name
            return _matches_hashed_name(self.names, name)
        matched = False
        for pattern in self.names.lower().split(","):
            if pattern.startswith("!"):  # a negated pattern overrides any other match
                if _matches_glob(pattern.removeprefix("!"), name):
                    return False
            elif _matches_glob(pattern, name):
                matched = True
        return matched


@dataclass(frozen=True, slots=True)
class UnreadSource:
    """A file or command that gave no keys although it may have some. ``message`` says which, and why."""

    name: str
    message: str
    can_append: bool = True  # whether a key that is added to it would be found


class KnownHostsUnreadable(HostKeyUnknown):
    """A host key was not found, but may be in a source that could not be read. ``reason`` names those."""

    def __init__(self, unknown: HostKeyUnknown, reason: str, *, can_trust: bool) -> None:
        super().__init__(unknown.host, unknown.port, unknown.key_type, unknown.fingerprint, unknown.line)
        self.reason, self.can_trust = reason, can_trust
        self.message = f"{reason} The SSH host key of {unknown.host} could not be checked."
        self.hint = "Make the known hosts readable, or set UserKnownHostsFile to another file in ssh_config."


@dataclass(frozen=True, slots=True)
class KnownHosts:
    """The entries of several files, in order, messages about ignored lines, and the files that were not
    read.
    """

    entries: tuple[KnownHostsEntry, ...]
    notes: tuple[str, ...] = ()
    unread: tuple[UnreadSource, ...] = ()

    @classmethod
    def from_failure(cls, name: str, message: str, *, can_append: bool = True) -> KnownHosts:
        return cls((), (), (UnreadSource(name, message, can_append),))

    def merge(self, other: KnownHosts) -> KnownHosts:
        """Return a new collection with the entries and notes of both."""
        return KnownHosts(self.entries + other.entries, self.notes + other.notes, self.unread + other.unread)

    def find_host_keys(self, name: str) -> tuple[KnownHostsEntry, ...]:
        """Return the host keys of ``name``, without revoked keys and CAs."""
        return tuple(
            entry
            for entry in self.entries
            if not entry.revoked and not entry.is_authority and entry.matches_host(name)
        )

    def find_authorities(self, address: str, port: int, alias: str = "") -> tuple[bytes, ...]:
        """Return the keys of the CAs that are trusted for this host's certificates."""
        names = {format_host_label(address, port, alias), alias or address}
        return tuple(
            entry.blob
            for entry in self.entries
            if entry.is_authority and any(entry.matches_host(name) for name in names)
        )

    def list_key_types(self, address: str, port: int, alias: str = "") -> tuple[str, ...]:
        """List the known key types of this host, so that one of them can be requested from the server."""
        entries = self.find_host_keys(format_host_label(address, port, alias))
        if not entries and not alias:
            entries = self.find_host_keys(address)  # fall back to the keys listed without a port
        return tuple(dict.fromkeys(entry.key_type for entry in entries))

    def check_not_revoked(
        self, address: str, port: int, key_type: str, keys: Sequence[bytes], *, alias: str = ""
    ) -> None:
        """Raise HostKeyChanged if any of the presented ``keys`` is marked as revoked."""
        name = format_host_label(address, port, alias)
        for entry in self.entries:
            if (
                entry.revoked
                and entry.blob in keys
                and (entry.matches_host(name) or entry.matches_host(address))
            ):
                raise HostKeyChanged(
                    f"{name} presented an SSH host key that is marked as revoked: {key_type} "
                    f"{format_fingerprint(entry.blob)} ({entry.file}, line {entry.line}).",
                    "Do not connect: that key may be stolen. Ask the owner of this host.",
                )

    def check_host_key(self, address: str, port: int, key_type: str, blob: bytes, *, alias: str = "") -> None:
        """Check that the presented key is the known one. Raises HostKeyUnknown or HostKeyChanged."""
        self.check_not_revoked(address, port, key_type, (blob,), alias=alias)
        name = format_host_label(address, port, alias)
        entries = self.find_host_keys(name)
        if any(entry.blob == blob for entry in entries):
            return
        # As in ssh, a key listed without a port counts only if no key is listed with this port.
        if not entries and not alias and any(entry.blob == blob for entry in self.find_host_keys(address)):
            return
        if not entries:
            line = f"{name} {key_type} {base64.b64encode(blob).decode()}"
            raise HostKeyUnknown(address, port, key_type, format_fingerprint(blob), line)
        # Name a known key of the same type if there is one.
        known_entry = next((entry for entry in entries if entry.key_type == key_type), entries[0])
        raise HostKeyChanged(
            f"{name} presented a different SSH host key than the known one: "
            f"{key_type} {format_fingerprint(blob)} "
            f"instead of {known_entry.key_type} {format_fingerprint(known_entry.blob)} ({known_entry.file}, "
            f"line {known_entry.line}).",
            Advice(
                "If the machine was rebuilt, compare the fingerprint on its console, then run:",
                ShellCommand(f"ssh-keygen -R '{name}' -f {shlex.quote(str(known_entry.file))}", is_held=True),
                "If it was not rebuilt, do not connect: the connection may be intercepted.",
            ),
        )


def read_known_hosts(files: Iterable[str]) -> KnownHosts:
    """Read known_hosts files. A missing file is skipped, and an unreadable one is listed in ``unread``."""
    known = KnownHosts(())
    for file in files:
        known = known.merge(_read_file(file))
    return known


def _read_file(file: str) -> KnownHosts:
    def fail(reason: str, *, can_append: bool) -> KnownHosts:
        return KnownHosts.from_failure(file, f"{file} cannot be read: {reason}.", can_append=can_append)

    try:
        data = read_bytes(Path(file), MAX_FILE_BYTES)
    except FileNotFoundError, NotADirectoryError:
        if os.path.islink(file):
            return fail("it is a link to a file that does not exist", can_append=True)
        return KnownHosts(())
    except OSError as exc:
        return fail(exc.strerror or describe_exception(exc), can_append=False)
    known = parse_known_hosts(data, file)
    if known.notes and not known.entries:
        return known.merge(fail("none of its lines is a host key", can_append=True))
    return known


def parse_known_hosts(data: bytes, file: str) -> KnownHosts:
    """Parse one file; ``file`` is its name in messages."""
    entries: list[KnownHostsEntry] = []
    notes: list[str] = []
    for line_number, line in enumerate(decode_key_file(data).split("\n"), 1):
        fields = line.split()
        if not fields or fields[0].startswith("#"):
            continue
        marker = fields.pop(0).lower() if fields[0].startswith("@") else ""
        if marker not in ("", "@revoked", "@cert-authority"):
            notes.append(
                f"{file}, line {line_number} has the unknown marker {sanitize(marker, 40)} and was ignored."
            )
            continue
        try:
            names, key_type, encoded_key = fields[:3]
            blob = base64.b64decode(encoded_key, validate=True)
        except ValueError, binascii.Error:
            notes.append(f"{file}, line {line_number} is not a host key and was ignored.")
            continue
        is_revoked = marker == "@revoked"
        is_authority = marker == "@cert-authority"
        entries.append(KnownHostsEntry(file, line_number, names, key_type, blob, is_revoked, is_authority))
    return KnownHosts(tuple(entries), tuple(notes))


def trust_host_key(unknown: HostKeyUnknown, file: Path) -> None:
    """Append the key the user has compared and accepted to ``file`` (0600). Raises ConfigError."""
    try:
        file.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        descriptor = os.open(file, os.O_RDWR | os.O_CREAT | os.O_APPEND | os.O_CLOEXEC, 0o600)
        with os.fdopen(descriptor, "r+b") as handle:
            if json.detect_encoding(handle.read(4)).startswith("utf-16"):
                raise OSError(errno.EINVAL, "it is saved as UTF-16, which ssh does not read")
            size = handle.seek(0, os.SEEK_END)
            separator = b""
            if size:
                handle.seek(-1, os.SEEK_END)
                if handle.read(1) != b"\n":  # the last line lacks its newline
                    separator = b"\n"
            handle.write(separator + unknown.line.encode() + b"\n")
            handle.flush()
            os.fsync(handle.fileno())
    except OSError as exc:
        raise ConfigError(
            f"The host key of {unknown.host} cannot be written to {file}: {exc.strerror}.",
            "Add the line yourself: " + unknown.line,
        ) from exc


def format_fingerprint(blob: bytes) -> str:
    """Return ``SHA256:…`` as ``ssh-keygen -l`` prints it."""
    return "SHA256:" + base64.b64encode(hashlib.sha256(blob).digest()).decode().rstrip("=")


def format_host_label(address: str, port: int, alias: str = "") -> str:
    """Return the name under which a host is listed in known_hosts."""
    if alias:
        return alias
    return address if port == 22 else f"[{address}]:{port}"


def _matches_hashed_name(names: str, name: str) -> bool:
    try:
        _, _, salt, digest = names.split("|")  # |1|SALT|DIGEST
        # SHA-1 is what the file format prescribes.
        computed = hmac.new(base64.b64decode(salt), name.encode(), "sha1").digest()
        return hmac.compare_digest(computed, base64.b64decode(digest))
    except ValueError, binascii.Error:
        return False


def _matches_glob(pattern: str, name: str) -> bool:
    if "*" not in pattern and "?" not in pattern:
        return pattern == name
    wildcards = {"*": ".*", "?": "."}
    parts = (wildcards.get(char) or re.escape(char) for char in pattern)
    return re.fullmatch("".join(parts), name) is not None
