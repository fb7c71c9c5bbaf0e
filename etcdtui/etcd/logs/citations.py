"""Finds the entries that a diagnosis relies on."""

import re
from collections.abc import Sequence

from etcdtui.etcd.logs.line_formats import extract_message
from etcdtui.etcd.logs.quotes import quote_log_text
from etcdtui.model.cluster.probes.probe import LogSignature
from etcdtui.model.logs.entries import LogEntry

_WORD_PATTERN = re.compile(r"[A-Za-z]{3,}")
_MAX_COMPARED_CHARS = 200  # The diagnosis has only the beginning of a long line.


def find_cited_entry(entries: Sequence[LogEntry], signature: LogSignature) -> LogEntry | None:
    """Return the entry with the signature's text that is closest to its time, or else the last such entry.

    The times need not be equal, because the diagnosis reads etcd's own times and not those of the runtime.
    """
    beginning = signature.line.removesuffix("…")[:_MAX_COMPARED_CHARS].strip()
    if not beginning:
        return None
    word = max(_WORD_PATTERN.findall(beginning), key=len, default="")
    candidates = [entry for entry in reversed(entries) if word in entry.text]  # a quick first selection
    if (at := signature.at) is not None:
        candidates.sort(key=lambda entry: abs(entry.at - at))
    for entry in candidates:
        for text in (extract_message(entry.text), entry.text):
            if quote_log_text(text.strip(), 2 * _MAX_COMPARED_CHARS).startswith(beginning):
                return entry
    return None
