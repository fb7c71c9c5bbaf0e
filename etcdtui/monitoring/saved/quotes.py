"""Searches what no reader has taken of a paste for known messages."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import replace

from etcdtui.model.sources.quoted_message import QuotedMessage
from etcdtui.monitoring.saved.files import SavedFiles
from etcdtui.openshift.pastes.known_messages import find_error, find_named_messages
from etcdtui.openshift.pastes.splitting import LineRole, Paste

_SCRIPT_PATTERN = re.compile(r"cluster-backup|(?:cluster|quorum)-restore|etcd-common-tools")


def collect_quotes(files: SavedFiles, *, searches_documents: bool) -> tuple[QuotedMessage, ...]:
    """Return each message once, in the order of the text, and record the lines that have one."""
    first_by_key: dict[object, QuotedMessage] = {}
    for path, paste in files.texts.items():
        for number, message in _search_paste(paste, searches_documents=searches_documents):
            paste.quoted_lines.add(number)
            key = message.kind, next(filter(None, message.codes))
            first = first_by_key.get(key)
            first_by_key[key] = replace(first, count=first.count + 1) if first else message
        if paste.quoted_lines and path not in files.loose and path not in files.logs:
            files.left_out.pop(path, None)
    return tuple(first_by_key.values())


def _search_paste(paste: Paste, *, searches_documents: bool) -> Iterator[tuple[int, QuotedMessage]]:
    """A message in etcd's own log counts only in its context, so the review of logs judges those."""
    own_count = sum(line.role is LineRole.ETCD_LOG for line in paste.other_lines)
    is_etcd_log = 2 * own_count > len(paste.other_lines)  # The rest is from its start script.
    is_of_script = any(_SCRIPT_PATTERN.search(line.text) for line in paste.other_lines)
    for number, text, role in paste.other_lines:
        if role is LineRole.DOCUMENT and not searches_documents:
            continue
        messages = list(find_named_messages(text))
        is_judged = role is LineRole.ETCD_LOG or (own_count and role is LineRole.LOG) or is_etcd_log
        if not messages and not is_judged and (error := find_error(text, is_of_script=is_of_script)):
            messages.append(error)
        yield from ((number, message) for message in messages)
