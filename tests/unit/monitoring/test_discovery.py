"""Host discovery from the configuration, the API, the member list and the saved inventory."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

import pytest

from etcdtui.config import clusters
from etcdtui.config.clusters import ClusterConfig, ConfiguredHost, SshOptions
from etcdtui.errors import ConfigError, ConnectionRefused
from etcdtui.model.cluster.platform import ApiFacts, NodeFacts
from etcdtui.model.membership.members import MemberList
from etcdtui.monitoring import Cluster, saved_inventory
from etcdtui.monitoring.hosts.discovery import (
    HostIdentity,
    KnownHost,
    find_duplicate_hosts,
    make_discovered_host,
    make_provisional_member_list,
)
from etcdtui.monitoring.saved_inventory import Inventory, get_inventory_path, load_inventory
from etcdtui.openshift.host.host_output import HostAccess, parse_access
from etcdtui.remote.runner import CommandResult, Runner, Stream
from tests.views import healthy, host, member
from tests.waiting import GIVE_UP

LISTED = MemberList(0xC1, (member(1), member(2), member(3)))
FACTS = ApiFacts(nodes=(NodeFacts("masternode1", "192.168.50.10", True), NodeFacts("m2", "fd00::2", True)))


class Nobody:
    """A runner for a host that refuses every connection."""

    def __init__(self, host: ConfiguredHost) -> None:
        self.host = host.name

    def run(self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"") -> CommandResult:
        raise ConnectionRefused(f"{self.host} refuses the connection.")

    def stream(self, argv: Sequence[str], *, timeout: float, bulk: bool = False) -> Stream:
        raise ConnectionRefused(f"{self.host} refuses the connection.")

    def reconnect(self) -> None:
        pass

    def close(self) -> None:
        pass


Start = Callable[[ClusterConfig], tuple[Cluster, list[ConfiguredHost]]]


@pytest.fixture
def start(tmp_path: Path) -> Iterator[Start]:
    clusters: list[Cluster] = []

    def begin(cluster_config: ClusterConfig) -> tuple[Cluster, list[ConfiguredHost]]:
        connected: list[ConfiguredHost] = []

        def connect(host: ConfiguredHost, options: SshOptions) -> Runner:
            connected.append(host)
            return Nobody(host)

        cluster = Cluster(cluster_config, tmp_path, connect=connect)
        clusters.append(cluster)
        cluster.start()
        return cluster, connected

    yield begin
    for cluster in clusters:
        cluster.close()


def names(cluster: Cluster, count: int) -> dict[str, str]:
    view = cluster.wait(lambda v: len(v.hosts) >= count, GIVE_UP)
    return {host.name: host.address for host in view.hosts}


def test_one_master_is_enough_the_member_list_names_the_others(start: Start) -> None:
    cluster, connected = start(clusters.make_config_from_ssh("core@192.168.50.10:2222").get_cluster(None))
    names(cluster, 1)
    cluster._watchers.handle_member_list(LISTED, True)
    assert names(cluster, 3) == {
        "192.168.50.10": "192.168.50.10",
        "masternode2": "192.168.50.11",
        "masternode3": "192.168.50.12",
    }
    assert [(h.user, h.port) for h in connected] == [("core", 2222)] * 3, "all use the first host's login"


def test_the_api_names_hosts_and_the_next_start_remembers_them(start: Start) -> None:
    only_api = ClusterConfig("prod", discover=True)
    cluster, _ = start(only_api)
    cluster._watchers.handle_nodes(FACTS.nodes)
    cluster._watchers.handle_api_response()
    found = names(cluster, 2)
    assert found == {"masternode1": "192.168.50.10", "m2": "fd00::2"}
    cluster.close()
    again, _ = start(only_api)
    assert names(again, 2) == found, "with the API down, nothing else lists the hosts"


def test_hosts_that_are_configured_are_the_only_ones(start: Start) -> None:
    cluster, _ = start(ClusterConfig("prod", hosts=(ConfiguredHost("m1", "10.0.0.1"),)))
    cluster._watchers.handle_member_list(LISTED, True)
    cluster._watchers.handle_nodes(FACTS.nodes)
    cluster._watchers.handle_api_response()
    time.sleep(0.1)
    assert names(cluster, 1) == {"m1": "10.0.0.1"}


def test_remembered_members_are_shown_until_a_member_tells_newer_ones(start: Start) -> None:
    first, _ = start(ClusterConfig("prod", hosts=(ConfiguredHost("m1", "10.0.0.1"),)))
    names(first, 1)
    first._watchers.handle_member_list(LISTED, True)
    first.close()
    again, _ = start(ClusterConfig("prod", hosts=(ConfiguredHost("m1", "10.0.0.1"),)))
    view = again.wait(lambda v: v.members.value is not None and len(v.endpoints) >= 3, GIVE_UP)
    assert view.members.value is not None and view.members.value.members == LISTED.members
    assert len(view.endpoints) == 3


def test_a_list_told_without_a_leader_is_not_believed_against_one_with(start: Start) -> None:
    cluster, _ = start(ClusterConfig("prod", hosts=(ConfiguredHost("m1", "10.0.0.1"),)))
    cluster._watchers.handle_member_list(LISTED, True)
    old = MemberList(0xC1, (*LISTED.members, member(4)))
    cluster._watchers.handle_member_list(old, False)
    told = cluster.view().members.value
    assert told is not None and told.members == LISTED.members


def test_a_member_restored_alone_does_not_replace_the_list(start: Start) -> None:
    cluster, _ = start(ClusterConfig("prod", hosts=(ConfiguredHost("m1", "10.0.0.1"),)))
    cluster._watchers.handle_member_list(LISTED, True)
    cluster._watchers.handle_member_list(MemberList(0xBAD, (member(1),)), True)
    told = cluster.view().members.value
    assert told is not None and told.cluster_id == 0xC1 and len(cluster.view().endpoints) == 3


def short_and_long(start: Start) -> Cluster:
    """Start a cluster that knows masternode1 twice: by its short name (--ssh) and its full name (API)."""
    cluster, _ = start(clusters.make_config_from_ssh("core@masternode1").get_cluster(None))
    names(cluster, 1)
    facts = ApiFacts(
        nodes=(
            NodeFacts("masternode1.example.com", "192.168.50.10", True),
            NodeFacts("masternode2.example.com", "192.168.50.11", True),
        )
    )
    cluster._watchers.handle_nodes(facts.nodes)
    cluster._watchers.handle_api_response()
    names(cluster, 3)
    return cluster


@pytest.mark.parametrize(
    "access",
    [
        HostAccess(hostname="masternode1.example.com"),
        HostAccess(hostname="MasterNode1.Example.com"),
        HostAccess(hostname="localhost", addresses=("10.9.9.9", "192.168.50.10")),
        HostAccess(node="etcd-1", peers=(("etcd-1", "192.168.50.10"), ("etcd-2", "192.168.50.11"))),
    ],
)
def test_one_machine_under_two_names_is_one_host_for_good(start: Start, access: HostAccess) -> None:
    cluster = short_and_long(start)
    long = cluster.runner("masternode1.example.com")
    for _ in range(2):
        cluster._watchers.merge_duplicate_hosts(cluster.config.hosts[0], access)
        cluster._watchers.handle_nodes((NodeFacts("masternode1.example.com", "192.168.50.10", True),))
        assert [h.name for h in cluster.view().hosts] == ["masternode1", "masternode2.example.com"]
    assert cluster.view().hosts[0].node == "masternode1.example.com"
    assert cluster.runner("masternode1.example.com") is cluster.runner("masternode1") is not long
    cluster._watchers.merge_duplicate_hosts(cluster.config.hosts[0], HostAccess(hostname="localhost"))
    assert [h.name for h in cluster.view().hosts] == ["masternode1", "masternode2.example.com"]


@pytest.mark.parametrize(
    "access", [HostAccess(), HostAccess(hostname="masternode1", addresses=("10.0.0.9",))]
)
def test_names_that_merely_look_alike_are_two_hosts(start: Start, access: HostAccess) -> None:
    cluster = short_and_long(start)
    cluster._watchers.merge_duplicate_hosts(cluster.config.hosts[0], access)
    assert len(cluster.view().hosts) == 3


def test_etcd_is_not_asked_through_a_host_that_is_another_one(start: Start) -> None:
    cluster = short_and_long(start)
    access = HostAccess(hostname="masternode1.example.com", etcdctl="etcdctl", certificate="/c")
    for name in ("masternode1.example.com", "masternode1"):
        cluster._selector.add_candidate(name, cluster.runner(name), access, ())
    assert cluster._selector.get_selected_host().host == "masternode1.example.com"
    cluster._watchers.merge_duplicate_hosts(cluster.config.hosts[0], access)
    assert cluster._selector.get_selected_host().host == "masternode1"
    watching = {watcher.name for watcher in cluster._watchers.list_watchers()}
    assert "link masternode1" in watching and "link masternode1.example.com" not in watching


def test_on_loopback_an_address_is_no_proof(start: Start) -> None:
    cluster, _ = start(clusters.make_config_from_ssh("core@127.0.0.1:2201").get_cluster(None))
    names(cluster, 1)
    cluster._watchers.handle_nodes((NodeFacts("m1", "127.0.0.1", True), NodeFacts("m2", "127.0.0.1", True)))
    (only,) = cluster.view().hosts
    assert only.node == ""
    with pytest.raises(clusters.ConfigError):
        cluster.runner("m2")


def test_what_is_one_machine_is_not_remembered_as_two(start: Start) -> None:
    cluster = short_and_long(start)
    cluster._watchers.merge_duplicate_hosts(
        cluster.config.hosts[0], HostAccess(hostname="masternode1.example.com")
    )
    cluster.close()
    again, _ = start(clusters.make_config_from_ssh("core@masternode1").get_cluster(None))
    assert set(names(again, 2)) == {"masternode1", "masternode2.example.com"}


FOUND = [KnownHost("a", "10.0.0.1", True), KnownHost("b", "10.0.0.2", True)]


def told(*names: str, addresses: tuple[str, ...] = ()) -> HostIdentity:
    return HostIdentity(frozenset(names), frozenset(addresses))


@pytest.mark.parametrize(
    ("hosts", "same"),
    [
        (FOUND, {}),
        ([*FOUND, KnownHost("m", "m", False, told("b"))], {"b": "m"}),
        ([*FOUND, KnownHost("m", "m", False, told(addresses=("10.0.0.1",)))], {"a": "m"}),
        ([KnownHost("m", "10.0.0.2", False), *FOUND], {"b": "m"}),
        # The host that was known first is kept, whichever of the two reports the identity.
        ([FOUND[0], KnownHost("A", "fd00::1", True, told("a"))], {}),
        (
            [
                KnownHost("a", "10.0.0.1", True, told("x", addresses=("fd00::1",))),
                KnownHost("A", "FD00:0::1", True),
            ],
            {"A": "a"},
        ),
        # Two configured hosts are never merged, nor are two machines that share an address.
        ([KnownHost("m", "m", False, told("n")), KnownHost("n", "n", False, told("n"))], {}),
        (
            [
                KnownHost("m", "m", False, told("m", addresses=("10.0.0.1",))),
                KnownHost("a", "10.0.0.1", True, told("a")),
            ],
            {},
        ),
        # All three are the same machine, so both duplicates map to the host that is kept.
        (
            [
                KnownHost("x", "1.1.1.1", True, told("x", "y")),
                KnownHost("y", "2.2.2.2", True),
                KnownHost("z", "z", False, told("x")),
            ],
            {"x": "z", "y": "z"},
        ),
    ],
)
def test_twins(hosts: list[KnownHost], same: dict[str, str]) -> None:
    assert find_duplicate_hosts(hosts) == same


BAD = [
    "-oProxyCommand=x",
    "",
    "a b",
    "a;id",
    "$(id)",
    "`id`",
    "${HOME}",
    "a\nb",
    "a'b",
    "a/b",
    "a@b",
    "m1\n",
    "ü",
]


@pytest.mark.parametrize("bad", BAD)
def test_a_name_that_no_host_has_is_a_problem_and_never_a_connection(start: Start, bad: str) -> None:
    cluster, connected = start(clusters.make_config_from_ssh("core@masternode1").get_cluster(None))
    names(cluster, 1)
    cluster._watchers.handle_nodes(
        (NodeFacts("m2", bad or "-", True), NodeFacts(bad or "-", "10.0.0.2", True))
    )
    found = cluster.view().hosts[1:]
    assert found and all(h.link.problem and "will not connect" in h.link.problem.message for h in found)
    assert [host.name for host in connected] == ["masternode1"]
    with pytest.raises(clusters.ConfigError):
        cluster.runner("m2")


@pytest.mark.parametrize(
    "name", ["m1", "m1.example.com", "10.0.0.1", "fd00::1", "fe80::1%eth0", "node_1", "M-1"]
)
def test_names_of_hosts(name: str) -> None:
    for address in (name, f"[{name}]"):
        assert make_discovered_host(name, address, ClusterConfig("prod")).address == name


def test_an_unknown_host_has_no_runner(start: Start) -> None:
    cluster, _ = start(ClusterConfig("prod", hosts=(ConfiguredHost("m1", "10.0.0.1"),)))
    with pytest.raises(clusters.ConfigError, match="no host named 'nobody'"):
        cluster.runner("nobody")


def test_a_host_is_known_by_name_from_the_start(tmp_path: Path) -> None:
    """A run that is resumed right after the start needs the runner, and connecting can be slow."""

    def connect(host: ConfiguredHost, options: SshOptions) -> Runner:
        time.sleep(0.3)
        return Nobody(host)

    cluster = Cluster(
        clusters.make_config_from_ssh("core@192.168.50.10").get_cluster(None), tmp_path, connect=connect
    )
    cluster.start()
    try:
        with pytest.raises(ConnectionRefused, match=r"192\.168\.50\.10 refuses the connection"):
            cluster.runner("192.168.50.10").run(("true",), timeout=1)
        with pytest.raises(ConfigError, match="no host named 'nobody'"):
            cluster.runner("nobody")
    finally:
        cluster.close()


@pytest.mark.parametrize("written", ["[fd00::1]", "fd00::1", "[FD00:0:0::1]"])
def test_members_of_an_ipv6_cluster_are_named_by_etcd_env_alone(written: str) -> None:
    """When etcd is not responding, a restore uses these names to tell which member runs on which host."""
    env = (
        'env export ALL_ETCD_ENDPOINTS="https://[fd00::1]:2379,https://[fd00::2]:2379"',
        'env export NODE_master_0_ETCD_NAME="master-0"',
        f'env export NODE_master_0_ETCD_URL_HOST="{written}"',
        f'env export NODE_master_0_IP="{written}"',
        'env export NODE_master_1_ETCD_NAME="master-1"',
        'env export NODE_master_1_ETCD_URL_HOST="[fd00::2]"',
    )
    access = parse_access("\n".join(("etcdtui access", "hostname master-0", *env, "end")))
    assert [member.name for member in make_provisional_member_list(access).members] == [
        "master-0",
        "master-1",
    ]


def test_a_host_that_was_replaced_is_not_remembered(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = Cluster(ClusterConfig("prod"), tmp_path)
    replaced = host(9, name="masternode9", node="", address="192.168.50.99")
    seen = healthy(hosts=(host(1), replaced))
    monkeypatch.setattr(cluster._state, "view", lambda: seen)
    for one in seen.hosts:
        cluster._watchers.registry.add(ConfiguredHost(one.name, one.address))
    cluster._watchers.persist_inventory()
    assert [name for name, _ in load_inventory(get_inventory_path(tmp_path, "prod")).hosts] == ["masternode1"]
    cluster.close()


def test_an_older_list_that_comes_late_leaves_no_member_unwatched(
    start: Start, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster, _ = start(ClusterConfig("prod", hosts=(ConfiguredHost("m1", "10.0.0.1"),)))
    watched, go_on = cluster._watchers, threading.Event()
    watched.handle_member_list(LISTED, True)
    watch, older = watched._watch_endpoints, MemberList(0xC1, LISTED.members[:2])

    def late(urls: Sequence[str]) -> None:
        go_on.wait(GIVE_UP)
        watch(urls)

    with monkeypatch.context() as stopped:
        stopped.setattr(watched, "_watch_endpoints", late)
        telling = threading.Thread(target=watched.handle_member_list, args=(older, True))
        telling.start()
        assert cluster.wait(lambda v: v.members.value == older, GIVE_UP).members.value == older
    watched.handle_member_list(LISTED, True)
    go_on.set()
    telling.join()
    watched.handle_member_list(LISTED, True)
    assert len(cluster.view().endpoints) == 3


def test_the_newest_inventory_is_saved_last(
    start: Start, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """With the API down, the saved inventory is the only source of hosts at the next start."""
    cluster, _ = start(ClusterConfig("prod", hosts=(ConfiguredHost("m1", "10.0.0.1"),)))
    names(cluster, 1)
    write, writing, newer = saved_inventory.save_inventory, threading.Event(), threading.Event()

    def late(path: Path, inventory: Inventory) -> None:
        if inventory.members == older:
            writing.set()
            newer.wait(0.3)
        write(path, inventory)

    monkeypatch.setattr(saved_inventory, "save_inventory", late)
    older = MemberList(0xC1, LISTED.members[:2])
    telling = threading.Thread(target=cluster._watchers.handle_member_list, args=(older, True))
    telling.start()
    assert writing.wait(GIVE_UP)
    cluster._watchers.handle_member_list(LISTED, True)
    newer.set()
    telling.join()
    saved = load_inventory(get_inventory_path(tmp_path, "prod")).members
    assert saved is not None and saved.members == LISTED.members
