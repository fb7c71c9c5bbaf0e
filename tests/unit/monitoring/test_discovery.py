"""Host discovery from the configuration, the API, the member list and the saved inventory."""

import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from unittest.mock import Mock

import pytest

from etcdtui.config import clusters
from etcdtui.config.clusters import ClusterConfig, ConfiguredHost, SshOptions
from etcdtui.errors import ConfigError, ConnectionRefused
from etcdtui.model.cluster.platform import NodeFacts
from etcdtui.model.membership.members import MemberList
from etcdtui.monitoring import Cluster
from etcdtui.monitoring.hosts.discovery import (
    HostIdentity,
    KnownHost,
    find_duplicate_hosts,
    make_discovered_host,
    make_provisional_member_list,
)
from etcdtui.monitoring.state_directory import saved_inventory
from etcdtui.monitoring.state_directory.saved_inventory import Inventory, get_inventory_path, load_inventory
from etcdtui.openshift.host.host_output import HostAccess, parse_access
from etcdtui.remote.runner import CommandResult, Runner, Stream
from tests.support.clusters.api_facts import (
    make_platform_facts,
)
from tests.support.clusters.views import make_healthy_view, make_host_view, make_member
from tests.support.waiting import WAIT_TIMEOUT

MEMBERS = MemberList(0xC1, (make_member(1), make_member(2), make_member(3)))
API_FACTS = make_platform_facts(
    nodes=(NodeFacts("masternode1", "192.168.50.10", True), NodeFacts("m2", "fd00::2", True))
)


class RefusingRunner:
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


StartCluster = Callable[[ClusterConfig], tuple[Cluster, list[ConfiguredHost]]]


@pytest.fixture
def start_cluster(tmp_path: Path) -> Iterator[StartCluster]:
    clusters: list[Cluster] = []

    def create_and_start(cluster_config: ClusterConfig) -> tuple[Cluster, list[ConfiguredHost]]:
        connected: list[ConfiguredHost] = []

        def connect(host: ConfiguredHost, options: SshOptions) -> Runner:
            connected.append(host)
            return RefusingRunner(host)

        cluster = Cluster(cluster_config, tmp_path, connect=connect)
        clusters.append(cluster)
        cluster.start()
        cluster._watchers.wait_for_host_names(WAIT_TIMEOUT)  # or it could load what the test has just saved
        return cluster, connected

    yield create_and_start
    for cluster in clusters:
        cluster.close()


def wait_for_hosts(cluster: Cluster, count: int) -> dict[str, str]:
    view = cluster.wait(lambda v: len(v.hosts) >= count, WAIT_TIMEOUT)
    return {host.name: host.address for host in view.hosts}


def test_call_before_an_expected_start_waits_for_the_hosts(tmp_path):
    config = clusters.make_config_from_ssh("core@192.168.50.10").get_cluster(None)
    with closing(Cluster(config, tmp_path, connect=lambda host, _: RefusingRunner(host))) as cluster:
        cluster.expect_start()
        names_known = cluster._watchers._names_known

        def start_during_the_wait(_):
            del names_known.wait
            assert not names_known.is_set()
            cluster.start()
            names_known.wait(WAIT_TIMEOUT)

        names_known.wait = start_during_the_wait
        cluster.runner("192.168.50.10")
        assert [host.name for host in cluster.view().hosts] == ["192.168.50.10"]


def test_other_hosts_are_discovered_from_the_member_list(start_cluster):
    cluster, connected = start_cluster(
        clusters.make_config_from_ssh("core@192.168.50.10:2222").get_cluster(None)
    )
    wait_for_hosts(cluster, 1)
    cluster._watchers.handle_member_list(MEMBERS, True)
    assert wait_for_hosts(cluster, 3) == {
        "masternode1": "192.168.50.10",
        "masternode2": "192.168.50.11",
        "masternode3": "192.168.50.12",
    }
    assert [(h.user, h.port) for h in connected] == [("core", 2222)] * 3, "all use the first host's login"


def test_host_that_is_configured_by_its_address_is_saved_under_the_name_of_its_node(start_cluster, tmp_path):
    cluster, _ = start_cluster(ClusterConfig("prod", (ConfiguredHost("10.0.0.1", "10.0.0.1"),)))
    cluster._watchers._state.update_host("10.0.0.1", lambda host: replace(host, node="masternode1"))
    cluster._watchers.persist_inventory()
    assert load_inventory(get_inventory_path(tmp_path, "prod")).hosts == (("masternode1", "10.0.0.1"),)


def test_host_that_was_saved_under_its_address_is_named_after_its_member(start_cluster, tmp_path):
    inventory = Inventory((("192.168.50.10", "192.168.50.10"),), MEMBERS)
    saved_inventory.save_inventory(get_inventory_path(tmp_path, "prod"), inventory)
    cluster, _ = start_cluster(ClusterConfig("prod", discover=True))
    assert wait_for_hosts(cluster, 1) == {"masternode1": "192.168.50.10"}


def test_other_hosts_are_discovered_from_etcd_env_while_no_member_answers(start_cluster):
    config = clusters.make_config_from_ssh("core@192.168.50.10").get_cluster(None)
    cluster, _ = start_cluster(config)
    peers = tuple((f"masternode{number}", f"192.168.50.{9 + number}") for number in (1, 2, 3))
    endpoints = ("https://192.168.50.10:2379", "https://192.168.50.99:2379")  # the latter is no node
    access = HostAccess("masternode1", "masternode1", endpoints, peers)
    cluster._watchers._handle_host_access(config.hosts[0], access)
    assert wait_for_hosts(cluster, 3) == dict(peers)


def test_hosts_discovered_from_the_api_are_remembered_after_a_restart(start_cluster):
    only_api = ClusterConfig("prod", discover=True)
    cluster, _ = start_cluster(only_api)
    cluster._watchers.handle_nodes(API_FACTS.nodes)
    cluster._watchers.handle_api_response()
    hosts = wait_for_hosts(cluster, 2)
    assert hosts == {"masternode1": "192.168.50.10", "m2": "fd00::2"}
    cluster.close()
    restarted, _ = start_cluster(only_api)
    assert wait_for_hosts(restarted, 2) == hosts, "with the API down, nothing else lists the hosts"


def test_no_hosts_are_discovered_when_hosts_are_configured(start_cluster):
    cluster, _ = start_cluster(ClusterConfig("prod", hosts=(ConfiguredHost("m1", "10.0.0.1"),)))
    cluster._watchers.handle_member_list(MEMBERS, True)
    cluster._watchers.handle_nodes(API_FACTS.nodes)
    cluster._watchers.handle_api_response()
    time.sleep(0.1)
    assert wait_for_hosts(cluster, 1) == {"m1": "10.0.0.1"}


def test_saved_members_are_shown_after_a_restart(start_cluster):
    first, _ = start_cluster(ClusterConfig("prod", hosts=(ConfiguredHost("m1", "10.0.0.1"),)))
    wait_for_hosts(first, 1)
    first._watchers.handle_member_list(MEMBERS, True)
    first.close()
    restarted, _ = start_cluster(ClusterConfig("prod", hosts=(ConfiguredHost("m1", "10.0.0.1"),)))
    view = restarted.wait(lambda v: v.members.value is not None and len(v.endpoints) >= 3, WAIT_TIMEOUT)
    assert view.members.value is not None and view.members.value.members == MEMBERS.members
    assert len(view.endpoints) == 3


def test_member_list_read_without_a_leader_does_not_replace_the_current_list(start_cluster):
    cluster, _ = start_cluster(ClusterConfig("prod", hosts=(ConfiguredHost("m1", "10.0.0.1"),)))
    cluster._watchers.handle_member_list(MEMBERS, True)
    old = MemberList(0xC1, (*MEMBERS.members, make_member(4)))
    cluster._watchers.handle_member_list(old, False)
    members = cluster.view().members.value
    assert members is not None and members.members == MEMBERS.members


def test_member_list_of_another_cluster_id_does_not_replace_the_current_list(start_cluster):
    cluster, _ = start_cluster(ClusterConfig("prod", hosts=(ConfiguredHost("m1", "10.0.0.1"),)))
    cluster._watchers.handle_member_list(MEMBERS, True)
    cluster._watchers.handle_member_list(MemberList(0xBAD, (make_member(1),)), True)
    members = cluster.view().members.value
    assert members is not None and members.cluster_id == 0xC1 and len(cluster.view().endpoints) == 3


def test_expired_list_of_a_lone_member_gives_way_to_the_former_members(start_cluster, monkeypatch):
    cluster, _ = start_cluster(ClusterConfig("prod", hosts=(ConfiguredHost("m1", "10.0.0.1"),)))
    watchers = cluster._watchers
    monkeypatch.setattr(watchers, "merge_duplicate_hosts", Mock())
    watchers.handle_member_list(MEMBERS, True)
    watchers.handle_member_list(MemberList(0xC1, (make_member(1),)), True)
    cluster._state._has_live_member_list = False
    access = HostAccess(endpoints=tuple(member.client_urls[0] for member in MEMBERS.members))
    watchers._handle_host_access(ConfiguredHost("m1", "10.0.0.1"), access)
    assert (cluster.view().members.value, cluster.view().members.read_at) == (MEMBERS, None)


def start_with_duplicate_host(start: StartCluster) -> Cluster:
    """Start a cluster that knows masternode1 twice: by its short name (--ssh) and its full name (API)."""
    cluster, _ = start(clusters.make_config_from_ssh("core@masternode1").get_cluster(None))
    wait_for_hosts(cluster, 1)
    facts = make_platform_facts(
        nodes=(
            NodeFacts("masternode1.example.com", "192.168.50.10", True),
            NodeFacts("masternode2.example.com", "192.168.50.11", True),
        )
    )
    cluster._watchers.handle_nodes(facts.nodes)
    cluster._watchers.handle_api_response()
    wait_for_hosts(cluster, 3)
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
def test_host_known_under_two_names_is_merged_permanently(start_cluster, access):
    cluster = start_with_duplicate_host(start_cluster)
    duplicate_runner = cluster.runner("masternode1.example.com")
    for _ in range(2):
        cluster._watchers.merge_duplicate_hosts(cluster.config.hosts[0], access)
        cluster._watchers.handle_nodes((NodeFacts("masternode1.example.com", "192.168.50.10", True),))
        assert [h.name for h in cluster.view().hosts] == ["masternode1", "masternode2.example.com"]
    assert cluster.view().hosts[0].node == "masternode1.example.com"
    assert cluster.runner("masternode1.example.com") is cluster.runner("masternode1") is not duplicate_runner
    cluster._watchers.merge_duplicate_hosts(cluster.config.hosts[0], HostAccess(hostname="localhost"))
    assert [h.name for h in cluster.view().hosts] == ["masternode1", "masternode2.example.com"]


@pytest.mark.parametrize(
    "access", [HostAccess(), HostAccess(hostname="masternode1", addresses=("10.0.0.9",))]
)
def test_hosts_with_merely_similar_names_are_not_merged(start_cluster, access):
    cluster = start_with_duplicate_host(start_cluster)
    cluster._watchers.merge_duplicate_hosts(cluster.config.hosts[0], access)
    assert len(cluster.view().hosts) == 3


def test_duplicate_host_is_no_longer_queried_or_watched_after_it_is_merged(start_cluster, monkeypatch):
    # A poll would fail and remove the candidates that this test adds.
    monkeypatch.setattr("etcdtui.monitoring.watchers.watcher.Watcher.start", lambda _: None)
    cluster = start_with_duplicate_host(start_cluster)
    access = HostAccess(hostname="masternode1.example.com", etcdctl="etcdctl", certificate="/c")
    for name in ("masternode1.example.com", "masternode1"):
        cluster._selector.add_candidate(name, cluster.runner(name), access, ())
    assert cluster._selector.get_selected_host().host == "masternode1.example.com"
    cluster._watchers.merge_duplicate_hosts(cluster.config.hosts[0], access)
    assert cluster._selector.get_selected_host().host == "masternode1"
    watcher_names = {watcher.name for watcher in cluster._watchers.list_watchers()}
    assert "link masternode1" in watcher_names and "link masternode1.example.com" not in watcher_names


def test_loopback_address_does_not_match_a_host_to_a_node(start_cluster):
    cluster, _ = start_cluster(clusters.make_config_from_ssh("core@127.0.0.1:2201").get_cluster(None))
    wait_for_hosts(cluster, 1)
    cluster._watchers.handle_nodes((NodeFacts("m1", "127.0.0.1", True), NodeFacts("m2", "127.0.0.1", True)))
    (only,) = cluster.view().hosts
    assert only.node == ""
    with pytest.raises(clusters.ConfigError):
        cluster.runner("m2")


def test_merged_duplicate_host_does_not_reappear_after_a_restart(start_cluster):
    cluster = start_with_duplicate_host(start_cluster)
    cluster._watchers.merge_duplicate_hosts(
        cluster.config.hosts[0], HostAccess(hostname="masternode1.example.com")
    )
    cluster.close()
    restarted, _ = start_cluster(clusters.make_config_from_ssh("core@masternode1").get_cluster(None))
    assert set(wait_for_hosts(restarted, 2)) == {"masternode1", "masternode2.example.com"}


PEERS = tuple((f"masternode{number}", f"192.168.50.{9 + number}") for number in (1, 2, 3))
NODE_NAMES = [name for name, _ in PEERS]


def start_over_ssh(start: StartCluster, address: str, **changes) -> Cluster:
    return start(clusters.make_config_from_ssh(f"core@{address}", **changes).get_cluster(None))[0]


def answer_as(cluster: Cluster, node: str, api_url: str = "https://api.prod.example.com:6443") -> None:
    """Let the given host answer, while etcd and the API are down."""
    endpoints = tuple(f"https://{address}:2379" for _, address in PEERS)
    access = HostAccess(node, node, endpoints, PEERS, api_url=api_url)
    cluster._watchers._handle_host_access(cluster.config.hosts[0], access)


def list_names(cluster: Cluster) -> list[str]:
    return [cluster.view().name, *sorted(host.name for host in cluster.view().hosts)]


@pytest.mark.parametrize("address", ["192.168.50.11", "alias", "masternode2"])
def test_cluster_and_given_host_take_their_own_names_and_keep_them_while_unreachable(start_cluster, address):
    cluster = start_over_ssh(start_cluster, address)
    runner = cluster.runner(address)
    answer_as(cluster, "masternode2")
    assert cluster.runner("masternode2") is runner and runner.host == "masternode2"
    cluster.close()
    for opened in (cluster, start_over_ssh(start_cluster, address)):
        assert list_names(opened) == ["prod.example.com", *NODE_NAMES]
        assert opened.view().resolve_host_name(address) == opened.runner(address).host == "masternode2"
        assert opened._watchers.registry.get_host("masternode2").name == address, "for ssh_config"
        assert opened.view().storage_name == opened.backup_locations.directory.name == address


def test_unreachable_given_host_is_named_from_an_inventory_without_own_names(start_cluster, tmp_path):
    address = "192.168.50.10"
    inventory = Inventory(((address, address), *PEERS[1:]), MEMBERS)
    saved_inventory.save_inventory(get_inventory_path(tmp_path, address), inventory)
    cluster = start_over_ssh(start_cluster, address)
    access = HostAccess("masternode2", "masternode2", api_url="https://api-int.prod.example.com:6443")
    cluster._watchers._handle_host_access(cluster._watchers.registry.get_host("masternode2"), access)
    assert list_names(cluster) == ["prod.example.com", *NODE_NAMES]


def test_saved_names_give_way_if_the_address_leads_to_another_node(start_cluster):
    answer_as(start_over_ssh(start_cluster, "alias"), "masternode1")
    cluster = start_over_ssh(start_cluster, "alias")
    answer_as(cluster, "masternode2", "https://api.new.example.com:6443")
    assert cluster.view().name == "new.example.com"
    assert wait_for_hosts(cluster, 3) == dict(PEERS) | {"masternode2": "alias"}
    assert cluster.runner("alias") is cluster.runner("masternode2") is not cluster.runner("masternode1")


def test_silent_given_host_leaves_its_name_to_a_replacement_at_another_address(start_cluster):
    answer_as(start_over_ssh(start_cluster, "alias"), "masternode1")
    cluster = start_over_ssh(start_cluster, "alias")
    successor = replace(make_member(1), client_urls=("https://192.168.50.99:2379",))
    cluster._watchers.handle_member_list(MemberList(0xC1, (successor, *MEMBERS.members[1:])), True)
    assert wait_for_hosts(cluster, 4) == dict(PEERS) | {"alias": "alias", "masternode1": "192.168.50.99"}


def test_host_that_first_answers_during_a_run_is_renamed_at_the_next_start(start_cluster):
    cluster = start_over_ssh(start_cluster, "alias")
    cluster.fix_host_names()
    answer_as(cluster, "masternode1")
    assert list_names(cluster)[1:] == ["alias", *NODE_NAMES[1:]]
    assert list_names(start_over_ssh(start_cluster, "alias"))[1:] == NODE_NAMES


def test_names_from_the_configuration_file_are_kept(start_cluster):
    configured, _ = start_cluster(ClusterConfig("mine", hosts=(ConfiguredHost("10.0.0.1", "10.0.0.1"),)))
    by_flag = start_over_ssh(start_cluster, "alias", name="mine", flags_name="alias")
    for cluster in (configured, by_flag):
        answer_as(cluster, "masternode1")
    assert list_names(configured) == ["mine", "10.0.0.1"]
    assert list_names(by_flag) == ["mine", *NODE_NAMES]


@pytest.mark.parametrize("name", ["../x", "a b", "-x", "[", "a\x1bc", "x" * 300])
def test_invalid_own_names_are_ignored(start_cluster, name):
    cluster = start_over_ssh(start_cluster, "alias")
    access = HostAccess(node=name, api_url=f"https://api.{name.replace('/', '%2F')}:6443")
    cluster._watchers._handle_host_access(cluster.config.hosts[0], access)
    assert list_names(cluster) == ["alias", "alias"]


DISCOVERED_HOSTS = [KnownHost("a", "10.0.0.1", True), KnownHost("b", "10.0.0.2", True)]


def make_identity(*names: str, addresses: tuple[str, ...] = ()) -> HostIdentity:
    return HostIdentity(frozenset(names), frozenset(addresses))


@pytest.mark.parametrize(
    ("hosts", "duplicates"),
    [
        (DISCOVERED_HOSTS, {}),
        ([*DISCOVERED_HOSTS, KnownHost("m", "m", False, make_identity("b"))], {"b": "m"}),
        ([*DISCOVERED_HOSTS, KnownHost("m", "m", False, make_identity(addresses=("10.0.0.1",)))], {"a": "m"}),
        ([KnownHost("m", "10.0.0.2", False), *DISCOVERED_HOSTS], {"b": "m"}),
        # The host that was known first is kept, whichever of the two reports the identity.
        ([DISCOVERED_HOSTS[0], KnownHost("A", "fd00::1", True, make_identity("a"))], {}),
        (
            [
                KnownHost("a", "10.0.0.1", True, make_identity("x", addresses=("fd00::1",))),
                KnownHost("A", "FD00:0::1", True),
            ],
            {"A": "a"},
        ),
        # Two configured hosts are never merged, nor are two machines that share an address.
        (
            [KnownHost("m", "m", False, make_identity("n")), KnownHost("n", "n", False, make_identity("n"))],
            {},
        ),
        (
            [
                KnownHost("m", "m", False, make_identity("m", addresses=("10.0.0.1",))),
                KnownHost("a", "10.0.0.1", True, make_identity("a")),
            ],
            {},
        ),
        # All three are the same machine, so both duplicates map to the host that is kept.
        (
            [
                KnownHost("x", "1.1.1.1", True, make_identity("x", "y")),
                KnownHost("y", "2.2.2.2", True),
                KnownHost("z", "z", False, make_identity("x")),
            ],
            {"x": "z", "y": "z"},
        ),
    ],
)
def test_duplicate_hosts_are_mapped_to_the_host_that_is_kept(hosts, duplicates):
    assert find_duplicate_hosts(hosts) == duplicates


INVALID_HOST_NAMES = [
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


@pytest.mark.parametrize("invalid_name", INVALID_HOST_NAMES)
def test_invalid_host_name_is_reported_and_never_connected_to(start_cluster, invalid_name):
    cluster, connected = start_cluster(clusters.make_config_from_ssh("core@masternode1").get_cluster(None))
    wait_for_hosts(cluster, 1)
    cluster._watchers.handle_nodes(
        (NodeFacts("m2", invalid_name or "-", True), NodeFacts(invalid_name or "-", "10.0.0.2", True))
    )
    hosts = cluster.view().hosts[1:]
    assert hosts and all(h.link.problem and "will not connect" in h.link.problem.message for h in hosts)
    assert [host.name for host in connected] == ["masternode1"]
    with pytest.raises(clusters.ConfigError):
        cluster.runner("m2")


@pytest.mark.parametrize(
    "name", ["m1", "m1.example.com", "10.0.0.1", "fd00::1", "fe80::1%eth0", "node_1", "M-1"]
)
def test_valid_host_names_are_accepted_with_or_without_brackets(name):
    for address in (name, f"[{name}]"):
        assert make_discovered_host(name, address, ClusterConfig("prod")).address == name


def test_runner_is_available_before_the_host_has_connected(tmp_path):
    """A run that is resumed right after the start needs the runner, and connecting can be slow."""

    def connect(host: ConfiguredHost, options: SshOptions) -> Runner:
        time.sleep(0.3)
        return RefusingRunner(host)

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


@pytest.mark.parametrize("address", ["[fd00::1]", "fd00::1", "[FD00:0:0::1]"])
def test_ipv6_members_get_their_names_from_etcd_env(address):
    """When etcd is not responding, a restore uses these names to tell which member runs on which host."""
    env = (
        'env export ALL_ETCD_ENDPOINTS="https://[fd00::1]:2379,https://[fd00::2]:2379"',
        'env export NODE_master_0_ETCD_NAME="master-0"',
        f'env export NODE_master_0_ETCD_URL_HOST="{address}"',
        f'env export NODE_master_0_IP="{address}"',
        'env export NODE_master_1_ETCD_NAME="master-1"',
        'env export NODE_master_1_ETCD_URL_HOST="[fd00::2]"',
    )
    access = parse_access("\n".join(("etcdtui access", "hostname master-0", *env, "end")))
    assert [member.name for member in make_provisional_member_list(access).members] == [
        "master-0",
        "master-1",
    ]


def test_replaced_host_is_not_saved_in_the_inventory(tmp_path, monkeypatch):
    cluster = Cluster(ClusterConfig("prod"), tmp_path)
    replaced = make_host_view(9, name="masternode9", node="", address="192.168.50.99")
    view = make_healthy_view(hosts=(make_host_view(1), replaced))
    monkeypatch.setattr(cluster._state, "view", lambda: view)
    for host_view in view.hosts:
        cluster._watchers.registry.add(ConfiguredHost(host_view.name, host_view.address))
    cluster._watchers.persist_inventory()
    assert [name for name, _ in load_inventory(get_inventory_path(tmp_path, "prod")).hosts] == ["masternode1"]
    cluster.close()


def test_all_members_stay_watched_when_an_outdated_member_list_arrives_late(start_cluster, monkeypatch):
    cluster, _ = start_cluster(ClusterConfig("prod", hosts=(ConfiguredHost("m1", "10.0.0.1"),)))
    watchers, released = cluster._watchers, threading.Event()
    watchers.handle_member_list(MEMBERS, True)
    watch_endpoints, older = watchers._watch_endpoints, MemberList(0xC1, MEMBERS.members[:2])

    def delayed_watch(urls: Sequence[str]) -> None:
        released.wait(WAIT_TIMEOUT)
        watch_endpoints(urls)

    with monkeypatch.context() as patch:
        patch.setattr(watchers, "_watch_endpoints", delayed_watch)
        update_thread = threading.Thread(target=watchers.handle_member_list, args=(older, True))
        update_thread.start()
        assert cluster.wait(lambda v: v.members.value == older, WAIT_TIMEOUT).members.value == older
    watchers.handle_member_list(MEMBERS, True)
    released.set()
    update_thread.join()
    watchers.handle_member_list(MEMBERS, True)
    assert len(cluster.view().endpoints) == 3


def test_concurrent_saves_leave_the_newest_inventory_on_disk(start_cluster, tmp_path, monkeypatch):
    """With the API down, the saved inventory is the only source of hosts at the next start."""
    cluster, _ = start_cluster(ClusterConfig("prod", hosts=(ConfiguredHost("m1", "10.0.0.1"),)))
    wait_for_hosts(cluster, 1)
    write, writing, newer_saved = saved_inventory.save_inventory, threading.Event(), threading.Event()

    def delayed_save(path: Path, inventory: Inventory) -> None:
        if inventory.members == older:
            writing.set()
            newer_saved.wait(0.3)
        write(path, inventory)

    monkeypatch.setattr(saved_inventory, "save_inventory", delayed_save)
    older = MemberList(0xC1, MEMBERS.members[:2])
    update_thread = threading.Thread(target=cluster._watchers.handle_member_list, args=(older, True))
    update_thread.start()
    assert writing.wait(WAIT_TIMEOUT)
    cluster._watchers.handle_member_list(MEMBERS, True)
    newer_saved.set()
    update_thread.join()
    saved = load_inventory(get_inventory_path(tmp_path, "prod")).members
    assert saved is not None and saved.members == MEMBERS.members
