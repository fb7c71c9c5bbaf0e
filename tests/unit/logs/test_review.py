"""The events and the verdict that the dashboard and status take from the logs."""

from etcdtui.etcd.logs.parser import LogParser
from etcdtui.etcd.logs.review import review_log
from etcdtui.monitoring.logs.overview import read_log_review
from etcdtui.procedures.reports.history.build import build_log_history
from tests.support.logs.fake_reader import FakeLogReader
from tests.support.logs.sample_lines import MEMBER_IDS, make_election, make_line

START = 1_790_000_000.0
A, B, C = MEMBER_IDS[:3]


def read_history(**lines: list[str]):
    entries = [entry for host in lines for entry in LogParser(host, START).parse(lines[host])]
    return build_log_history(review_log(entries, {A: "a", B: "b", C: "c"}, ()))


def list_events(**lines: list[str]) -> list[tuple[float, str]]:
    return [(event.start - START, event.text) for event in reversed(read_history(**lines))]


def make_leader_loss(own_id: str) -> list[str]:
    return [
        make_line(START + 1, "warn", "lost TCP streaming connection with remote peer", remote_peer_id=C),
        make_line(START + 2, "info", f"raft.node: {own_id} lost leader {C} at term 7"),
        make_election(START + 3, own_id, A),
    ]


def test_crash_of_the_leader_is_listed_with_its_absence_and_the_election():
    crash = make_line(START, "fatal", "failed to save Raft hard state", error="input/output error")
    assert list_events(a=make_leader_loss(A), b=make_leader_loss(B), c=[crash]) == [
        (0, "c crashed: failed to save Raft hard state (input/output error)"),
        (1, "c became unreachable from a and b"),
        (3, "a elected leader"),
    ]


def test_first_leader_in_a_log_is_no_election_and_many_elections_share_a_line():
    lines = [make_election(START + 60 * term, A, (A, B)[term % 2], term) for term in range(6)]
    assert list_events(a=lines) == [(60, "5 elections in 4 min, the last won by b")]


def test_defragmentations_share_a_line_only_if_they_follow_each_other():
    def defragment(*offsets: float) -> list[str]:
        return [
            make_line(START + at, "info", "finished defragmenting directory", took="1s") for at in offsets
        ]

    assert list_events(a=defragment(1, 3601), b=defragment(40)) == [
        (0, "a and b defragmented (up to 1.0s)"),
        (3600, "a: defragmentation (1.0s)"),
    ]


def test_live_read_is_bounded_and_names_the_unread_host():
    reader = FakeLogReader(failed_host="c")
    review = read_log_review(reader)
    assert (review.verdict, review.gaps) == ("No lines were read.", ("Cannot read the log of c.",))
    (collector,) = reader.collectors
    assert (collector.request.span_seconds, collector.request.max_lines) == (6 * 3600, 10_000)
    assert collector.stopped.is_set()


def test_warnings_are_counted_by_member_with_the_longest_wait():
    lines = [make_line(START + at, "warn", "slow fdatasync", took=f"{at}s") for at in (2, 3)]
    (row,) = review_log(LogParser("a", START).parse(lines), {}, ()).warnings
    assert (row.start, row.text, row.is_routine) == (START + 2, "a: slow disk flush ×2, up to 3.0s", False)
