"""Classifies a message for the log view: its level, its category, and the event that it announces."""

import re
from dataclasses import replace
from functools import lru_cache

from etcdtui.etcd.logs.catalogue import CATEGORIES, DELAYS, EVENTS, SYMPTOMS
from etcdtui.etcd.logs.categories import CLOSED_CONNECTION
from etcdtui.etcd.logs.crashes import Crash, judge_crash
from etcdtui.model.cluster.measurements.profile import LogEventKind
from etcdtui.model.logs import warning_codes
from etcdtui.model.logs.entries import LogEvent, LogLevel, MessageKind, WarningCategory
from etcdtui.model.logs.summary import UNKNOWN_CATEGORY_CODE
from etcdtui.text import sanitize

MAX_CLASSIFIED_CHARS = 400
_MAX_TITLE_CHARS = 70
_CACHE_SIZE = 8192

# Settings, IDs, addresses, counts and durations. Digits at the end of a word, as in x509, belong to it.
_VARIABLE_PATTERN = re.compile(r"\b(?:ETCD_\w+=\S*|[0-9a-f]{12,}\b|\d[\w.µ]*)")
_GATEWAY_NOISE = "ignoring common name"  # etcd logs this for each query through its HTTP gateway.
_SKIPPED_TRANSFER = "skipped leadership transfer"  # Each follower logs this when it stops.
_CLOSED_CONNECTION_PATTERN = re.compile(r'rejected connection.*(?:: EOF$|error "EOF")')
# Raft logs the loss of a leader as mere information, and so does etcd's text format a failed handshake.
_FAULT_AS_INFORMATION_PATTERN = re.compile(r"lost leader|a new election|rejected connection.*(?:tls|x509): ")
# Text without a level, such as that of the start-up script, and systemd's messages about a unit.
_FAILURE_PATTERN = re.compile(r"^(?:error|failed|fatal)\b|: Failed with result|: Main process exited", re.I)
_CRASH_MEANING = "The process stopped with this error."
_UNKNOWN_MEANING = "etcdtui has no explanation for this message."


@lru_cache(maxsize=_CACHE_SIZE)
def classify_message(level: LogLevel | None, message: str) -> MessageKind:
    """Return the kind of a message, which includes its error. ``level`` is None for text without one."""
    kind = _classify_template(level, _VARIABLE_PATTERN.sub("0", message))
    if kind.level is not LogLevel.FATAL:
        return kind
    title = _mask_numbers(sanitize(kind.template, _MAX_TITLE_CHARS))
    category = WarningCategory(warning_codes.CRASH, title, _explain_crash(message))
    return replace(kind, category=category, is_problem=True)


def _explain_crash(message: str) -> str:
    """Name the cause as the diagnosis would. One line lacks the context that could make it certain."""
    symptom = SYMPTOMS.search(message)
    if symptom is None or not symptom.can_be_fatal:
        symptom, _ = judge_crash(Crash(message))
    if symptom is None or not symptom.can_be_fatal:
        return _CRASH_MEANING
    return f"{_CRASH_MEANING} Its usual cause in etcd: {symptom.description}."


@lru_cache(maxsize=_CACHE_SIZE)
def _classify_template(level: LogLevel | None, template: str) -> MessageKind:
    if _GATEWAY_NOISE in template:
        return MessageKind(LogLevel.NOISE, template)
    if _CLOSED_CONNECTION_PATTERN.search(template):
        return MessageKind(LogLevel.NOISE, template, CLOSED_CONNECTION)
    if level is None:
        level = _infer_level(template)
    event = EVENTS.search(template) or LogEvent.NONE
    category = _choose_category(level, template)
    delay = None if _SKIPPED_TRANSFER in template else DELAYS.search(template)
    # A leader also hands over while it is shutting down.
    is_sign_of_life = delay not in (None, LogEventKind.LEADER_TRANSFER) or "scheduled compaction" in template
    is_problem = category is not None and not category.is_harmless
    return MessageKind(
        level, template, category, event, is_problem, delay=delay, is_sign_of_life=is_sign_of_life
    )


def _infer_level(template: str) -> LogLevel:
    symptom = SYMPTOMS.search(template)
    if (symptom and symptom.can_be_fatal) or _FAILURE_PATTERN.search(template):
        return LogLevel.ERROR
    return LogLevel.WARN if symptom and symptom.is_harmful else LogLevel.INFO


def _choose_category(level: LogLevel, template: str) -> WarningCategory | None:
    if level < LogLevel.WARN and not _FAULT_AS_INFORMATION_PATTERN.search(template):
        return None
    title = sanitize(template.partition(": ")[0], _MAX_TITLE_CHARS)
    if category := CATEGORIES.search(template):
        return category
    return WarningCategory(UNKNOWN_CATEGORY_CODE, _mask_numbers(title), _UNKNOWN_MEANING)


def _mask_numbers(template: str) -> str:
    return _VARIABLE_PATTERN.sub("#", template)
