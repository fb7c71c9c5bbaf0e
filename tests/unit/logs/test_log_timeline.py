"""What routine work in the logs explains, and which episodes of harm remain."""

from collections.abc import Iterable

import pytest

from etcdtui.etcd.logs.parser import LogParser
from etcdtui.etcd.logs.timeline import build_log_timeline
from etcdtui.model.logs.digest import LogDigest, build_digest
from etcdtui.model.logs.entries import LogEntry, LogEvent, make_mark
from etcdtui.model.logs.store import LogStore
from tests.support.logs.sample_lines import MEMBER_IDS, make_election, make_line, make_slow_read

AT = 1_600_000_000.0
IDS = dict(zip("abc", MEMBER_IDS, strict=True))
Entries = list[LogEntry]


def log(host: str, at: float, message: str, level: str = "info", **fields: object) -> Entries:
    return LogParser(host, AT).parse([make_line(AT + at, level, message, **fields)])


def elect(host: str, at: float) -> Entries:
    return LogParser(host, AT).parse([make_election(AT + at, IDS[host], IDS["c"])])


def start(host: str, at: float) -> Entries:
    return log(host, at, "starting an etcd server") + elect(host, at + 0.5)


def stop(host: str, at: float) -> Entries:
    return log(host, at, "received signal; shutting down")


def crash(host: str, at: float) -> Entries:
    return log(host, at, "failed to commit", "fatal")


def change_leader(host: str, at: float, seconds: float = 0.01) -> Entries:
    return log(host, at, f"raft.node: {IDS[host]} lost leader {IDS['a']} at term 7") + elect(
        host, at + seconds
    )


def lose_peer(host: str, peer: str, first: int, last: int) -> Entries:
    message = "prober detected unhealthy status"
    return join(log(host, at, message, "warn", remote_peer_id=IDS[peer]) for at in range(first, last, 5))


def wait(host: str, at: float, seconds: float, message: str = "apply request took too long") -> Entries:
    return log(host, at, message, "warn", took=f"{seconds}s")


def defragment(host: str, at: float, seconds: float) -> Entries:
    finished = log(host, at + seconds, "finished defragmenting directory", took=f"{seconds}s")
    return log(host, at, "defragmenting") + finished


def join(parts: Iterable[Entries]) -> Entries:
    return [entry for part in parts for entry in part]


def digest(entries: Entries, max_entries: int = 10_000) -> LogDigest:
    store = LogStore(max_entries)
    store.add(entries)
    totals, kept = store.warnings.list_rows(), store.take_entries()
    timeline = build_log_timeline(kept)
    return build_digest(totals, kept, timeline.routine, timeline.episodes)


def list_episodes(entries: Entries) -> list[tuple[str, bool]]:
    return [(episode.describe(), episode.is_severe) for episode in build_log_timeline(entries).episodes]


# The leader a is rolled out, so the log of its old pod is gone.
ROLLOUT = change_leader("b", 99.9) + lose_peer("b", "a", 100, 160) + start("a", 160)
DEFRAGMENTATION = defragment("a", 100, 2)


def test_rollout_is_a_restart_from_the_moment_that_a_peer_lost_the_member():
    result = digest(ROLLOUT)
    (row,) = result.routine
    assert (row.event.host, row.event.start, row.event.describe()) == ("a", AT + 100, "restart (1 min)")
    assert (row.count, list(result.warnings), list(result.episodes)) == (13, [], [])
    assert [row.count for row in result.select_hosts("b".__eq__).routine] == [13]
    assert not result.select_hosts("c".__eq__).routine


@pytest.mark.parametrize(
    ("routine", "warning", "is_explained"),
    [
        (ROLLOUT, wait("b", 110, 0.3), True),
        (ROLLOUT, wait("b", 110, 3), False),
        (ROLLOUT, wait("b", 145, 0.3), False),
        (ROLLOUT, wait("b", 105.9, 6, "request stats"), True),
        (ROLLOUT, wait("b", 129.9, 30, "request stats"), False),
        (ROLLOUT, wait("b", 101.1, 1.2, "slow fdatasync"), False),
        (ROLLOUT, lose_peer("b", "c", 120, 121), False),
        (ROLLOUT, lose_peer("b", "a", 200, 201), False),
        (ROLLOUT, change_leader("b", 130), False),
        (ROLLOUT, log("b", 120, "something new", "warn"), False),
        (DEFRAGMENTATION, wait("a", 102, 2.1), True),
        (DEFRAGMENTATION, wait("a", 102, 5), False),
        (defragment("a", 100, 900), wait("a", 1000, 890), False),
        (DEFRAGMENTATION, wait("a", 105, 0.2), False),
        (DEFRAGMENTATION, wait("b", 102, 1), False),
        (DEFRAGMENTATION, wait("a", 102, 1.1, "slow fdatasync"), False),
        (join(defragment("a", at, 2) for at in (40, 70, 100, 130)), wait("a", 102, 1), False),
    ],
)
def test_routine_work_explains_only_what_it_can_cause(routine, warning, is_explained):
    timeline = build_log_timeline(routine + warning)
    assert (timeline.routine.find_explanation(warning[0]) is not None) is is_explained


def test_logged_shutdown_explains_a_reboot_and_the_closing_of_its_ports():
    closed = log("a", 100, "stopping secure grpc server due to error", "warn", error="mux: server closed")
    result = digest(stop("a", 100) + closed + lose_peer("b", "a", 100, 700) + start("a", 700))
    assert [row.event.describe() for row in result.routine] == ["restart (10 min)"] and not result.warnings


def test_requested_handover_is_routine_unless_it_leaves_no_leader():
    transfer = log("b", 100, f"{IDS['b']} [term 7] received MsgTimeoutNow from {IDS['a']}")
    result = digest(transfer + change_leader("b", 100) + change_leader("c", 100.2))
    assert [(row.event.kind, row.count) for row in result.routine] == [("handover", 2)]
    assert list_episodes(transfer + change_leader("b", 100, 12)) == [("no leader for 12 s", True)]
    skipped = log("c", 100, "skipped leadership transfer; local server is not leader")
    assert list_episodes(skipped + change_leader("b", 100)) == [("lost its leader", False)]


@pytest.mark.parametrize(
    ("entries", "episodes"),
    [
        (crash("a", 100) + start("a", 110), [("crashed", True)]),
        (stop("a", 90) + start("a", 100) + crash("a", 130), [("crashed", True)]),
        (join(start("a", at) + crash("a", at + 5) for at in range(0, 200, 40)), [("crashed 5 times", True)]),
        (elect("a", 0) + start("a", 110), [("started again without having shut down", False)]),
        (
            join(start("a", at) + stop("a", at + 50) for at in range(0, 240, 60)),
            [("started 4 times in 3 min", True)],
        ),
        (
            lose_peer("b", "a", 100, 160) + change_leader("b", 101.2) + start("a", 160),
            [("lost its leader", False)],
        ),
        (
            join(start("a", at) + stop("a", at + 390) for at in range(0, 3200, 400)),
            [("started 8 times in 46 min", True)],
        ),
        (lose_peer("b", "a", 100, 400) + start("a", 400), []),
        (stop("a", 100) + log("a", 110, "starting an etcd server"), []),
    ],
    ids=[
        "crash",
        "crash soon after",
        "crash loop",
        "kill",
        "probe",
        "dead leader",
        "slow loop",
        "long absence",
        "unjoined",
    ],
)
def test_failure_is_no_routine_restart(entries, episodes):
    assert not build_log_timeline(entries).routine.events
    assert list_episodes(entries) == episodes


def test_missing_or_repeated_lines_are_not_taken_for_a_kill():
    gap = make_mark(AT + 50, "a", LogEvent.GAP, "lines were dropped")
    assert not list_episodes([*elect("a", 0), gap, *start("a", 110)])
    assert not list_episodes(start("a", 110) + start("a", 110))


@pytest.mark.parametrize(
    ("entries", "episodes"),
    [
        (join(wait("a", at, 0.3) for at in range(0, 3600, 200)), []),
        (LogParser("a", AT).parse(make_slow_read(AT + at, "2s") for at in range(0, 100, 10)), []),
        (wait("a", 0, 1.5, "slow fdatasync"), [("waits of up to 1.5s: 1 slow disk flush", False)]),
        (
            join(wait("a", at, 0.3) for at in range(0, 100, 20)),
            [("waits of up to 300ms: 5 slow requests", False)],
        ),
        (
            join(wait("a", at, 1.5, "slow fdatasync") + wait("a", at, 2) for at in (0, 60, 120)),
            [("waits of up to 2.0s: 3 slow disk flushes, 3 slow requests", True)],
        ),
        (
            join(log("a", at, f"{IDS['a']} is starting a new election at term 7") for at in range(0, 800, 4)),
            [("no leader for 13 min", True)],
        ),
        (
            join(change_leader("a", at) for at in (0, 100, 200)),
            [("lost its leader 3 times", True)],
        ),
        (log("a", 0, "request failed", "warn", error="etcdserver: no leader") + elect("a", 3600), []),
    ],
    ids=["scattered", "large reads", "one stall", "slow", "stalls", "no quorum", "elections", "late error"],
)
def test_episode_needs_a_stall_or_repetition(entries, episodes):
    assert list_episodes(entries) == episodes


def test_single_stall_of_many_seconds_is_severe():
    assert [is_severe for _, is_severe in list_episodes(wait("a", 0, 25, "slow fdatasync"))] == [True]


def test_discarded_warnings_are_never_set_aside():
    older = join(wait("a", at, 9) for at in range(4))
    (row,) = digest(older + DEFRAGMENTATION + wait("a", 102, 1), max_entries=4).warnings
    assert (row.count, row.first_at, row.worst.took) == (4, AT, 9)


@pytest.mark.parametrize(
    ("message", "fields", "code"),
    [
        ("found invalid file under data directory", {"filename": "revision.json"}, "revision-file"),
        ("found invalid file under data directory", {"filename": "old.db"}, "stray-file"),
        (
            "rejected connection on client endpoint",
            {"error": "read: connection reset by peer"},
            "reset-connection",
        ),
    ],
)
def test_everyday_warning_is_explained_as_harmless(message, fields, code):
    category = log("a", 0, message, "warn", **fields)[0].kind.category
    assert category is not None and (category.code, category.is_harmless) == (code, True)
