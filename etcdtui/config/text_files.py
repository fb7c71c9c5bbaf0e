"""Reads small user-written text files in any encoding that common editors produce."""

import errno
import json
import os
import stat
from pathlib import Path

MAX_FILE_BYTES = 4 * 1024 * 1024
"""A larger file was probably specified by mistake."""
MAX_KUBECONFIG_BYTES = 16 * 1024 * 1024
"""Enough for more than a thousand clusters with their certificates."""

_PASTE_ARTIFACTS = {
    "\u00a0": "a no-break space",
    "\u201c": "a curly quotation mark",
    "\u201d": "a curly quotation mark",
    "\u2018": "a curly quotation mark",
    "\u2019": "a curly quotation mark",
    "```": "a Markdown code fence",
}
"""Characters that word processors, chats and web pages substitute for what was typed."""


def read_bytes(path: Path, limit: int = MAX_FILE_BYTES) -> bytes:
    """Return the contents of a file. Raises OSError if it cannot be read or is larger than ``limit``."""
    descriptor = os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_CLOEXEC)
    status = os.fstat(descriptor)
    if stat.S_ISDIR(status.st_mode):  # fdopen would fail, and leave the descriptor open
        os.close(descriptor)
        raise IsADirectoryError(errno.EISDIR, os.strerror(errno.EISDIR), str(path))
    with os.fdopen(descriptor, "rb") as file:
        if stat.S_ISFIFO(status.st_mode):  # as in --config <(command), which may still be writing
            os.set_blocking(descriptor, True)
        data = file.read(limit + 1) or b""
    if len(data) > limit:
        raise OSError(errno.EFBIG, f"it is larger than {limit >> 20} MiB", str(path))
    return data


def read_text(path: Path, limit: int = MAX_FILE_BYTES) -> str:
    """Return the text of a file. Raises the errors of ``read_bytes``, and UnicodeDecodeError."""
    return decode_text(read_bytes(path, limit))


def decode_text(data: bytes, errors: str = "strict") -> str:
    r"""Decode UTF-8 or UTF-16; newlines become ``\n``. Raises UnicodeDecodeError."""
    return data.decode(json.detect_encoding(data), errors).replace("\r\n", "\n").replace("\r", "\n")


def decode_key_file(data: bytes) -> str:
    """Decode a file of keys or certificates. A comment in another encoding does not invalidate them."""
    return decode_text(data, "replace")


def describe_paste_artifact(text: str) -> str:
    """Return a hint if the text contains a character that is typical of copy and paste, otherwise ""."""
    for line_number, line in enumerate(text.split("\n"), 1):
        for artifact, description in _PASTE_ARTIFACTS.items():
            if artifact in line:
                return (
                    f"Line {line_number} contains {description}, probably pasted from a document. "
                    "Retype that line."
                )
    return ""
