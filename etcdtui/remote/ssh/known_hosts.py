"""Read known_hosts files, compare host keys, and add a key at the user's explicit request.

Hashed names, lists, ``[host]:port``, wildcards, negation, ``@revoked`` and ``@cert-authority`` are supported.
Host keys are compared strictly, and only ``trust_host_key`` adds one.
"""

from __future__ import annotations

import base64
import binascii
import codecs
import errno
import hashlib
import hmac
import os
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

from etcdtui.config.text_files import decoded, read_bytes
from etcdtui.errors import ConfigError, HostKeyChanged, HostKeyUnknown
from etcdtui.text import clean

LARGEST = 64 * 1024 * 1024
"""The size limit of a known_hosts file, which is enough for 150,000 hosts."""


@dataclass(frozen=True, slots=True)
class Entry:
    """One line of a known_hosts file."""

    file: str
    line: int
    names: str
    key_type: str
    blob: bytes
    revoked: bool = False
    authority: bool = False
    """Whether the key signs host certificates instead of being a host key itself."""

    def covers(self, name: str) -> bool:
        """Return whether this line applies to ``name``, which is a host or ``[host]:port``."""
        name = name.lower()
        if self.names.startswith("|1|"):
            return _hashed(self.names, name)
        covered = False
        for pattern in self.names.lower().split(","):
            if pattern.startswith("!"):
                if _glob(pattern[1:], name):
                    return False
            elif _glob(pattern, name):
                covered = True
        return covered


@dataclass(frozen=True, slots=True)
class KnownHosts:
    """The entries of several files, in order, and messages about ignored lines."""

    entries: tuple[Entry, ...]
    notes: tuple[str, ...] = ()

    def with_(self, other: KnownHosts) -> KnownHosts:
        """Return a new collection with the entries and notes of both."""
        return KnownHosts(self.entries + other.entries, self.notes + other.notes)

    def of(self, name: str) -> tuple[Entry, ...]:
        """Return the host keys of ``name``, without revoked keys and CAs."""
        return tuple(e for e in self.entries if not e.revoked and not e.authority and e.covers(name))

    def authorities(self, address: str, port: int, alias: str = "") -> tuple[bytes, ...]:
        """Return the keys of the CAs that are trusted for this host's certificates."""
        names = {label(address, port, alias), alias or address}
        return tuple(e.blob for e in self.entries if e.authority and any(e.covers(name) for name in names))

    def key_types(self, address: str, port: int, alias: str = "") -> tuple[str, ...]:
        """List the known key types of this host, so that one of them can be requested from the server."""
        entries = self.of(label(address, port, alias)) or (() if alias else self.of(address))
        return tuple(dict.fromkeys(e.key_type for e in entries))

    def refuse_revoked(
        self, address: str, port: int, key_type: str, keys: Sequence[bytes], *, alias: str = ""
    ) -> None:
        """Raise HostKeyChanged if any of the presented ``keys`` is marked as revoked."""
        name = label(address, port, alias)
        for entry in self.entries:
            if entry.revoked and entry.blob in keys and (entry.covers(name) or entry.covers(address)):
                raise HostKeyChanged(
                    f"{name} presented an SSH host key that is marked as revoked: {key_type} "
                    f"{fingerprint(entry.blob)} ({entry.file}, line {entry.line}).",
                    "Do not connect: that key may be stolen. Ask the owner of this host.",
                )

    def check(self, address: str, port: int, key_type: str, blob: bytes, *, alias: str = "") -> None:
        """Check that the presented key is the known one. Raises HostKeyUnknown or HostKeyChanged."""
        self.refuse_revoked(address, port, key_type, (blob,), alias=alias)
        name = label(address, port, alias)
        entries = self.of(name)
        if any(e.blob == blob for e in entries):
            return
        # As in ssh, a key listed without a port counts only if no key is listed with this port.
        if not entries and not alias and any(e.blob == blob for e in self.of(address)):
            return
        if not entries:
            line = f"{name} {key_type} {base64.b64encode(blob).decode()}"
            raise HostKeyUnknown(address, port, key_type, fingerprint(blob), line)
        old = next((e for e in entries if e.key_type == key_type), entries[0])
        raise HostKeyChanged(
            f"{name} presented a different SSH host key than the known one: {key_type} {fingerprint(blob)} "
            f"instead of {old.key_type} {fingerprint(old.blob)} ({old.file}, line {old.line}).",
            "If the machine was rebuilt, compare the fingerprint on its console, then run: "
            f"ssh-keygen -R '{name}' -f {old.file}. If it was not rebuilt, do not "
            "connect: the connection may be intercepted.",
        )


def read(files: Iterable[str]) -> KnownHosts:
    """Read known_hosts files. A missing file is skipped, and an unreadable one is listed in ``notes``."""
    entries = KnownHosts(())
    for file in files:
        try:
            data = read_bytes(Path(file), LARGEST)
        except (FileNotFoundError, NotADirectoryError):
            continue
        except OSError as exc:
            entries = entries.with_(KnownHosts((), (f"{file} cannot be read: {exc.strerror}.",)))
            continue
        entries = entries.with_(parse(data, file))
    return entries


def parse(data: bytes, file: str) -> KnownHosts:
    """Parse one file; ``file`` is its name in messages."""
    entries: list[Entry] = []
    notes: list[str] = []
    try:
        text = decoded(data)
    except UnicodeDecodeError:  # a comment in another encoding does not invalidate the keys
        text = data.decode("utf-8", "replace")
    for number, line in enumerate(text.split("\n"), 1):
        words = line.split()
        if not words or words[0].startswith("#"):
            continue
        marker = words.pop(0).lower() if words[0].startswith("@") else ""
        if marker not in ("", "@revoked", "@cert-authority"):
            notes.append(f"{file}, line {number} has the unknown marker {clean(marker, 40)} and was ignored.")
            continue
        try:
            names, key_type, text_key = words[:3]
            blob = base64.b64decode(text_key, validate=True)
        except (ValueError, binascii.Error):
            notes.append(f"{file}, line {number} is not a host key and was ignored.")
            continue
        revoked, authority = marker == "@revoked", marker == "@cert-authority"
        entries.append(Entry(file, number, names, key_type, blob, revoked, authority))
    return KnownHosts(tuple(entries), tuple(notes))


def trust(unknown: HostKeyUnknown, file: Path) -> None:
    """Append the key the user has compared and accepted to ``file`` (0600). Raises ConfigError."""
    try:
        file.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        descriptor = os.open(file, os.O_RDWR | os.O_CREAT | os.O_APPEND | os.O_CLOEXEC, 0o600)
        with os.fdopen(descriptor, "r+b") as handle:
            if handle.read(2) in (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE):
                raise OSError(errno.EINVAL, "it is saved as UTF-16, which ssh does not read")
            size = handle.seek(0, os.SEEK_END)
            if size:
                handle.seek(-1, os.SEEK_END)
            start = b"\n" if size and handle.read(1) != b"\n" else b""
            handle.write(start + unknown.line.encode() + b"\n")
            handle.flush()
            os.fsync(handle.fileno())
    except OSError as exc:
        raise ConfigError(
            f"The host key of {unknown.host} cannot be written to {file}: {exc.strerror}.",
            "Add the line yourself: " + unknown.line,
        ) from exc


def fingerprint(blob: bytes) -> str:
    """Return ``SHA256:…`` as ``ssh-keygen -l`` prints it."""
    return "SHA256:" + base64.b64encode(hashlib.sha256(blob).digest()).decode().rstrip("=")


def label(address: str, port: int, alias: str = "") -> str:
    """Return the name under which a host is listed in known_hosts."""
    return alias or (address if port == 22 else f"[{address}]:{port}")


def _hashed(names: str, name: str) -> bool:
    try:
        _, _, salt, digest = names.split("|")
        # SHA-1 is what the file format prescribes.
        seen = hmac.new(base64.b64decode(salt), name.encode(), "sha1").digest()
        return hmac.compare_digest(seen, base64.b64decode(digest))
    except (ValueError, binascii.Error):
        return False


def _glob(pattern: str, name: str) -> bool:
    if "*" not in pattern and "?" not in pattern:
        return pattern == name
    wildcards = {"*": ".*", "?": "."}
    parts = (wildcards.get(char) or re.escape(char) for char in pattern)
    return re.fullmatch("".join(parts), name) is not None
