"""Whether a restore is needed at all, and how the surviving data on the hosts is surveyed."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdtui.errors import NotFound, Unreachable
from etcdtui.model.advice.restore_advice import (
    Alternative,
    AlternativeKind,
    RestoreAdvice,
    RestoreNeed,
    advise_restore,
    describe_missing_ssh,
)
from etcdtui.model.advice.surviving_data import DataPosition, find_newest_survivor
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.view import ClusterView, EndpointView, HostView
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.restore import survey, survey_data
from etcdtui.procedures.restore.survey import survey_hosts
from etcdtui.procedures.restore.survey_data import find_member_on_host, find_survivors
from etcdtui.remote.etcd_data import DatabaseOnDisk
from tests.procedures import FakeRunner, FakeWorld
from tests.support.clusters.survivors import backup, survivor
from tests.views import NOW, endpoint, gone, healthy, host, leaderless, member, status, with_endpoints


def lost() -> ClusterView:
    """Return a view in which masternode1 and masternode2 are down and masternode3 has no leader."""
    return with_endpoints(gone(1), gone(2), leaderless(3))


def test_a_cluster_that_answers_needs_no_restore_and_its_failed_member_is_replaced() -> None:
    told = advise_restore(
        with_endpoints(endpoint(1), endpoint(2), gone(3)), [survivor(1, running=True)], [backup()]
    )
    assert told.need is RestoreNeed.NO and told.reason.startswith("etcd has quorum. A restore would lose ")
    first = told.alternatives[0]
    assert (first.title, first.kind, first.member_id) == (
        "Repair or replace masternode3",
        AlternativeKind.REPLACE,
        0xA3,
    )
    assert dict(told.facts)["API"] == "responding"


def test_an_api_that_answers_with_an_error_is_quoted() -> None:
    problem = Problem(
        Fault.UNEXPECTED_RESPONSE, "The API answers with error 500: etcdserver: request timed out."
    )
    told = advise_restore(healthy(api=Reading(problem=problem)), [survivor(1, running=True)], [backup()])
    assert dict(told.facts)["API"] == f"not responding: {problem.message}"


def test_the_answer_names_what_the_best_backup_would_lose() -> None:
    found = [survivor(n, 1400, running=True, last_write_time=NOW - 30) for n in (1, 2, 3)]
    told = advise_restore(healthy(), found, [backup(7200, 500), backup(3600, 1000)])
    assert told.answer == "NO. etcd is healthy. A restore would lose 400 revisions (1 h)."
    assert len(told.backup_descriptions) == 2 and "900 revisions" in told.backup_descriptions[0]
    assert "No backup of this cluster is known." in advise_restore(healthy(), found, []).reason
    other = advise_restore(healthy(), found, [backup(3600, 5000, "other")])
    assert "No backup of this cluster is known." in other.reason


def test_a_quorum_restore_is_offered_only_where_the_quorum_is_known_to_be_lost() -> None:
    found = [survivor(1, 1400, running=True)]
    for view in (with_endpoints(endpoint(1), gone(2), gone(3)), healthy(endpoints=(), api=Reading())):
        told = advise_restore(view, found, [backup(3600, 1000)], frozenset({"masternode1"}))
        assert told.need is not RestoreNeed.YES and AlternativeKind.QUORUM not in kinds(told)
    assert AlternativeKind.QUORUM in kinds(advise_restore(lost(), found, [], frozenset({"masternode1"})))
    assert AlternativeKind.QUORUM not in kinds(advise_restore(lost(), found, [], frozenset())), (
        "no host has the script"
    )


def kinds(told: RestoreAdvice) -> list[AlternativeKind | None]:
    return [way.kind for way in told.alternatives]


def start(told: RestoreAdvice) -> Alternative:
    (way,) = (way for way in told.alternatives if way.kind is AlternativeKind.START)
    return way


def test_stopped_members_whose_data_is_there_are_to_be_started() -> None:
    told = advise_restore(lost(), [survivor(1), survivor(3, running=True)], [backup()])
    assert told.answer.startswith("NO. Quorum can ") and "without a restore or data loss" in told.answer
    assert start(told).title == "Start etcd on masternode1"
    without = advise_restore(lost(), [survivor(1, position=None), survivor(3, running=True)], [backup()])
    assert without.need is RestoreNeed.YES and AlternativeKind.START not in kinds(without)


def test_data_that_could_not_be_read_is_no_reason_for_a_restore() -> None:
    """The cause may be a slow connection or a full disk, so enough data for quorum may still be there."""
    unread = survivor(1, position=None, unreadable=True, error="It did not answer in time.")
    told = advise_restore(lost(), [unread, survivor(3, running=True)], [backup()])
    assert told.answer == "NOT KNOWN. The data of masternode1 could not be read, but may be intact."
    assert start(told).title == "Check etcd on masternode1" and start(told).member_id == 0xA1
    view = healthy(endpoints=(gone(1), gone(2), gone(3)))
    told = advise_restore(view, [unread, survivor(3)], [backup()])
    assert told.need is RestoreNeed.UNKNOWN and told.alternatives[1].title == "Start etcd on masternode3"


def test_a_member_that_only_waits_for_its_peers_is_not_to_be_started() -> None:
    """When started without quorum, etcd keeps its port open but does not respond until its peers are up."""
    view = healthy(endpoints=(gone(1, Fault.SILENT), gone(2, Fault.SILENT), gone(3, Fault.REFUSED)))
    away = replace(view, hosts=(host(1), unreachable(2), host(3)))
    told = advise_restore(away, [survivor(1), survivor(3)], [backup()])
    assert told.need is RestoreNeed.NO
    assert start(told).member_id == 0xA3 and start(told).title == "Start etcd on masternode3"
    assert start(told).reason.startswith("The data is intact. masternode1 is waiting for it")


def test_a_member_that_waits_counts_also_while_its_disk_cannot_be_read() -> None:
    view = healthy(endpoints=(gone(1, Fault.SILENT), gone(2, Fault.SILENT), gone(3, Fault.REFUSED)))
    away = replace(view, hosts=(host(1), unreachable(2), host(3)))
    told = advise_restore(away, [survivor(1, position=None, error="It is being written."), survivor(3)], [])
    assert told.need is RestoreNeed.NO and start(told).title == "Start etcd on masternode3"


@pytest.mark.parametrize(
    ("voters", "running", "stopped", "started"),
    [
        (3, 1, 2, 1),
        (3, 0, 3, 2),
        (3, 0, 2, 2),
        (3, 0, 1, 0),
        (5, 2, 3, 1),
        (5, 1, 4, 2),
        (5, 0, 5, 3),
        (5, 1, 1, 0),
        (4, 2, 2, 1),
        (2, 1, 1, 1),
        (1, 0, 1, 1),
    ],
)
def test_no_more_members_are_started_than_a_quorum_lacks(
    voters: int, running: int, stopped: int, started: int
) -> None:
    """``running`` voters have no leader, ``stopped`` voters still have their data, and the rest lost it."""
    numbers = range(1, voters + 1)
    members = MemberList(0xC1, tuple(member(n) for n in numbers), 0xA1)
    endpoints = tuple(leaderless(n) if n <= running else gone(n) for n in numbers)
    view = healthy(
        members=Reading(members, NOW - 1), endpoints=endpoints, hosts=tuple(host(n) for n in numbers)
    )
    found = [survivor(n, running=n <= running) for n in numbers if n <= running + stopped]
    told = advise_restore(view, found, [])
    named = [way.title.count("masternode") for way in told.alternatives if way.kind is AlternativeKind.START]
    assert named == ([started] if started else [])
    assert told.need is (RestoreNeed.NO if started else RestoreNeed.YES)


def test_the_newest_data_is_started_first() -> None:
    found = [survivor(1, 800), survivor(2, 900), survivor(3, 900, running=True)]
    assert start(advise_restore(lost(), found, [])).title == "Start etcd on masternode2"
    view = healthy(endpoints=(gone(1), gone(2), gone(3)))
    found = [survivor(1, 800), survivor(2, 900), survivor(3, 850)]
    assert start(advise_restore(view, found, [])).title == "Start etcd on masternode2 and masternode3"


def test_a_learner_that_answers_is_no_part_of_the_quorum() -> None:
    members = MemberList(0xC1, (*(member(n) for n in (1, 2, 3)), member(4, learner=True)), 0xA1)
    view = healthy(
        members=Reading(members, NOW - 1), endpoints=(leaderless(1), gone(2), gone(3), leaderless(4))
    )
    found = [survivor(1, running=True), survivor(4, running=True), survivor(2, 900), survivor(3, 800)]
    assert start(advise_restore(view, found, [])).title == "Start etcd on masternode2"


def test_members_that_would_be_a_quorum_if_they_answered_are_looked_at_first() -> None:
    view = healthy(endpoints=(gone(1, Fault.SILENT), gone(2, Fault.SILENT), gone(3)))
    told = advise_restore(view, [survivor(1), survivor(2)], [])
    assert told.need is RestoreNeed.NO and start(told).member_id == 0xA1
    assert start(told).title == "Find the cause on masternode1 and masternode2"


def test_a_restore_waits_for_hosts_that_can_come_back() -> None:
    """Their data may be intact, and either of them would form quorum with the running member."""
    view = healthy(endpoints=(leaderless(1), gone(2, Fault.SILENT), gone(3, Fault.SILENT)))
    away = replace(view, hosts=(host(1), unreachable(2), unreachable(3)))
    told = advise_restore(away, [survivor(1, running=True)], [backup()])
    assert told.answer == "ONLY IF masternode2 and masternode3 are gone for good."
    assert told.need is RestoreNeed.ONLY_IF and told.recommends_restore
    assert told.alternatives[0].title == "Bring back masternode2 or masternode3, if you can"


def test_restore_depends_on_either_host_when_quorum_needs_both() -> None:
    view = healthy(endpoints=(gone(1), gone(2, Fault.SILENT), gone(3, Fault.SILENT)))
    view = replace(view, hosts=(host(1), unreachable(2), unreachable(3)))
    advice = advise_restore(view, [replace(survivor(1), position=None, has_no_data=True)], [backup()])
    assert advice.answer == "ONLY IF masternode2 or masternode3 is gone for good."
    assert advice.alternatives[0].title == "Bring back masternode2 and masternode3, if you can"


def test_only_a_host_that_answers_through_the_api_needs_ssh_first() -> None:
    """A lost host only has to be confirmed as off, or a cluster that lost its hosts could not be restored."""
    gone_host = replace(unreachable(2), access_method=AccessMethod.API)
    assert describe_missing_ssh(replace(lost(), hosts=(host(1), gone_host, host(3)))) == ""
    assert "masternode2" in describe_missing_ssh(
        replace(lost(), hosts=(host(1), replace(host(2), access_method=AccessMethod.API)))
    )


def unreachable(number: int) -> HostView:
    return replace(host(number), link=Reading(None, None, Problem(Fault.SILENT, "No answer."), NOW - 60))


def test_members_that_run_without_a_leader_ask_for_no_restore() -> None:
    """The cause may be a firewall or an expired peer certificate. All data is still there."""
    for endpoints in ((leaderless(1), leaderless(2), leaderless(3)), (leaderless(1), leaderless(2), gone(3))):
        found = [survivor(1, running=True), survivor(2, running=True)]
        told = advise_restore(with_endpoints(*endpoints), found, [backup()])
        assert told.answer.startswith("NO. Quorum can ") and "without a restore or data loss" in told.answer
        assert start(told).title.startswith("Find the cause on masternode1")
        assert "Check the network between the members" in start(told).reason


def test_a_member_that_responds_counts_also_where_its_host_is_unknown() -> None:
    view = replace(with_endpoints(leaderless(1), leaderless(2), gone(3)), hosts=(host(1),))
    told = advise_restore(view, [survivor(1, running=True), survivor(2, position=None, error="No host.")], [])
    assert told.need is RestoreNeed.NO


VOTERS: dict[str, Callable[[int], EndpointView]] = {
    "runs": leaderless,
    "waits": lambda n: gone(n, Fault.SILENT),
    "stopped": gone,
    "empty": gone,
    "away": lambda n: gone(n, Fault.SILENT),
}


@given(st.lists(st.sampled_from(sorted(VOTERS)), min_size=1, max_size=5))
def test_no_restore_is_advised_while_the_data_of_a_quorum_is_within_reach(kinds: list[str]) -> None:
    numbers = range(1, len(kinds) + 1)
    view = healthy(
        members=Reading(MemberList(0xC1, tuple(member(n) for n in numbers), 0xA1), NOW - 1),
        endpoints=tuple(VOTERS[kind](n) for n, kind in zip(numbers, kinds, strict=True)),
        hosts=tuple(unreachable(n) if kinds[n - 1] == "away" else host(n) for n in numbers),
        query_host=next((f"masternode{n}" for n in numbers if kinds[n - 1] != "away"), ""),
        api=Reading(),
    )
    found = [
        survivor(n, running=kind == "runs")
        for n, kind in zip(numbers, kinds, strict=True)
        if kind in ("runs", "waits", "stopped")
    ]
    told = advise_restore(view, found, [backup()])
    assert (told.need is RestoreNeed.NO) == (2 * len(found) > len(kinds))
    if told.need is RestoreNeed.NO:
        assert start(told).member_id is not None


def test_where_the_quorum_cannot_be_checked_nothing_is_advised_but_to_look() -> None:
    view = healthy(endpoints=(), hosts=tuple(host(n) for n in (1, 2, 3)), api=Reading())
    told = advise_restore(view, [survivor(1)], [backup()])
    assert told.need is RestoreNeed.UNKNOWN and told.answer.startswith("NOT KNOWN. ")


def test_without_any_data_and_any_backup_nothing_is_promised() -> None:
    told = advise_restore(lost(), [survivor(1, position=None, error="No.")], [])
    assert (
        told.need is RestoreNeed.YES
        and told.backup_descriptions == ("No backup is known.",)
        and told.newest_survivor is None
    )


def test_backups_are_told_also_when_no_host_has_any_data() -> None:
    """Every control plane node is lost."""
    told = advise_restore(lost(), [survivor(1, position=None, error="No answer.")], [backup()])
    (said,) = told.backup_descriptions
    assert said.startswith("Backup ") and "loss unknown" in said


def test_living_members_and_disks_are_read_together(monkeypatch: pytest.MonkeyPatch) -> None:
    view = replace(
        lost(),
        endpoints=(
            gone(1),
            gone(2),
            endpoint(
                3,
                status=replace(
                    endpoint(3).status,
                    value=status(3, leader_id=0, raft_term=37, raft_applied=950, revision=850),
                ),
            ),
        ),
    )
    disks = {
        "masternode1": DatabaseOnDisk(DataPosition(960, 860, 7, (0xA1, 0xA2, 0xA3)), 4096, NOW - 100),
        "masternode2": Unreachable("masternode2 does not answer."),
        "masternode3": DatabaseOnDisk(DataPosition(940, 845, 7, (0xA1, 0xA2, 0xA3)), 8192, NOW - 90),
    }

    def read(runner: FakeRunner, sudo: tuple[str, ...], folder: str) -> DatabaseOnDisk:
        assert folder == "/var/lib/etcd" and sudo == ("sudo", "-n")
        found = disks[runner.host]
        if isinstance(found, Exception):
            raise found
        return found

    monkeypatch.setattr(survey_data, "read_database_position", read)
    context = FakeWorld(view, *(FakeRunner(f"masternode{n}") for n in (1, 2, 3)))
    _, (one, two, three) = find_survivors(context)
    assert not one.running and one.position == DataPosition(960, 860, 7, (0xA1, 0xA2, 0xA3))
    assert two.position is None and two.error == "masternode2 does not answer." and two.unreadable
    assert three.running and three.current_term == 37
    assert three.position == DataPosition(950, 850, 7, (0xA1, 0xA2, 0xA3))
    assert one.last_write_time == pytest.approx(NOW - 100.01)  # by our clock
    assert find_newest_survivor((one, two, three)) is one


def test_what_is_lost_is_counted_by_the_answers_that_the_data_was_ranked_by(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """On a cluster that is still accepting writes, every reading has a different revision."""

    class Writing(FakeWorld):
        def view(self) -> ClusterView:
            self.looked += 1
            grown = status(1, revision=900 + self.looked)
            return replace(healthy(), endpoints=(endpoint(1, status=Reading(grown, NOW)), gone(2), gone(3)))

    def read(runner: FakeRunner, sudo: tuple[str, ...], folder: str) -> DatabaseOnDisk:
        raise NotFound("There is no database.")

    monkeypatch.setattr(survey_data, "read_database_position", read)
    monkeypatch.setattr(survey, "fetch_host_report", lambda context, host: None)
    found = survey_hosts(Writing(None, *(FakeRunner(f"masternode{n}") for n in (1, 2, 3))))
    newest, told = find_newest_survivor(found.survivors), found.view.endpoints[0].status.value
    assert newest is not None and newest.position is not None and told is not None
    assert newest.position.revision == told.revision


def test_data_of_another_cluster_is_known_by_its_members(monkeypatch: pytest.MonkeyPatch) -> None:
    def read(runner: FakeRunner, sudo: tuple[str, ...], folder: str) -> DatabaseOnDisk:
        if runner.host == "masternode2":
            raise NotFound("There is no database of etcd in /var/lib/etcd on masternode2.")
        ids = (0xA1, 0xA2) if runner.host == "masternode1" else (0xB1,)
        return DatabaseOnDisk(DataPosition(1, 1, 1, ids), 4096, NOW)

    monkeypatch.setattr(survey_data, "read_database_position", read)
    view = replace(healthy(), endpoints=(gone(1), gone(2), gone(3)))
    _, (one, two, three) = find_survivors(FakeWorld(view, *(FakeRunner(f"masternode{n}") for n in (1, 2, 3))))
    assert not one.foreign and three.foreign
    assert two.position is None and "no database" in two.error
    assert two.has_no_data and not two.unreadable


def test_a_member_is_found_by_its_address_where_the_host_is_called_otherwise() -> None:
    alias = replace(host(2), name="second", node="", facts=Reading())
    view = healthy(hosts=(host(1), alias, host(3)))
    found = find_member_on_host(view, alias)
    assert found is not None and found.name == "masternode2"
    twice = healthy(hosts=(host(1), alias, replace(host(3), address=alias.address)))
    assert find_member_on_host(twice, alias) is None


def test_advice_under_nospace_is_to_free_space_and_to_replace_only_a_failed_member() -> None:
    alarm = ("memberID:161 alarm:NOSPACE ",)
    full = [endpoint(n, status=Reading(status(n, errors=alarm), NOW - 0.5)) for n in (1, 2, 3)]
    told = advise_restore(with_endpoints(*full), [], [])
    assert told.need is RestoreNeed.NO
    assert [way.description for way in told.alternatives] == [
        "Free space in the database. Press F on masternode1 to clear the NOSPACE alarm."
    ]
    ways = advise_restore(with_endpoints(*full[:2], gone(3)), [], []).alternatives
    assert [way.title for way in ways] == ["Repair or replace masternode3", "Free space in the database"]
