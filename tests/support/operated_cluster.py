"""The simulated etcd operator on an in-memory cluster, with OpenShift's real delays on a fake clock.

The cluster also serves as a step context, so that etcdtui's waits can be tested against it.
"""

import threading
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

from etcdtui.errors import NotFound, Unreachable
from etcdtui.lab import paths
from etcdtui.lab.api.writes import apply_merge_patch
from etcdtui.lab.hosts.certificates import CertificateAuthority
from etcdtui.lab.members import LabMember
from etcdtui.lab.metadata import format_timestamp
from etcdtui.lab.object_store import CONFIG_MAPS, ETCDS, LEASES, SECRETS, LabObjectStore
from etcdtui.lab.operators import conditions
from etcdtui.lab.operators.environment import NodeState
from etcdtui.lab.operators.etcd import EtcdOperator
from etcdtui.lab.operators.rollout import parse_rollout_status
from etcdtui.lab.operators.secrets import CertificateSecrets
from etcdtui.lab.releases import LAB_RELEASES
from etcdtui.lab.timing import LabDelays
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.readings import Reading
from etcdtui.openshift import api_objects, quorum_guard
from etcdtui.openshift.operators import list_node_secret_names
from etcdtui.procedures.engine.procedure import LocalWork
from tests.support.clusters import views

REAL_DELAYS = LabDelays(install=30, settle=9, sign=20, report=50, renew=26, takeover=170)
START_SECONDS = 20  # until a new etcd container answers
FIRST_REVISION = 7
RESOURCES = {"etcds": ETCDS, "secrets": SECRETS, "configmaps": CONFIG_MAPS, "leases": LEASES}
NAMES = views.NODE_NAMES
NODE_1, NODE_2, NODE_3 = NAMES


class TimestampingStore(LabObjectStore):
    def __init__(self, clock):
        super().__init__()
        self._clock = clock

    def create(self, resource, document):
        metadata = {**document["metadata"], "creationTimestamp": format_timestamp(self._clock())}
        return super().create(resource, {**document, "metadata": metadata})


class OperatedCluster:
    """``events``: what the operator did, as ("install", node, revision), ("add", node), ("promote", node)."""

    def __init__(self, release="newest", delays=REAL_DELAYS):
        self.time = views.NOW
        self.hosts = {
            name: paths.LabNode(name, Path("/nowhere"), 2379, 2380, 9978, 22, address=f"192.168.50.{number}")
            for number, name in enumerate(NAMES, 10)
        }
        self.node_names, self.down_nodes = list(NAMES), set()
        # revision (0 for a restore pod) and start time
        self.pods = {name: (FIRST_REVISION, 0.0) for name in NAMES}
        self.member_list = [self._make_member(name, 0xA1 + n) for n, name in enumerate(NAMES)]
        self.events, self.forbidden, self.api_is_up = [], set(), True
        self.other_operators = {}  # name -> "Progressing", or "Degraded" and not available
        self._next_id = 0xB1
        self.store = TimestampingStore(self.now)
        spec = {"observedConfig": {"controlPlane": {"replicas": 3}}}
        self.store.create(ETCDS, {"metadata": {"name": "cluster"}, "spec": spec})
        keyring = CertificateSecrets(self.store, CertificateAuthority("signer"))
        for node, kind in keyring.list_missing(list(self.hosts.values())):
            keyring.issue_secret(node, kind)
        keyring.update_all_certs(list(self.hosts.values()))
        self.operator = EtcdOperator(self.store, self, self, keyring, LAB_RELEASES[release], delays, self.now)
        self.operator.write_initial_status(FIRST_REVISION)
        self.advance(1)

    # -- time

    def now(self):
        return self.time

    def advance(self, seconds):
        for _ in range(int(seconds)):
            self.time += 1
            self.operator.step(api_is_up=self.api_is_up)

    def advance_until(self, condition, limit=3600):
        for seconds in range(limit):
            if condition():
                return seconds
            self.advance(1)
        raise AssertionError(f"not within {limit} s: {self.rollout}, {self.events}")

    def wait_for(self, check, limit=3600):
        """Poll a check every 5 s until it passes, as the engine would. Return all of its results."""
        results = [check(self)]
        for _ in range(limit // 5):
            if results[-1].allowed:
                break
            self.advance(5)
            results.append(check(self))
        return results

    def run_step(self, step):
        """Run and verify a step, unless it is skipped. Return the last result and all messages."""
        texts = []
        if step.skip_if and (result := step.skip_if(self)).allowed:
            return result, texts
        if isinstance(step.action, LocalWork):
            cancelled = threading.Event()
            cancelled.wait = lambda seconds: self.advance(5)
            report = SimpleNamespace(
                log=texts.append, cancelled=cancelled, waited=lambda: None, check_before_change=lambda: None
            )
            result = step.action.run(self, report)
            if not result.allowed or not step.goal:
                return result, texts
        results = self.wait_for(step.goal.check)
        return results[-1], [*texts, *(result.reason for result in results)]

    # -- changes to the cluster

    def stop(self, name):
        """Stop the node's etcd, as disable-etcd.sh does."""
        del self.pods[name]

    def remove_member(self, name):
        self.member_list = [m for m in self.member_list if m.peer_url != self.hosts[name].peer_url]

    def delete_node(self, name):
        self.node_names.remove(name)
        self.pods.pop(name, None)

    def rebuild(self, name):
        self.down_nodes.discard(name)
        self.node_names = sorted({*self.node_names, name})

    def delete_secrets(self, name):
        for secret in list_node_secret_names(name):
            self.store.delete(SECRETS, secret)

    def set_quorum_guard(self, *, off):
        self.patch(
            api_objects.ETCD_PATH,
            quorum_guard.build_disable_patch() if off else quorum_guard.build_enable_patch(None),
        )

    def restore(self, *, down_nodes=()):
        """Run a restore pod on the first node after an outage. The other nodes are stopped or down."""
        self.down_nodes |= set(down_nodes)
        self.pods = {name: pod for name, pod in self.pods.items() if name in down_nodes} | {NODE_1: (0, 0.0)}
        self.member_list = []
        self.advance(120)
        self.member_list = [self._make_member(NODE_1, 0xC1)]

    @property
    def rollout(self):
        return parse_rollout_status(self.store.find(ETCDS, "cluster"))

    def find_condition(self, kind):
        reported = self.store.find(ETCDS, "cluster")["status"]["conditions"]
        return next((condition for condition in reported if condition["type"] == kind), None)

    def stays_stable(self):
        """Return whether the operator changes nothing more, and all three nodes run the latest revision."""
        before = (self.rollout, len(self.events))
        self.advance(900)
        same = before == (self.rollout, len(self.events)) and len(self.list_members()) == len(NAMES)
        return same and all(self.pods[name][0] == self.rollout.latest for name in NAMES)

    # -- etcd and the pods, for the operator

    def _make_member(self, name, number, *, learner=False):
        return LabMember(f"{number:x}", name, self.hosts[name].peer_url, learner)

    def _is_running(self, name):
        return (
            name in self.pods
            and name not in self.down_nodes
            and self.time - self.pods[name][1] >= START_SECONDS
        )

    def list_members(self):
        voters = [member for member in self.member_list if not member.learner]
        return (
            tuple(self.member_list) if 2 * sum(self._is_running(m.name) for m in voters) > len(voters) else ()
        )

    def is_member_healthy(self, member):
        return not member.learner and self._is_running(member.name) and bool(self.list_members())

    def post(self, name, path, body):
        if path.endswith("/add"):
            node = next(node for node in self.hosts.values() if node.peer_url in body["peerURLs"])
            self.member_list.append(self._make_member(node.name, self._next_id, learner=True))
            self._next_id += 1
            self.events.append(("add", node.name))
        else:
            self.member_list[-1] = replace(self.member_list[-1], learner=False)
            self.events.append(("promote", self.member_list[-1].name))
        return {}

    def read_nodes(self):
        healthy = {member.name for member in self.member_list if self.is_member_healthy(member)}
        return tuple(
            NodeState(
                self.hosts[name],
                self.pods[name][0] if name in self.pods else None,
                name in healthy,
                awaits_member=self._is_running(name),
                not_ready_since=format_timestamp(views.NOW) if name in self.down_nodes else "",
            )
            for name in self.node_names
        )

    def start_installer(self, node):
        return node.name not in self.down_nodes

    def finish_installer(self, node, revision, all_nodes):
        self.pods[node.name] = (revision, self.time)
        self.events.append(("install", node.name, revision))

    # -- the API and the view, for the product

    def get_api_client(self):
        return self

    def get_fact(self, step, name):
        return None

    def refresh_view(self, timeout):
        return self.view()

    def _require_api(self):
        if not self.api_is_up or not self.list_members():
            raise Unreachable("The API does not answer.")

    def get(self, path):
        self._require_api()
        *_, plural, name = path.split("/")
        readable = plural in RESOURCES and plural not in self.forbidden
        document = self.store.find(RESOURCES[plural], name) if readable else None
        if document is None:
            raise NotFound(f"The API has no {path}.")
        if plural == "leases":  # the operator writes the time of this machine
            document["spec"]["renewTime"] = format_timestamp(
                self._get_lease_time(document["metadata"]["resourceVersion"])
            )
        return document

    def _get_lease_time(self, version):
        if getattr(self, "_lease", ("", 0))[0] != version:
            self._lease = (version, self.time)
        return self._lease[1]

    def patch(self, path, body):
        self._require_api()
        return self.store.update(ETCDS, "cluster", lambda resource: apply_merge_patch(resource, body))

    def get_list(self, path, query=()):
        self._require_api()
        if path == api_objects.NODES_PATH:
            return [self._describe_node(name) for name in self.node_names]
        if path == api_objects.PODS_PATH:
            return [self._describe_pod(state) for state in self.read_nodes() if state.name in self.pods]
        if path != api_objects.OPERATORS_PATH:
            return []
        summary = conditions.summarize_conditions(self.get(api_objects.ETCD_PATH)["status"]["conditions"])
        by_name = {"etcd": conditions.merge_reports([], summary)}
        for name, kind in self.other_operators.items():
            true_types = (kind,) if kind == "Degraded" else (kind, "Available")
            by_name[name] = [
                {"type": true_type, "status": "True", "message": "rolling"} for true_type in true_types
            ]
        return [
            {"metadata": {"name": name}, "status": {"conditions": reported}}
            for name, reported in by_name.items()
        ]

    def _describe_node(self, name):
        ready = {"type": "Ready", "status": str(name not in self.down_nodes)}
        labels = {"node-role.kubernetes.io/master": ""}
        return {"metadata": {"name": name, "labels": labels}, "status": {"conditions": [ready]}}

    def _describe_pod(self, state):
        command = ["etcd"] if state.pod_revision else ["etcd", "--force-new-cluster"]
        return {
            "metadata": {"name": f"etcd-{state.name}"},
            "spec": {"nodeName": state.name, "containers": [{"name": "etcd", "command": command}]},
            "status": {"phase": "Running", "containerStatuses": [{"name": "etcd", "ready": state.pod_ready}]},
        }

    def view(self):
        members, endpoints = [], []
        leader_id = next((int(m.id, 16) for m in self.member_list if self.is_member_healthy(m)), 0)
        for member in self.member_list:
            number, member_id = NAMES.index(member.name) + 1, int(member.id, 16)
            members.append(views.make_member(number, id=member_id, learner=member.learner))
            status = views.make_member_status(number, member_id=member_id, leader_id=leader_id)
            up = views.make_endpoint(number, member_id=member_id, status=Reading(status, views.NOW))
            endpoints.append(
                up
                if self.is_member_healthy(member)
                else replace(views.make_down_endpoint(number), member_id=member_id)
            )
        try:
            api = Reading(api_objects.collect_api_facts(self.get_list, self.get), views.NOW)
        except Unreachable:
            api = Reading()
        listing = Reading(MemberList(0xC1, tuple(members), leader_id), views.NOW)
        hosts = tuple(replace(views.make_host_view(n), facts=Reading()) for n in (1, 2, 3))
        return views.make_healthy_view(members=listing, endpoints=tuple(endpoints), api=api, hosts=hosts)
