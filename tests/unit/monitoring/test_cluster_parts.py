"""The shared cluster state, query host selection, the saved inventory, and when a view is complete."""

from __future__ import annotations

import threading
import time
from dataclasses import replace
from pathlib import Path
from typing import Any, cast

import pytest

from etcdtui.config.clusters import ConfiguredHost
from etcdtui.errors import EtcdTuiError, Unreachable
from etcdtui.model.backups.locations import LOCAL_MACHINE, LocationView
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.hosts.query_host import QueryHostSelector
from etcdtui.monitoring.readiness import (
    are_hosts_inspected,
    are_locations_listed,
    has_tried_ssh,
    is_view_complete,
)
from etcdtui.monitoring.saved_inventory import (
    Inventory,
    SavedClusterState,
    get_inventory_path,
    load_inventory,
    save_inventory,
)
from etcdtui.monitoring.watchers.watcher import Watcher
from etcdtui.openshift.host.host_output import HostAccess
from etcdtui.remote.runner import Runner
from tests.views import NOW, endpoint, healthy, host, member
from tests.waiting import GIVE_UP

RUNNER = cast("Runner", object())
ACCESS = HostAccess(ca="/ca", certificate="/c", key="/k", openssl="/usr/bin/openssl")
SUDO = ("sudo", "-n")


def board() -> ClusterState:
    return ClusterState(ClusterSettings("prod", False, False), lambda: NOW)


class TestQueryHostSelector:
    def test_keeps_its_host_while_it_is_able(self) -> None:
        selector = QueryHostSelector(board(), lambda: None)
        selector.add_candidate("b", RUNNER, ACCESS, SUDO)
        selector.add_candidate("a", RUNNER, ACCESS, SUDO)
        assert selector.get_selected_host().host == "b"

    def test_changes_at_once_when_its_host_falls_silent(self) -> None:
        changes: list[int] = []
        selector = QueryHostSelector(board(), lambda: changes.append(1))
        selector.add_candidate("a", RUNNER, ACCESS, SUDO)
        selector.add_candidate("b", RUNNER, ACCESS, SUDO)
        turn = selector.get_selected_host().generation
        selector.remove_candidate("a")
        assert selector.get_selected_host().host == "b" and selector.get_selected_host().generation > turn
        assert len(changes) == 2

    def test_the_board_knows_at_once_how_many_hosts_are_left(self) -> None:
        """With a single host left, a member that it cannot reach counts as down: no other host can check."""
        b = board()
        selector = QueryHostSelector(b, lambda: None)
        for name in "abc":
            selector.add_candidate(name, RUNNER, ACCESS, SUDO)
        selector.remove_candidate("b")
        selector.remove_candidate("c")
        assert (b.view().query_host, b.view().query_host_count) == ("a", 1)

    def test_another_is_one_that_has_not_looked_yet_and_pipes_come_first(self) -> None:
        selector = QueryHostSelector(board(), lambda: None)
        selector.add_candidate("c", RUNNER, ACCESS, SUDO)
        selector.add_candidate(
            "a", RUNNER, HostAccess(etcdctl="etcdctl", ca="/ca", certificate="/c", key="/k"), SUDO
        )
        selector.add_candidate("b", RUNNER, ACCESS, SUDO)
        assert selector.select_untried_host(["c"]) and selector.get_selected_host().host == "b"
        assert selector.select_untried_host(["c", "b"]) and selector.get_selected_host().host == "a"
        assert not selector.select_untried_host(["a", "b", "c"]) and selector.get_selected_host().host == "a"

    def test_says_so_when_no_host_is_left(self) -> None:
        selector = QueryHostSelector(board(), lambda: None)
        selector.add_candidate("a", RUNNER, ACCESS, SUDO)
        selector.remove_candidate("a")
        with pytest.raises(Unreachable, match="No control plane host"):
            selector.get_selected_host()

    def test_takes_up_new_certificates_of_its_host(self) -> None:
        selector = QueryHostSelector(board(), lambda: None)
        selector.add_candidate("a", RUNNER, ACCESS, SUDO)
        turn = selector.get_selected_host().generation
        selector.add_candidate("a", RUNNER, ACCESS, SUDO)
        assert selector.get_selected_host().generation == turn
        selector.add_candidate("a", RUNNER, HostAccess(ca="/new", openssl="openssl"), SUDO)
        assert (
            selector.get_selected_host().generation > turn
            and selector.get_selected_host().access.ca == "/new"
        )

    def test_prefers_the_host_of_the_last_time(self) -> None:
        selector = QueryHostSelector(board(), lambda: None)
        selector.set_preferred_host("c")
        for name in "abc":
            selector.add_candidate(name, RUNNER, ACCESS, SUDO)
        selector.remove_candidate("a")
        assert selector.get_selected_host().host == "c"


class TestInventory:
    MEMBERS = MemberList(0xC1, (member(1), member(2, learner=True)))

    def test_comes_back_as_it_was_and_is_private(self, tmp_path: Path) -> None:
        path = get_inventory_path(tmp_path, "prod")
        kept = Inventory((("m1", "10.0.0.1"), ("m2", "fd00::2")), self.MEMBERS, NOW, "m2", "8c1f")
        save_inventory(path, kept)
        assert load_inventory(path) == kept
        path.write_text(path.read_text().replace(', "openshift_id": "8c1f"', ""))
        assert load_inventory(path) == replace(kept, openshift_id=""), "as an earlier release wrote it"
        assert path.stat().st_mode & 0o777 == 0o600
        assert path.parent.stat().st_mode & 0o777 == 0o700

    def test_a_list_that_no_member_gave_is_not_kept(self, tmp_path: Path) -> None:
        """Its IDs are placeholders, so the data on every host would seem to belong to another cluster."""
        given = healthy()
        guess = MemberList(0, (member(1, id=1, listed=False), member(2, id=2, listed=False)))
        supposed = replace(given, members=Reading(guess))
        memory = SavedClusterState(get_inventory_path(tmp_path, "prod"))
        memory.save_if_changed(supposed, [ConfiguredHost("m1", "10.0.0.1")])
        assert memory.load().members is None and memory.load().hosts == (("m1", "10.0.0.1"),)
        memory.save_if_changed(given, [])
        memory.save_if_changed(supposed, [])
        kept = memory.load().members
        assert kept is not None and kept.members == healthy().members.value.members  # type: ignore[union-attr]
        save_inventory(get_inventory_path(tmp_path, "prod"), Inventory(members=guess))
        assert memory.load().members is None, "as an earlier release wrote it"

    @pytest.mark.parametrize("content", ["", "{", "[]", "null", '{"hosts": 1}', '{"hosts": [[1]], "at": 0}'])
    def test_nonsense_is_an_empty_inventory(self, tmp_path: Path, content: str) -> None:
        path = tmp_path / "x.json"
        path.write_text(content)
        assert load_inventory(path) == Inventory()

    @pytest.mark.parametrize("name", ["../../etc/passwd", "/etc/passwd", "..", "", "a/b", "[/red]"])
    def test_an_odd_cluster_name_stays_in_the_folder(self, tmp_path: Path, name: str) -> None:
        assert get_inventory_path(tmp_path, name).resolve().parent == (tmp_path / "clusters").resolve()

    def test_a_folder_that_cannot_be_written_is_no_reason_to_stop(self, tmp_path: Path) -> None:
        (tmp_path / "clusters").write_text("a file is in the way")
        save_inventory(get_inventory_path(tmp_path, "prod"), Inventory((("m1", "a"),)))


class TestBoard:
    def test_a_host_is_added_once_under_any_of_its_names(self) -> None:
        b = board()
        assert b.add_host("m1", "10.0.0.1")
        assert not b.add_host("m1", "10.0.0.9")

    def test_a_supposed_member_list_gives_way_to_a_told_one(self) -> None:
        b = board()
        b.set_provisional_members(MemberList(3, (member(3),)))
        assert b.view().members.value == MemberList(3, (member(3),)) and not b.has_live_member_list
        b.set_members(MemberList(1, (member(1),)))
        b.set_provisional_members(MemberList(2, (member(2),)), 5.0)
        assert b.view().members.value == MemberList(1, (member(1),))

    def test_endpoints_follow_the_list_and_keep_what_is_known(self) -> None:
        b = board()
        b.set_endpoints(["u1", "u2"])
        b.update_endpoint("u1", lambda e: e.__class__(e.url, member_id=7))
        assert b.set_endpoints(["u1", "u3", "u3"]) == ({"u3"}, {"u2"})
        assert [(e.url, e.member_id) for e in b.view().endpoints] == [("u1", 7), ("u3", None)]

    def test_listeners_hear_every_change(self) -> None:
        heard: list[int] = []
        b = board()
        b.set_listener(lambda: heard.append(1))
        b.set_query_host("m1", 1)
        b.set_checked_from(("m1",))
        assert len(heard) == 2


class Counter(Watcher):
    period = 30.0

    def __init__(self, b: ClusterState, error: BaseException | None = None) -> None:
        super().__init__("counter", b)
        self.rounds = 0
        self.errors: list[EtcdTuiError] = []
        self.error = error
        self.done = threading.Event()

    def poll(self) -> None:
        self.rounds += 1
        self.done.set()
        if self.error is not None:
            raise self.error

    def record_error(self, error: EtcdTuiError) -> None:
        self.errors.append(error)


class TestWatcher:
    def test_a_poke_asks_at_once_and_the_board_knows_when_it_was_done(self) -> None:
        b = board()
        counter = Counter(b)
        counter.start()
        assert counter.done.wait(GIVE_UP)
        assert b.wait_for_polls({counter: counter.request_poll()}, GIVE_UP)
        assert counter.rounds == 2
        counter.close()

    def test_a_source_in_its_first_round_is_waited_for(self) -> None:
        b, go_on = board(), threading.Event()

        class Slow(Counter):
            def poll(self) -> None:
                super().poll()
                go_on.wait(GIVE_UP)

        slow = Slow(b)
        slow.start()
        assert slow.done.wait(GIVE_UP)
        asked = {slow: slow.request_poll()}
        assert not b.wait_for_polls(asked, 0.1)
        go_on.set()
        assert b.wait_for_polls(asked, GIVE_UP) and slow.rounds == 2
        slow.close()

    def test_a_source_that_ends_is_waited_for_no_longer(self) -> None:
        b = board()
        counter = Counter(b)
        counter.start()
        assert counter.done.wait(GIVE_UP)
        ending = threading.Timer(0.1, counter.close)
        ending.start()
        assert b.wait_for_polls({counter: time.monotonic() + 60}, GIVE_UP)
        ending.join()

    @pytest.mark.parametrize(
        "error",
        [
            Unreachable("m1 is gone."),
            pytest.param(ValueError("a bug"), marks=pytest.mark.logs_exception("ValueError")),
        ],
    )
    def test_an_error_is_told_and_the_source_goes_on(self, error: Exception) -> None:
        b = board()
        counter = Counter(b, error)
        counter.start()
        assert b.wait(lambda _: bool(counter.errors), GIVE_UP)
        assert b.wait_for_polls({counter: counter.request_poll()}, GIVE_UP) and counter.rounds >= 2
        counter.close()
        counter._thread.join(GIVE_UP)  # a last round must not log during the next test
        assert all(isinstance(e, EtcdTuiError) for e in counter.errors)

    @pytest.mark.logs_exception("ValueError")
    def test_a_bug_while_an_error_is_recorded_does_not_stop_it_either(self) -> None:
        class Clumsy(Counter):
            def record_error(self, error: EtcdTuiError) -> None:
                super().record_error(error)
                raise ValueError("another bug")

        b = board()
        clumsy = Clumsy(b, Unreachable("m1 is gone."))
        clumsy.start()
        assert b.wait(lambda _: bool(clumsy.errors), GIVE_UP)
        assert b.wait_for_polls({clumsy: clumsy.request_poll()}, GIVE_UP) and clumsy.rounds >= 2
        clumsy.close()
        clumsy._thread.join(GIVE_UP)


class TestSettled:
    def test_a_healthy_view_is(self) -> None:
        assert is_view_complete(healthy())

    @pytest.mark.parametrize(
        "changes",
        [
            {"hosts": (), "api_configured": False},
            {"api": Reading()},
            {"hosts": (host(1), host(2, link=Reading()), host(3))},
            {"hosts": (host(1), host(2, facts=Reading()), host(3))},
            {"endpoints": ()},
            {"endpoints": (endpoint(1), endpoint(2), endpoint(3, status=Reading()))},
            {
                "endpoints": (
                    endpoint(1, status=Reading(None, None, Problem(Fault.NOT_QUERIED, "no host"), NOW)),
                )
            },
        ],
    )
    def test_a_source_on_its_way_is_waited_for(self, changes: dict[str, Any]) -> None:
        assert not is_view_complete(healthy(**changes))

    def test_a_verdict_does_not_wait_for_stores(self) -> None:
        view = healthy(locations=(LocationView(LOCAL_MACHINE),))
        assert is_view_complete(view)
        assert not are_locations_listed(view)

    def test_a_source_that_failed_is_not_waited_for(self) -> None:
        dead: Reading[float] = Reading(None, None, Problem(Fault.REFUSED, "no"), NOW)
        assert is_view_complete(healthy(hosts=(host(1, link=dead), host(2), host(3))))
        assert is_view_complete(healthy(hosts=(host(1, link=dead),), endpoints=(), query_host=""))

    def test_a_host_that_ssh_may_still_reach_is_waited_for(self) -> None:
        """Otherwise timing would decide whether the backups on the host are listed."""
        seen = host(1).facts
        assert seen.value is not None
        in_pod = replace(seen, value=replace(seen.value, has_host_access=False))
        rest = host(2), host(3)
        assert has_tried_ssh(healthy()) and are_hosts_inspected(healthy())
        assert not has_tried_ssh(
            healthy(hosts=(host(1, access_method=AccessMethod.API, awaits_ssh=True), *rest))
        )
        assert not are_hosts_inspected(healthy(hosts=(host(1, facts=in_pod), *rest)))
        assert are_hosts_inspected(
            healthy(hosts=(host(1, access_method=AccessMethod.API, facts=in_pod), *rest))
        ), "SSH failed"
