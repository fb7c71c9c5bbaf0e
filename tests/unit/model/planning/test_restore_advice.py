"""Whether a restore is needed at all, and how the surviving data on the hosts is surveyed."""

from collections.abc import Callable
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdtui.errors import NotFound, Unreachable
from etcdtui.etcd.snapshot.bbolt import DamagedDatabase
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.probes.probe import HostInspection, MemberProbeResult
from etcdtui.model.cluster.storage.surviving_data import DataPosition, find_newest_survivor
from etcdtui.model.cluster.view import ClusterView, EndpointView, HostView
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.model.membership.members import MemberList
from etcdtui.model.planning import restore_advice
from etcdtui.model.planning.restore_advice import (
    Alternative,
    AlternativeKind,
    RestoreAdvice,
    RestoreNeed,
    SurvivorOffer,
    describe_missing_ssh,
)
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.restore.surveying import databases, survey, survey_data
from etcdtui.procedures.restore.surveying.survey import survey_hosts
from etcdtui.procedures.restore.surveying.survey_data import find_member_on_host, find_survivors
from etcdtui.remote.etcd_data import DatabaseOnDisk
from tests.support.clusters.host_evidence import SOUND_HOST_EVIDENCE
from tests.support.clusters.restore_candidates import make_aged_backup, make_survivor
from tests.support.clusters.views import (
    NOW,
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_host_view,
    make_leaderless_endpoint,
    make_member,
    make_member_status,
    make_view_with_endpoints,
)
from tests.support.procedures.fakes import FakeContext, FakeRunner
from tests.support.restore.builders import add_survey_probes


def advise_restore(view, survivors, *args):
    return restore_advice.advise_restore(add_survey_probes(view, survivors), survivors, *args)


def make_view_without_quorum() -> ClusterView:
    """Return a view in which masternode1 and masternode2 are down and masternode3 has no leader."""
    return make_view_with_endpoints(make_down_endpoint(1), make_down_endpoint(2), make_leaderless_endpoint(3))


def test_cluster_with_quorum_needs_no_restore_and_its_failed_member_is_replaced():
    advice = advise_restore(
        make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_down_endpoint(3)),
        [make_survivor(1, running=True)],
        [make_aged_backup()],
    )
    assert advice.need is RestoreNeed.NO and advice.reason.startswith(
        "etcd has quorum. A restore would lose "
    )
    first = advice.alternatives[0]
    assert (first.title, first.kind, first.member_id) == (
        "Repair or replace masternode3",
        AlternativeKind.REPLACE,
        0xA3,
    )
    assert dict(advice.facts)["API"] == "responding"


def test_restore_advice_quotes_the_error_from_the_api():
    problem = SourceFailure(
        Fault.UNEXPECTED_RESPONSE, "The API answers with error 500: etcdserver: request timed out."
    )
    advice = advise_restore(
        make_healthy_view(api=Reading(problem=problem)),
        [make_survivor(1, running=True)],
        [make_aged_backup()],
    )
    assert dict(advice.facts)["API"] == f"not responding: {problem.message}"


def test_advice_names_what_restoring_the_best_backup_would_lose():
    survivors = [make_survivor(n, 1400, running=True, last_write_time=NOW - 30) for n in (1, 2, 3)]
    advice = advise_restore(
        make_healthy_view(), survivors, [make_aged_backup(7200, 500), make_aged_backup(3600, 1000)]
    )
    assert advice.answer == "NO. etcd is healthy. A restore would lose 400 revisions (1 h)."
    assert len(advice.backup_descriptions) == 2 and "900 revisions" in advice.backup_descriptions[0]
    assert (
        "No usable backup of this cluster is known."
        in advise_restore(make_healthy_view(), survivors, []).reason
    )
    other = advise_restore(make_healthy_view(), survivors, [make_aged_backup(3600, 5000, "other")])
    assert "No usable backup of this cluster is known." in other.reason


def test_quorum_restore_is_offered_only_when_quorum_is_known_to_be_lost():
    survivors = [make_survivor(1, 1400, running=True)]
    for view in (
        make_view_with_endpoints(make_endpoint(1), make_down_endpoint(2), make_down_endpoint(3)),
        make_healthy_view(endpoints=(), api=Reading()),
    ):
        advice = advise_restore(
            view, survivors, [make_aged_backup(3600, 1000)], SurvivorOffer(survivors[0], "")
        )
        assert advice.need is not RestoreNeed.YES and AlternativeKind.QUORUM not in list_alternative_kinds(
            advice
        )
    assert AlternativeKind.QUORUM in list_alternative_kinds(
        advise_restore(make_view_without_quorum(), survivors, [], SurvivorOffer(survivors[0], ""))
    )
    assert AlternativeKind.QUORUM not in list_alternative_kinds(
        advise_restore(make_view_without_quorum(), survivors, [], "No host can continue.")
    )


def list_alternative_kinds(advice: RestoreAdvice) -> list[AlternativeKind | None]:
    return [alternative.kind for alternative in advice.alternatives]


def get_start_alternative(advice: RestoreAdvice) -> Alternative:
    (alternative,) = (
        alternative for alternative in advice.alternatives if alternative.kind is AlternativeKind.START
    )
    return alternative


def test_stopped_member_with_intact_data_is_started_instead_of_restoring():
    advice = advise_restore(
        make_view_without_quorum(), [make_survivor(1), make_survivor(3, running=True)], [make_aged_backup()]
    )
    assert advice.answer.startswith("NO. Quorum can ") and "without a restore or data loss" in advice.answer
    assert get_start_alternative(advice).title == "Start etcd on masternode1"
    without = advise_restore(
        make_view_without_quorum(),
        [make_survivor(1, position=None), make_survivor(3, running=True)],
        [make_aged_backup()],
    )
    assert without.need is RestoreNeed.YES and AlternativeKind.START not in list_alternative_kinds(without)


def test_stopped_member_whose_log_was_not_read_makes_the_need_for_a_restore_unknown():
    survivors = [make_survivor(1), make_survivor(3, running=True)]
    assert (
        restore_advice.advise_restore(make_view_without_quorum(), survivors, []).need is RestoreNeed.UNKNOWN
    )


def test_unreadable_data_makes_the_need_for_a_restore_unknown():
    """The cause may be a slow connection or a full disk, so enough data for quorum may still be there."""
    unread = make_survivor(1, position=None, unreadable=True, error="It did not answer in time.")
    advice = advise_restore(
        make_view_without_quorum(), [unread, make_survivor(3, running=True)], [make_aged_backup()]
    )
    assert (
        advice.answer == "UNKNOWN. The data of masternode1 could not be checked in full, but may be intact."
    )
    assert (
        get_start_alternative(advice).title == "Check etcd on masternode1"
        and get_start_alternative(advice).member_id == 0xA1
    )
    view = make_healthy_view(endpoints=(make_down_endpoint(1), make_down_endpoint(2), make_down_endpoint(3)))
    advice = advise_restore(view, [unread, make_survivor(3)], [make_aged_backup()])
    assert advice.need is RestoreNeed.UNKNOWN and advice.alternatives[1].title == "Start etcd on masternode3"


def test_advice_does_not_start_a_member_that_is_waiting_for_its_peers():
    """When started without quorum, etcd keeps its port open but does not respond until its peers are up."""
    view = make_healthy_view(
        endpoints=(
            make_down_endpoint(1, Fault.SILENT),
            make_down_endpoint(2, Fault.SILENT),
            make_down_endpoint(3, Fault.REFUSED),
        )
    )
    partly_unreachable = replace(view, hosts=(make_host_view(1), make_unreachable_host(2), make_host_view(3)))
    advice = advise_restore(partly_unreachable, [make_survivor(1), make_survivor(3)], [make_aged_backup()])
    assert advice.need is RestoreNeed.NO
    assert (
        get_start_alternative(advice).member_id == 0xA3
        and get_start_alternative(advice).title == "Start etcd on masternode3"
    )
    assert get_start_alternative(advice).reason.startswith(
        "No damage was seen. masternode1 is waiting for it"
    )


def test_member_waiting_for_its_peers_counts_toward_quorum_even_if_its_data_is_unreadable():
    view = make_healthy_view(
        endpoints=(
            make_down_endpoint(1, Fault.SILENT),
            make_down_endpoint(2, Fault.SILENT),
            make_down_endpoint(3, Fault.REFUSED),
        )
    )
    partly_unreachable = replace(view, hosts=(make_host_view(1), make_unreachable_host(2), make_host_view(3)))
    advice = advise_restore(
        partly_unreachable,
        [make_survivor(1, position=None, error="It is being written.", unreadable=True), make_survivor(3)],
        [],
    )
    assert (
        advice.need is RestoreNeed.NO and get_start_alternative(advice).title == "Start etcd on masternode3"
    )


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
def test_advice_starts_only_as_many_members_as_quorum_needs(voters, running, stopped, started):
    """``running`` voters have no leader, ``stopped`` voters still have their data, and the rest lost it."""
    numbers = range(1, voters + 1)
    members = MemberList(0xC1, tuple(make_member(n) for n in numbers), 0xA1)
    endpoints = tuple(make_leaderless_endpoint(n) if n <= running else make_down_endpoint(n) for n in numbers)
    view = make_healthy_view(
        members=Reading(members, NOW - 1),
        endpoints=endpoints,
        hosts=tuple(make_host_view(n) for n in numbers),
    )
    survivors = [make_survivor(n, running=n <= running) for n in numbers if n <= running + stopped]
    advice = advise_restore(view, survivors, [])
    named = [
        alternative.title.count("masternode")
        for alternative in advice.alternatives
        if alternative.kind is AlternativeKind.START
    ]
    assert named == ([started] if started else [])
    assert advice.need is (RestoreNeed.NO if started else RestoreNeed.YES)


def test_members_with_the_newest_data_are_started_first():
    survivors = [make_survivor(1, 800), make_survivor(2, 900), make_survivor(3, 900, running=True)]
    assert (
        get_start_alternative(advise_restore(make_view_without_quorum(), survivors, [])).title
        == "Start etcd on masternode2"
    )
    view = make_healthy_view(endpoints=(make_down_endpoint(1), make_down_endpoint(2), make_down_endpoint(3)))
    survivors = [make_survivor(1, 800), make_survivor(2, 900), make_survivor(3, 850)]
    assert (
        get_start_alternative(advise_restore(view, survivors, [])).title
        == "Start etcd on masternode2 and masternode3"
    )


def test_responding_learner_does_not_count_toward_quorum():
    members = MemberList(0xC1, (*(make_member(n) for n in (1, 2, 3)), make_member(4, learner=True)), 0xA1)
    view = make_healthy_view(
        members=Reading(members, NOW - 1),
        endpoints=(
            make_leaderless_endpoint(1),
            make_down_endpoint(2),
            make_down_endpoint(3),
            make_leaderless_endpoint(4),
        ),
    )
    survivors = [
        make_survivor(1, running=True),
        make_survivor(4, running=True),
        make_survivor(2, 900),
        make_survivor(3, 800),
    ]
    assert get_start_alternative(advise_restore(view, survivors, [])).title == "Start etcd on masternode2"


def test_unresponsive_members_that_could_form_quorum_are_diagnosed_first():
    view = make_healthy_view(
        endpoints=(
            make_down_endpoint(1, Fault.SILENT),
            make_down_endpoint(2, Fault.SILENT),
            make_down_endpoint(3),
        )
    )
    advice = advise_restore(view, [make_survivor(1), make_survivor(2)], [])
    assert advice.need is RestoreNeed.NO and get_start_alternative(advice).member_id == 0xA1
    assert get_start_alternative(advice).title == "Find the cause on masternode1 and masternode2"


def test_restore_is_advised_only_if_the_unreachable_hosts_cannot_return():
    """Their data may be intact, and either of them would form quorum with the running member."""
    view = make_healthy_view(
        endpoints=(
            make_leaderless_endpoint(1),
            make_down_endpoint(2, Fault.SILENT),
            make_down_endpoint(3, Fault.SILENT),
        )
    )
    partly_unreachable = replace(
        view, hosts=(make_host_view(1), make_unreachable_host(2), make_unreachable_host(3))
    )
    advice = advise_restore(partly_unreachable, [make_survivor(1, running=True)], [make_aged_backup()])
    assert advice.headline == "Restore ONLY IF masternode2 and masternode3 are gone for good."
    assert advice.need is RestoreNeed.ONLY_IF and advice.recommends_restore
    assert advice.alternatives[0].title == "Bring back masternode2 or masternode3, if you can"


def test_restore_is_needed_if_either_of_two_hosts_required_for_quorum_is_lost():
    view = make_healthy_view(
        endpoints=(
            make_down_endpoint(1),
            make_down_endpoint(2, Fault.SILENT),
            make_down_endpoint(3, Fault.SILENT),
        )
    )
    view = replace(view, hosts=(make_host_view(1), make_unreachable_host(2), make_unreachable_host(3)))
    probe = MemberProbeResult(
        own_host=HostInspection("masternode1"), duration=1, host_evidence=SOUND_HOST_EVIDENCE
    )
    view = replace(view, probes={0xA1: probe})  # its disk is mounted, so its data is really gone
    advice = advise_restore(
        view, [replace(make_survivor(1), position=None, has_no_data=True)], [make_aged_backup()]
    )
    assert advice.answer == "ONLY IF masternode2 or masternode3 is gone for good."
    assert advice.alternatives[0].title == "Bring back masternode2 and masternode3, if you can"


def test_missing_ssh_is_reported_only_for_a_host_that_is_reachable_through_the_api():
    """A lost host only has to be confirmed as off, or a cluster that lost its hosts could not be restored."""
    gone_host = replace(make_unreachable_host(2), access_method=AccessMethod.API)
    assert (
        describe_missing_ssh(
            replace(make_view_without_quorum(), hosts=(make_host_view(1), gone_host, make_host_view(3)))
        )
        == ""
    )
    assert "masternode2" in describe_missing_ssh(
        replace(
            make_view_without_quorum(),
            hosts=(make_host_view(1), replace(make_host_view(2), access_method=AccessMethod.API)),
        )
    )


def make_unreachable_host(number: int) -> HostView:
    return replace(
        make_host_view(number), link=Reading(None, None, SourceFailure(Fault.SILENT, "No answer."), NOW - 60)
    )


def test_running_members_without_a_leader_need_no_restore():
    """The cause may be a firewall or an expired peer certificate. All data is still there."""
    for endpoints in (
        (make_leaderless_endpoint(1), make_leaderless_endpoint(2), make_leaderless_endpoint(3)),
        (make_leaderless_endpoint(1), make_leaderless_endpoint(2), make_down_endpoint(3)),
    ):
        survivors = [make_survivor(1, running=True), make_survivor(2, running=True)]
        advice = advise_restore(make_view_with_endpoints(*endpoints), survivors, [make_aged_backup()])
        assert (
            advice.answer.startswith("NO. Quorum can ") and "without a restore or data loss" in advice.answer
        )
        assert get_start_alternative(advice).title.startswith("Find the cause on masternode1")
        assert "Check the network between the members" in get_start_alternative(advice).reason


def test_responding_member_counts_toward_quorum_even_if_its_host_is_unknown():
    view = replace(
        make_view_with_endpoints(
            make_leaderless_endpoint(1), make_leaderless_endpoint(2), make_down_endpoint(3)
        ),
        hosts=(make_host_view(1),),
    )
    advice = advise_restore(
        view, [make_survivor(1, running=True), make_survivor(2, position=None, error="No host.")], []
    )
    assert advice.need is RestoreNeed.NO


VOTER_STATES: dict[str, Callable[[int], EndpointView]] = {
    "runs": make_leaderless_endpoint,
    "waits": lambda n: make_down_endpoint(n, Fault.SILENT),
    "stopped": make_down_endpoint,
    "empty": make_down_endpoint,
    "away": lambda n: make_down_endpoint(n, Fault.SILENT),
}


@given(st.lists(st.sampled_from(sorted(VOTER_STATES)), min_size=1, max_size=5))
def test_restore_is_unnecessary_while_a_majority_of_members_has_reachable_data(kinds):
    numbers = range(1, len(kinds) + 1)
    view = make_healthy_view(
        members=Reading(MemberList(0xC1, tuple(make_member(n) for n in numbers), 0xA1), NOW - 1),
        endpoints=tuple(VOTER_STATES[state](n) for n, state in zip(numbers, kinds, strict=True)),
        hosts=tuple(
            make_unreachable_host(n) if kinds[n - 1] == "away" else make_host_view(n) for n in numbers
        ),
        query_host=next((f"masternode{n}" for n in numbers if kinds[n - 1] != "away"), ""),
        api=Reading(),
    )
    survivors = [
        make_survivor(n, running=state == "runs")
        for n, state in zip(numbers, kinds, strict=True)
        if state in ("runs", "waits", "stopped")
    ]
    advice = advise_restore(view, survivors, [make_aged_backup()])
    assert (advice.need is RestoreNeed.NO) == (2 * len(survivors) > len(kinds))
    if advice.need is RestoreNeed.NO:
        assert get_start_alternative(advice).member_id is not None


def test_need_for_a_restore_is_unknown_when_quorum_cannot_be_checked():
    view = make_healthy_view(endpoints=(), hosts=tuple(make_host_view(n) for n in (1, 2, 3)), api=Reading())
    advice = advise_restore(view, [make_survivor(1)], [make_aged_backup()])
    assert advice.need is RestoreNeed.UNKNOWN and advice.answer.startswith("UNKNOWN. ")


def test_advice_without_data_or_backups_offers_no_recovery_source():
    advice = advise_restore(make_view_without_quorum(), [make_survivor(1, position=None, error="No.")], [])
    assert (
        advice.need is RestoreNeed.YES
        and advice.backup_descriptions == ("No backup is known.",)
        and advice.newest_survivor is None
    )


def test_backups_are_listed_even_when_no_host_has_data():
    """Every control plane node is lost."""
    advice = advise_restore(
        make_view_without_quorum(),
        [make_survivor(1, position=None, error="No answer.")],
        [make_aged_backup()],
    )
    (description,) = advice.backup_descriptions
    assert description.startswith("Backup ") and "loss unknown" in description


def test_host_scan_combines_the_status_of_running_members_with_data_on_disk(monkeypatch):
    view = replace(
        make_view_without_quorum(),
        endpoints=(
            make_down_endpoint(1),
            make_down_endpoint(2),
            make_endpoint(
                3,
                status=replace(
                    make_endpoint(3).status,
                    value=make_member_status(3, leader_id=0, raft_term=37, raft_applied=950, revision=850),
                ),
            ),
        ),
    )
    dated_position = DataPosition(960, 860, 7, (0xA1, 0xA2, 0xA3), last_write_time=NOW - 100)
    disks = {
        "masternode1": DatabaseOnDisk(dated_position, 4096),
        "masternode2": Unreachable("masternode2 does not answer."),
        "masternode3": DatabaseOnDisk(DataPosition(940, 845, 7, (0xA1, 0xA2, 0xA3)), 8192),
    }

    def read_position(runner: FakeRunner, sudo: tuple[str, ...], path: str) -> DatabaseOnDisk:
        assert path == "/var/lib/etcd/member/snap/db" and sudo == ("sudo", "-n")
        result = disks[runner.host]
        if isinstance(result, Exception):
            raise result
        return result

    monkeypatch.setattr(databases, "read_database_file", read_position)
    context = FakeContext(view, *(FakeRunner(f"masternode{n}") for n in (1, 2, 3)))
    _, (first, second, third) = find_survivors(context)
    assert not first.running and first.position == dated_position
    assert second.position is None and second.error == "masternode2 does not answer." and second.unreadable
    assert third.running and third.current_term == 37
    assert third.position == DataPosition(950, 850, 7, (0xA1, 0xA2, 0xA3))
    assert (first.last_write_time, third.last_write_time) == (NOW - 100, None)
    assert find_newest_survivor((first, second, third)) is first


def test_host_scan_uses_the_same_status_reading_to_rank_members_and_count_lost_writes(monkeypatch):
    """On a cluster that is still accepting writes, every reading has a different revision."""

    class FakeWritingCluster(FakeContext):
        def view(self) -> ClusterView:
            self.refresh_count += 1
            grown = make_member_status(1, revision=900 + self.refresh_count)
            return replace(
                make_healthy_view(),
                endpoints=(
                    make_endpoint(1, status=Reading(grown, NOW)),
                    make_down_endpoint(2),
                    make_down_endpoint(3),
                ),
            )

    def read_position(runner: FakeRunner, sudo: tuple[str, ...], path: str) -> DatabaseOnDisk:
        raise NotFound("There is no database.")

    monkeypatch.setattr(databases, "read_database_file", read_position)
    monkeypatch.setattr(survey_data, "read_moved_databases", lambda cluster, host: ())
    monkeypatch.setattr(survey, "fetch_host_report", lambda context, host: None)
    monkeypatch.setattr(survey, "start_backup_reading", lambda cluster, view: tuple)
    result = survey_hosts(FakeWritingCluster(None, *(FakeRunner(f"masternode{n}") for n in (1, 2, 3))))
    newest, member_status = find_newest_survivor(result.survivors), result.view.endpoints[0].status.value
    assert newest is not None and newest.position is not None and member_status is not None
    assert newest.position.revision == member_status.revision


def test_data_of_another_cluster_is_recognized_by_its_member_ids(monkeypatch):
    def read_position(runner: FakeRunner, sudo: tuple[str, ...], path: str) -> DatabaseOnDisk:
        if runner.host == "masternode2":
            raise NotFound("There is no database of etcd in /var/lib/etcd on masternode2.")
        ids = (0xA1, 0xA2) if runner.host == "masternode1" else (0xB1,)
        return DatabaseOnDisk(DataPosition(1, 1, 1, ids), 4096)

    monkeypatch.setattr(databases, "read_database_file", read_position)
    view = replace(
        make_healthy_view(), endpoints=(make_down_endpoint(1), make_down_endpoint(2), make_down_endpoint(3))
    )
    _, (first, second, third) = find_survivors(
        FakeContext(view, *(FakeRunner(f"masternode{n}") for n in (1, 2, 3)))
    )
    assert not first.foreign and third.foreign
    assert second.position is None and "no database" in second.error
    assert second.has_no_data and not second.unreadable


def test_member_is_matched_by_address_when_its_host_has_another_name():
    alias = replace(make_host_view(2), name="second", node="", facts=Reading())
    view = make_healthy_view(hosts=(make_host_view(1), alias, make_host_view(3)))
    matched = find_member_on_host(view, alias)
    assert matched is not None and matched.name == "masternode2"
    ambiguous = make_healthy_view(
        hosts=(make_host_view(1), alias, replace(make_host_view(3), address=alias.address))
    )
    assert find_member_on_host(ambiguous, alias) is None


def test_advice_under_nospace_is_to_free_space_and_replace_only_a_failed_member():
    alarm = ("memberID:161 alarm:NOSPACE ",)
    full = [
        make_endpoint(n, status=Reading(make_member_status(n, errors=alarm, db_size=8 << 30), NOW - 0.5))
        for n in (1, 2, 3)
    ]
    advice = advise_restore(make_view_with_endpoints(*full), [], [])
    assert advice.need is RestoreNeed.NO
    assert [alternative.description for alternative in advice.alternatives] == [
        "Clear the NOSPACE alarm. Press F on masternode1 to free space "
        "(compact, defragment, disarm the alarm)."
    ]
    alternatives = advise_restore(
        make_view_with_endpoints(*full[:2], make_down_endpoint(3)), [], []
    ).alternatives
    assert [alternative.title for alternative in alternatives] == [
        "Repair or replace masternode3",
        "Clear the NOSPACE alarm",
    ]


@pytest.mark.parametrize(
    ("third_id", "expected"), [("a", ClusterVersion("a", "4.19.1")), ("b", ClusterVersion())]
)
def test_damaged_databases_identify_the_cluster_if_they_agree(monkeypatch, third_id, expected):
    def read_position(runner, sudo, path):
        raise DamagedDatabase("Meta page 0 is damaged.")

    def read_version(runner, sudo, path):
        return ClusterVersion(third_id if runner.host == "masternode3" else "a", "4.19.1")

    monkeypatch.setattr(databases, "read_database_file", read_position)
    monkeypatch.setattr(databases, "read_cluster_version_on_host", read_version)
    view = make_healthy_view(endpoints=tuple(make_down_endpoint(n) for n in (1, 2, 3)), api=Reading())
    surveyed, _ = find_survivors(FakeContext(view, *(FakeRunner(f"masternode{n}") for n in (1, 2, 3))))
    assert surveyed.openshift == expected
