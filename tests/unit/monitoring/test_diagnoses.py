"""Unhealthy members are probed for the view; findings and `status` then name the cause."""

import threading
from dataclasses import replace
from types import SimpleNamespace

import pytest

from etcdtui.cli.health.status_text import status_to_json
from etcdtui.guidance.next_step import NextStepKind
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.probes.kept_probe import choose_probe
from etcdtui.model.cluster.probes.probe import MemberProbeResult
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.findings.finding import Severity
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.monitoring import diagnoses
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.diagnoses import DiagnosisWatcher, diagnose_members
from tests.sim.still import StillCluster
from tests.support.clusters.views import make_healthy_view
from tests.support.waiting import WAIT_TIMEOUT


class BlockingProbeCluster(StillCluster):
    """A cluster whose probes block until ``released`` is set."""

    def __init__(self, fault: str) -> None:
        super().__init__(fault)
        self.released = threading.Event()
        self.probed: list[int] = []

    def probe_member(self, member_id: int, on_progress: object) -> MemberProbeResult:
        self.probed.append(member_id)
        self.released.wait(WAIT_TIMEOUT)
        return super().probe_member(member_id, on_progress)


class FakeClusterState(ClusterState):
    """Returns the fake cluster's view, with the recorded probes added."""

    def __init__(self, context: StillCluster) -> None:
        super().__init__(ClusterSettings("prod", False, True))
        self.context = context

    def view(self) -> ClusterView:
        return replace(self.context.current_view, probes=super().view().probes)

    get_shared_view = view


def test_healthy_cluster_is_not_probed() -> None:
    context = BlockingProbeCluster("none")
    assert not diagnose_members(context).probes and not context.probed


def test_status_has_no_cause_when_the_probe_times_out() -> None:
    context = BlockingProbeCluster("hung")
    view = diagnose_members(context, 0.01)
    context.released.set()
    status = status_to_json(assess_cluster(view))
    assert [member["cause"] for member in status["members"]] == [None, None, None]
    assert (status["findings"][0]["code"], status["findings"][0]["cause"]) == ("member-failed", None)


def test_status_shows_a_running_defragmentation_and_advises_waiting() -> None:
    view = diagnose_members(StillCluster("defragmenting"))
    (first,) = (finding for finding in assess_cluster(view).findings if finding.member_id)
    status = status_to_json(assess_cluster(view))
    assert status["members"][2]["cause"] == first.cause == "being-defragmented"
    assert first.severity is Severity.ADVICE and "3 minutes so far" in first.summary
    assert first.step is not None and first.step.kind is NextStepKind.WAIT


def test_watcher_probes_a_failed_member_with_backoff_until_it_recovers(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    clock = SimpleNamespace(monotonic=lambda: 0.0)
    monkeypatch.setattr(diagnoses, "time", clock)
    context = BlockingProbeCluster("wal")
    state = FakeClusterState(context)
    watcher = DiagnosisWatcher(state, context)

    def run_round(now: float) -> int:
        """Poll at that time, wait for the probes to finish, and return their total number."""
        clock.monotonic = lambda: now
        watcher.poll()
        for call in watcher._probe_calls.values():
            call.wait()
        return len(context.probed)

    context.released.set()
    assert [run_round(now) for now in (0, 2, 3, 5, 6, 12, 24, 43, 44)] == [0, 0, 1, 1, 2, 3, 4, 4, 5]
    assert set(state.view().probes) == {0xA3}
    context.current_view = make_healthy_view()
    assert run_round(100) == 5 and not state.view().probes


def test_missing_manifest_is_no_longer_reported_once_the_host_lists_it_again() -> None:
    context = StillCluster("manifest")
    state = FakeClusterState(context)
    watcher = DiagnosisWatcher(state, context)
    watcher.poll()
    probe = diagnose_members(context).probes[0xA3]
    state.set_probe(0xA3, probe)

    def list_manifest(read_at: float) -> None:
        *others, host = context.current_view.hosts
        facts = host.facts.with_value(replace(host.facts.value, manifests=("etcd-pod.yaml",)), read_at)
        context.current_view = replace(context.current_view, hosts=(*others, replace(host, facts=facts)))
        watcher.poll()

    list_manifest(probe.started_at - 1)
    assert assess_cluster(state.view()).find_problem(0xA3, Cause.MANIFEST_MISSING)
    list_manifest(probe.started_at + 10)
    assert not assess_cluster(state.view()).find_problem(0xA3, Cause.MANIFEST_MISSING)


def test_cause_outlasts_a_poll_that_the_query_host_missed() -> None:
    context = StillCluster("wal")
    state, view = FakeClusterState(context), context.current_view
    watcher = DiagnosisWatcher(state, context)
    watcher.poll()
    state.set_probe(0xA3, diagnose_members(context).probes[0xA3])
    *others, endpoint = view.endpoints
    missed = SourceFailure(Fault.NOT_QUERIED, "masternode1 stopped responding.")
    endpoint = replace(endpoint, status=endpoint.status.with_problem(missed, view.now))
    for later_view in (replace(view, endpoints=(*others, endpoint)), view):
        context.current_view = later_view
        watcher.poll()
        assert 0xA3 in state.view().probes


def test_probe_is_kept_until_newer_evidence_contradicts_it() -> None:
    view = diagnose_members(StillCluster("wal"))
    old = view.probes[0xA3]
    late = replace(old, own_host=None, own_host_problem=SourceFailure(Fault.SILENT, "no response"))
    unread = replace(old.own_host, runtime_responded=False, containers=())
    for new in (late, replace(old, own_host=unread), replace(old, host_evidence=None)):
        assert choose_probe(view, 0xA3, old, new) is old
    for new in (
        replace(old),
        replace(old, own_host=replace(unread, has_manifest=False)),
        replace(old, own_host=replace(unread, runtime_error="connection refused")),
        replace(late, own_host_problem=SourceFailure(Fault.HOST_KEY_CHANGED, "another key")),
    ):
        assert choose_probe(view, 0xA3, old, new) is new
    assert choose_probe(replace(view, now=view.now + 600), 0xA3, old, late) is late
    hosts = tuple(
        replace(host, link=host.link.with_problem(late.own_host_problem, view.now)) for host in view.hosts
    )
    assert choose_probe(replace(view, hosts=hosts, now=view.now + 25), 0xA3, old, late) is late
