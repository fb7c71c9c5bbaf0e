"""Searches what no reader has taken of a paste for known messages."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.etcd.logs.quotes import quote_log_text
from etcdtui.guidance.hints import HintStyle
from etcdtui.model.messages.snapshot_errors import SAVE_ERRORS
from etcdtui.model.sources.quoted_message import QuotedMessage, QuoteKind
from etcdtui.monitoring.saved.files import SavedFiles
from etcdtui.openshift.pastes.known_messages import find_error, find_named_messages, list_ended_conditions
from etcdtui.openshift.pastes.splitting import LineRole, OtherLine, Paste
from etcdtui.openshift.pastes.wrapped_lines import group_wrapped_lines
from etcdtui.openshift.script_errors import BACKUP_SAVED_MESSAGE

MAX_EXCERPT_LINES = 20  # In a longer log of etcd, one failed request is no news.
_SCRIPT_PATTERN = re.compile(r"cluster-backup|(?:cluster|quorum)-restore|etcd-common-tools")
_RUN_PATTERN = re.compile(r"(?:cluster|quorum)-(backup|restore)")
_SAVE_MEANINGS = frozenset(error.meaning for error in SAVE_ERRORS)
_ENDED_STEP = Advice(
    "Another line says that this has ended. To see which is current, run:",
    ShellCommand("oc get clusteroperators"),
)


class _Hit(NamedTuple):
    number: int  # of its first line
    message: QuotedMessage


def collect_quotes(files: SavedFiles, *, searches_documents: bool) -> tuple[QuotedMessage, ...]:
    """Return each message once, in the order of the text, and record the lines that have one."""
    first_by_key: dict[object, QuotedMessage] = {}
    for path, paste in files.texts.items():
        hits = list(_search_paste(paste, searches_documents=searches_documents))
        for _, message in _apply_ended_conditions(paste, _apply_saved_backup(paste, hits)):
            key = message.kind, next(filter(None, message.codes))
            first = first_by_key.get(key)
            first_by_key[key] = _count_again(first, message) if first else message
        if paste.quoted_lines and path not in files.loose and path not in files.logs:
            files.left_out.pop(path, None)
    return tuple(first_by_key.values())


def _count_again(first: QuotedMessage, later: QuotedMessage) -> QuotedMessage:
    """Only the last one can still be true, so its step counts."""
    failed_names = first.failed_names | later.failed_names
    return replace(first, count=first.count + 1, step=later.step, failed_names=failed_names)


def _search_paste(paste: Paste, *, searches_documents: bool) -> Iterator[_Hit]:
    """A message in etcd's own log counts only in its context, so the review of logs judges those."""
    own_count = sum(line.role is LineRole.ETCD_LOG for line in paste.other_lines)
    is_etcd_log = 2 * own_count > len(paste.other_lines)  # The rest is from its start script.
    is_of_script = any(_SCRIPT_PATTERN.search(line.text) for line in paste.other_lines)
    lines = [line for line in paste.other_lines if searches_documents or line.role is not LineRole.DOCUMENT]
    reason_line = 0
    for group in group_wrapped_lines(lines):
        number, role = group[0].number, group[0].role
        text = " ".join(line.text.strip() for line in group)
        messages = list(find_named_messages(text))
        is_judged = role is LineRole.ETCD_LOG or (own_count > 0 and role is LineRole.LOG) or is_etcd_log
        if not messages and (not is_judged or own_count <= MAX_EXCERPT_LINES):
            messages += filter(None, [find_error(text, is_of_script=is_of_script, is_of_etcd_log=is_judged)])
        if messages and not is_judged:
            messages += _find_further_errors(group, messages, is_of_script=is_of_script)
        if number == reason_line:  # Such an error ends with a reason, which may be wrapped.
            messages = [message for message in messages if message.kind is not QuoteKind.CLIENT]
        if any(message.kind is QuoteKind.SNAPSHOT for message in messages):
            reason_line = group[-1].number + 1
        if messages:
            paste.quoted_lines.update(line.number for line in group)
        yield from (_Hit(number, message) for message in messages)


def _find_further_errors(
    group: Sequence[OtherLine], known: Sequence[QuotedMessage], *, is_of_script: bool
) -> list[QuotedMessage]:
    """That a line continues a message is a guess, so it must not hide an error of its own."""
    found: list[QuotedMessage] = []
    for start in range(1, len(group)):
        error = find_error(" ".join(line.text.strip() for line in group[start:]), is_of_script=is_of_script)
        if error is None or error.kind in (QuoteKind.CLIENT, QuoteKind.CONDITION):  # the end of a message
            continue
        code = next(filter(None, error.codes))
        if not any(code in other.codes or code in other.summary for other in (*known, *found)):
            found.append(error)
    return found


def _apply_saved_backup(paste: Paste, hits: list[_Hit]) -> list[_Hit]:
    """Replace the errors of earlier tries with the last backup that the script has saved."""
    script, is_forced = "backup", False
    restore_lines: set[int] = set()
    saved: tuple[int, str, bool] | None = None
    for number, text, _ in paste.other_lines:
        if run := _RUN_PATTERN.search(text):
            script, is_forced = run[1], "--force" in text
        if script == "restore":
            restore_lines.add(number)
        is_forced |= "__POSSIBLY_DIRTY__" in text
        if BACKUP_SAVED_MESSAGE in text:
            saved = number, text[text.index(BACKUP_SAVED_MESSAGE) :], is_forced
    if saved is None:
        return hits
    last, text, is_forced = saved
    paste.quoted_lines.add(last)
    kept = [
        hit
        for hit in hits
        if hit.number > last or hit.number in restore_lines or not _is_backup_error(hit.message)
    ]
    summary = "cluster-backup.sh saved a backup"
    summary += ", after an earlier try had failed." if len(kept) < len(hits) else "."
    meaning = "It was forced, so its static pod resources may be from the middle of a rollout."
    command = HintStyle(()).format_cli_command("verify", "DIR")
    step = Advice("Copy both of its files off the node, and check them:", command)
    message = QuotedMessage(
        QuoteKind.SCRIPT,
        (BACKUP_SAVED_MESSAGE,),
        summary,
        meaning if is_forced else "",
        step,
        is_harmless=True,
        quote=quote_log_text(text, 220),
    )
    return [*kept, _Hit(last, message)]


def _is_backup_error(message: QuotedMessage) -> bool:
    return message.kind is QuoteKind.SCRIPT or message.codes[0] in _SAVE_MEANINGS


def _apply_ended_conditions(paste: Paste, hits: list[_Hit]) -> Iterator[_Hit]:
    """Withdraw the step of a condition that a later line shows as false. Events may be out of order."""
    ends = {name: line.number for line in paste.other_lines for name in list_ended_conditions(line.text)}
    for number, message in hits:
        has_ended = message.kind is QuoteKind.CONDITION and ends.get(message.codes[1], 0) > number
        yield _Hit(number, replace(message, step=_ENDED_STEP) if has_ended else message)
