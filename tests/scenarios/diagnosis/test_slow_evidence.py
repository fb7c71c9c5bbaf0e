"""`status` waits for a slow host's evidence if the step depends on it, and only then."""

from dataclasses import replace

import pytest

from etcdtui.guidance.next_step import NextStepKind
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.diagnosis.check_names import EVIDENCE_CHECK
from etcdtui.model.sources.wait_limits import DIAGNOSIS_TIMEOUT
from etcdtui.monitoring.first_view import collect_status_view
from etcdtui.monitoring.member_probe import PROBE_TIMEOUT, complete_probe
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import inject

ALL_NODES = (NODE_1, NODE_2, NODE_3)


@pytest.fixture
def run_status(simulate, monkeypatch):
    def run_status(fault, nodes, evidence_seconds, limit=None):
        """Return the kind of the first step, and how long the probes were waited for."""
        cluster, etcdtui = simulate()
        inject(cluster, fault, *nodes)
        etcdtui.wait(60)
        monitor, probe_member = etcdtui.monitor, etcdtui.monitor.probe_member

        def probe_slowly(member_id, on_progress):
            probe = probe_member(member_id, on_progress)
            inspected = replace(probe, host_evidence=None, pending=(EVIDENCE_CHECK,), duration=None)
            on_progress(inspected)
            monitor.runtime.sleep(min(evidence_seconds, PROBE_TIMEOUT) - probe.duration)
            if evidence_seconds >= PROBE_TIMEOUT:
                return complete_probe(inspected, PROBE_TIMEOUT)
            return replace(probe, duration=evidence_seconds)

        monkeypatch.setattr(monitor, "probe_member", probe_slowly)
        view = collect_status_view(monitor, limit)
        assert monitor.now() - view.now <= DIAGNOSIS_TIMEOUT + 1  # the verdict does not age with the wait
        return assess_cluster(view).next_steps[0].kind, max(probe.duration for probe in view.probes.values())

    return run_status


@pytest.mark.parametrize(
    ("nodes", "kind"), [((NODE_3,), NextStepKind.REPLACE), (ALL_NODES, NextStepKind.RESTORE)]
)
def test_slow_evidence_leads_to_the_same_step_as_fast_evidence(run_status, nodes, kind):
    assert run_status("wiped", nodes, evidence_seconds=20) == (kind, 20)


def test_user_is_asked_to_check_the_host_if_its_evidence_never_arrives(run_status):
    assert run_status("wiped", ALL_NODES, 600) == (NextStepKind.MANUAL, PROBE_TIMEOUT)


def test_timeout_of_the_user_is_kept(run_status):
    assert run_status("wiped", ALL_NODES, 20, limit=8) == (NextStepKind.MANUAL, 8)


def test_repair_does_not_wait_for_the_evidence(run_status):
    assert run_status("manifest", (NODE_3,), 20) == (NextStepKind.REPAIR, DIAGNOSIS_TIMEOUT)
