"""Compares a lab with a simulated cluster that went through the same scenario.

Both are read directly, not through etcdtui's view. Where they differ, the real parts decide.
"""

import json
import os
import re
from dataclasses import dataclass
from pathlib import Path
from unittest import mock

from etcdtui.openshift import quorum_guard
from etcdtui.openshift.api_objects import ETCD_PATH, NODES_PATH, parse_nodes
from etcdtui.openshift.machine_api import MACHINES_PATH
from etcdtui.openshift.operators import SECRETS_PATH, list_node_secret_names, parse_rollout
from tests.sim.api import ApiReader
from tests.sim.data import MemberData, encode_member
from tests.sim.etcd import DEFAULT_REVISION_BUMP
from tests.sim.files import LAYOUT
from tests.support.labs.restore_runs import read_wanted_keys, run_lab_etcdctl
from tests.support.restore import simulated

STAMP_PATTERN = re.compile(r"(live-\d+|\d{4}[\d_-]{11,13})")
# etcd's pod makes one only if a rollout happens to restart it while it joins.
POD_ARCHIVE = "member-removed-archive-"


@dataclass(frozen=True)
class HostState:
    manifests: set
    data_directories: set  # the member's own, and every copy that was kept
    is_locked: bool


@dataclass(frozen=True)
class ClusterState:
    voters: set
    learners: set
    original_members: set  # those that still have their first ID
    keys: set
    is_revision_bumped: bool
    hosts: dict
    ready_nodes: set
    nodes_with_machines: list
    nodes_with_secrets: set
    is_guard_off: bool
    is_rolled_out: bool


class SimulatedTwin:
    """Starts beside a healthy lab, and writes the key /wanted/before to both.

    Do to ``cluster`` with ``etcdtui`` what is done to the lab.
    """

    def __init__(self, monitor, simulate, **options):
        self._monitor = monitor
        with mock.patch.dict(os.environ):  # the lab's programs keep their own state directory
            self.cluster, self.etcdtui = simulate(**options)
        self.cluster.etcd.version = monitor.observe().view.endpoints[0].status.value.version
        members = (*self._list_lab_members(), *self._list_simulated_members())
        self._original_ids = {member["ID"] for member in members}
        run_lab_etcdctl(monitor, "put", "/wanted/before", "1")
        self.cluster.put("/wanted/before")

    def assert_same_state(self):
        simulated_state, lab_state = vars(self._read_simulation()), vars(self._read_lab())
        for name, value in lab_state.items():
            assert simulated_state[name] == value, f"{name}: {simulated_state[name]}, but the lab has {value}"

    def _list_lab_members(self):
        return json.loads(run_lab_etcdctl(self._monitor, "member", "list", "-w", "json"))["members"]

    def _list_simulated_members(self):
        return [encode_member(member) for member in self.cluster.state.members]

    def _read_lab(self):
        cluster = self._monitor.cluster
        hosts = {host.name: _read_lab_host(cluster.get_layout(host.name)) for host in cluster.view().hosts}
        keys = read_wanted_keys(self._monitor)
        revision = json.loads(run_lab_etcdctl(self._monitor, "get", "/", "-w", "json"))["header"]["revision"]
        return self._build_state(self._list_lab_members(), keys, revision, hosts, cluster.get_api_client())

    def _read_simulation(self):
        hosts = {name: _read_simulated_host(host) for name, host in self.cluster.hosts.items()}
        keys, revision = simulated.read_wanted_keys(self.cluster.state), self.cluster.state.revision
        return self._build_state(
            self._list_simulated_members(), keys, revision, hosts, ApiReader(self.cluster)
        )

    def _build_state(self, members, keys, revision, hosts, api):
        operator = api.get(ETCD_PATH)
        secrets = {secret["metadata"]["name"] for secret in api.get_list(SECRETS_PATH)}
        machines = api.get_list(MACHINES_PATH)
        return ClusterState(
            voters={member["name"] for member in members if not member.get("isLearner")},
            learners={member.get("name", "") for member in members if member.get("isLearner")},
            original_members={member["name"] for member in members if member["ID"] in self._original_ids},
            keys=keys,
            is_revision_bumped=revision > DEFAULT_REVISION_BUMP,
            hosts=hosts,
            ready_nodes={node.name for node in parse_nodes(api.get_list(NODES_PATH)) if node.ready},
            nodes_with_machines=sorted(machine["status"]["nodeRef"]["name"] for machine in machines),
            nodes_with_secrets={name for name in hosts if secrets.issuperset(list_node_secret_names(name))},
            is_guard_off=quorum_guard.is_disabled(operator),
            is_rolled_out=parse_rollout(operator).is_complete,
        )


def _read_lab_host(layout):
    databases = Path(layout.resolve("/var/lib")).rglob("snap/db")
    return HostState(
        {path.name for path in Path(layout.resolve(layout.manifests)).iterdir()},
        _normalize_paths(str(database.parents[1]).removeprefix(layout.root) for database in databases),
        Path(layout.resolve(layout.jobs), "lock").exists(),
    )


def _read_simulated_host(host):
    return HostState(
        set(host.files.list_directory(LAYOUT.manifests)),
        _normalize_paths(path for path, entry in host.files.items() if isinstance(entry, MemberData)),
        host.lock is not None,
    )


def _normalize_paths(paths):
    return {STAMP_PATTERN.sub("STAMP", path) for path in paths if POD_ARCHIVE not in path}
