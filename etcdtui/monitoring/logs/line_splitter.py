"""Splits text that arrives in blocks into lines, with bounded memory."""

import codecs
from collections.abc import Callable

from etcdtui.etcd.logs.parser import MAX_LINE_CHARS

_MAX_BUFFERED_CHARS = 2 * MAX_LINE_CHARS


class LineSplitter:
    """Decodes blocks and returns complete lines. Invalid bytes are replaced, and very long lines are cut.

    ``rewrite`` may change the text before that. Its second argument is true for the last piece.
    """

    def __init__(self, encoding: str = "utf-8", rewrite: Callable[[str, bool], str] | None = None) -> None:
        self._rewrite = rewrite
        self._decoder = codecs.getincrementaldecoder(encoding)("replace")
        self._unfinished_line = ""

    def feed(self, block: bytes) -> list[str]:
        """Return the lines that this block completes. An empty block ends the text."""
        text = self._decoder.decode(block, final=not block)
        text = text.removeprefix("\ufeff")  # a byte order mark
        if "\r" in text:
            text = text.replace("\r\n", "\n").replace("\r", "\n")
        if self._rewrite:
            text = self._rewrite(text, not block)
        lines = (self._unfinished_line + text).split("\n")
        self._unfinished_line = lines.pop()[:_MAX_BUFFERED_CHARS] if block else ""
        return list(filter(None, lines))
