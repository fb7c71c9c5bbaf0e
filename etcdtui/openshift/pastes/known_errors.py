"""Finds the errors of the tables in ``model/messages`` in pasted text."""

import re
from collections.abc import Iterator

from etcdtui.advice_text import Advice
from etcdtui.etcd.logs import categories
from etcdtui.guidance.hints import HintStyle
from etcdtui.model.messages.known_error import KnownError, locate_pattern
from etcdtui.model.messages.platform_errors import PLATFORM_ERRORS
from etcdtui.model.messages.server_errors import DATABASE_FULL, SERVER_ERRORS
from etcdtui.model.messages.snapshot_errors import SNAPSHOT_ERRORS
from etcdtui.model.sources.quoted_message import QuotedMessage, QuoteKind

# Causes come before their effects.
TABLES = (
    (QuoteKind.SERVER, "etcd returned an error", SERVER_ERRORS),
    (QuoteKind.SNAPSHOT, "A message of etcdctl or etcdutl", SNAPSHOT_ERRORS),
    (QuoteKind.PLATFORM, "A message of OpenShift", PLATFORM_ERRORS),
)
# In the text format of etcd's log, the same word names the package of every message.
_SERVER_PREFIX_PATTERN = re.compile(r"(?<![TDINWEC] \| )\betcdserver:(?: |$)")


def search_tables(text: str) -> Iterator[tuple[int, QuotedMessage]]:
    """Yield the first error of each table, with its position."""
    for kind, subject, table in TABLES:
        if found := locate_pattern((error.pattern for error in table), text):
            yield found[1].start, _explain_error(kind, subject, table[found[0]])


def _explain_error(kind: QuoteKind, subject: str, error: KnownError) -> QuotedMessage:
    if error is DATABASE_FULL:  # etcd also logs it, and the log's table has its cure.
        known = categories.DATABASE_FULL
        return QuotedMessage(
            QuoteKind.LOG, (known.code, "quota"), f"{subject}: {known.title}.", known.meaning
        )
    summary = f"{subject}: {error.meaning}."
    step = Advice(error.step, HintStyle(()).format_cli_command(*error.arguments) if error.arguments else "")
    return QuotedMessage(kind, (error.meaning,), summary, error.cause, step, error.is_harmless)


def search_unknown_server_error(text: str) -> Iterator[tuple[int, QuotedMessage]]:
    if match := _SERVER_PREFIX_PATTERN.search(text):
        summary = "A message of etcd that etcdtui does not know, or that was cut off."
        yield match.start(), QuotedMessage(QuoteKind.SERVER, ("unknown",), summary)


def has_error_of_etcd(line: str) -> bool:
    """Return whether a line has an error of etcd itself, or of the work on a snapshot."""
    return any(search_tables(line)) or any(search_unknown_server_error(line))
