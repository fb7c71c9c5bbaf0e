"""Names the faults that a saved log states, for when no member can be diagnosed."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence

from etcdtui.etcd.log_signatures import find_signatures
from etcdtui.etcd.logs.line_formats import extract_message
from etcdtui.etcd.logs.quotes import quote_log_text
from etcdtui.model.cluster.measurements.log_review import LoggedFault
from etcdtui.model.cluster.probes.probe import FATAL_LOG_WEIGHT
from etcdtui.model.logs import warning_codes
from etcdtui.model.logs.entries import LogEntry, LogLevel, WarningCategory


def list_warning_faults(warnings: Iterable[LogEntry]) -> Iterator[LoggedFault]:
    """Yield one fault for each member and kind of warning."""
    groups: dict[tuple[str, str], list[tuple[LogEntry, WarningCategory]]] = defaultdict(list)
    for entry in warnings:
        if (category := entry.kind.category) and category.code != warning_codes.CRASH:
            groups[entry.host, category.code].append((entry, category))
    for (host, code), group in groups.items():
        last, category = max(group, key=lambda pair: pair[0].at)
        line = quote_log_text(extract_message(last.text))
        yield LoggedFault(host, code, category.title, line, last.at, len(group), category.meaning)


def list_fatal_faults(last_entries: Sequence[LogEntry]) -> Iterator[LoggedFault]:
    """Yield what ended a member's last run, as the diagnosis judges it on a live cluster."""
    last = last_entries[-1]
    has_crashed = any(entry.kind.level is LogLevel.FATAL for entry in last_entries)
    lines = [entry.text for entry in last_entries]
    for signature in find_signatures(lines, running=not has_crashed, now=last.at):
        if signature.weight >= FATAL_LOG_WEIGHT:
            at = signature.at or last.at
            yield LoggedFault(
                last.host, signature.name, signature.description, signature.line, at, is_fatal=True
            )
