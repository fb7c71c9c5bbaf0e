"""Finds the messages that etcdtui knows in any text, with the tables that serve a live cluster."""

import re
from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial

from etcdtui.etcd import stderr_causes
from etcdtui.etcd.logs import catalogue, categories
from etcdtui.etcd.logs.crashes import Crash, judge_crash
from etcdtui.etcd.logs.quotes import quote_log_text
from etcdtui.guidance.hints import HintStyle
from etcdtui.model.cluster.alerts import ALERTS_BY_NAME, DESCRIPTION_BY_NAME, EXPLANATION_BY_ALERT
from etcdtui.model.cluster.operators import degraded_conditions
from etcdtui.model.cluster.platform import CONTROL_PLANE_OPERATORS, OperatorCondition
from etcdtui.model.messages.known_error import locate_pattern
from etcdtui.model.sources.failures import Fault
from etcdtui.model.sources.quoted_message import QuotedMessage, QuoteKind
from etcdtui.openshift.pastes import known_errors
from etcdtui.openshift.script_errors import BACKUP_SCRIPT_ERRORS, RESTORE_SCRIPT_ERRORS
from etcdtui.redaction import redact_text

_Search = Callable[[str], Iterator[tuple[int, QuotedMessage]]]  # yields messages with their positions

# Many patterns take more than linear time in the length of a line, so a long one is searched in parts.
_PART_CHARS = 600
_OVERLAP_CHARS = 200
# Messages consist of words, so only the ends of a blob such as base64 can belong to one.
_BLOB_PATTERN = re.compile(r"(?<!\S)(\S{200})\S{2000,}(\S{200})")
_MIN_MESSAGE_CHARS = 6
_CONTEXT_CHARS = 80  # that are quoted before a match
_QUOTE_CHARS = 220
_TIMEOUT_MEANING = (
    "A timeout does not say why. If the server was etcd, it may be slow, down or without quorum, or the "
    "address or the certificate may be wrong."
)
_BACKUP_SCRIPT = "cluster-backup.sh"
# In JSON, a name follows an escaped line break.
_CONDITION_PATTERN = re.compile(r"(?:(?<![\w-])|(?<=\\n))(?!(?<=\\)n)([A-Za-z][A-Za-z0-9-]{2,60}Degraded)\b")
_ALERT_PATTERN = re.compile(r"\b[Ee]tcd([A-Z][A-Za-z]{5,40})\b")
# Every condition is listed with its type, also while it is false.
_TYPE_FIELD_PATTERN = re.compile(r"""[Tt]ype\\?"?: *\\?["']?$|\bFalse +$""")
_NO_FAULT_PATTERN = re.compile(
    r": (?:All \w+ node\S* are ready|No unhealthy members)|\W+(?:is |was )?[Ff]alse\b"
)
# An event also quotes the former message, and that of a condition that has ended.
_QUOTED_TEXT = r'"(?:[^"\\]|\\.){0,4000}+"'
_FORMER_TEXT_PATTERN = re.compile(
    rf" changed from {_QUOTED_TEXT} to |Degraded changed from True to False \({_QUOTED_TEXT}"
)
# Such a line is about something else, unless it names etcd.
_OTHER_PROGRAM_PATTERN = re.compile(r"\b[IWEF]\d{4} [\d:.]{8}|\bsshd(?:-session)?\[|^(?:Note|NOTE): ")
_CRASH_PATTERN = re.compile(r"\b(?:panic|fatal error|wal(?:pb)?|snap|mvcc|freepages): |\bfailed to \w+ ")
_DATA_PATH_PATTERN = re.compile(r"/var/lib/etcd|/member\b|\.etcd\b|data.dir")
_OPERATOR_TOPIC_PATTERN = re.compile("quorum|etcd|CheckSafe|members")
_ETCD_PATTERN = re.compile(r"etcd|raft|:23(?:79|80)\b", re.IGNORECASE)
# A phrase of only these words is also ordinary English, so it counts only where a message begins.
_EVERYDAY_PATTERN = re.compile(
    r"(?:(?:a|access|active|alert|allowed|already|bad|by|certificate|changed|closed|connection|deadline|denied"
    r"|deprecated|disk|error|exceeded|expired|failed|file|get|has|host|in|incompatible|invalid|is|issued|large"
    r"|leader|locked|locks|lost|memory|name|network|no|not|of|opening|operation|out|peer|permission|quorum"
    r"|quota|refused|request|required|reset|route|self|signed|stats|such|timed|to|too|unreachable|valid"
    r"|version|yet)(?:[ -]|$))+",
    re.IGNORECASE,
)
_MESSAGE_START_PATTERN = re.compile(r"""(?:^|[:"'`“‘(=|\]>]|\dZ(?: std\w+ [FP])?) *$""", re.IGNORECASE)
# The table of clients' errors says more about these, and does not assume that a peer was called.
_CONNECTION_CATEGORIES = (categories.TLS, categories.GRPC_CONNECTION)


def find_named_messages(line: str) -> Iterator[QuotedMessage]:
    """Yield the operators' conditions and the alerts in a line."""
    if len(line) < _MIN_MESSAGE_CHARS:
        return
    for name, text, is_true in _split_conditions(line):
        if is_true:
            yield from _explain_condition(name, text)
    names = [name for suffix in _ALERT_PATTERN.findall(line) if (name := f"etcd{suffix}") in ALERTS_BY_NAME]
    quote = ""
    if not names and (found := locate_pattern(DESCRIPTION_BY_NAME.values(), line)):
        names.append(list(DESCRIPTION_BY_NAME)[found[0]])
        quote = quote_log_text(redact_text(line[:_PART_CHARS]), _QUOTE_CHARS)
    for name in names:
        meaning, step = EXPLANATION_BY_ALERT[ALERTS_BY_NAME[name][0]]
        yield QuotedMessage(QuoteKind.ALERT, (name,), f"Alert {name}: {meaning}.", step=step, quote=quote)


def list_ended_conditions(line: str) -> list[str]:
    """Return the names of the conditions that a line shows to be false."""
    return [name for name, _, is_true in _split_conditions(line) if is_true is False]


def _split_conditions(line: str) -> Iterator[tuple[str, str, bool | None]]:
    """Yield each condition's name, its text, and whether it is true, unless the line does not say."""
    if "Degraded" not in line:
        return
    line = redact_text(_FORMER_TEXT_PATTERN.sub(" ", line))
    matches = list(_CONDITION_PATTERN.finditer(line))
    ends = [*(match.start() for match in matches[1:]), len(line)]
    for match, next_start in zip(matches, ends, strict=False):
        end = min(next_start, match.start() + _PART_CHARS)
        text = line[match.start() : end].partition("\\n")[0].partition('","')[0]
        is_field = _TYPE_FIELD_PATTERN.search(line[max(0, match.start() - 30) : match.start()])
        yield match[1], text, None if is_field else not _NO_FAULT_PATTERN.match(line, match.end())


def _explain_condition(name: str, text: str) -> Iterator[QuotedMessage]:
    known = degraded_conditions.get_meaning(OperatorCondition(name, "True", "", text.removeprefix(name)))
    if not known.meaning:
        return
    named_operators = (operator for operator in CONTROL_PLANE_OPERATORS if operator in text)
    yield QuotedMessage(
        QuoteKind.CONDITION,
        (known.meaning, name),
        f"An operator reports{f' {name}:' if name else ' that'} {known.meaning}.",
        step=known.format_step(min(named_operators, key=text.index, default="etcd")),
        quote=quote_log_text(text, _QUOTE_CHARS) if text.startswith(f"{name}:" if name else "") else "",
        failed_names=degraded_conditions.find_failed_names(name, text),
    )


def find_error(line: str, *, is_of_script: bool, is_of_etcd_log: bool = False) -> QuotedMessage | None:
    """Return the first error or log message in a line. ``is_of_script`` if the text names such a script."""
    if len(line) < _MIN_MESSAGE_CHARS:
        return None
    is_foreign = _OTHER_PROGRAM_PATTERN.search(line) and not _ETCD_PATTERN.search(line)
    search: _Search = partial(_search_all_tables, is_of_script=is_of_script)
    if is_of_etcd_log:
        search = _search_unexplained_log_line
    elif is_foreign:
        search = _search_foreign_line
    # A part of a line may have a secret without the name by which it is recognised.
    message = _search_line(line, search)
    if message is None or (redacted := redact_text(line)) == line:
        return message
    return _search_line(redacted, search) or replace(message, quote="")


def _search_all_tables(text: str, *, is_of_script: bool) -> Iterator[tuple[int, QuotedMessage]]:
    yield from _search_unnamed_conditions(text)
    yield from _search_script_errors(text) if is_of_script else ()
    for position, message in known_errors.search_tables(text):
        if message.kind is QuoteKind.SERVER:  # A message of the log that ends with it says more.
            earlier = _search_log_messages(text[:position])
            yield from (hit for hit in earlier if hit[1].kind is QuoteKind.LOG)
        yield position, message
    yield from (
        hit for hit in _search_log_messages(text) if hit[1].kind is QuoteKind.LOG or "etcdserver:" not in text
    )
    yield from _search_crashes(text)
    yield from known_errors.search_unknown_server_error(text)
    yield from _search_client_errors(text)
    yield from _search_script_errors(text, is_guess=True)


def _search_foreign_line(text: str) -> Iterator[tuple[int, QuotedMessage]]:
    """These messages are about etcd, whichever program has logged them."""
    yield from _search_unnamed_conditions(text)
    yield from known_errors.search_tables(text)


def _search_unexplained_log_line(text: str) -> Iterator[tuple[int, QuotedMessage]]:
    """The review of logs judges the messages that it knows, but not the errors that a client has logged."""
    if not any(catalogue.MESSAGES.list_matches(text)):
        yield from (hit for hit in known_errors.search_tables(text) if not hit[1].is_harmless)


def _search_line(line: str, search: _Search) -> QuotedMessage | None:
    line = _BLOB_PATTERN.sub(r"\1…\2", line)
    for start in range(0, max(1, len(line) - _OVERLAP_CHARS), _PART_CHARS - _OVERLAP_CHARS):
        part = line[start : start + _PART_CHARS]
        for position, message in search(part):
            quoted = part[position:]
            if before := part[max(0, position - _CONTEXT_CHARS) : position]:
                quoted = (f"…{before.partition(' ')[2]}" if position > _CONTEXT_CHARS else before) + quoted
            return replace(message, quote=quote_log_text(quoted.strip(), _QUOTE_CHARS))
    return None


def _is_message(match: re.Match[str]) -> bool:
    if not _EVERYDAY_PATTERN.fullmatch(match[0]):
        return True
    return _MESSAGE_START_PATTERN.search(match.string, max(0, match.start() - 30), match.start()) is not None


def _search_unnamed_conditions(text: str) -> Iterator[tuple[int, QuotedMessage]]:
    found = locate_pattern(degraded_conditions.NAME_BY_MESSAGE, text)
    if found is None or " changed from " in text:  # It may be the former message.
        return
    name, start = list(degraded_conditions.NAME_BY_MESSAGE.values())[found[0]], found[1].start
    if name or _OPERATOR_TOPIC_PATTERN.search(text):
        yield from ((start, message) for message in _explain_condition(name, text[start:]))


def _search_log_messages(text: str) -> Iterator[tuple[int, QuotedMessage]]:
    for match, known in catalogue.MESSAGES.list_matches(text):
        symptom, category = known.symptom, known.category
        codes = (category.code if category else "", symptom.name if symptom else "")
        is_denial = match[0].endswith("permission denied")  # of any file, for any user
        is_heading = text[match.start() : match.end()].startswith(("TLS: ", "X509: "))
        if not _is_message(match) or is_heading or (is_denial and not _DATA_PATH_PATTERN.search(text)):
            continue
        if category in _CONNECTION_CATEGORIES and "rejected connection" not in text:
            yield from _search_client_errors(text)
        if category is not None:
            summary = f"A message of etcd: {category.title}."
            yield (
                match.start(),
                QuotedMessage(QuoteKind.LOG, codes, summary, category.meaning, "", category.is_harmless),
            )
        elif symptom is not None and symptom.is_harmful:
            yield match.start(), _explain_symptom(symptom)


def _explain_symptom(symptom: catalogue.Symptom) -> QuotedMessage:
    condition = "If etcd stopped with this error" if symptom.needs_crash else "If etcd logged this"
    return QuotedMessage(QuoteKind.LOG, ("", symptom.name), f"{condition}: {symptom.description}.")


def _search_crashes(text: str) -> Iterator[tuple[int, QuotedMessage]]:
    if match := _CRASH_PATTERN.search(text):
        symptom, _ = judge_crash(Crash(text[match.start() :]))
        if symptom in (catalogue.DAMAGED_DATABASE, catalogue.DAMAGED_LOG):
            yield match.start(), _explain_symptom(symptom)


def _search_client_errors(text: str) -> Iterator[tuple[int, QuotedMessage]]:
    for match, problem in stderr_causes.list_matches(text):
        if _is_message(match):
            summary = f"An error of a request to a server: {problem.message}."
            meaning = _TIMEOUT_MEANING if problem.fault is Fault.NO_QUORUM_READ else ""
            message = QuotedMessage(QuoteKind.CLIENT, (problem.message,), summary, meaning, problem.hint)
            yield match.start(), message


def _search_script_errors(text: str, *, is_guess: bool = False) -> Iterator[tuple[int, QuotedMessage]]:
    subject = (
        "If this is from a script of OpenShift, it has failed"
        if is_guess
        else "A script of OpenShift has failed"
    )
    for pattern, template in BACKUP_SCRIPT_ERRORS:
        match = re.search(pattern.replace("{script}", re.escape(_BACKUP_SCRIPT)), text)
        if match and _is_message(match):
            explanation = template.format(
                host="that host",
                folder="the backup's directory",
                force=HintStyle(()).format_cli_command("backup", "--force"),
                script=_BACKUP_SCRIPT,
                line=quote_log_text(match[0], 60),
                what=quote_log_text(match.groupdict().get("what", ""), 60),
            )
            yield (
                match.start(),
                QuotedMessage(QuoteKind.SCRIPT, (pattern,), f"{subject}.", step=explanation),
            )
    for marker, meaning in RESTORE_SCRIPT_ERRORS.items():
        if marker in text:
            yield (
                text.index(marker),
                QuotedMessage(QuoteKind.SCRIPT, (marker,), f"{subject}: {meaning}."),
            )
