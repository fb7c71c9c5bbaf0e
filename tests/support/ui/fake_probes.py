"""Probe results of the third member of the fake cluster."""

from dataclasses import replace

from etcdtui.etcd.log_signatures import find_signatures
from etcdtui.model.cluster.platform import DiskSpace
from etcdtui.model.cluster.probes.probe import (
    ConnectionAttempt,
    ContainerInfo,
    DataDirectoryInfo,
    HealthResponse,
    HostInspection,
    MemberProbeResult,
    Port,
    ServerCertificate,
)
from etcdtui.model.sources.failures import Fault, SourceFailure
from tests.support.clusters.host_evidence import SOUND_HOST_EVIDENCE
from tests.support.ui.fakes import NOW

GIB = 1024**3
HOSTS = ("masternode1", "masternode2", "masternode3")
REFUSED = SourceFailure(Fault.REFUSED, "nothing listens there (Connection refused)")
PANIC = (
    '{"level":"info","ts":"2026-11-23T06:59:40.000Z","msg":"starting an etcd server"}',
    "panic: tocommit(10) is out of range [lastIndex(0)]. Was the raft log corrupted, truncated, or lost?",
)


def make_attempts(
    hosts: tuple[str, ...] = HOSTS, problem: SourceFailure | None = REFUSED
) -> tuple[ConnectionAttempt, ...]:
    certificate = ServerCertificate(
        "CN = it", "CN = openshift-etcd_etcd-signer", NOW - 9e6, NOW + 9e7, ("masternode3", "10.0.0.3")
    )
    attempts = []
    for host in hosts:
        for port, number in ((Port.CLIENT, 2379), (Port.PEER, 2380)):
            attempt = ConnectionAttempt(host, port, f"10.0.0.3:{number}", problem=problem)
            if problem is None:
                attempt = replace(
                    attempt, connected=True, certificate=certificate, verify_code=0, verify_message="ok"
                )
                if port is Port.CLIENT:
                    attempt = replace(
                        attempt,
                        health=HealthResponse(200, '{"health":"true"}'),
                        readyz=HealthResponse(200, "ok"),
                    )
            attempts.append(attempt)
    return tuple(attempts)


def make_inspection(container: ContainerInfo) -> HostInspection:
    return HostInspection(
        "masternode3",
        "masternode3",
        0.02,
        True,
        "/etc/kubernetes/manifests/etcd-pod.yaml",
        True,
        (container,),
        "active",
        DataDirectoryInfo("/var/lib/etcd", True, 92 << 20, 5),
        DiskSpace("/var/lib/etcd", 120 * GIB, 80 * GIB, 60_000_000),
    )


RUNNING = ContainerInfo("c0ffee", "running", 0, None, NOW - 86400, process_state="S")
CRASHED = ContainerInfo(
    "c0ffee", "exited", 7, 2, NOW - 20, last_lines=PANIC[1:], signatures=find_signatures(PANIC, running=False)
)
HEALTHY_PROBE = MemberProbeResult(
    started_at=NOW, attempts=make_attempts(problem=None), own_host=make_inspection(RUNNING), duration=0.4
)
WIPED_PROBE = MemberProbeResult(
    started_at=NOW,
    attempts=make_attempts(),
    own_host=make_inspection(CRASHED),
    duration=0.4,
    host_evidence=SOUND_HOST_EVIDENCE,
)
PARTIAL_PROBE = replace(
    WIPED_PROBE,
    attempts=make_attempts(HOSTS[:1]),
    own_host=None,
    host_evidence=None,
    duration=None,
    pending=("masternode2", "its own host"),
)
