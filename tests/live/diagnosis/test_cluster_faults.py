"""Faults injected into a real cluster: the view reports each with its cause.

``etcdtui status --json`` must report the same, with the matching exit code.
"""

import shutil
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.config import clusters
from etcdtui.model.cluster.health import HealthLevel, MemberState
from etcdtui.model.findings.finding import Severity
from etcdtui.model.sources.failures import Fault
from etcdtui.monitoring import Cluster
from etcdtui.monitoring.watchers import host_watchers
from tests.live.lab_monitor import LabMonitor, ObservedState, monitor_lab
from tests.live.labs import Lab
from tests.support.waiting import assert_does_not_hang

pytestmark = pytest.mark.live

M1, M2, M3 = "masternode1", "masternode2", "masternode3"
ETCD_3_4_DIRECTORY = Path("/usr/bin")
NEW, OLD = "etcd 3.5, sshd", "etcd 3.4, built-in SSH"
on_new_lab = pytest.mark.parametrize("lab", [NEW], indirect=True)
on_both_labs = pytest.mark.parametrize(
    "lab", [pytest.param(NEW, marks=pytest.mark.tier("ci")), OLD], indirect=True
)


@pytest.fixture(scope="module")
def lab(request: pytest.FixtureRequest) -> Iterator[Lab]:
    old = request.param == OLD
    if old and not (ETCD_3_4_DIRECTORY / "etcdctl").exists():
        pytest.skip("Debian's etcd 3.4 is not installed (etcd-server, etcd-client)")
    if not old and not (shutil.which("sshd") or Path("/usr/sbin/sshd").exists()):
        pytest.skip("OpenSSH's sshd is not installed (openssh-server)")
    with Lab(
        etcd_dir=ETCD_3_4_DIRECTORY if old else None, ssh="builtin" if old else "openssh", keys=300
    ) as running:
        # Use SSH only. Otherwise a host whose sshd is silent would be reached through the API.
        text = running.config.read_text()
        running.config.write_text(text.replace("[clusters.lab]\n", '[clusters.lab]\nreach = "ssh"\n', 1))
        yield running


@pytest.fixture
def monitor(lab: Lab, tmp_path: Path) -> Iterator[LabMonitor]:
    with monitor_lab(lab, tmp_path) as monitor:
        yield monitor
        monitor.heal()


def get_leader_name(observed: ObservedState) -> str:
    assert observed.health.leader is not None
    return observed.health.leader.member.name


def get_other_nodes(*names: str) -> set[str]:
    return {M1, M2, M3} - set(names)


@on_new_lab
@pytest.mark.tier("ci")
def test_stopped_member_is_down_with_connection_refused(monitor: LabMonitor) -> None:
    monitor.lab.run_action("stop", M3)
    observed = monitor.wait_until(  # the others may have to elect a leader first
        lambda observed: (
            observed.health.level is HealthLevel.DEGRADED
            and observed.member(M3).state is MemberState.DOWN
            and all(observed.member(name).state is MemberState.HEALTHY for name in get_other_nodes(M3))
        )
    )
    problem = observed.member(M3).problem
    assert problem is not None and problem.fault is Fault.REFUSED
    assert observed.health.quorum.fault_tolerance == 0
    assert "connection refused" in observed.get_finding("member").summary
    assert "One more failure will lose quorum." in observed.get_finding("member").evidence_text
    monitor.wait_for_row_updates(get_other_nodes(M3))
    code, status = monitor.run_status_command()
    assert (code, status["verdict"], status["can_lose"]) == (1, "DEGRADED", 0)
    assert {m["name"]: m["fault"] for m in status["members"]} == {M1: None, M2: None, M3: "refused"}


@on_new_lab
def test_frozen_leader_is_unresponsive_and_the_new_leader_is_reported(monitor: LabMonitor) -> None:
    frozen = monitor.wait_for_leader()
    monitor.lab.run_action("freeze", frozen)
    observed = monitor.wait_until(lambda observed: observed.member(frozen).state is MemberState.UNRESPONSIVE)
    # The other members may briefly have findings too.
    assert "not responding" in observed.get_finding(f"member-{observed.member(frozen).member.hex_id}").summary
    observed = monitor.wait_until(
        lambda observed: observed.health.level is HealthLevel.DEGRADED and observed.health.leader is not None
    )
    assert get_leader_name(observed) != frozen
    monitor.wait_for_row_updates(get_other_nodes(frozen))
    code, status = monitor.run_status_command()
    assert code == 1
    assert next(m for m in status["members"] if m["name"] == frozen)["state"] == "no answer"
    monitor.lab.run_action("thaw", frozen)
    monitor.wait_until(lambda observed: observed.health.level is HealthLevel.HEALTHY)


@on_new_lab
def test_frozen_ssh_server_causes_a_host_warning_and_members_stay_healthy(monitor: LabMonitor) -> None:
    query_host = monitor.observe().view.query_host
    monitor.lab.run_action("freeze-ssh", query_host)

    def has_host_problem(observed: ObservedState) -> bool:
        # Not for a moment may a silent host make healthy members look bad.
        assert observed.health.level is not HealthLevel.NO_QUORUM
        assert not [
            r for r in observed.health.members if r.problem and r.problem.fault is not Fault.NOT_QUERIED
        ]
        return any(h.name == query_host and h.link.problem for h in observed.view.hosts)

    observed = monitor.wait_until(has_host_problem)
    assert observed.get_finding(f"host-{query_host}").severity is Severity.WARNING
    observed = monitor.wait_until(
        lambda observed: (
            observed.health.level is HealthLevel.HEALTHY and observed.view.query_host != query_host
        )
    )
    monitor.wait_for_row_updates(get_other_nodes())
    code, status = monitor.run_status_command()
    assert code == 0
    assert {h["name"]: h["answers"] for h in status["hosts"]}[query_host] is False
    monitor.lab.run_action("thaw-ssh", query_host)
    monitor.wait_until_healthy()


@on_new_lab
def test_health_comes_from_the_operator_if_ssh_is_down_and_is_unknown_if_the_api_is_too(
    monitor: LabMonitor,
) -> None:
    for node in (M1, M2, M3):
        monitor.lab.run_action("stop-ssh", node)
    observed = monitor.wait_until(lambda observed: observed.health.source == "operator")
    assert observed.health.level is HealthLevel.HEALTHY
    assert "etcd itself was not queried" in observed.health.summary
    monitor.lab.run_action("api-down")
    observed = monitor.wait_until(lambda observed: observed.health.level is HealthLevel.UNKNOWN)
    assert len(observed.health.members) == 3, "the last known members stay on the screen"
    code, status = monitor.run_status_command()
    assert (code, status["verdict"]) == (3, "CANNOT TELL")
    assert len(status["members"]) == 3, "remembered on disk"


@on_new_lab
def test_api_outage_is_reported_while_etcd_is_still_shown_as_healthy(monitor: LabMonitor) -> None:
    monitor.lab.run_action("api-down")
    observed = monitor.wait_until(lambda observed: observed.view.api.problem is not None)
    assert observed.get_finding("api").summary == "The Kubernetes API is not responding."
    assert observed.health.level is HealthLevel.HEALTHY and observed.view.api.value is not None
    monitor.wait_for_row_updates(get_other_nodes())
    code, status = monitor.run_status_command()
    assert code == 0 and status["api"]["answers"] is False
    monitor.lab.run_action("api-up")
    monitor.wait_until(lambda observed: observed.view.api.problem is None)


@on_both_labs
def test_two_stopped_members_mean_no_quorum_and_the_third_is_still_read(monitor: LabMonitor) -> None:
    stopped = sorted(get_other_nodes(monitor.wait_for_leader()))
    survivor = get_other_nodes(*stopped).pop()
    for node in stopped:
        monitor.lab.run_action("stop", node)
    observed = monitor.wait_until(lambda observed: observed.health.level is HealthLevel.NO_QUORUM)
    assert observed.findings[0].key == "quorum"
    observed = monitor.wait_until(lambda observed: observed.member(survivor).state is MemberState.NO_LEADER)
    assert observed.member(survivor).is_current and observed.member(survivor).status is not None
    monitor.wait_for_row_updates({survivor})
    code, status = monitor.run_status_command()
    assert (code, status["verdict"]) == (2, "NO QUORUM")
    assert next(m for m in status["members"] if m["name"] == survivor)["db_size"] > 0


@on_new_lab
def test_wrong_certificate_is_reported_as_a_tls_error(monitor: LabMonitor) -> None:
    monitor.lab.run_action("wrong-cert", M2)
    observed = monitor.wait_until(
        lambda observed: (
            observed.member(M2).state is MemberState.TLS_ERROR
            and observed.health.level is HealthLevel.DEGRADED
        )
    )
    assert "fails the TLS handshake" in observed.health.summary
    assert "TLS handshake" in observed.get_finding("member").summary
    assert "not signed" in observed.get_finding("member").evidence_text
    monitor.wait_for_row_updates(get_other_nodes(M2))
    assert monitor.observe().member(M2).state is MemberState.TLS_ERROR, "the state must persist"
    code, status = monitor.run_status_command()
    assert code == 1 and {m["name"]: m["fault"] for m in status["members"]}[M2] == "TLS"


@on_new_lab
@pytest.mark.slowness
def test_slow_member_is_reported_and_the_cluster_stays_healthy(monitor: LabMonitor) -> None:
    slow = sorted(get_other_nodes(monitor.wait_for_leader()))[0]
    monitor.lab.run_action("slow", slow)
    # A member that has just started is expected to be slow at first, so the finding may follow the state.
    observed = monitor.wait_until(
        lambda observed: (
            observed.member(slow).state is MemberState.SLOW
            and any(f.key.startswith("slow") and slow in f.summary for f in observed.findings)
        )
    )
    assert observed.health.level is HealthLevel.HEALTHY and observed.health.quorum.fault_tolerance == 1


@pytest.mark.tier("ci")
@on_new_lab
def test_full_disk_is_a_finding_for_its_host(monitor: LabMonitor) -> None:
    monitor.lab.run_action("fill-disk", M1)
    monitor.cluster.refresh()
    observed = monitor.wait_until(
        lambda observed: any(f.key.startswith(f"disk-{M1}") for f in observed.findings)
    )
    assert "free" in observed.get_finding(f"disk-{M1}").evidence_text


@on_both_labs
def test_etcdctl_health_check_returns_the_host_the_command_and_the_raw_output(monitor: LabMonitor) -> None:
    host, command, raw = monitor.cluster.run_etcdctl_health()
    assert host in get_other_nodes() and "etcd-common-tools" in command and "endpoint health" in command
    assert raw.count("is healthy: successfully committed proposal: took") == 3
    assert raw.endswith("exit 0")


@on_both_labs
def test_monitoring_falls_back_to_etcdctl_when_openssl_is_missing(
    monitor: LabMonitor, monkeypatch: pytest.MonkeyPatch
) -> None:
    parse = host_watchers.parse_access
    monkeypatch.setattr(
        host_watchers, "parse_access", lambda out, host: replace(parse(out, host), openssl="")
    )
    with monitor_lab(monitor.lab, monitor.state / "other") as other:
        observed = other.wait_until_healthy()
        assert {e.transport.value for e in observed.view.endpoints} == {"etcdctl"}


@pytest.mark.tier("ci")
@on_new_lab
def test_hosts_with_unknown_keys_are_refused_until_the_keys_are_trusted(lab: Lab, tmp_path: Path) -> None:
    config = clusters.load_config(lab.config).get_cluster(None)
    known = tmp_path / "ssh" / "known_hosts"
    untrusting_cluster = Cluster(replace(config, ssh=replace(config.ssh, known_hosts=str(known))), tmp_path)
    untrusting_cluster.start()
    monitor = LabMonitor(lab, untrusting_cluster, tmp_path)
    try:
        # A host's key is listed a moment before its failure is in the view.
        monitor.wait_until(
            lambda observed: (
                len(untrusting_cluster.unknown_host_keys()) == 3
                and all(
                    h.link.problem and h.link.problem.fault is Fault.HOST_KEY for h in observed.view.hosts
                )
            )
        )
        for key in untrusting_cluster.unknown_host_keys():
            assert key.fingerprint.startswith("SHA256:")
            untrusting_cluster.trust(key)
        monitor.wait_until_healthy(lambda _: not untrusting_cluster.unknown_host_keys())
        assert known.stat().st_mode & 0o777 == 0o600
    finally:
        untrusting_cluster.close()


@on_new_lab
def test_closing_the_cluster_is_prompt_while_every_ssh_server_hangs(monitor: LabMonitor) -> None:
    for node in (M1, M2, M3):
        monitor.lab.run_action("freeze-ssh", node)
    with assert_does_not_hang():
        monitor.cluster.close()
