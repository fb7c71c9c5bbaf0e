"""The shared cluster state, query host selection, the saved inventory, and when a view is complete."""

import threading
import time
from dataclasses import replace
from types import SimpleNamespace
from typing import cast

import pytest

from etcdtui.config.clusters import ConfiguredHost
from etcdtui.errors import EtcdTuiError, Unreachable
from etcdtui.model.backups.locations import LOCAL_MACHINE, LocationView
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.measurements.latency import LatencySeries
from etcdtui.model.cluster.view import EndpointView
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.first_view import wait_for_sources
from etcdtui.monitoring.hosts.query_host import QueryHostSelector
from etcdtui.monitoring.quorum_recheck import QuorumRecheck
from etcdtui.monitoring.readiness import are_locations_listed, is_view_complete
from etcdtui.monitoring.state_directory.saved_inventory import (
    Inventory,
    SavedClusterState,
    get_inventory_path,
    load_inventory,
    save_inventory,
)
from etcdtui.monitoring.watchers.watcher import Watcher
from etcdtui.openshift.host.host_output import HostAccess
from etcdtui.remote.runner import Runner
from tests.support.clusters.views import (
    NOW,
    make_endpoint,
    make_healthy_view,
    make_host_view,
    make_member,
    make_member_status,
)
from tests.support.waiting import WAIT_TIMEOUT

RUNNER = cast("Runner", object())
ACCESS = HostAccess(ca="/ca", certificate="/c", key="/k", openssl="/usr/bin/openssl")
SUDO = ("sudo", "-n")


def make_state() -> ClusterState:
    return ClusterState(ClusterSettings("prod", False, False), lambda: NOW)


def test_listener_hears_of_changed_facts_and_of_failures_but_not_of_repeated_readings():
    state, host, api = make_state(), make_host_view(1), make_healthy_view().api.value
    calls = []
    state.add_host(host.name, host.address)
    state.set_listener(lambda: calls.append(None))

    def count_notifications(**changes: object) -> int:
        calls.clear()
        facts = Reading(replace(host.facts.value, **changes), NOW)
        state.update_host(host.name, lambda _: replace(host, facts=facts))
        state.set_api_facts(api)
        state.set_query_host(host.name, 1)
        return len(calls)

    assert count_notifications() == 3
    assert count_notifications(clock_offset=0.123) == 0
    calls.clear()
    state.record_host_failure(host.name, SourceFailure(Fault.SILENT, "No answer."))
    state.record_api_failure(SourceFailure(Fault.SILENT, "No answer."))
    assert len(calls) == 2
    assert count_notifications() == 2
    assert count_notifications(running_jobs=("backup-1",)) == 1
    assert count_notifications() == 1
    assert count_notifications(data_disk=replace(host.facts.value.data_disk, free=0)) == 1


class TestSharedView:
    @staticmethod
    def record_poll(state: ClusterState, **changes: object) -> None:
        endpoint = make_endpoint(1, **changes)
        state.set_endpoints([endpoint.url])
        state.update_endpoint(endpoint.url, lambda _: endpoint)

    def test_routine_measurement_keeps_the_shared_view_but_is_in_a_new_one(self):
        state = make_state()
        self.record_poll(state)
        shown = state.view()
        self.record_poll(state, linearizable=LatencySeries((0.003,)))
        assert state.get_shared_view() is shown
        assert state.view().endpoints[0].linearizable.last == 0.003

    @pytest.mark.parametrize(
        "changes",
        [
            {"status": Reading().with_problem(SourceFailure(Fault.SILENT, "No answer."), NOW)},
            {"linearizable": LatencySeries((0.5,))},
        ],
    )
    def test_every_failed_or_slow_poll_replaces_the_shared_view(self, changes):
        state = make_state()
        self.record_poll(state)
        for _ in range(2):
            shown = state.view()
            self.record_poll(state, **changes)
            assert state.get_shared_view() is not shown

    def test_new_host_is_in_the_shared_view_at_once(self):
        state = make_state()
        state.view()
        state.add_host("a", "192.0.2.1")
        assert len(state.get_shared_view().hosts) == 1

    @pytest.mark.parametrize("seconds", [1.5, -1.0])
    def test_shared_view_expires_when_the_clock_moves_either_way(self, seconds):
        state = make_state()
        state.view()
        state.clock = lambda: NOW + seconds
        assert state.get_shared_view().now == NOW + seconds

    def test_only_a_requested_poll_reads_a_new_view(self):
        state = make_state()
        watcher, shown = QuorumRecheck(state, QueryHostSelector(state, lambda: None)), state.view()
        assert watcher.read_view() is shown
        watcher.poll_was_requested = True
        assert watcher.read_view() is not shown


class TestQueryHostSelector:
    def test_selected_host_stays_selected_when_another_is_added(self):
        selector = QueryHostSelector(make_state(), lambda: None)
        selector.add_candidate("b", RUNNER, ACCESS, SUDO)
        selector.add_candidate("a", RUNNER, ACCESS, SUDO)
        assert selector.get_selected_host().host == "b"

    def test_another_host_is_selected_immediately_when_the_selected_host_is_removed(self):
        changes: list[int] = []
        selector = QueryHostSelector(make_state(), lambda: changes.append(1))
        selector.add_candidate("a", RUNNER, ACCESS, SUDO)
        selector.add_candidate("b", RUNNER, ACCESS, SUDO)
        generation = selector.get_selected_host().generation
        selector.remove_candidate("a")
        assert (
            selector.get_selected_host().host == "b" and selector.get_selected_host().generation > generation
        )
        assert len(changes) == 2

    def test_query_host_count_is_updated_as_soon_as_a_host_is_removed(self):
        """With a single host left, a member that it cannot reach counts as down: no other host can check."""
        state = make_state()
        selector = QueryHostSelector(state, lambda: None)
        for name in "abc":
            selector.add_candidate(name, RUNNER, ACCESS, SUDO)
        selector.remove_candidate("b")
        selector.remove_candidate("c")
        assert (state.view().query_host, state.view().query_host_count) == ("a", 1)

    def test_untried_hosts_with_openssl_are_selected_before_those_with_only_etcdctl(self):
        selector = QueryHostSelector(make_state(), lambda: None)
        selector.add_candidate("c", RUNNER, ACCESS, SUDO)
        selector.add_candidate(
            "a", RUNNER, HostAccess(etcdctl="etcdctl", ca="/ca", certificate="/c", key="/k"), SUDO
        )
        selector.add_candidate("b", RUNNER, ACCESS, SUDO)
        assert selector.select_untried_host(["c"]) and selector.get_selected_host().host == "b"
        assert selector.select_untried_host(["c", "b"]) and selector.get_selected_host().host == "a"
        assert not selector.select_untried_host(["a", "b", "c"]) and selector.get_selected_host().host == "a"

    def test_host_selection_raises_unreachable_when_no_host_is_left(self):
        selector = QueryHostSelector(make_state(), lambda: None)
        selector.add_candidate("a", RUNNER, ACCESS, SUDO)
        selector.remove_candidate("a")
        with pytest.raises(Unreachable, match="No control plane host"):
            selector.get_selected_host()

    def test_new_certificates_on_the_selected_host_count_as_a_change_of_selection(self):
        selector = QueryHostSelector(make_state(), lambda: None)
        selector.add_candidate("a", RUNNER, ACCESS, SUDO)
        generation = selector.get_selected_host().generation
        selector.add_candidate("a", RUNNER, ACCESS, SUDO)
        assert selector.get_selected_host().generation == generation
        selector.add_candidate("a", RUNNER, HostAccess(ca="/new", openssl="openssl"), SUDO)
        assert (
            selector.get_selected_host().generation > generation
            and selector.get_selected_host().access.ca == "/new"
        )

    def test_preferred_host_is_selected_when_the_selected_host_is_removed(self):
        selector = QueryHostSelector(make_state(), lambda: None)
        selector.set_preferred_host("c")
        for name in "abc":
            selector.add_candidate(name, RUNNER, ACCESS, SUDO)
        selector.remove_candidate("a")
        assert selector.get_selected_host().host == "c"


class TestInventory:
    MEMBERS = MemberList(0xC1, (make_member(1), make_member(2, learner=True)))

    def test_saved_inventory_loads_unchanged_and_has_private_permissions(self, tmp_path):
        path = get_inventory_path(tmp_path, "prod")
        inventory = Inventory((("m1", "10.0.0.1"), ("m2", "fd00::2")), self.MEMBERS, NOW, "m2", "8c1f")
        save_inventory(path, inventory)
        assert load_inventory(path) == inventory
        path.write_text(path.read_text().replace(', "openshift_id": "8c1f"', ""))
        assert load_inventory(path) == replace(inventory, openshift_id=""), "as an earlier release wrote it"
        assert path.stat().st_mode & 0o777 == 0o600
        assert path.parent.stat().st_mode & 0o777 == 0o700

    def test_provisional_member_list_is_not_saved(self, tmp_path):
        """Its IDs are placeholders, so the data on every host would seem to belong to another cluster."""
        live_view = make_healthy_view()
        guessed_members = MemberList(
            0, (make_member(1, id=1, listed=False), make_member(2, id=2, listed=False))
        )
        provisional_view = replace(live_view, members=Reading(guessed_members))
        saved_state = SavedClusterState(get_inventory_path(tmp_path, "prod"))
        saved_state.save_if_changed(provisional_view, [ConfiguredHost("m1", "10.0.0.1")])
        assert saved_state.load().members is None and saved_state.load().hosts == (("m1", "10.0.0.1"),)
        saved_state.save_if_changed(live_view, [])
        saved_state.save_if_changed(provisional_view, [])
        saved_members = saved_state.load().members
        assert (
            saved_members is not None and saved_members.members == make_healthy_view().members.value.members
        )
        save_inventory(get_inventory_path(tmp_path, "prod"), Inventory(members=guessed_members))
        assert saved_state.load().members is None, "as an earlier release wrote it"

    @pytest.mark.parametrize("content", ["", "{", "[]", "null", '{"hosts": 1}', '{"hosts": [[1]], "at": 0}'])
    def test_malformed_file_loads_as_an_empty_inventory(self, tmp_path, content):
        path = tmp_path / "x.json"
        path.write_text(content)
        assert load_inventory(path) == Inventory()

    @pytest.mark.parametrize("name", ["../../etc/passwd", "/etc/passwd", "..", "", "a/b", "[/red]"])
    def test_cluster_name_cannot_escape_the_inventory_directory(self, tmp_path, name):
        assert get_inventory_path(tmp_path, name).resolve().parent == (tmp_path / "clusters").resolve()

    def test_saving_to_an_unwritable_directory_does_not_raise(self, tmp_path):
        (tmp_path / "clusters").write_text("a file is in the way")
        save_inventory(get_inventory_path(tmp_path, "prod"), Inventory((("m1", "a"),)))


class TestClusterState:
    def test_host_with_a_known_name_is_not_added_again(self):
        state = make_state()
        assert state.add_host("m1", "10.0.0.1")
        assert not state.add_host("m1", "10.0.0.9")

    def test_live_member_list_takes_precedence_over_a_provisional_list(self):
        state = make_state()
        state.set_provisional_members(MemberList(3, (make_member(3),)))
        assert (
            state.view().members.value == MemberList(3, (make_member(3),)) and not state.has_live_member_list
        )
        state.set_members(MemberList(1, (make_member(1),)))
        state.set_provisional_members(MemberList(2, (make_member(2),)), 5.0)
        assert state.view().members.value == MemberList(1, (make_member(1),))

    def test_updating_the_endpoint_list_keeps_data_of_remaining_endpoints(self):
        state = make_state()
        state.set_endpoints(["u1", "u2"])
        state.update_endpoint("u1", lambda e: e.__class__(e.url, member_id=7))
        assert state.set_endpoints(["u1", "u3", "u3"]) == ({"u3"}, {"u2"})
        assert [(e.url, e.member_id) for e in state.view().endpoints] == [("u1", 7), ("u3", None)]

    def test_listener_is_called_for_every_change(self):
        calls: list[int] = []
        state = make_state()
        state.set_listener(lambda: calls.append(1))
        state.set_query_host("m1", 1)
        state.set_checked_from(("m1",))
        assert len(calls) == 2


class CountingWatcher(Watcher):
    period = 30.0

    def __init__(self, state: ClusterState, error: BaseException | None = None) -> None:
        super().__init__("counter", state)
        self.poll_count = 0
        self.errors: list[EtcdTuiError] = []
        self.error = error
        self.done = threading.Event()

    def poll(self) -> None:
        self.poll_count += 1
        self.done.set()
        if self.error is not None:
            raise self.error

    def record_error(self, error: EtcdTuiError) -> None:
        self.errors.append(error)


class TestWatcher:
    def test_requested_poll_runs_immediately_and_can_be_waited_for(self):
        state = make_state()
        counter = CountingWatcher(state)
        counter.start()
        assert counter.done.wait(WAIT_TIMEOUT)
        assert state.wait_for_polls({counter: counter.request_poll()}, WAIT_TIMEOUT)
        assert counter.poll_count == 2
        counter.close()

    def test_poll_requested_during_the_first_poll_waits_for_a_second_poll(self):
        state, released = make_state(), threading.Event()

        class SlowWatcher(CountingWatcher):
            def poll(self) -> None:
                super().poll()
                released.wait(WAIT_TIMEOUT)

        slow = SlowWatcher(state)
        slow.start()
        assert slow.done.wait(WAIT_TIMEOUT)
        requests = {slow: slow.request_poll()}
        assert not state.wait_for_polls(requests, 0.1)
        released.set()
        assert state.wait_for_polls(requests, WAIT_TIMEOUT) and slow.poll_count == 2
        slow.close()

    def test_waiting_for_a_poll_stops_when_the_watcher_closes(self):
        state = make_state()
        counter = CountingWatcher(state)
        counter.start()
        assert counter.done.wait(WAIT_TIMEOUT)
        close_timer = threading.Timer(0.1, counter.close)
        close_timer.start()
        assert state.wait_for_polls({counter: time.monotonic() + 60}, WAIT_TIMEOUT)
        close_timer.join()

    @pytest.mark.parametrize(
        "error",
        [
            Unreachable("m1 is gone."),
            pytest.param(ValueError("a bug"), marks=pytest.mark.logs_exception("ValueError")),
        ],
    )
    def test_watcher_records_an_error_and_keeps_polling(self, error):
        state = make_state()
        counter = CountingWatcher(state, error)
        counter.start()
        assert state.wait(lambda _: bool(counter.errors), WAIT_TIMEOUT)
        assert (
            state.wait_for_polls({counter: counter.request_poll()}, WAIT_TIMEOUT) and counter.poll_count >= 2
        )
        counter.close()
        counter._thread.join(WAIT_TIMEOUT)  # a last round must not log during the next test
        assert all(isinstance(e, EtcdTuiError) for e in counter.errors)

    @pytest.mark.logs_exception("ValueError")
    def test_watcher_keeps_polling_when_recording_an_error_raises(self):
        class BuggyWatcher(CountingWatcher):
            def record_error(self, error: EtcdTuiError) -> None:
                super().record_error(error)
                raise ValueError("another bug")

        state = make_state()
        watcher = BuggyWatcher(state, Unreachable("m1 is gone."))
        watcher.start()
        assert state.wait(lambda _: bool(watcher.errors), WAIT_TIMEOUT)
        assert (
            state.wait_for_polls({watcher: watcher.request_poll()}, WAIT_TIMEOUT) and watcher.poll_count >= 2
        )
        watcher.close()
        watcher._thread.join(WAIT_TIMEOUT)


class TestViewCompleteness:
    def test_healthy_view_is_complete(self):
        assert is_view_complete(make_healthy_view())

    @pytest.mark.parametrize(
        "changes",
        [
            {"hosts": (), "api_configured": False},
            {"api": Reading()},
            {"hosts": (make_host_view(1), make_host_view(2, link=Reading()), make_host_view(3))},
            {"hosts": (make_host_view(1), make_host_view(2, facts=Reading()), make_host_view(3))},
            {"endpoints": ()},
            {"endpoints": (make_endpoint(1), make_endpoint(2), make_endpoint(3, status=Reading()))},
            {
                "endpoints": (
                    make_endpoint(
                        1, status=Reading(None, None, SourceFailure(Fault.NOT_QUERIED, "no host"), NOW)
                    ),
                )
            },
        ],
    )
    def test_view_is_incomplete_while_a_data_source_has_not_responded_yet(self, changes):
        assert not is_view_complete(make_healthy_view(**changes))

    def test_view_is_complete_before_backup_locations_are_listed(self):
        view = make_healthy_view(locations=(LocationView(LOCAL_MACHINE),))
        assert is_view_complete(view)
        assert not are_locations_listed(view)

    def test_view_is_complete_even_if_a_data_source_has_failed(self):
        failed_link: Reading[float] = Reading(None, None, SourceFailure(Fault.REFUSED, "no"), NOW)
        assert is_view_complete(
            make_healthy_view(
                hosts=(make_host_view(1, link=failed_link), make_host_view(2), make_host_view(3))
            )
        )
        assert is_view_complete(
            make_healthy_view(hosts=(make_host_view(1, link=failed_link),), endpoints=(), query_host="")
        )

    @pytest.mark.parametrize("ssh_works", [True, False])
    def test_command_waits_for_ssh_when_the_api_was_faster(self, ssh_works):
        """Otherwise timing would decide whether the backups on the host are listed."""
        facts = make_host_view(1).facts
        in_pod = replace(facts, value=replace(facts.value, has_host_access=False))
        via_api = make_host_view(1, access_method=AccessMethod.API, facts=in_pod)
        states = [replace(via_api, awaits_ssh=True)]
        states += [make_host_view(1, facts=in_pod), make_host_view(1)] if ssh_works else [via_api]
        views = [make_healthy_view(hosts=(host, make_host_view(2), make_host_view(3))) for host in states]

        def wait(condition, timeout):
            while timeout > 0 and not condition(views[0]):
                del views[0]
            return views[0]

        wait_for_sources(SimpleNamespace(wait=wait), 10.0, 30.0)
        assert len(views) == 1, "the command started before the host's last state"


def test_listener_hears_of_a_members_changed_condition_but_not_of_routine_responses():
    state = ClusterState(ClusterSettings("prod", read_only=False, has_login=False))
    healthy = make_endpoint(1)
    state.set_endpoints([healthy.url])
    calls: list[None] = []
    state.set_listener(lambda: calls.append(None))

    def is_announced(endpoint: EndpointView) -> bool:
        calls.clear()
        state.update_endpoint(healthy.url, lambda _: endpoint)
        assert state.view().endpoints == (endpoint,)
        return bool(calls)

    def change_status(**changes: object) -> EndpointView:
        return replace(healthy, status=healthy.status.with_value(make_member_status(1, **changes), 2.0))

    assert is_announced(replace(healthy, reads=Reading()))
    assert is_announced(healthy), "the first quorum read completes the verdict"
    assert not is_announced(change_status(raft_index=10**9, db_size=1))
    problem = SourceFailure(Fault.SILENT, "No response.")
    for changed in (
        change_status(leader_id=0),
        change_status(errors=("NOSPACE",)),
        replace(healthy, status=healthy.status.with_problem(problem, 2.0)),
        replace(healthy, reads=healthy.reads.with_problem(problem, 2.0)),
    ):
        assert is_announced(changed) and is_announced(healthy)
