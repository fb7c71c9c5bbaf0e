"""The diagnose command prints what it knows at its deadline, and shows the evidence from a failing host."""

import argparse
import json
import threading
from dataclasses import replace

import pytest

from etcdtui.cli.health import diagnose
from etcdtui.model.cluster.measurements.profile import Profile
from etcdtui.model.membership.members import MemberList, Traffic
from tests.sim.still import StillCluster
from tests.support.clusters.profiles import make_member_profile
from tests.support.waiting import HANG_SECONDS, assert_does_not_hang


class FakeDiagnosedCluster(StillCluster):
    """If it is overloaded, neither its profile nor the inspection of a host ever finishes."""

    def __init__(self, fault: str, *, is_overloaded: bool = False) -> None:
        super().__init__(fault)
        self.is_overloaded, self.closed = is_overloaded, threading.Event()

    def start(self) -> None: ...

    def close(self) -> None:
        self.closed.set()

    def wait(self, condition, timeout):
        return self.current_view

    def collect_profile(self) -> None:
        if self.is_overloaded:
            self.closed.wait(HANG_SECONDS)
        self.current_view = replace(self.current_view, profile=Profile(self.current_view.now, ()))

    def probe_member(self, member_id, on_progress):
        probe = super().probe_member(member_id, on_progress)
        if self.is_overloaded:
            on_progress(replace(probe, own_host=None, pending=("its own host",), duration=None))
            self.closed.wait(HANG_SECONDS)
        return probe


@pytest.fixture
def run_diagnose(monkeypatch, capsys):
    def run(cluster, *, as_json):
        monkeypatch.setattr(diagnose, "load_cluster_config", lambda options: None)
        monkeypatch.setattr(diagnose, "require_usable_kubeconfig", lambda config: None)
        monkeypatch.setattr(diagnose, "make_cluster", lambda config: cluster)
        options = argparse.Namespace(node="masternode3", audit=False, json=as_json)
        with assert_does_not_hang():
            code = diagnose._run_diagnose_command(options)
        run.output = capsys.readouterr()
        return code, run.output.out

    return run


def test_member_is_not_called_healthy_while_checks_are_outstanding_at_the_deadline(run_diagnose, monkeypatch):
    monkeypatch.setattr(diagnose, "FIRST_RESULT_SECONDS", 0.0)
    monkeypatch.setattr(diagnose, "DIAGNOSE_TIMEOUT", 3.0)
    code, output = run_diagnose(FakeDiagnosedCluster("none", is_overloaded=True), as_json=True)
    (diagnosis,) = json.loads(output)["diagnoses"]
    assert (code, diagnosis["certainty"]) == (3, "unsure") and "healthy" not in diagnosis["summary"]
    assert diagnosis["unfinished"] == ["its own host", "the load of the hosts"]
    assert diagnosis["evidence"] == ["Not finished: the host inspection and the load measurement"]
    assert "masternode3 is responding, but was not fully checked (unsure)" in run_diagnose.output.err


def test_member_is_still_found_after_the_real_member_list_replaces_a_provisional_one(run_diagnose):
    class LateListCluster(FakeDiagnosedCluster):
        def wait(self, condition, timeout):
            view = self.current_view
            if view.profile is not None:
                return view
            numbered = enumerate(view.members.value.members, 1)
            placeholders = tuple(replace(member, id=number, listed=False) for number, member in numbered)
            return replace(view, members=replace(view.members, value=MemberList(0, placeholders)))

    _, output = run_diagnose(LateListCluster("wal"), as_json=True)
    (diagnosis,) = json.loads(output)["diagnoses"]
    assert (diagnosis["member"], diagnosis["cause"]) == ("masternode3", "data-damaged")


def test_advice_to_replace_comes_with_what_was_ruled_out_and_the_evidence(run_diagnose):
    code, output = run_diagnose(FakeDiagnosedCluster("wal"), as_json=False)
    assert code == 1 and "Replace the member" in output and "Ruled out   mount" in output
    assert "failed units  none" in output and "not checked   containers" in output


def test_running_snapshot_is_named_and_is_no_problem(run_diagnose):
    class SnapshotCluster(FakeDiagnosedCluster):
        def collect_profile(self) -> None:
            now = self.current_view.now
            sender = make_member_profile(requests=0.05, traffic=Traffic(90 << 20, snapshot=True))
            sender = replace(sender, metrics=replace(sender.metrics, intervals=((now, sender.metrics),)))
            self.current_view = replace(self.current_view, profile=Profile(now, (sender,)))

    code, output = run_diagnose(SnapshotCluster("none"), as_json=False)
    assert code == 0 and "masternode3 is sending a snapshot" in output
