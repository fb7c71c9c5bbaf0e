"""A control plane host: its power, its faults, and the kubelet that runs its static pods."""

from dataclasses import dataclass
from pathlib import Path

from etcdtui.lab.hosts.fleet import PowerState
from etcdtui.lab.paths import LabNode
from etcdtui.model.cluster.platform import DiskSpace, TimeSource
from tests.sim.data import MemberData
from tests.sim.files import DATA, LAYOUT, MANIFESTS, RESTORE_PODS, HostFiles, Manifest

# etcd closes its client port at once, but its pod uses the whole grace period, even if etcd is dead.
STOP_SECONDS = {
    "etcd": 30.0,
    "kube-apiserver": 130.0,
    "kube-controller-manager": 15.0,
    "kube-scheduler": 15.0,
}
FIRST_BACKOFF_SECONDS, MAX_BACKOFF_SECONDS = 10.0, 300.0
KUBELET_START_SECONDS = 22.0  # without an API, it first tries twice to read its Node
# While an API server without etcd answers at the API's address: both of those reads, and each attempt to
# replace a mirror pod, which comes before each of the usual pod's three init containers and before etcd.
HANGING_START_SECONDS, HANGING_WRITE_SECONDS, USUAL_POD_STAGES = 120.0, 34.0, 4
BALANCER_CHECK_SECONDS = 15.0  # until the load balancer gives up a server that no longer listens
API_SERVER_EXIT_SECONDS = 20.0  # if it starts without etcd
SHORT_RUN_SECONDS = 60.0  # of an etcd that is stopped again and again
KEPT_REVISIONS = 5
GIB = 1 << 30


@dataclass(eq=False)
class EtcdContainer:
    id: str
    started_at: float
    attempt: int = 0
    data: MemberData | None = None  # set once etcd itself has started
    stall: str = ""  # "frozen", "hung" or "defragmenting"
    stalled_at: float | None = None
    defragmented: tuple[float, float] | None = None  # the start and end of the latest defragmentation
    awaits_member: bool = False
    has_found_data: bool = False  # when it began to look for its member
    is_catching_up: bool = False  # a learner that is too far behind to be promoted
    ignores_clients: bool = False  # it hangs for them, but still votes
    finished_at: float | None = None
    exit_code: int | None = None
    last_line: str = ""
    exit_reason: str = ""  # as the runtime reports it, such as OOMKilled
    ready_at: float | None = None  # etcd answers no client until it has been part of a quorum
    signalled_at: float | None = None  # when etcd logged that it shuts down
    successor: EtcdContainer | None = None  # if its process has outlived it: the one that waits for the ports

    @property
    def is_running(self):
        return self.finished_at is None


@dataclass(eq=False)
class Pod:
    manifest: Manifest
    started_at: float  # in the future while the kubelet backs off
    stops_at: float | None = None
    needs_etcd: bool = False  # an API server that was killed, and has not reached etcd since


class Host:
    """A test may assign to the faults at any time."""

    def __init__(self, scheduler, number, naming):
        self._scheduler, self.number = scheduler, number
        self.name = self.hostname = naming.name_node(number)
        self.address = naming.make_address(number)
        self.node = LabNode(self.name, Path("/nowhere"), 2379, 2380, 9978, 22, address=self.address)
        self.client_url, self.peer_url = self.node.client_url, self.node.peer_url
        self.power, self.booted_at = PowerState.ON, scheduler.now()
        self.process = scheduler.start_process()  # its commands and jobs
        self.files = HostFiles()
        self.files.make_directory(LAYOUT.data)
        self.pods, self.etcd = {}, None  # ``etcd`` is its latest container
        self.previous_etcd = None  # of the same pod
        self.last_boot = None  # its time, and the last two containers, whose log files have outlived them
        self.etcd_installed_at = self.booted_at  # when its manifest was written
        self.certificates = {}  # by kind
        self.jobs, self.lock = {}, None
        self.debug_pods = set()
        self.is_installer_running = False
        self.running_etcdctl_count = 0  # processes of the host's own copy, which cannot be written meanwhile
        self.must_register = True  # a kubelet creates its Node only when it starts
        self.kubelet_certificates = set()  # their signers
        self.chassis_id = (
            f"chassis-{number}-{self.booted_at:.3f}"  # Open vSwitch makes one at its first start
        )
        self.kubelet_started_at, self.has_reached_api = self.booted_at, True
        self._pod_workers = {}  # the manifest for which this kubelet has started a pod of each name
        self._manifest_times = {}  # by pod: its manifest, and when that was first seen
        self._api_backoff = self._api_hangs_until = 0.0
        # Faults
        self.has_images = True  # if not, its registry is down too
        self.discarded_entry_count = 0  # what the etcd of a quorum restore logs
        self.kubelet = "active"
        self.is_runtime_up = True
        self.runtime_delay = 0.0  # seconds until it answers crictl, as on an overloaded host
        self.is_partitioned = False  # from its peers and the API servers, but not from etcdtui
        self.is_slow = False
        self.drops_packets = False  # a closed port does not answer, as behind a firewall or under load
        self.journal_lines = ("Started.",)  # of the kubelet and of CRI-O
        self.crash_lines = ()  # etcd exits with the first of these at every start
        self.restart_exit_code = None  # if set, each run of etcd ends with it soon after its start
        self.run_seconds = None  # of each such run, in place of SHORT_RUN_SECONDS
        self.kubelet_waits_until = 0.0  # for the API, before it starts etcd's pod; a restart ends that
        self.installer_failures = 0  # count of its next installers of etcd that fail
        self.start_script_error = ""  # the container exits with this line before it looks for its member
        self.disk = DiskSpace("/var", 100 * GIB, 50 * GIB)
        self.has_read_errors = False  # commands can list its members' databases, but not read them
        self.data_is_mount_point = False
        self.unmounted_files = None  # those on etcd's disk, while that is not mounted
        self.clock_offset, self.time_source = 0.0, TimeSource("ntp1", 0.0, 60.0)
        self.foreign_containers = []  # (name, namespace, pod) of running containers that are not OpenShift's
        self.script_forgets_pods = False  # cluster-restore.sh starts only etcd
        self.api_fault = ""  # why its API server does not serve: a key of ``faults.API_SERVER_FAULTS``
        self.ssh_fault = ""  # a key of ``connections.SSH_ERRORS``
        self.key_fingerprint = ""  # of an unknown SSH key, once that has changed
        self.nologin_seconds = 0.0  # after each boot, for which pam_nologin refuses the user
        self.lost_requests = self.lost_responses = 0  # counts of its next commands whose connection drops

    @property
    def disk(self):
        """The disk as it was last set, less what has been written since.

        Whatever has filled it completely also takes any space that is freed.
        """
        disk = self.assigned_disk
        free = disk.free and disk.free + self._counted_bytes - self.files.count_bytes()
        return DiskSpace(disk.path, disk.total, min(max(free, 0), disk.total), disk.inodes_free)

    @disk.setter
    def disk(self, disk):
        self.assigned_disk, self._counted_bytes = disk, self.files.count_bytes()

    @property
    def is_on(self):
        return self.power is PowerState.ON

    @property
    def can_start_pods(self):
        return self.is_on and self.kubelet == "active" and self.is_runtime_up

    @property
    def data(self):
        return self.files.get(DATA)

    @property
    def is_etcd_running(self):
        return self.etcd is not None and self.etcd.is_running

    @property
    def is_etcd_listening(self):
        return self.is_etcd_running and self.etcd.data is not None and self.pods["etcd"].stops_at is None

    @property
    def is_etcd_working(self):
        return self.is_etcd_listening and not self.etcd.stall

    @property
    def is_etcd_answering(self):
        return self.is_etcd_working and self.etcd.ready_at is not None and not self.etcd.ignores_clients

    @property
    def can_serve_api_servers(self):
        """For a member of the quorum. They are clients like any other."""
        return self.has_valid_certificate("serving") and not (self.etcd and self.etcd.ignores_clients)

    def has_valid_certificate(self, kind):
        certificate = self.certificates.get(kind)
        return certificate is None or not certificate.verify(self._scheduler.now())

    def unmount_data(self):
        self.end_etcd(137)
        self.unmounted_files = {path: self.files.pop(path) for path in self.files.list_tree(LAYOUT.data)}
        self.files.make_directory(LAYOUT.data)

    def mount_data(self):
        """The disk hides whatever was written below its mount point meanwhile."""
        self.files.remove(LAYOUT.data)
        self.files.update(self.unmounted_files)
        self.unmounted_files = None

    def power_off(self, power=PowerState.OFF):
        self.power, self.is_installer_running = power, False
        self.end_etcd(255)
        self.pods.clear()
        self.debug_pods.clear()
        self.process.kill()

    def power_on(self):
        assert self.power is PowerState.OFF
        self.last_boot = self.booted_at, self.previous_etcd, self.etcd
        self.power, self.booted_at = PowerState.ON, self._scheduler.now()
        self.process = self._scheduler.start_process()
        self.start_kubelet()

    def start_kubelet(self):
        self.kubelet, self.must_register, self.kubelet_waits_until = "active", True, 0.0
        self.read_manifest_times()
        self.kubelet_started_at, self.has_reached_api = self._scheduler.now(), False
        self._pod_workers = {name: pod.manifest for name, pod in self.pods.items() if self._is_wanted(name)}
        self._api_backoff = 0.0
        if server := self.pods.get("kube-apiserver"):
            server.started_at = min(server.started_at, self.kubelet_started_at + KUBELET_START_SECONDS)

    def kill_api_server(self):
        manifest, starts_at = self.pods["kube-apiserver"].manifest, self._scheduler.now() + self._api_backoff
        self.pods["kube-apiserver"] = Pod(manifest, starts_at, needs_etcd=True)
        self._api_backoff = min(max(FIRST_BACKOFF_SECONDS, 2 * self._api_backoff), MAX_BACKOFF_SECONDS)

    def run_api_server(self, has_etcd):
        server, now = self.pods.get("kube-apiserver"), self._scheduler.now()
        if server is None or server.stops_at is not None or now < server.started_at:
            return
        if not server.needs_etcd:
            if now > server.started_at + 2 * MAX_BACKOFF_SECONDS:
                self._api_backoff = 0.0
        elif not (self.can_start_pods and self.disk.free):
            server.started_at = now + FIRST_BACKOFF_SECONDS
        elif has_etcd:
            server.needs_etcd = False
        elif now >= server.started_at + API_SERVER_EXIT_SECONDS:
            self.kill_api_server()

    def _is_held_up_by_api(self, name):
        manifest, written_at = self._manifest_times[name]
        mounts_at = 0.0 if self.has_reached_api else self.kubelet_started_at + HANGING_START_SECONDS
        stages = USUAL_POD_STAGES if name == "etcd" and not manifest.restore else 1
        return self._scheduler.now() < max(mounts_at, written_at + stages * HANGING_WRITE_SECONDS)

    def read_manifest_times(self):
        known, now = self._manifest_times, self._scheduler.now()
        for name in MANIFESTS:
            if (manifest := self.files.find_manifest(name)) is None:
                known.pop(name, None)
            elif name not in known or known[name][0] is not manifest:
                known[name] = (manifest, now)
        return {name: time for name, (_, time) in known.items()}

    def end_etcd(self, exit_code, last_line=""):
        if self.is_etcd_running:
            etcd = self.etcd
            etcd.finished_at, etcd.exit_code, etcd.last_line = self._scheduler.now(), exit_code, last_line

    def detach_etcd(self):
        """The runtime loses track of etcd's process, which goes on serving. The kubelet starts another."""
        container_id = self._scheduler.random.randbytes(32).hex()
        self.etcd.successor = EtcdContainer(container_id, self._scheduler.now(), self.etcd.attempt + 1)

    @property
    def has_stray_etcd(self):
        return self.is_etcd_running and self.etcd.successor is not None

    def install(self, pod, revision):
        """Write a revision's files, and its manifest over whatever is there. Old revisions are pruned."""
        self.files[f"{LAYOUT.resources}/{pod}-pod-{revision}/{pod}-pod.yaml"] = Manifest(revision)
        self.files[MANIFESTS[pod]] = Manifest(revision)
        self.files.remove(f"{LAYOUT.resources}/{pod}-pod-{revision - KEPT_REVISIONS}")
        if pod == "etcd":
            self.etcd_installed_at = self._scheduler.now()
            self.files.update({path: Manifest(revision, kind) for kind, path in RESTORE_PODS.items()})

    def run_kubelet(self, is_api_up, does_api_hang):
        """Until it reaches the API, it stops no pod (deletePod) and frees no name (allowStaticPodStart)."""
        self.has_reached_api |= is_api_up and not self.is_partitioned
        self.read_manifest_times()
        now, can_start_pods = self._scheduler.now(), self.can_start_pods
        if does_api_hang:
            self._api_hangs_until = now + BALANCER_CHECK_SECONDS
        does_api_hang = not is_api_up and now < self._api_hangs_until
        for name in MANIFESTS:
            pod, (manifest, _) = self.pods.get(name), self._manifest_times.get(name, (None, None))
            if pod is None:
                is_waiting = name == "etcd" and now < self.kubelet_waits_until
                if not self.has_reached_api:
                    is_name_taken = self._pod_workers.get(name, manifest) != manifest
                    is_waiting |= is_name_taken or now < self.kubelet_started_at + KUBELET_START_SECONDS
                is_waiting |= manifest is not None and does_api_hang and self._is_held_up_by_api(name)
                if (
                    manifest is not None
                    and can_start_pods
                    and not is_waiting
                    and self.disk.free
                    and self.has_images
                ):
                    self.start_pod(name, now)
            elif name == "etcd" and self.has_stray_etcd:
                # Stopping the pod does not end it. The next one waits for the ports too.
                if manifest is not None and manifest != pod.manifest and can_start_pods:
                    self.pods[name] = Pod(manifest, now)
                    self.detach_etcd()
            elif pod.stops_at is not None:
                if now >= pod.stops_at:
                    self._remove_pod(name)
            elif pod.manifest != manifest and can_start_pods and self.has_reached_api:
                self.stop_pod(name)
        if can_start_pods and self._is_wanted("etcd") and self.pods["etcd"].stops_at is None:
            if self.restart_exit_code is not None:
                self._end_short_run(now)
            self._restart_etcd_after_backoff(now)

    def _is_wanted(self, name):
        pod, manifest = self.pods.get(name), self.files.find_manifest(name)
        return pod is not None and (pod.manifest is manifest or pod.manifest == manifest)

    def stop_pod(self, name):
        pod, now = self.pods[name], self._scheduler.now()
        if name == "etcd" and self.is_etcd_working:
            self.etcd.signalled_at = now
        pod.stops_at = pod.stops_at or now + STOP_SECONDS[name]

    def start_pod(self, name, now):
        self._pod_workers[name] = manifest = self.files.find_manifest(name)
        self.pods[name] = Pod(manifest, now)
        if name == "etcd":
            self._start_etcd(now, attempt=0)

    def _remove_pod(self, name):
        if name == "etcd":
            self.end_etcd(0)
            self.last_boot = None  # the kubelet deletes the log files of a pod that is gone
        del self.pods[name]

    def _end_short_run(self, now):
        if self.is_etcd_listening and now - self.etcd.started_at >= (self.run_seconds or SHORT_RUN_SECONDS):
            if self.restart_exit_code != 137:  # SIGKILL leaves no line in the log
                self.etcd.signalled_at = now
            self.end_etcd(self.restart_exit_code)

    def _restart_etcd_after_backoff(self, now):
        etcd = self.etcd
        backoff = min(FIRST_BACKOFF_SECONDS * 2**etcd.attempt, MAX_BACKOFF_SECONDS)
        if not etcd.is_running and now >= etcd.finished_at + backoff and self.disk.free:
            self._start_etcd(now, etcd.attempt + 1)

    def _start_etcd(self, now, attempt):
        self.previous_etcd = self.etcd if attempt else None
        self.etcd = EtcdContainer(self._scheduler.random.randbytes(32).hex(), now, attempt)
