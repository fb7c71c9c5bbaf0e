"""The shared state, the query host, the inventory and when a look is complete."""

from __future__ import annotations

import threading
import time
from dataclasses import replace
from pathlib import Path
from typing import Any, cast

import pytest

from etcdtui.config.clusters import Host
from etcdtui.errors import EtcdTuiError, Unreachable
from etcdtui.model.backups.locations import HERE, LocationView
from etcdtui.model.cluster.reach import Reach
from etcdtui.model.members import MemberList
from etcdtui.model.problems import Fault, Problem
from etcdtui.model.readings import Reading
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.hosts.query_host import QueryHostSelector
from etcdtui.monitoring.readiness import hosts_read, places_listed, settled, ssh_tried
from etcdtui.monitoring.saved_inventory import Inventory, Memory, path_of, recall, remember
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
        selector.able("b", RUNNER, ACCESS, SUDO)
        selector.able("a", RUNNER, ACCESS, SUDO)
        assert selector.chosen().host == "b"

    def test_changes_at_once_when_its_host_falls_silent(self) -> None:
        changes: list[int] = []
        selector = QueryHostSelector(board(), lambda: changes.append(1))
        selector.able("a", RUNNER, ACCESS, SUDO)
        selector.able("b", RUNNER, ACCESS, SUDO)
        turn = selector.chosen().turn
        selector.unable("a")
        assert selector.chosen().host == "b" and selector.chosen().turn > turn
        assert len(changes) == 2

    def test_the_board_knows_at_once_how_many_hosts_are_left(self) -> None:
        """With one alone, what it does not reach counts as down: nobody else could tell."""
        b = board()
        selector = QueryHostSelector(b, lambda: None)
        for name in "abc":
            selector.able(name, RUNNER, ACCESS, SUDO)
        selector.unable("b")
        selector.unable("c")
        assert (b.view().speaking, b.view().voices) == ("a", 1)

    def test_another_is_one_that_has_not_looked_yet_and_pipes_come_first(self) -> None:
        selector = QueryHostSelector(board(), lambda: None)
        selector.able("c", RUNNER, ACCESS, SUDO)
        selector.able("a", RUNNER, HostAccess(etcdctl="etcdctl", ca="/ca", certificate="/c", key="/k"), SUDO)
        selector.able("b", RUNNER, ACCESS, SUDO)
        assert selector.another(["c"]) and selector.chosen().host == "b"
        assert selector.another(["c", "b"]) and selector.chosen().host == "a"
        assert not selector.another(["a", "b", "c"]) and selector.chosen().host == "a"

    def test_says_so_when_no_host_is_left(self) -> None:
        selector = QueryHostSelector(board(), lambda: None)
        selector.able("a", RUNNER, ACCESS, SUDO)
        selector.unable("a")
        with pytest.raises(Unreachable, match="No control plane host"):
            selector.chosen()

    def test_takes_up_new_certificates_of_its_host(self) -> None:
        selector = QueryHostSelector(board(), lambda: None)
        selector.able("a", RUNNER, ACCESS, SUDO)
        turn = selector.chosen().turn
        selector.able("a", RUNNER, ACCESS, SUDO)
        assert selector.chosen().turn == turn
        selector.able("a", RUNNER, HostAccess(ca="/new", openssl="openssl"), SUDO)
        assert selector.chosen().turn > turn and selector.chosen().access.ca == "/new"

    def test_prefers_the_host_of_the_last_time(self) -> None:
        selector = QueryHostSelector(board(), lambda: None)
        selector.prefer("c")
        for name in "abc":
            selector.able(name, RUNNER, ACCESS, SUDO)
        selector.unable("a")
        assert selector.chosen().host == "c"


class TestInventory:
    MEMBERS = MemberList(0xC1, (member(1), member(2, learner=True)))

    def test_comes_back_as_it_was_and_is_private(self, tmp_path: Path) -> None:
        path = path_of(tmp_path, "prod")
        kept = Inventory((("m1", "10.0.0.1"), ("m2", "fd00::2")), self.MEMBERS, NOW, "m2", "8c1f")
        remember(path, kept)
        assert recall(path) == kept
        path.write_text(path.read_text().replace(', "openshift_id": "8c1f"', ""))
        assert recall(path) == replace(kept, openshift_id=""), "as an earlier release wrote it"
        assert path.stat().st_mode & 0o777 == 0o600
        assert path.parent.stat().st_mode & 0o777 == 0o700

    def test_a_list_that_no_member_gave_is_not_kept(self, tmp_path: Path) -> None:
        """Its IDs are placeholders: compared with them, all data on the hosts would be another cluster's."""
        given = healthy()
        guess = MemberList(0, (member(1, id=1, listed=False), member(2, id=2, listed=False)))
        supposed = replace(given, members=Reading(guess))
        memory = Memory(path_of(tmp_path, "prod"))
        memory.keep(supposed, [Host("m1", "10.0.0.1")])
        assert memory.recall().members is None and memory.recall().hosts == (("m1", "10.0.0.1"),)
        memory.keep(given, [])
        memory.keep(supposed, [])
        kept = memory.recall().members
        assert kept is not None and kept.members == healthy().members.value.members  # type: ignore[union-attr]
        remember(path_of(tmp_path, "prod"), Inventory(members=guess))
        assert memory.recall().members is None, "as an earlier release wrote it"

    @pytest.mark.parametrize("content", ["", "{", "[]", "null", '{"hosts": 1}', '{"hosts": [[1]], "at": 0}'])
    def test_nonsense_is_an_empty_inventory(self, tmp_path: Path, content: str) -> None:
        path = tmp_path / "x.json"
        path.write_text(content)
        assert recall(path) == Inventory()

    @pytest.mark.parametrize("name", ["../../etc/passwd", "/etc/passwd", "..", "", "a/b", "[/red]"])
    def test_an_odd_cluster_name_stays_in_the_folder(self, tmp_path: Path, name: str) -> None:
        assert path_of(tmp_path, name).resolve().parent == (tmp_path / "clusters").resolve()

    def test_a_folder_that_cannot_be_written_is_no_reason_to_stop(self, tmp_path: Path) -> None:
        (tmp_path / "clusters").write_text("a file is in the way")
        remember(path_of(tmp_path, "prod"), Inventory((("m1", "a"),)))


class TestBoard:
    def test_a_host_is_added_once_under_any_of_its_names(self) -> None:
        b = board()
        assert b.add_host("m1", "10.0.0.1")
        assert not b.add_host("m1", "10.0.0.9")

    def test_a_supposed_member_list_gives_way_to_a_told_one(self) -> None:
        b = board()
        b.suppose_members(MemberList(3, (member(3),)))
        assert b.view().members.value == MemberList(3, (member(3),)) and not b.members_told
        b.members(MemberList(1, (member(1),)))
        b.suppose_members(MemberList(2, (member(2),)), 5.0)
        assert b.view().members.value == MemberList(1, (member(1),))

    def test_endpoints_follow_the_list_and_keep_what_is_known(self) -> None:
        b = board()
        b.set_endpoints(["u1", "u2"])
        b.endpoint("u1", lambda e: e.__class__(e.url, member_id=7))
        assert b.set_endpoints(["u1", "u3", "u3"]) == ({"u3"}, {"u2"})
        assert [(e.url, e.member_id) for e in b.view().endpoints] == [("u1", 7), ("u3", None)]

    def test_listeners_hear_every_change(self) -> None:
        heard: list[int] = []
        b = board()
        b.listen(lambda: heard.append(1))
        b.query_host("m1", 1)
        b.seen_from(("m1",))
        assert len(heard) == 2


class Counter(Watcher):
    period = 30.0

    def __init__(self, b: ClusterState, error: BaseException | None = None) -> None:
        super().__init__("counter", b)
        self.rounds = 0
        self.errors: list[EtcdTuiError] = []
        self.error = error
        self.done = threading.Event()

    def round(self) -> None:
        self.rounds += 1
        self.done.set()
        if self.error is not None:
            raise self.error

    def failed(self, error: EtcdTuiError) -> None:
        self.errors.append(error)


class TestWatcher:
    def test_a_poke_asks_at_once_and_the_board_knows_when_it_was_done(self) -> None:
        b = board()
        counter = Counter(b)
        counter.start()
        assert counter.done.wait(GIVE_UP)
        assert b.wait_rounds({counter: counter.poke()}, GIVE_UP)
        assert counter.rounds == 2
        counter.close()

    def test_a_source_in_its_first_round_is_waited_for(self) -> None:
        b, go_on = board(), threading.Event()

        class Slow(Counter):
            def round(self) -> None:
                super().round()
                go_on.wait(GIVE_UP)

        slow = Slow(b)
        slow.start()
        assert slow.done.wait(GIVE_UP)
        asked = {slow: slow.poke()}
        assert not b.wait_rounds(asked, 0.1)
        go_on.set()
        assert b.wait_rounds(asked, GIVE_UP) and slow.rounds == 2
        slow.close()

    def test_a_source_that_ends_is_waited_for_no_longer(self) -> None:
        b = board()
        counter = Counter(b)
        counter.start()
        assert counter.done.wait(GIVE_UP)
        ending = threading.Timer(0.1, counter.close)
        ending.start()
        assert b.wait_rounds({counter: time.monotonic() + 60}, GIVE_UP)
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
        assert b.wait_rounds({counter: counter.poke()}, GIVE_UP) and counter.rounds >= 2
        counter.close()
        counter._thread.join(GIVE_UP)  # a last round must not log during the next test
        assert all(isinstance(e, EtcdTuiError) for e in counter.errors)

    @pytest.mark.logs_exception("ValueError")
    def test_a_bug_while_an_error_is_recorded_does_not_stop_it_either(self) -> None:
        class Clumsy(Counter):
            def failed(self, error: EtcdTuiError) -> None:
                super().failed(error)
                raise ValueError("another bug")

        b = board()
        clumsy = Clumsy(b, Unreachable("m1 is gone."))
        clumsy.start()
        assert b.wait(lambda _: bool(clumsy.errors), GIVE_UP)
        assert b.wait_rounds({clumsy: clumsy.poke()}, GIVE_UP) and clumsy.rounds >= 2
        clumsy.close()
        clumsy._thread.join(GIVE_UP)


class TestSettled:
    def test_a_healthy_view_is(self) -> None:
        assert settled(healthy())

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
                    endpoint(1, status=Reading(None, None, Problem(Fault.NOT_ASKED, "no host"), NOW)),
                )
            },
        ],
    )
    def test_a_source_on_its_way_is_waited_for(self, changes: dict[str, Any]) -> None:
        assert not settled(healthy(**changes))

    def test_a_verdict_does_not_wait_for_stores(self) -> None:
        view = healthy(places=(LocationView(HERE),))
        assert settled(view)
        assert not places_listed(view)

    def test_a_source_that_failed_is_not_waited_for(self) -> None:
        dead: Reading[float] = Reading(None, None, Problem(Fault.REFUSED, "no"), NOW)
        assert settled(healthy(hosts=(host(1, link=dead), host(2), host(3))))
        assert settled(healthy(hosts=(host(1, link=dead),), endpoints=(), speaking=""))

    def test_a_host_that_ssh_may_still_reach_is_waited_for(self) -> None:
        """Else it would be chance whether the backups on it are seen."""
        seen = host(1).facts
        assert seen.value is not None
        in_pod = replace(seen, value=replace(seen.value, whole=False))
        rest = host(2), host(3)
        assert ssh_tried(healthy()) and hosts_read(healthy())
        assert not ssh_tried(healthy(hosts=(host(1, reach=Reach.API, awaits_ssh=True), *rest)))
        assert not hosts_read(healthy(hosts=(host(1, facts=in_pod), *rest)))
        assert hosts_read(healthy(hosts=(host(1, reach=Reach.API, facts=in_pod), *rest))), "SSH failed"
