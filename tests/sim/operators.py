"""The lab's simulated operators on this cluster, with the delays of the real ones."""

from dataclasses import dataclass
from functools import partial

from etcdtui.lab.hosts.certificates import CertificatePair
from etcdtui.lab.members import LabMember
from etcdtui.lab.object_store import ETCDS, MACHINE_SETS, NODES, PODS, SECRETS, qualify_operator_resource
from etcdtui.lab.operators import conditions
from etcdtui.lab.operators.control_plane import OTHER_OPERATOR_PODS
from etcdtui.lab.operators.environment import InstallerError, MemberListError, NodeState
from etcdtui.lab.operators.etcd import EtcdOperator, build_operator_status
from etcdtui.lab.operators.rollout import RolloutStatus, SimulatedRollout, parse_rollout_status
from etcdtui.lab.operators.secrets import ALL_CERTS_SECRET, CertificateSecrets
from etcdtui.lab.timing import LabDelays
from tests.sim.etcd import EtcdError
from tests.sim.files import MANIFESTS
from tests.sim.nodes import find_not_ready_time

REAL_DELAYS = LabDelays(install=30, retry=10, settle=9, sign=20, report=50, health=60, renew=26, takeover=170)
FIRST_REVISION = 7
POD_READY_SECONDS = 20.0
INSTALLER_ERROR = "failed to copy: timed out waiting for the condition"
DAY = 86400.0
EXPIRED, UNTRUSTED, NAME_MISMATCH = 10, 20, 62


@dataclass
class Certificate:
    not_after: float
    is_trusted: bool = True
    has_wrong_name: bool = False  # the reason why it is not trusted
    hosts: tuple = ()  # the names and addresses that it was issued for

    def verify(self, now):
        """Return openssl's verify code."""
        if self.has_wrong_name:
            return NAME_MISMATCH
        if self.not_after < now:
            return EXPIRED
        return 0 if self.is_trusted else UNTRUSTED


class Authority:
    """Issues serial numbers in place of certificates."""

    pem = b"signer"

    def __init__(self, scheduler):
        self._scheduler, self.certificates = scheduler, {}

    def issue(self, name, hosts, *, days, organization):
        serial = b"%d" % len(self.certificates)
        self.certificates[serial] = Certificate(self._scheduler.now() + days * DAY, hosts=tuple(hosts))
        return CertificatePair(serial, b"key")


class Secrets(CertificateSecrets):
    """Hashes the certificates only when they have changed, and not in every round."""

    _summarized = _summary = None

    def summarize_all_certs(self):
        secret = self._objects.find(SECRETS, ALL_CERTS_SECRET)
        if secret is None or secret is not self._summarized:
            self._summarized, self._summary = secret, super().summarize_all_certs()
        return self._summary


class Operators:
    """``events`` are etcd's: ("install", node, revision), or "add", "promote" or "remove" and a node."""

    def __init__(self, cluster, delays):
        self._cluster, self._store = cluster, cluster.store
        self.events = []
        self.other_conditions = {}  # by cluster operator: "Progressing", or "Degraded" and not available
        self.extra_conditions = []  # of the cluster operator etcd, such as RecentBackup
        self.cannot_list_members = False  # a fault of the etcd operator alone
        self.is_promotion_delayed = False  # a fault: its requests to promote a learner time out
        self.authority = Authority(cluster.scheduler)
        self.secrets = Secrets(self._store, self.authority)
        clock, now = cluster.scheduler.monotonic, cluster.scheduler.now
        self._etcd_client, pods = EtcdClient(cluster), EtcdPods(cluster)
        self._etcd = EtcdOperator(
            self._store, self._etcd_client, pods, self.secrets, cluster.release, delays, clock, now
        )
        self._others = {
            name.removesuffix("-pod"): qualify_operator_resource(plural)
            for plural, name in OTHER_OPERATOR_PODS.items()
        }
        self._pods = {name: OtherPods(cluster, name) for name in self._others}
        self._rollouts = {name: SimulatedRollout(pods, delays, clock) for name, pods in self._pods.items()}
        self._settled_versions = {}

    @property
    def guard_blocks_new_nodes(self):
        return self._etcd.guard_blocks_new_nodes

    @guard_blocks_new_nodes.setter
    def guard_blocks_new_nodes(self, value):
        self._etcd.guard_blocks_new_nodes = value

    def expire_guard_health(self):
        """The guard sees the next change of the members at once, as if that were a minute old."""
        self._etcd.guard_health.expire()

    def issue_certificates(self):
        nodes = [host.node for host in self._cluster.hosts.values()]
        for node, kind in self.secrets.list_missing(nodes):
            self.secrets.issue_secret(node, kind)
        self.secrets.update_all_certs(nodes)
        for host in self._cluster.hosts.values():
            self.install_certificates(host)

    def install_certificates(self, host):
        pairs = self.secrets.get_certificates(host.node)
        host.certificates = {
            kind: self.authority.certificates[pair.certificate] for kind, pair in pairs.items()
        }
        for kind, certificate in host.certificates.items():
            if host.node.address not in certificate.hosts:
                host.certificates[kind] = Certificate(certificate.not_after, False, has_wrong_name=True)

    def write_initial_status(self):
        names = list(self._cluster.hosts)
        spec = {"observedConfig": {"controlPlane": {"replicas": self._cluster.installed_size}}}
        if not self._cluster.release.is_at_least("4.11"):
            spec = {"observedConfig": {}}
        self._store.create(ETCDS, {"metadata": {"name": "cluster"}, "spec": spec})
        self._etcd_client.poll()
        self._etcd.write_initial_status(FIRST_REVISION)
        rollout = RolloutStatus(FIRST_REVISION, dict.fromkeys(names, FIRST_REVISION), None, {"reason": ""})
        status = build_operator_status(rollout, [], now=self._cluster.now)
        for resource in self._others.values():
            self._store.create(resource, {"metadata": {"name": "cluster"}, "spec": {}, "status": status})

    def step(self, *, api_is_up):
        self._etcd_client.poll()
        self._etcd.step(api_is_up=api_is_up)
        for name, resource in self._others.items():
            try:
                self._rollouts[name].finish_installer()
                if api_is_up:
                    self._step_other_operator(name, resource)
            except OSError:
                continue

    def _step_other_operator(self, name, resource):
        document, nodes = self._store.find(resource, "cluster"), self._store.get_all(NODES)
        versions = [item["metadata"]["resourceVersion"] for item in (document, *nodes.values())]
        if self._settled_versions.get(name) == versions:
            return
        before, inputs = (
            parse_rollout_status(document),
            {"reason": document["spec"].get("forceRedeploymentReason", "")},
        )
        after = self._rollouts[name].step(before, self._pods[name].read_nodes(), inputs)
        if after != before:
            status = build_operator_status(after, document["status"]["conditions"], now=self._cluster.now)
            self._store.update(resource, "cluster", lambda document: {**document, "status": status})
        elif after.is_done and after.inputs == inputs:
            self._settled_versions[name] = versions

    @property
    def rollout(self):
        return parse_rollout_status(self._store.find(ETCDS, "cluster"))

    def find_condition(self, kind):
        reported = self._store.find(ETCDS, "cluster")["status"]["conditions"]
        return next((condition for condition in reported if condition["type"] == kind), None)

    def describe_cluster_operators(self):
        by_name = {}
        has_lasted = partial(conditions.is_past_inertia, self._cluster.release, self._cluster.now)
        for name, resource in {"etcd": ETCDS, **self._others}.items():
            if document := self._store.find(resource, "cluster"):
                reports = conditions.summarize_conditions(document["status"]["conditions"], has_lasted)
                by_name[name] = [
                    {"type": r.type, "status": str(r.status), "message": r.message} for r in reports
                ]
                progressing = next(item for item in by_name[name] if item["type"] == "Progressing")
                progressing["lastTransitionTime"] = max(  # library-go's UnionCondition takes the latest
                    item.get("lastTransitionTime", "")
                    for item in document["status"]["conditions"]
                    if item["type"].endswith("Progressing")
                )
        by_name.get("etcd", []).extend(self.extra_conditions)
        for document in self._store.list(MACHINE_SETS):
            reported = document.get("status", {}).get("conditions", ())
            degraded = [item for item in reported if item["type"] == "Degraded"]  # it never shows Error
            by_name["control-plane-machine-set"] = [{"type": "Available", "status": "True"}, *degraded]
        for name, kind in self.other_conditions.items():
            true_types = (kind,) if kind == "Degraded" else (kind, "Available")
            by_name[name] = [
                {"type": true_type, "status": "True", "message": "rolling"} for true_type in true_types
            ]
        return [
            {"metadata": {"name": name}, "status": {"conditions": items}} for name, items in by_name.items()
        ]

    def list_progressing(self):
        return [
            operator["metadata"]["name"]
            for operator in self.describe_cluster_operators()
            if operator["metadata"]["name"] in ("etcd", *self._others)
            and any(
                item["type"] == "Progressing" and item["status"] == "True"
                for item in operator["status"]["conditions"]
            )
        ]


class EtcdClient:
    """The operator's access to etcd. ``poll`` reads what it sees in one round."""

    def __init__(self, cluster):
        self._cluster = cluster
        self._source, self._members, self._healthy_ids = None, (), set()

    def poll(self):
        cluster, quorum = self._cluster, self._cluster.etcd.quorum
        members = quorum.state.members if quorum else ()
        if members is not self._source:
            self._source = members
            self._members = tuple(LabMember(m.hex_id, m.name, m.peer_urls[0], m.learner) for m in members)
        hosts = quorum.hosts if quorum else ()
        self._healthy_ids = {
            f"{host.etcd.data.member_id:x}" for host in hosts if not cluster.check_serving_certificate(host)
        }

    def list_members(self):
        if self._members and self._cluster.operators.cannot_list_members:
            raise MemberListError
        return self._members

    def is_member_healthy(self, member):
        return not member.learner and member.id in self._healthy_ids

    def post(self, name, path, body):
        cluster, quorum = self._cluster, self._cluster.etcd.quorum
        if path.endswith("/add"):
            (peer_url,) = body["peerURLs"]
            quorum.add_member(cluster.etcd.make_member_id(), peer_url, learner=body["isLearner"])
            host = next(host for host in cluster.hosts.values() if host.peer_url == peer_url)
            cluster.operators.events.append(("add", host.name))
        elif path.endswith("/remove"):
            member = quorum.state.find_member(int(body["ID"]))
            quorum.remove_member(member.id)
            cluster.etcd.settle()
            cluster.operators.events.append(("remove", member.name))
        elif cluster.operators.is_promotion_delayed:
            raise EtcdError("context deadline exceeded")
        else:
            quorum.promote_member(int(body["ID"]))
            cluster.operators.events.append(("promote", quorum.state.find_member(int(body["ID"])).name))
        return {}


class OtherPods:
    """One of the three other static pods on all nodes."""

    def __init__(self, cluster, name):
        self._cluster, self._name = cluster, name

    def read_nodes(self):
        states = []
        for name in self._cluster.nodes.control_plane:
            host = self._cluster.hosts[name]
            pod = host.pods.get(self._name)
            is_ready = pod is not None and self._cluster.now - pod.started_at >= POD_READY_SECONDS
            # Only its kubelet deletes a mirror pod, so that of a host that is down stays in the API.
            manifest = (pod and pod.manifest) if host.is_on else host.files.get(MANIFESTS[self._name])
            states.append(NodeState(host.node, manifest and manifest.revision, is_ready))
        return tuple(states)

    def start_installer(self, node):
        host = self._cluster.hosts[node.name]
        is_ready = not find_not_ready_time(self._cluster.store.find(NODES, node.name))
        return is_ready and host.can_start_pods and not host.is_partitioned

    def finish_installer(self, node, revision, all_nodes):
        host = self._cluster.hosts[node.name]
        if not host.is_on:
            raise EtcdError(f"{node.name} lost power during the installation")
        host.install(self._name, revision)


class EtcdPods(OtherPods):
    """etcd's pods, as their kubelets last reported them."""

    def __init__(self, cluster):
        super().__init__(cluster, "etcd")

    def read_nodes(self):
        pods, states = self._cluster.store.get_all(PODS), []
        for name, node in self._cluster.nodes.control_plane.items():
            report = pods[f"etcd-{name}"]["report"] if f"etcd-{name}" in pods else (None, False, False, "")
            label, is_ready, awaits_member, waiting = report
            states.append(
                NodeState(
                    self._cluster.hosts[name].node,
                    label,
                    is_ready and not find_not_ready_time(node),  # Kubernetes marks the pods of such a node
                    awaits_member,
                    find_not_ready_time(node),
                    (("etcd", waiting),) if waiting else (),
                )
            )
        return tuple(states)

    def start_installer(self, node):
        can_start = self._cluster.hosts[node.name].is_installer_running = super().start_installer(node)
        return can_start

    def finish_installer(self, node, revision, all_nodes):
        host, operators = self._cluster.hosts[node.name], self._cluster.operators
        host.is_installer_running = False
        if host.is_on and host.installer_failures:
            host.installer_failures -= 1
            raise InstallerError(INSTALLER_ERROR)
        super().finish_installer(node, revision, all_nodes)
        operators.events.append(("install", node.name, revision))
        if self._cluster.etcd.quorum:
            operators.install_certificates(host)
