"""Prepares text from a log for quoting as evidence. The log viewer shows lines as they are."""

from etcdtui.etcd.logs.line_formats import COLOUR_PATTERN, extract_message
from etcdtui.redaction import redact_text
from etcdtui.text import sanitize

MAX_QUOTED_CHARS = 300
_MAX_SEARCHED_CHARS = 4000


def quote_log_text(text: str, limit: int = MAX_QUOTED_CHARS) -> str:
    """Return the text sanitized, and without secrets. It is cut last, because a part of one has no form."""
    return sanitize(redact_text(COLOUR_PATTERN.sub("", text[:_MAX_SEARCHED_CHARS])), limit)


def quote_log_message(line: str) -> str:
    return quote_log_text(extract_message(line))
