"""The history and the report at the end of each drill, from the sources that a real lab has produced."""

import re

import pytest

from etcdtui.drill.catalogue import DRILLS
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.procedures.reports.history.build import build_cluster_history
from etcdtui.procedures.reports.history.entry import Outcome
from etcdtui.procedures.reports.incident import Incident, format_report
from tests.support.drill_histories import load_history_sources

REPLACED = "masternode3 replaced"
RESTORED = "Restore the quorum of lab on masternode1"
KUBELET_STARTED = "masternode3 repaired: kubelet started"
STOPPED = "etcd on masternode3 stopped"
# The faults, and the cures that etcdtui has run
PATTERNS_BY_DRILL = {
    "member-down": (STOPPED, KUBELET_STARTED),
    "crash-loop": ("database", REPLACED),
    "pod-not-up": ("data was deleted", REPLACED),
    "slow-api": ("certificate expired", "certificates renewed"),
    "silent-logs": ("disk is full", "disk space freed"),
    "refused-tokens": ("90 s ahead", "clock synchronized"),
    "no-new-pods": ("database is full", "Clear the NOSPACE alarm"),
    "timeouts": ("Slow disk on masternode3",),
    "busy-night": ("writes configmaps in shop-staging",),
    "no-answer": ("masternode3's (host|machine)", REPLACED),
    "bare-metal": ("masternode3's host", REPLACED),
    "dark-server": ("masternode3's host", REPLACED),
    "ssh-is-back": ("Another machine has masternode3's address", REPLACED),
    "two-failed": ("database corrupt", "data was deleted", "masternode4 and masternode5 replaced"),
    "second-trouble": (STOPPED, "masternode2 (is slow|had waits)|[Ss]low .* masternode2", KUBELET_STARTED),
    "quorum-lost": ("host is down", "Quorum lost", RESTORED, "Replace masternode2", REPLACED),
    "no-writes": ("masternode2's host", STOPPED, "Quorum lost", KUBELET_STARTED),
    "power-cut": ("All 3 hosts booted together", "database", "Quorum lost", RESTORED),
    "namespace-deleted": (r"Recover \d+ objects of shop-production",),
}
# Where the first pattern above does not say it all
CAUSE_BY_DRILL = {
    "two-failed": "(?s)(?=.*database corrupt).*data was deleted",
    "no-writes": f"(?s)masternode2's host.*{STOPPED}",
    "power-cut": "(?s)power failure.*database corrupt",
    "namespace-deleted": "recovered from a backup",
}
LOSS_BY_DRILL = {
    "quorum-lost": "Unknown",  # its stored sources lack the facts of the restore
    "power-cut": "The restore kept the data of masternode1, and gave up",
    "namespace-deleted": "after their backup",
}


@pytest.mark.parametrize("drill", [drill.name for drill in DRILLS])
def test_history_of_a_drill_names_each_fault_and_cure(drill):
    history = build_cluster_history(*load_history_sources(drill))
    texts = [entry.text for entry in history]
    for pattern in PATTERNS_BY_DRILL[drill]:
        assert any(re.search(pattern, text) for text in texts), (pattern, texts)
    assert not [entry.text for entry in history if entry.outcome is Outcome.ONGOING]
    held_texts = [detail.text for entry in history for detail in entry.details]
    assert not [text for text in (*texts, *held_texts) if re.search(r"\b[0-9a-f]{14,16}\b", text)]


@pytest.mark.parametrize("drill", [drill.name for drill in DRILLS])
def test_report_of_a_drill_is_one_page_that_starts_with_its_cause_cure_and_loss(drill):
    view, changes, logs, runs = load_history_sources(drill)
    report = format_report(Incident(view, assess_cluster(view).findings, changes, view.started), logs, runs)
    summary = report.partition("## Timeline")[0]
    assert len(summary.splitlines()) <= 20 and len(report.split()) < 600
    _, _, cause, actions, loss, _ = summary.split("\n- **")
    assert re.search(CAUSE_BY_DRILL.get(drill, PATTERNS_BY_DRILL[drill][0]), cause)
    assert "Not established" not in cause and "manifest" not in cause
    assert all(f"{run.text}, by ann@desk" in actions for run in runs)
    assert LOSS_BY_DRILL.get(drill, "None while etcdtui was watching") in loss


def test_history_of_a_power_cut_names_the_boot_and_the_damage_for_somebody_who_did_not_watch():
    view, _, logs, runs = load_history_sources("power-cut")
    history = build_cluster_history(view, (), logs, runs)
    assert "All 3 hosts booted together" in [entry.text for entry in history]
    assert any("database corrupt" in note.text for entry in history for note in entry.details)
