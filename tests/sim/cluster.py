"""The whole simulated cluster: its hosts, etcd, the API and the controllers, on one clock."""

import copy
import itertools
import json
from contextlib import suppress
from dataclasses import replace

from etcdtui.etcd.cluster_version import CLUSTER_VERSION_KEY
from etcdtui.lab.api.writes import check_identity
from etcdtui.lab.hosts.fleet import PowerState
from etcdtui.lab.metadata import format_timestamp
from etcdtui.lab.object_changes import apply_merge_patch, finish_deletion, get_name, request_deletion
from etcdtui.lab.object_store import (
    BARE_METAL_HOSTS,
    ETCDS,
    MACHINES,
    NODES,
    PODS,
    POOLS,
    make_already_exists_error,
    make_bad_request_error,
    make_not_found_error,
)
from etcdtui.lab.operators import quorum_guard
from etcdtui.lab.operators.provisioning import machine_set
from etcdtui.lab.releases import LAB_RELEASES
from etcdtui.model.membership.members import EndpointStatus, Member
from etcdtui.openshift import ovn
from tests.sim.api import CLUSTER_VERSIONS, INFRASTRUCTURES, NETWORKS, ApiServers, ObjectStore
from tests.sim.data import INSTALLATION, EtcdState, MemberData
from tests.sim.etcd import Etcd, EtcdError
from tests.sim.files import DATA, STATIC_PODS
from tests.sim.hosts import Host
from tests.sim.machine_config import MASTER_POOL, MachineConfigOperator
from tests.sim.machines import INSTALLATIONS, Machines
from tests.sim.naming import Naming
from tests.sim.nodes import SIGNERS, Nodes
from tests.sim.operators import DAY, FIRST_REVISION, REAL_DELAYS, Operators
from tests.sim.scheduler import Scheduler

STEP_SECONDS = 4.0  # on average, between two rounds of the kubelets and controllers
WRITES_PER_STEP = 8
NETWORK_KEY = "/kubernetes.io/config.openshift.io/networks/cluster"
OPENSHIFT_ID = "11111111-2222-3333-4444-555555555555"
NODE_1, NODE_2, NODE_3 = "masternode1", "masternode2", "masternode3"
# Further releases differ from the lab's only in the rules of their controllers.
RELEASES = LAB_RELEASES | {
    name: replace(LAB_RELEASES[model], name=name, openshift_version=version)
    for name, model, version in (("4.14", "4.12", "4.14.38"), ("4.22", "newest", "4.22.1"))
}


class SimulatedCluster:
    """A healthy cluster named prod. masternode1 leads, and the members have the IDs 0xA1, 0xA2 and so on.

    ``machines`` is "api", "set" (an active control plane machine set), "none", or bare metal whose hosts are
    provisioned ("metal"), externally provisioned ("external") or unmanaged ("agent"). Without
    ``has_operator`` it is plain Kubernetes.

    A control plane that has grown has a smaller ``installed_size``. With ``static_addresses``, "api" and
    "set" are on vSphere, where a new Machine waits for ``machines.bind_address_claims``. ``names`` is a style
    of ``Naming``.

    ``changes`` lists what etcdtui changed, as (host or "API", verb, arguments...).
    """

    def __init__(
        self,
        *,
        release="4.16",
        seed=0,
        size=3,
        machines="api",
        has_operator=True,
        delays=REAL_DELAYS,
        installed_size=None,
        ipv6=False,
        names="plain",
        static_addresses=False,
    ):
        self.scheduler = Scheduler(seed)
        self.process = self.scheduler.start_process()
        self.release, self.has_operator = RELEASES[release], has_operator
        self.has_backup_script = has_operator  # the hosts keep it if a test stops the operator
        self.naming, self.installed_size = Naming(names, ipv6, size), installed_size or size
        self.hosts, self.step_seconds = {}, STEP_SECONDS
        self.etcd = Etcd(self.scheduler, self.hosts, self.release)
        self.store = ObjectStore(self.scheduler, self.etcd)
        self.api = ApiServers(self.scheduler, self.hosts, self.etcd, self.release)
        self.nodes, self.machines = Nodes(self), Machines(self)
        self.metal = self.machines.metal
        self.operators = Operators(self, delays)
        self.machine_config = MachineConfigOperator(self)
        self.changes, self.started_jobs = [], []
        self.link_speeds = (1e9, 1e9)  # bytes per second from the hosts, and to them
        self.observers = []  # called after every change by etcdtui, and after every round
        # Faults. A command with the word fails with the error; one of OpenShift's scripts fails with the
        # message, or hangs while that is "hang", when it is about to print the text.
        self.command_failures, self.script_failures = {}, {}
        self._install(size, machines, static_addresses)
        self.process.start_thread("cluster", self._run)

    def clone(self):
        """Return an independent copy, which is much cheaper than getting a new cluster into this state."""
        jobs = [job for host in self.hosts.values() for job in host.jobs.values()]
        assert all(job.state != "running" for job in jobs), "a running job cannot be copied"
        unchanging = (self.release, *(host.node for host in self.hosts.values()))
        clone = copy.deepcopy(self, {id(item): item for item in unchanging} | {id(self.observers): []})
        clone.process.start_thread("cluster", clone._run)
        return clone

    # -- Time

    @property
    def now(self):
        return self.scheduler.now()

    def advance(self, seconds):
        deadline = self.scheduler.elapsed + seconds
        while self.scheduler.elapsed < deadline:
            self.scheduler.wait(deadline - self.scheduler.elapsed)
        self.etcd.settle()

    def advance_until(self, condition, limit=3600):
        """Return how many seconds it took."""
        started_at = self.now
        while not condition():
            assert self.now - started_at < limit, f"not within {limit} s: {self.operators.events}"
            self.advance(STEP_SECONDS / 2)
        return self.now - started_at

    def _run(self):
        while True:
            self.process.sleep(self.step_seconds * self.scheduler.random.uniform(0.75, 1.25))
            self._step()

    def _step(self):
        is_api_up = self.api.is_up
        does_api_hang = not is_api_up and self.api.holds_up_kubelets
        for host in self.hosts.values():
            host.run_kubelet(is_api_up, does_api_hang)
            host.run_api_server(self.etcd.quorum is not None)
        self.etcd.step()
        if self.etcd.quorum:
            self.last_agreed_state = self.etcd.quorum.state
        self.api.update_caches()
        if self.api.is_up:
            self.enforce_quota(self.etcd.quorum)
        can_write = self.api.is_up and not self.etcd.quorum.state.alarms
        if can_write:
            renewal = (self.etcd.quorum.state.revision + WRITES_PER_STEP, self.now)
            self.etcd.quorum.commit(writes=WRITES_PER_STEP, renewal=renewal)
            self.nodes.step()
            self.machines.step()
        else:
            self.nodes.note_outage()
        self.machine_config.step(api_is_up=can_write)
        if self.has_operator:
            self.operators.step(api_is_up=can_write)
        for observe in self.observers:
            observe()

    # -- The installation

    def _install(self, size, machines, static_addresses):
        hosts = [self.build_host(number) for number in range(1, size + 1)]
        members = tuple(Member(0xA0 + h.number, h.name, (h.peer_url,), (h.client_url,)) for h in hosts)
        version = {
            "spec": {"clusterID": OPENSHIFT_ID},
            "status": {"desired": {"version": self.release.openshift_version}},
        }
        network = {"status": {"networkType": ovn.OVN_NETWORK_TYPE}}
        keys = {CLUSTER_VERSION_KEY.decode(): json.dumps(version), NETWORK_KEY: json.dumps(network)}
        log = tuple(
            (revision, key, value) for revision, (key, value) in zip(itertools.count(2), keys.items())
        )
        state = EtcdState(INSTALLATION, 0xC1, members, log=log)
        for host, member in zip(hosts, members, strict=True):
            host.booted_at -= 9 * DAY
            host.kubelet_certificates = set(SIGNERS)
            for pod in STATIC_PODS:
                host.install(pod, FIRST_REVISION)
                host.start_pod(pod, host.booted_at)
            host.etcd.data = host.files[DATA] = MemberData(member.id, state, modified=self.now)
            host.etcd_installed_at = host.etcd.ready_at = host.booted_at
        self.etcd.settle()
        self.nodes.step()
        self.operators.issue_certificates()
        if self.has_operator:
            self.store.create(CLUSTER_VERSIONS, {"metadata": {"name": "version"}, **version})
            self.store.create(NETWORKS, {"metadata": {"name": "cluster"}, **network})
            topology = "SingleReplica" if size == 1 else "HighlyAvailable"
            cloud = "VSphere" if static_addresses else "AWS"
            platform = {"api": cloud, "set": cloud, "none": "None"}.get(machines, "BareMetal")
            status = {"controlPlaneTopology": topology, "platformStatus": {"type": platform}}
            self.store.create(INFRASTRUCTURES, {"metadata": {"name": "cluster"}, "status": status})
            self.operators.write_initial_status()
            if machines != "none":
                self.machines.create_initial_machines(
                    INSTALLATIONS.get(machines), static_addresses=static_addresses
                )
            if machines == "set":
                machine_set.create_machine_set(self.store, "openshift-machine-api", size)
        self._step()
        self.operators.expire_guard_health()  # what a test arranges first has been so for a while
        self._backdate_objects(hosts[0].booted_at)

    def _backdate_objects(self, installed_at):
        """etcdtui is patient with whatever is new, which an installed cluster must not profit from."""
        timestamp = format_timestamp(installed_at)
        for resource in (NODES, MACHINES, BARE_METAL_HOSTS, PODS):
            for name, document in self.store.get_all(resource).items():
                conditions = [
                    {**item, "lastTransitionTime": timestamp}
                    for item in document["status"].get("conditions", ())
                ]
                self.store.patch(
                    resource,
                    name,
                    {"metadata": {"creationTimestamp": timestamp}, "status": {"conditions": conditions}},
                )

    # -- What people do

    def build_host(self, number):
        """Boot a host with empty disks. It takes the place of a former host with its name."""
        host = Host(self.scheduler, number, self.naming)
        if former := self.hosts.get(host.name):
            former.power_off(PowerState.DESTROYED)
        self.hosts[host.name] = host
        return host

    def create_object(self, resource, document, *, dry_run=False, strict=False):
        """Unlike the store, these methods apply defaults, webhooks and finalizers. They raise LabApiError."""
        server_fields = dict.fromkeys(("creationTimestamp", "deletionTimestamp"))
        document = apply_merge_patch(document, {"metadata": server_fields, "status": None})
        document = self.metal.admit(resource, document, strict=strict)
        if "resourceVersion" in document["metadata"] and not dry_run:
            raise make_bad_request_error("resourceVersion should not be set on objects to be created")
        if self.store.find(resource, get_name(document)):
            raise make_already_exists_error(resource, get_name(document))
        return document if dry_run else self.store.create(resource, document)

    def patch_object(self, resource, name, patch, **options):
        return self.replace_object(
            resource, name, apply_merge_patch(self.store.find(resource, name), patch), **options
        )

    def replace_object(self, resource, name, document, *, dry_run=False, strict=False):
        before = self.store.find(resource, name)
        if before is None:
            raise make_not_found_error(resource, name)
        check_identity(resource, before["metadata"], document["metadata"])
        document = self.metal.admit(resource, document, before, strict=strict)
        if not dry_run:
            document = self.store.update(resource, name, lambda _: document)
            if before["metadata"].get("finalizers"):
                finish_deletion(self.store, resource, document)
        return document

    def delete_object(self, resource, name):
        document = self.store.find(resource, name)
        if document is None:
            return
        request_deletion(self.store, resource, document, self.now)
        if resource == NODES:
            self.store.delete(PODS, f"etcd-{name}")

    def put(self, key, value="value"):
        self.etcd.settle()
        self.etcd.quorum.put(key, value)

    def remove_member(self, name):
        self.etcd.settle()
        self.etcd.quorum.remove_member(self.get_member_id(name))
        self.etcd.settle()

    def set_quorum_guard(self, *, off):
        overrides = {quorum_guard.OVERRIDE_KEY: True} if off else None
        self.store.patch(ETCDS, "cluster", {"spec": {"unsupportedConfigOverrides": overrides}})

    def start_pool_update(self, first=None):
        """Render a new configuration for the master pool, which is created if need be.

        The node ``first`` stands for the one in the first zone. Otherwise the oldest begins.
        """
        self.machine_config.render_configuration(first)

    def set_pool_paused(self, *, paused):
        self.store.patch(POOLS, MASTER_POOL, {"spec": {"paused": paused}})

    def raise_alarm(self, kind, name=NODE_1):
        quorum = self.etcd.quorum
        quorum.commit(alarms=(*quorum.state.alarms, (self.get_member_id(name), kind)))

    def enforce_quota(self, quorum):
        """Any member that applies a write with a full database raises the alarm."""
        for data in (host.etcd.data for host in quorum.hosts):
            if data.file_bytes >= self.etcd.quota and not quorum.state.alarms:
                quorum.commit(alarms=((data.member_id, "NOSPACE"),))

    def fill_database(self, *names):
        """Let the databases reach their quota, and raise the alarm as ``raise_alarm`` does."""
        self.etcd.quota = 100 << 20
        # With more data in use, a simulated snapshot would look truncated.
        self.set_database_size(live=48 << 10, history=16 << 10, free=self.etcd.quota)
        self.raise_alarm("NOSPACE", *names)

    def set_database_size(self, *, live, history=0, free=0):
        """Set the bytes of current data, of old revisions, and of free pages on every member."""
        self.etcd.quorum.commit(live_bytes=live, history_bytes=history)
        for host in self.etcd.quorum.hosts:
            host.data.file_bytes = live + history + free

    # -- What is true of it

    @property
    def state(self):
        """The state of etcd's quorum, or None."""
        self.etcd.settle()
        return self.etcd.quorum.state if self.etcd.quorum else None

    def get_host(self, number):
        return self.hosts[self.naming.name_node(number)]

    def get_member_id(self, name):
        states = (
            [self.state] if self.state else [host.data.state for host in self.hosts.values() if host.data]
        )
        return next(member.id for state in states for member in state.members if member.name == name)

    @property
    def voting_hosts(self):
        state = self.state
        voter_ids = {member.id for member in state.voters} if state else ()
        return (
            sorted(host.name for host in self.etcd.quorum.hosts if host.etcd.data.member_id in voter_ids)
            if state
            else []
        )

    @property
    def running_origins(self):
        """The origin of the data of each host on which etcd is running."""
        return {
            name: host.etcd.data.state.origin for name, host in self.hosts.items() if host.is_etcd_listening
        }

    @property
    def lock_holders(self):
        return {name: host.lock.run for name, host in self.hosts.items() if host.lock and host.is_on}

    @property
    def live_machines(self):
        return [
            m["metadata"]["name"]
            for m in self.machines.list_masters()
            if "deletionTimestamp" not in m["metadata"]
        ]

    @property
    def is_guard_off(self):
        return quorum_guard.is_overridden(self.store.find(ETCDS, "cluster")["spec"])

    @property
    def is_pool_paused(self):
        pool = self.store.find(POOLS, MASTER_POOL)
        return bool(pool and pool.get("spec", {}).get("paused"))

    def list_changes(self, *words):
        return [change for change in self.changes if set(words) <= set(change)]

    def stays_stable(self, seconds=300):
        """Return whether the operator changes nothing more, and every node votes at the latest revision."""
        before = (self.operators.rollout, len(self.operators.events))
        self.advance(seconds)
        with suppress(EtcdError):
            rollout = self.operators.rollout
            is_unchanged = before == (rollout, len(self.operators.events))
            return is_unchanged and rollout.is_done and self.voting_hosts == sorted(rollout.current)
        return False

    # -- For the other parts of the simulation

    def record_change(self, *change):
        self.changes.append(change)
        for observe in self.observers:
            observe()

    def check_serving_certificate(self, host):
        """Return openssl's verify code."""
        certificate = host.certificates.get("serving")
        return certificate.verify(self.now) if certificate else 0

    def list_etcd_containers(self, host):
        return ("etcd", "etcd-readyz") if host.pods["etcd"].manifest.restore else self.release.containers

    def list_containers(self, host):
        """Return the name, namespace and pod of each running container."""
        containers = list(host.foreign_containers)
        for pod in host.pods:
            names = self.list_etcd_containers(host) if pod == "etcd" else (pod,)
            running = (name for name in names if name != "etcd" or host.is_etcd_running)
            containers += [(name, f"openshift-{pod}", f"{pod}-{host.name}") for name in running]
        return containers

    def find_etcdctl_container(self, host):
        """Return the ID of a running container that has etcdctl, or ""."""
        pod = host.pods.get("etcd")
        if pod is None or (pod.manifest.restore and not host.is_etcd_running):
            return ""
        return f"{round(pod.started_at):064x}"

    def read_status(self, host):
        data, quorum = host.etcd.data, self.etcd.find_quorum(host)
        state = data.state
        errors = [f"memberID:{member_id} alarm:{kind} " for member_id, kind in state.alarms]
        used_bytes = state.live_bytes + state.history_bytes
        index = state.index // 2 if host.etcd.is_catching_up else state.index
        status = EndpointStatus(
            cluster_id=state.cluster_id,
            member_id=data.member_id,
            version=self.etcd.version,
            db_size=max(data.file_bytes, used_bytes),
            db_in_use=used_bytes,
            leader_id=quorum.leader_id if quorum else 0,
            raft_term=state.term,
            raft_index=index,
            raft_applied=index,
            revision=data.stored_state.revision - (state.index - index) // 2,  # not every entry is a write
            learner=state.find_member(data.member_id).learner,
            errors=tuple(errors),
        )
        return status if quorum else replace(status, errors=("etcdserver: no leader", *errors))
