"""Recognises files that are no damaged backup, but something else. They get no verdict."""

import re

from etcdtui.etcd.snapshot.bbolt import HEADER_BYTES, MAGIC, PagedFile, UnreadableDatabase
from etcdtui.text import sanitize

_HEAD_BYTES = 64
_ENCRYPTION_PATTERNS = {
    "openssl enc": rb"Salted__|U2FsdGVkX1",
    "age": rb"age-encryption\.org/|-----BEGIN AGE ENCRYPTED",
    # A binary message starts with the packet of a session key: its tag, its length and its version.
    "gpg": rb"-----BEGIN PGP MESSAGE|(?:\x84.|\x85..|\xc1[\0-\xbf]|\xc1[\xc0-\xdf].)[\x03\x06]"
    rb"|[\x8c\xc3].[\x04-\x06]",
    "openssl cms": rb"-----BEGIN (?:CMS|PKCS7)|\x30.{1,6}\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x03",
    "ansible-vault": rb"\$ANSIBLE_VAULT;",
    "rclone crypt": rb"RCLONE\0\0",
}
_PACKING_PATTERNS = {"7-Zip": rb"7z\xbc\xaf\x27\x1c", "RAR": rb"Rar!\x1a\x07", "lz4": rb"\x04\x22\x4d\x18"}
_DATABASE_NAME_PATTERN = re.compile(r"(?:\A|\.)db\Z")


def refuse_other_format(name: str, head: bytes) -> None:
    """Raise UnreadableDatabase if the first bytes show that the user must decrypt or unpack the file."""
    for state, action, patterns in (
        ("encrypted", "Decrypt", _ENCRYPTION_PATTERNS),
        ("packed", "Unpack", _PACKING_PATTERNS),
    ):
        for tool, pattern in patterns.items():
            if re.match(pattern, head, re.DOTALL):
                raise UnreadableDatabase(
                    f"{sanitize(name)} is {state} with {tool}, so its contents were not checked.",
                    f"{action} it, and use the result.",
                )


def read_head(file: PagedFile) -> bytes:
    return file.read(0, min(file.size, _HEAD_BYTES))


def refuse_other_file(file: PagedFile) -> None:
    """Raise UnreadableDatabase unless a file without a valid meta page can only be a damaged database."""
    name, head = file.path.name, read_head(file)
    refuse_other_format(name, head)
    starts_like_database = head[HEADER_BYTES:].startswith(MAGIC.to_bytes(4, "little"))
    if any(head) and not starts_like_database and not _DATABASE_NAME_PATTERN.search(name):
        raise UnreadableDatabase(
            f"{sanitize(name)} is neither an etcd database nor an archive that etcdtui knows.",
            "If it is an encrypted or packed backup, decrypt or unpack it first. "
            "Otherwise, specify the backup's snapshot or directory.",
        )
