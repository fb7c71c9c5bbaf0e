"""Merging, folding, filtering and counting of entries."""

import random
from dataclasses import replace
from itertools import islice

import pytest

from etcdtui.etcd.logs.parser import LogParser
from etcdtui.model.cluster.platform import HostFacts
from etcdtui.model.cluster.view import HostView
from etcdtui.model.logs.clock_skew import find_measured_skew
from etcdtui.model.logs.entries import LogEntry
from etcdtui.model.logs.histogram import build_histogram
from etcdtui.model.logs.rows import LogFilter, LogRows, RowBuilder
from etcdtui.model.logs.store import LogStore
from etcdtui.model.sources.readings import Reading
from tests.support.logs.sample_lines import (
    MEMBER_IDS,
    generate_busy_log,
    make_election,
    make_line,
    make_slow_read,
)
from tests.support.tiers import parametrize_by_tier

AT = 1_790_000_000.0


def parse(host: str, lines: list[str]) -> list[LogEntry]:
    return LogParser(host, AT).parse(lines)


def build_rows(lines: list[str], search: str = "") -> LogRows:
    builder = RowBuilder(LogFilter(search=search))
    builder.add("a", parse("a", lines), {MEMBER_IDS[1]: "node-2"})
    return builder.build()


@parametrize_by_tier("seed", range(5), quick=[0])
def test_rows_hold_each_entry_once_in_time_order_however_the_lines_arrive(seed):
    generator = random.Random(seed)
    logs = {host: parse(host, list(islice(generate_busy_log(ord(host), AT, 0.5), 600))) for host in "abc"}
    at_once, in_pieces = RowBuilder(LogFilter()), RowBuilder(LogFilter())
    for host, entries in logs.items():
        at_once.add(host, entries, {})
    remaining = dict(logs)
    while any(remaining.values()):
        host, count = generator.choice("abc"), generator.randrange(40)
        in_pieces.add(host, remaining[host][:count], {})
        remaining[host] = remaining[host][count:]
    rows, entries = in_pieces.build(), [entry for entries in logs.values() for entry in entries]
    assert [row.entries for row in rows.rows] == [row.entries for row in at_once.build().rows]
    assert [row.at for row in rows.rows] == sorted(row.at for row in rows.rows)
    assert len(rows.rows) < sum(len(row.entries) for row in rows.rows) == len(entries)
    assert all(entry in rows.rows[rows.find_row(entry)].entries for entry in entries)
    columns = generator.randrange(3, 200)
    histogram = build_histogram(rows, AT, rows.end_time, columns)
    assert len(histogram.problem_counts) <= columns
    assert sum(histogram.problem_counts) == sum(entry.kind.is_problem for entry in entries)


def test_fold_shows_the_slowest_entry_and_ends_at_a_mark_or_a_pause():
    slow_reads = [make_slow_read(AT, "300ms"), make_slow_read(AT + 1, "2s"), make_slow_read(AT + 2, "400ms")]
    election = make_election(AT + 3, *MEMBER_IDS[:2])
    rows = build_rows([*slow_reads, election, make_slow_read(AT + 4), make_slow_read(AT + 70)]).rows
    assert [len(row.entries) for row in rows] == [3, 1, 1, 1]
    assert (rows[0].at, rows[0].shown.took) == (AT, 2.0)


def test_messages_about_different_peers_are_not_folded_and_are_found_by_name():
    lines = [make_line(AT, "warn", "peer became inactive", peer_id=peer_id) for peer_id in MEMBER_IDS]
    assert len(build_rows(lines).rows) == 3
    assert [row.shown.text for row in build_rows(lines, "INACTIVE node-2").rows] == [lines[1]]
    assert [row.shown.text for row in build_rows(lines, "!node-2").rows] == [lines[0], lines[2]]


def test_full_store_trims_the_flooding_host_and_still_counts_its_warnings():
    store = LogStore(max_entries=100)
    store.add(parse("quiet", [make_slow_read(AT)]))
    store.add(parse("busy", [make_slow_read(AT + number, f"{900 - number}ms") for number in range(500)]))
    assert store.entry_count <= 100 and len(store.entries_by_host["quiet"]) == 1
    assert store.discarded_by_host == {"busy": 501 - store.entry_count}
    busy = store.warnings.list_rows()[0]
    assert (busy.count, busy.first_at, busy.last_at, busy.worst.took) == (500, AT, AT + 499, 0.9)


@pytest.mark.parametrize(
    ("offset", "error", "is_flagged"), [(101, 0, False), (110, 0, True), (110, 9, False)]
)
def test_skew_is_flagged_only_if_hosts_certainly_differ(offset, error, is_flagged):
    facts = HostFacts("a", clock_offset=100.0)
    other_facts = replace(facts, clock_offset=offset, clock_error=error)
    notice = find_measured_skew(
        [HostView("a", "", facts=Reading(facts)), HostView("b", "", facts=Reading(other_facts))]
    )
    assert (notice is not None and "clock of b is 10 seconds ahead" in notice.message) is is_flagged
