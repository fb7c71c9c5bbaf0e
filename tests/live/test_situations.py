"""Faults injected into a real cluster: the view reports each with its cause.

``etcdtui status --json`` must report the same, with the matching exit code.
"""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.config import clusters
from etcdtui.model.cluster.health import HealthLevel, MemberState, assess_cluster_health
from etcdtui.model.findings.finding import Severity
from etcdtui.model.sources.problems import Fault
from etcdtui.monitoring import Cluster
from etcdtui.monitoring.watchers import host_watchers
from tests.live.labs import Lab
from tests.live.watched import Seen, Watched, watched
from tests.waiting import GIVE_UP, soon

pytestmark = pytest.mark.live

M1, M2, M3 = "masternode1", "masternode2", "masternode3"
OLD = Path("/usr/bin")


@pytest.fixture(
    scope="module", params=["etcd 3.5, sshd", pytest.param("etcd 3.4, built-in SSH", marks=pytest.mark.long)]
)
def lab(request: pytest.FixtureRequest) -> Iterator[Lab]:
    old = "3.4" in request.param
    if old and not (OLD / "etcdctl").exists():
        pytest.skip("Debian's etcd 3.4 is not installed (etcd-server, etcd-client)")
    if not old and not (shutil.which("sshd") or Path("/usr/sbin/sshd").exists()):
        pytest.skip("OpenSSH's sshd is not installed (openssh-server)")
    with Lab(etcd_dir=OLD if old else None, ssh="builtin" if old else "openssh", keys=300) as running:
        # Use SSH only. Otherwise a host whose sshd is silent would be reached through the API.
        text = running.config.read_text()
        running.config.write_text(text.replace("[clusters.lab]\n", '[clusters.lab]\nreach = "ssh"\n', 1))
        yield running


@pytest.fixture
def cluster(lab: Lab, tmp_path: Path) -> Iterator[Watched]:
    with watched(lab, tmp_path) as watch:
        yield watch
        watch.heal()


def leader(seen: Seen) -> str:
    assert seen.health.leader is not None
    return seen.health.leader.member.name


def others(*names: str) -> set[str]:
    return {M1, M2, M3} - set(names)


def test_a_killed_member_is_down_because_nothing_listens(cluster: Watched) -> None:
    cluster.lab.run_action("stop", M3)
    seen = cluster.until(lambda s: s.member(M3).state is MemberState.DOWN)
    problem = seen.member(M3).problem
    assert problem is not None and problem.fault is Fault.REFUSED
    seen = cluster.until(lambda s: s.health.level is HealthLevel.DEGRADED)
    assert seen.health.quorum.fault_tolerance == 0
    assert "connection refused" in seen.finding("member").summary
    assert "One more failure will lose quorum." in seen.finding("member").evidence
    cluster.rows_go_on(others(M3))
    code, told = cluster.status()
    assert (code, told["verdict"], told["can_lose"]) == (1, "DEGRADED", 0)
    assert {m["name"]: m["fault"] for m in told["members"]} == {M1: None, M2: None, M3: "refused"}


def test_a_frozen_member_gives_no_answer_and_the_leader_is_followed(cluster: Watched) -> None:
    frozen = leader(cluster.look())
    cluster.lab.run_action("freeze", frozen)
    seen = cluster.until(lambda s: s.member(frozen).state is MemberState.UNRESPONSIVE)
    # The other members may briefly have findings too.
    assert "not responding" in seen.finding(f"member-{seen.member(frozen).member.hex_id}").summary
    seen = cluster.until(lambda s: s.health.level is HealthLevel.DEGRADED and s.health.leader is not None)
    assert leader(seen) != frozen
    cluster.rows_go_on(others(frozen))
    code, told = cluster.status()
    assert code == 1
    assert next(m for m in told["members"] if m["name"] == frozen)["state"] == "no answer"
    cluster.lab.run_action("thaw", frozen)
    cluster.until(lambda s: s.health.level is HealthLevel.HEALTHY)


@pytest.mark.long
def test_a_frozen_ssh_server_is_the_hosts_trouble_not_the_members(cluster: Watched) -> None:
    speaking = cluster.look().view.query_host
    cluster.lab.run_action("freeze-ssh", speaking)

    def told(seen: Seen) -> bool:
        # Not for a moment may a silent host make healthy members look bad.
        assert seen.health.level is not HealthLevel.NO_QUORUM
        assert not [r for r in seen.health.members if r.problem and r.problem.fault is not Fault.NOT_QUERIED]
        return any(h.name == speaking and h.link.problem for h in seen.view.hosts)

    seen = cluster.until(told)
    assert seen.finding(f"host-{speaking}").severity is Severity.WARNING
    seen = cluster.until(lambda s: s.health.level is HealthLevel.HEALTHY and s.view.query_host != speaking)
    cluster.rows_go_on(others())
    code, told_json = cluster.status()
    assert code == 0
    assert {h["name"]: h["answers"] for h in told_json["hosts"]}[speaking] is False
    cluster.lab.run_action("thaw-ssh", speaking)
    cluster.healthy()


@pytest.mark.long
def test_without_any_ssh_the_operator_is_quoted_and_then_nobody(cluster: Watched) -> None:
    for node in (M1, M2, M3):
        cluster.lab.run_action("stop-ssh", node)
    seen = cluster.until(lambda s: s.health.source == "operator")
    assert seen.health.level is HealthLevel.HEALTHY
    assert "etcd itself was not queried" in seen.health.summary
    cluster.lab.run_action("api-down")
    seen = cluster.until(lambda s: s.health.level is HealthLevel.UNKNOWN)
    assert len(seen.health.members) == 3, "the last known members stay on the screen"
    code, told = cluster.status()
    assert (code, told["verdict"]) == (3, "CANNOT TELL")
    assert len(told["members"]) == 3, "remembered on disk"


def test_a_cut_api_is_said_and_nothing_else_changes(cluster: Watched) -> None:
    cluster.lab.run_action("api-down")
    seen = cluster.until(lambda s: s.view.api.problem is not None)
    assert seen.finding("api").summary == "The Kubernetes API is not responding."
    assert seen.health.level is HealthLevel.HEALTHY and seen.view.api.value is not None
    cluster.rows_go_on(others())
    code, told = cluster.status()
    assert code == 0 and told["api"]["answers"] is False
    cluster.lab.run_action("api-up")
    cluster.until(lambda s: s.view.api.problem is None)


def test_two_members_gone_is_no_quorum_and_the_third_is_still_read(cluster: Watched) -> None:
    gone = sorted(others(leader(cluster.look())))
    left = others(*gone).pop()
    for node in gone:
        cluster.lab.run_action("stop", node)
    seen = cluster.until(lambda s: s.health.level is HealthLevel.NO_QUORUM)
    assert seen.findings[0].key == "quorum"
    seen = cluster.until(lambda s: s.member(left).state is MemberState.NO_LEADER)
    assert seen.member(left).is_current and seen.member(left).status is not None
    cluster.rows_go_on({left})
    code, told = cluster.status()
    assert (code, told["verdict"]) == (2, "NO QUORUM")
    assert next(m for m in told["members"] if m["name"] == left)["db_size"] > 0


@pytest.mark.long
def test_a_wrong_certificate_is_told_from_a_dead_member(cluster: Watched) -> None:
    cluster.lab.run_action("wrong-cert", M2)
    seen = cluster.until(
        lambda s: s.member(M2).state is MemberState.TLS_ERROR and s.health.level is HealthLevel.DEGRADED
    )
    assert "fails the TLS handshake" in seen.health.summary
    assert "TLS handshake" in seen.finding("member").summary
    assert "not signed" in seen.finding("member").evidence
    cluster.rows_go_on(others(M2))
    assert cluster.look().member(M2).state is MemberState.TLS_ERROR, "the state must persist"
    code, told = cluster.status()
    assert code == 1 and {m["name"]: m["fault"] for m in told["members"]}[M2] == "TLS"


@pytest.mark.slowness
def test_a_slow_member_is_slow_and_still_well(cluster: Watched) -> None:
    slow = sorted(others(leader(cluster.look())))[0]
    cluster.lab.run_action("slow", slow)
    seen = cluster.until(lambda s: s.member(slow).state is MemberState.SLOW)
    assert seen.health.level is HealthLevel.HEALTHY and seen.health.quorum.fault_tolerance == 1
    assert slow in seen.finding("slow").summary


def test_a_full_disk_is_found_on_its_host(cluster: Watched) -> None:
    cluster.lab.run_action("fill-disk", M1)
    cluster.cluster.refresh()
    seen = cluster.until(lambda s: any(f.key.startswith(f"disk-{M1}") for f in s.findings))
    assert "free" in seen.finding(f"disk-{M1}").summary


def test_health_as_a_human_would_ask_it(cluster: Watched) -> None:
    host, command, raw = cluster.cluster.run_etcdctl_health()
    assert host in others() and "etcd-common-tools" in command and "endpoint health" in command
    assert raw.count("is healthy: successfully committed proposal: took") == 3
    assert raw.endswith("exit 0")


@pytest.mark.long
def test_where_openssl_is_missing_etcdctl_is_asked_and_the_screen_says_so(
    cluster: Watched, monkeypatch: pytest.MonkeyPatch
) -> None:
    parse = host_watchers.parse_access
    monkeypatch.setattr(
        host_watchers, "parse_access", lambda out, host: replace(parse(out, host), openssl="")
    )
    with watched(cluster.lab, cluster.state / "other") as other:
        seen = other.until(lambda s: all(r.is_current for r in s.health.members))
        assert {e.transport.value for e in seen.view.endpoints} == {"etcdctl"}
        assert seen.health.level is HealthLevel.HEALTHY and seen.health.leader is not None


def test_unknown_hosts_are_kept_out_until_their_keys_are_trusted(lab: Lab, tmp_path: Path) -> None:
    found = clusters.load_config(lab.config).get_cluster(None)
    known = tmp_path / "ssh" / "known_hosts"
    stranger = Cluster(replace(found, ssh=replace(found.ssh, known_hosts=str(known))), tmp_path)
    stranger.start()
    try:
        view = stranger.wait(lambda _: len(stranger.unknown_host_keys()) == 3, GIVE_UP)
        assert all(h.link.problem and h.link.problem.fault is Fault.HOST_KEY for h in view.hosts)
        for key in stranger.unknown_host_keys():
            assert key.fingerprint.startswith("SHA256:")
            stranger.trust(key)
        view = stranger.wait(lambda v: all(h.link.read_at and not h.link.problem for h in v.hosts), GIVE_UP)
        assert not stranger.unknown_host_keys(), [str(h.link.problem) for h in view.hosts]
        view = stranger.wait(
            lambda v: (
                assess_cluster_health(v).level is HealthLevel.HEALTHY
                and assess_cluster_health(v).source == "etcd"
            ),
            GIVE_UP,
        )
        assert assess_cluster_health(view).level is HealthLevel.HEALTHY
        assert known.stat().st_mode & 0o777 == 0o600
    finally:
        stranger.close()


def test_the_whole_cluster_ends_whatever_hangs(cluster: Watched) -> None:
    for node in (M1, M2, M3):
        cluster.lab.run_action("freeze-ssh", node)
    with soon():
        cluster.cluster.close()
