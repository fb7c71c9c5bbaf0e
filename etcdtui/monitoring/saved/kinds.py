"""Tells what a saved file is from its first bytes."""

import re
from enum import Enum

from etcdtui.etcd.logs.line_formats import COLOUR_PATTERN
from etcdtui.monitoring.logs.saved_file import count_log_lines, detect_encoding
from etcdtui.packing.streams import identify_packing

_MAX_WARNINGS_IN_PASTE = 20  # etcdctl and oc log their errors above their output


class FileKind(Enum):
    """Each has a noun phrase, and says what to do with a file that a command cannot use."""

    TAR = "a tar archive", ""
    ZIP = "a zip archive", ""
    GZIP = "compressed with gzip", ""
    XZ = "compressed with xz", ""
    BZIP2 = "compressed with bzip2", ""
    ZSTD = "compressed with zstd", ""
    SEVEN_ZIP = "a 7z archive", "Unpack it first, with 7z x."
    RAR = "a RAR archive", "Unpack it first, with unrar x."
    DATABASE = "an etcd database or snapshot", "Pass it to the verify command."
    PICTURE = "a picture or a PDF", "Save the output as text."
    BINARY = "binary data", ""
    LINK = "a link", "Pass its target to --from."
    EMPTY = "empty", ""
    DOCUMENTS = "output of oc or etcdctl", "Pass it to the status command."
    LOG = "a log", "Pass it to the logs command by itself."
    ETCDCTL_TABLE = "a table of etcdctl with no readable row", "Run etcdctl again with -w json."
    OC_TABLE = "output of oc that etcdtui does not read", "Save the output of oc get -o yaml instead."
    LONG_TEXT = "too much text", ""
    TEXT = "text without a known output or message", ""

    def describe(self) -> str:
        """Return what follows a file's name in a message."""
        noun, step = self.value
        return f"is {noun}. {step}".rstrip()


DOCUMENT_SUFFIXES = (".yaml", ".yml", ".json")
COMPRESSIONS = (FileKind.GZIP, FileKind.XZ, FileKind.BZIP2, FileKind.ZSTD)
CONTAINERS = (FileKind.TAR, FileKind.ZIP, *COMPRESSIONS)
TEXTS = (
    FileKind.DOCUMENTS,
    FileKind.LOG,
    FileKind.TEXT,
    FileKind.EMPTY,
    FileKind.ETCDCTL_TABLE,
    FileKind.OC_TABLE,
)

_MAGICS = {
    FileKind.SEVEN_ZIP: rb"7z\xbc\xaf",
    FileKind.RAR: rb"Rar!\x1a",
    FileKind.DATABASE: rb".{16}\xed\xda\x0c\xed",
    FileKind.PICTURE: rb"\x89PNG|\xff\xd8\xff|GIF8[79]a|%PDF-",
}
_DOCUMENT_PATTERN = re.compile(
    r"^[ \t\[{-]*+(?:(?:apiVersion|kind): "
    r'|"(?:apiVersion|kind|metadata|header|Endpoint|health|members|alarms)" ?:'
    r'|"endpoint": ?"[^"\n]*", ?"health")',
    re.MULTILINE,
)
_TABLE_PATTERNS = {
    FileKind.ETCDCTL_TABLE: r"^(?:\| +(?:ENDPOINT|ID) +\||\S+ is (?:un)?healthy: "
    r"|\w+, started, |http\S+, \w+, 3\.)",
    FileKind.OC_TABLE: r"^(?:NAME(?:SPACE)?  +[A-Z]|Name:  +\S)",
}
_CONTROL_PATTERN = re.compile(r"[\x00-\x06\x0e-\x1a]")


def identify_kind(head: bytes) -> FileKind:
    if packing := identify_packing(head):
        return FileKind[packing.name]
    for kind, magic in _MAGICS.items():
        if re.match(magic, head, re.DOTALL):
            return kind
    text = head.decode(detect_encoding(head), "replace").lstrip("\ufeff")
    text = COLOUR_PATTERN.sub("", text).replace("\xa0", " ").replace("\r", "\n")
    if not text.strip():
        return FileKind.EMPTY
    known_count, unknown_count = count_log_lines(head)
    if known_count > max(unknown_count, _MAX_WARNINGS_IN_PASTE):
        return FileKind.LOG
    if _DOCUMENT_PATTERN.search(text):
        return FileKind.DOCUMENTS
    for kind, pattern in _TABLE_PATTERNS.items():
        if re.search(pattern, text, re.MULTILINE):
            return kind
    if known_count >= max(unknown_count, 1):
        return FileKind.LOG
    # A log that was truncated while it was open starts with zeros.
    return FileKind.BINARY if _CONTROL_PATTERN.search(text.lstrip("\0")) else FileKind.TEXT
