"""Every format of line gives its time, level and message, and no line breaks the parser."""

import random
from datetime import UTC, datetime

import pytest

from etcdtui.etcd.log_signatures import find_signatures
from etcdtui.etcd.logs.citations import find_cited_entry
from etcdtui.etcd.logs.entry_text import describe_entry
from etcdtui.etcd.logs.parser import MAX_LINE_CHARS, LogParser
from etcdtui.model.logs.entries import LogEntry, LogEvent, LogLevel
from etcdtui.model.logs.formatting import format_log_time, format_took
from tests.support.logs.sample_lines import (
    add_runtime_time,
    make_election,
    make_line,
    make_noise,
    make_slow_read,
)
from tests.support.tiers import parametrize_by_tier

AT = datetime(2026, 3, 4, 5, 6, 7, 250000, UTC).timestamp()
FORMATS = [
    (make_line(AT, "warn", "hello"), LogLevel.WARN, "hello"),
    (f'{{"level":"error","ts":{AT},"msg":"hello"}}', LogLevel.ERROR, "hello"),
    ('{"msg": "hello", "ts": "2026-03-04T07:06:07.250+0200", "level": "debug"}', LogLevel.DEBUG, "hello"),
    (make_line(AT, "warn", "hello", error="cut off here")[:-8], LogLevel.WARN, "hello"),
    ("2026-03-04 05:06:07.250000 W | wal: hello", LogLevel.WARN, "wal: hello"),
    ("raft2026/03/04 05:06:07.25 INFO: hello", LogLevel.INFO, "hello"),
    ("WARNING: 2026/03/04 05:06:07.25 [core] hello", LogLevel.WARN, "[core] hello"),
    ("2026-03-04T05:06:07.250Z\terror\tmain/a.go:1\thello", LogLevel.ERROR, "hello"),
    ('E0304 05:06:07.250000    1234 pod.go:12] "hello" pod="a"', LogLevel.ERROR, 'hello: pod="a"'),
    ("Mar 04 05:06:07.250000 node kubelet[9]: W0304 05:06:07.1 9 a.go:1] hello", LogLevel.WARN, "hello"),
    (
        '2026-03-04T06:06:07.250000+0100 node crio[9]: time="2026-03-04 05:06:07Z" level=error msg="hello"',
        LogLevel.ERROR,
        "hello",
    ),
    ("2026-03-04T05:06:07.250000000Z hello", LogLevel.INFO, "hello"),
    ("2026-03-04T05:06:07.250000000+00:00 stderr F hello", LogLevel.INFO, "hello"),
    ("\x1b[32m2026-03-04T05:06:07.25Z\x1b[0m\xa0hello", LogLevel.INFO, "hello"),
]


def parse(*lines: str) -> list[LogEntry]:
    return LogParser("node", AT + 100).parse(lines, is_last=True)


@pytest.mark.parametrize(("line", "level", "message"), FORMATS)
def test_line_gives_its_time_level_and_message(line, level, message):
    (entry,) = parse(line)
    assert (entry.at, entry.kind.level, describe_entry(entry, {}).message) == (AT, level, message)


def test_line_that_the_runtime_split_anywhere_is_joined():
    line, prefix = make_slow_read(AT), add_runtime_time(AT, "")
    for cut in range(1, len(line), 7):
        (from_kubelet,) = parse(f"{prefix}{line[:cut]}{prefix}{line[cut:]}")
        (from_file,) = parse(f"{prefix}stderr P {line[:cut]}", f"{prefix}stderr F {line[cut:]}")
        assert from_kubelet.text == from_file.text == line


@pytest.mark.parametrize(("took", "shown"), [("250.5ms", "250ms"), ("1m2.5s", "62.5s"), ("900µs", "0.9ms")])
def test_slow_read_shows_its_duration_key_and_size(took, shown):
    (entry,) = parse(make_slow_read(AT, took))
    assert format_took(entry.took) == shown
    assert describe_entry(entry, {}).details == "range secrets/shop/ (9,120 keys, 61M)"


def test_lines_that_monitoring_causes_are_no_problems_but_tls_failures_are():
    port_check = make_line(AT, "warn", "rejected connection on client endpoint", error="EOF")
    expired = make_line(AT, "warn", "rejected connection", error="x509: certificate has expired")
    *noise, failure = parse(make_noise(AT), port_check, expired)
    assert {(entry.kind.level, entry.kind.is_problem) for entry in noise} == {(LogLevel.NOISE, False)}
    assert [entry.kind.category and entry.kind.category.is_harmless for entry in noise] == [None, True]
    assert failure.kind.is_problem and failure.kind.category and failure.kind.category.code == "tls"


@pytest.mark.parametrize(
    ("line", "code", "took"),
    [
        (make_line(AT, "warn", "request stats", **{"time spent": "400ms"}), "slow-response", 0.4),
        (
            make_line(
                AT,
                "warn",
                "leader failed to send out heartbeat on time",
                expected_duration="200ms",
                exceeded_duration="50ms",
            ),
            "late-heartbeat",
            0.25,
        ),
        (
            "2026-03-04 05:06:07.25 W | failed to send out heartbeat on time "
            "(exceeded the 100ms timeout for 50ms)",
            "late-heartbeat",
            0.25,
        ),
        (make_line(AT, "warn", "prober found high clock drift", clock_drift="3.5s"), "clock-drift", 3.5),
    ],
)
def test_warning_has_its_own_category_and_its_whole_duration(line, code, took):
    (entry,) = parse(line)
    assert entry.kind.category and (entry.kind.category.code, entry.took) == (code, pytest.approx(took))


def test_panic_counts_once_and_its_stack_ends_at_the_next_logged_line():
    stack = ("panic: page 3 already freed", "", "goroutine 1 [running]:", "\t/src/db.go:1 +0x1")
    entries = parse(
        "waiting for ports", make_line(AT, "info", "opening"), *stack, make_line(AT + 9, "info", "x")
    )
    assert [entry.kind.is_problem for entry in entries] == [False, False, True, False, False, False]
    assert [entry.kind.is_block for entry in entries] == [False, False, False, True, True, False]
    assert [entry.at for entry in entries] == [AT] * 5 + [AT + 9]


def test_election_is_a_mark_that_names_the_leader():
    (entry,) = parse(make_election(AT, "a" * 16, "b" * 16))
    assert entry.kind.event is LogEvent.ELECTION
    assert describe_entry(entry, {"b" * 16: "node-2"}).message == "node-2 elected leader, term 7"


def test_december_line_read_in_january_is_from_the_year_before():
    january = datetime(2027, 1, 1, 0, 5, tzinfo=UTC).timestamp()
    (entry,) = LogParser("node", january).parse(["Dec 31 23:59:00 node systemd[1]: hello"])
    assert january - entry.at == 360


@pytest.mark.parametrize(
    "line",
    [
        make_line(AT, "fatal", "failed to start", error='open "wal": no space left on device'),
        "panic: tocommit(10) is out of range [lastIndex(0)]. " + "long " * 200,
    ],
)
def test_signature_of_a_diagnosis_leads_to_its_own_line(line):
    (signature,) = find_signatures([make_line(AT, "info", "x"), line], running=False)
    entries = parse(*(add_runtime_time(at, line) for at in (AT - 50, AT + 0.004, AT + 50)))
    assert find_cited_entry(entries, signature) is entries[1]
    assert find_cited_entry(parse(make_slow_read(AT)), signature) is None


@parametrize_by_tier("rounds", [600, 3000], quick=[0])
def test_damaged_lines_never_raise_and_never_show_control_characters(rounds):
    generator = random.Random(35)
    samples = [line for line, _, _ in FORMATS] + [make_slow_read(AT), '{"msg":"a","x":' + "[" * 5000]
    insertions = ["\x1b[2J", "\x00", '"', "\\", "9" * 400, "\\ud800", "nan", "{", "\u202e", "x" * 40_000, "-"]
    for _ in range(rounds):
        line = generator.choice(samples)
        start = generator.randrange(len(line))
        line = line[:start] + generator.choice(insertions) + line[start + generator.randrange(4) :]
        for entry in parse(line):
            text = describe_entry(entry, {})
            shown = text.message + text.details + format_log_time(entry.at) + format_took(entry.took)
            assert len(entry.text) <= MAX_LINE_CHARS and not set(shown) & set("\x1b\x00\u202e\ud800")


def test_notices_of_journalctl_are_not_log_lines():
    assert LogParser("m1", AT).parse(["No journal files were found.", "-- No entries --"]) == []
