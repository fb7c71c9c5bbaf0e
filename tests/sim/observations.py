"""What etcdtui's probes would find out about the hosts and members, derived from the cluster's state."""

import math
import posixpath
from dataclasses import replace

from etcdtui.lab.object_store import MACHINES
from etcdtui.model.backups.host_files import ListedFile
from etcdtui.model.cluster.invariants.observations import PortState
from etcdtui.model.cluster.platform import Certificate, HostFacts, ManifestCopy
from etcdtui.model.cluster.probes.host_evidence import DataMounts, PullFailure
from etcdtui.model.cluster.probes.probe import (
    ConnectionAttempt,
    DataDirectoryInfo,
    HealthResponse,
    HostInspection,
    Port,
    ServerCertificate,
)
from etcdtui.model.cluster.storage.disk_contents import DiskContents, PathSize
from etcdtui.model.membership.members import DiskMetrics, Traffic
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.monitoring.member_probe import EVIDENCE_QUERY_TIMEOUT, HOST_COMMAND_TIMEOUT
from etcdtui.openshift import etcd_pod
from etcdtui.openshift.host.failure_output import MAX_MOVED_DATA_AGE_SECONDS
from etcdtui.openshift.host.host_output import parse_member_ids
from etcdtui.openshift.host.job_directory import describe_job_directory_fault
from etcdtui.openshift.host.lock_state import parse_lock
from etcdtui.openshift.host.probe_output import parse_machine_of_node
from etcdtui.openshift.host.reservation_state import parse_reservation
from tests.sim.containers import read_containers
from tests.sim.files import LAYOUT, MANIFESTS, MOVED_DATA, MOVED_MANIFEST_DIRECTORIES, File
from tests.sim.jobs import format_lock, format_reservation
from tests.support.clusters.host_evidence import SOUND_HOST_EVIDENCE

BACKUP_DIRECTORIES = LAYOUT.backup_search_paths
SCRAPE_INTERVAL = 10.0
NO_LEADER = SourceFailure(Fault.NO_LEADER, "No leader: no read can be confirmed.")


def find_client_problem(cluster, host, source):
    """Return why a client on ``source`` gets no answer from the host's etcd, or None."""
    if host is None or not host.is_on or _is_cut_off(host, source):
        return SourceFailure(Fault.SILENT, "No answer.")
    if not host.is_etcd_listening and not host.drops_packets:
        return SourceFailure(Fault.REFUSED, f"{host.client_url}: connection refused.")
    if not host.is_etcd_answering:
        return SourceFailure(Fault.SILENT, "No answer.")
    if cluster.check_serving_certificate(host):
        return SourceFailure(Fault.TLS, f"{host.client_url}: its certificate is not valid.")
    return None


def _is_cut_off(host, source):
    return host is not source and (host.is_partitioned or source.is_partitioned)


def find_host(cluster, url):
    """Return the host that has the URL's address, or None."""
    return next((host for host in cluster.hosts.values() if f"//{host.node.url_host}:" in url), None)


def check_port(cluster, url, source):
    host = find_host(cluster, url)
    if host is None or not host.is_on or _is_cut_off(host, source):
        return PortState.TIMED_OUT
    is_open = host.is_etcd_listening and url in (host.client_url, host.peer_url)
    closed = PortState.TIMED_OUT if host.drops_packets else PortState.REFUSED
    return PortState.OPEN if is_open else closed


def attempt_connections(cluster, member, source):
    for port, urls in ((Port.CLIENT, member.client_urls), (Port.PEER, member.peer_urls)):
        if urls:
            yield _attempt_connection(cluster, port, urls[0], source)


def _attempt_connection(cluster, port, url, source):
    host, state = find_host(cluster, url), check_port(cluster, url, source)
    attempt = ConnectionAttempt(source.name, port, url.removeprefix("https://"), state is PortState.OPEN)
    if state is PortState.REFUSED:
        return replace(attempt, problem=SourceFailure(Fault.REFUSED, f"{url}: connection refused."))
    is_client = port is Port.CLIENT
    if state is PortState.TIMED_OUT or not (host.is_etcd_answering if is_client else host.is_etcd_working):
        return replace(attempt, problem=SourceFailure(Fault.SILENT, "No answer."))
    kind = "serving" if is_client else "peer"
    if own := host.certificates.get(kind):
        name = "somebody" if own.has_wrong_name else host.name
        certificate = ServerCertificate(f"CN = {name}", "CN = signer", host.booted_at, own.not_after, (name,))
        attempt = replace(attempt, certificate=certificate, verify_code=own.verify(cluster.now))
    if attempt.verify_code:
        return replace(attempt, problem=SourceFailure(Fault.TLS, f"{url}: its certificate is not valid."))
    health = HealthResponse(200 if cluster.etcd.find_quorum(host) else 503)
    return replace(attempt, health=health) if is_client else attempt


def read_metrics(cluster, host):
    """A defragmentation shows in the interval between the scrapes before and after it."""
    started_at = round(host.etcd.started_at + host.clock_offset)
    metrics = DiskMetrics(0.004, 0.008, 0.002, 1, cluster.etcd.quota, SCRAPE_INTERVAL, started_at)
    if host.etcd.defragmented is None:
        return metrics
    start, end = host.etcd.defragmented
    scraped_at = min(cluster.now, end + SCRAPE_INTERVAL / 2)
    interval = DiskMetrics(
        window=scraped_at - start + SCRAPE_INTERVAL / 2, traffic=Traffic(defragmented=True)
    )
    return replace(metrics, intervals=((scraped_at, interval),))


def read_host_facts(cluster, host, *, has_host_access):
    manifest = host.files.get(MANIFESTS["etcd"])
    certificate_directory = f"{LAYOUT.host_certificates}/secrets/etcd-all-certs"
    facts = HostFacts(
        hostname=host.hostname,
        clock_offset=host.clock_offset,
        utc_offset=0,
        data_disk=host.disk,
        data_directory=LAYOUT.data,
        data_is_mount_point=host.data_is_mount_point or not has_host_access,  # the pod always mounts it
        leftover_files=tuple(
            n for n in host.files.list_directory(LAYOUT.data) if n not in ("member", "revision.json")
        ),
        certificates=tuple(
            Certificate(f"{certificate_directory}/etcd-{kind}-{host.name}.crt", certificate.not_after)
            for kind, certificate in host.certificates.items()
        ),
        etcdctl="container" if cluster.find_etcdctl_container(host) else "",
        openssl=True,
        former_members=parse_member_ids(
            host.files.get(LAYOUT.former_members_file, File()).content.decode().split()
        ),
        booted_at=host.booted_at,
        boot_id=f"{host.number}-{host.booted_at:.3f}",
    )
    copies = tuple(
        ManifestCopy(pod, path)
        for pod, usual_path in MANIFESTS.items()
        for path in host.files.list_manifests(pod)
        if path != usual_path
    )
    if copies:  # etcd's pod mounts their directory too
        names = tuple(host.files.list_directory(LAYOUT.manifests))
        facts = replace(facts, manifests=names, manifest_copies=copies)
    if not has_host_access:
        return etcd_pod.drop_host_only_facts(facts)
    return replace(
        facts,
        chassis_id=host.chassis_id,
        backup_disk=host.disk,
        job_directory_fault="" if host.disk.free else describe_job_directory_fault(f"full {LAYOUT.jobs}"),
        manifests=tuple(host.files.list_directory(LAYOUT.manifests)),
        pods_without_resources=tuple(_list_pods_without_resources(host.files)),
        backup_directory=LAYOUT.backups,
        searched_directories=BACKUP_DIRECTORIES,
        backups=tuple(_list_backup_files(host)),
        has_backup_script=cluster.has_backup_script and host.etcd is not None,  # installed with its first pod
        running_jobs=tuple(job_id for job_id, job in host.jobs.items() if job.state == "running"),
        lock=parse_lock(format_lock(host, cluster.now)),
        time_source=host.time_source,
        restore_pod=manifest and manifest.restore,
        reservation=parse_reservation(format_reservation(host, cluster.now)),
    )


def _list_pods_without_resources(files):
    for pod, path in MANIFESTS.items():
        if (
            path in files
            and f"{LAYOUT.resources}/{pod}-pod-{files[path].revision}/{pod}-pod.yaml" not in files
        ):
            yield pod


def _list_backup_files(host):
    for path, file in host.files.items():
        if path.startswith(BACKUP_DIRECTORIES) and isinstance(file, File):
            directory, name = posixpath.split(path)
            if {directory, posixpath.dirname(directory)} & set(BACKUP_DIRECTORIES):
                yield ListedFile(
                    host.name, directory, name, len(file.content), round(file.modified), file.mode
                )


def inspect_host(cluster, host, *, has_host_access):
    data, now = host.data, cluster.now + host.clock_offset
    directory = DataDirectoryInfo(LAYOUT.data, data is not None)
    if data is not None:
        directory = replace(
            directory,
            database_size=data.file_bytes,
            wal_files=1,
            database_written_at=data.modified + host.clock_offset,
        )
    if host.is_etcd_running and host.etcd.stall == "defragmenting":
        started_at = (host.etcd.stalled_at or cluster.now) + host.clock_offset
        directory = replace(directory, defrag_written_at=now - 2, defrag_started_at=started_at - 2)
    has_runtime = host.is_runtime_up and host.runtime_delay < HOST_COMMAND_TIMEOUT
    placed_at = host.read_manifest_times().get("etcd")
    logs = PathSize("/var/log", host.disk.total - host.disk.free)
    return HostInspection(
        name=host.name,
        hostname=host.hostname,
        clock_offset=host.clock_offset,
        has_manifest=MANIFESTS["etcd"] in host.files,
        manifest_path=MANIFESTS["etcd"],
        manifest_placed_at=None if placed_at is None else math.floor(placed_at + host.clock_offset),
        runtime_responded=has_runtime,
        containers=read_containers(host, cluster.now) if has_runtime else (),
        kubelet=host.kubelet,
        data=directory,
        disk=host.disk,
        disk_contents=DiskContents((logs,)) if host.disk.is_full and has_host_access else None,
        time_source=host.time_source,
        has_host_access=has_host_access,
    )


def collect_host_evidence(cluster, host):
    evidence = replace(SOUND_HOST_EVIDENCE, addresses=(host.address,), uptime=cluster.now - host.booted_at)
    if MANIFESTS["etcd"] in host.files:
        evidence = replace(evidence, manifest_age=cluster.now - host.etcd_installed_at)
    else:
        evidence = replace(evidence, manifest_age=None, is_manifest_edited=None)
    evidence = replace(
        evidence,
        moved_data=_find_moved_data(cluster, host),
        moved_manifests=tuple(_list_moved_manifests(host.files)),
    )
    if not host.has_images and "etcd" not in host.pods:
        evidence = replace(
            evidence, pull_failure=PullFailure(("registry.example.com",), "connection refused")
        )
    if host.unmounted_files is not None:
        evidence = replace(evidence, mounts=DataMounts("/", missing_path=LAYOUT.data))
    if host.runtime_delay >= EVIDENCE_QUERY_TIMEOUT:
        evidence = replace(evidence, containers=None, runtime_timed_out=True)
    return evidence if host.is_runtime_up else replace(evidence, runtime_state="inactive")


def _find_moved_data(cluster, host):
    if MOVED_DATA[0] in host.files and MANIFESTS["etcd"] not in host.files:
        return MOVED_DATA[0]
    since = cluster.now - MAX_MOVED_DATA_AGE_SECONDS
    return next(
        (path for path in MOVED_DATA if path in host.files and host.files[path].modified >= since), ""
    )


def _list_moved_manifests(files):
    for directory in MOVED_MANIFEST_DIRECTORIES:
        for pod, path in MANIFESTS.items():
            if path not in files and f"{directory}/{pod}-pod.yaml" in files:
                yield f"{directory}/{pod}-pod.yaml"


def describe_machine(cluster, node):
    """Return None if the cluster has no Machines."""
    machines = cluster.store.list(MACHINES)
    return parse_machine_of_node(machines, node) if machines else None
