"""A state that etcdctl and oc print gets the verdict and the findings that it has on a live cluster."""

import json
from dataclasses import replace
from itertools import combinations

import pytest

from etcdtui.guidance.next_step import NextStepKind
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.platform import NodeFacts, PodFacts
from etcdtui.model.cluster.probes.probe import MemberProbeResult
from etcdtui.model.findings.finding import URGENT_SEVERITIES
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.failures import Fault
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring.saved.loading import load_saved_cluster
from tests.support.clusters.printed_output import print_commands
from tests.support.clusters.views import (
    MIB,
    NODE_NAMES,
    NOW,
    make_api_reading,
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_leaderless_endpoint,
    make_member,
    make_member_status,
)
from tests.support.must_gather import MustGather

QUOTA = 8192 * MIB
PODS = tuple(PodFacts(f"etcd-{name}", name, 4, 4, "Running") for name in NODE_NAMES)
NODES = tuple(NodeFacts(name, "", True) for name in NODE_NAMES)


def make_answering(number, **changes):
    status = make_member_status(number, **{"version": "3.6.10", **changes})
    return make_endpoint(number, status=Reading(status, NOW - 0.5))


def make_silent(number):
    """A member that has been silent for only seconds may be defragmenting, which a paste cannot tell."""
    endpoint = make_down_endpoint(number, Fault.SILENT)
    return replace(endpoint, status=replace(endpoint.status, failing_since=NOW - 300))


def make_state(*changed_endpoints, members=None, status=None, **platform):
    endpoints = {
        endpoint.url: endpoint for endpoint in (make_answering(n, **status or {}) for n in (1, 2, 3))
    }
    endpoints |= {endpoint.url: endpoint for endpoint in changed_endpoints}
    view = make_healthy_view(api=make_api_reading(**{"nodes": NODES, "member_report": None, **platform}))
    if members:
        view = replace(view, members=Reading(MemberList(0xC1, members, 0xA1), NOW - 1))
    urls = {url for member in view.members.value.members for url in member.client_urls}
    return replace(view, endpoints=tuple(endpoints[url] for url in endpoints if url in urls))


def fill_quota(share):
    return {"db_size": int(QUOTA * share), "db_in_use": int(QUOTA * share * 0.9)}


THREE = tuple(map(make_member, (1, 2, 3)))
CRASHING_POD = replace(PODS[2], ready=3, restarts=9, waiting="CrashLoopBackOff")
STATES = {
    "healthy": make_state(),
    "70 % of the quota": make_state(status=fill_quota(0.7)),
    "77.5 % of the quota": make_state(status=fill_quota(0.775)),
    "96 % of the quota": make_state(status=fill_quota(0.96)),
    "fragmented": make_state(status={"db_size": 2000 * MIB, "db_in_use": 300 * MIB}),
    "full": make_state(status={**fill_quota(1.01), "errors": ("memberID:161 alarm:NOSPACE ",)}),
    "corrupt": make_state(status={"errors": ("memberID:163 alarm:CORRUPT ",)}),
    "lagging": make_state(make_answering(3), status={"raft_index": 7000, "raft_applied": 7000}),
    "two versions": make_state(make_answering(3, version="3.6.11")),
    "one stopped": make_state(make_down_endpoint(3)),
    "one silent": make_state(make_silent(3)),
    "one crashing": make_state(make_down_endpoint(3), pods=(*PODS[:2], CRASHING_POD)),
    "one leaderless": make_state(make_leaderless_endpoint(3), status={"version": "3.5.14"}),
    "node down": make_state(make_silent(3), nodes=(*NODES[:2], replace(NODES[2], ready=False))),
    "kubelet stopped": make_state(nodes=(*NODES[:2], replace(NODES[2], ready=False))),
    "cordoned": make_state(nodes=(*NODES[:2], replace(NODES[2], cordoned=True))),
    "two stopped": make_state(make_leaderless_endpoint(1), make_down_endpoint(2), make_down_endpoint(3)),
    "all stopped": make_state(*map(make_down_endpoint, (1, 2, 3))),
    "no leader": make_state(*map(make_leaderless_endpoint, (1, 2, 3))),
    "member removed": make_state(members=THREE[:2]),
    "node deleted": make_state(nodes=NODES[1:]),
    "node exchanged": make_state(nodes=(*NODES[1:], NodeFacts("masternode4", "", True))),
    "learner": make_state(
        make_answering(3, learner=True), members=(*THREE[:2], make_member(3, learner=True))
    ),
    "unstarted": make_state(members=(*THREE[:2], make_member(3, name="", client_urls=()))),
}
# Their evidence is on the hosts, or in objects that no table prints.
UNPRINTED_CODES = ("backup", "etcd-defect", "not-read", "pasted-output")


@pytest.fixture
def paste(tmp_path):
    def assess_text(text):
        (tmp_path / "paste").write_text(text)
        return assess_cluster(load_saved_cluster([tmp_path / "paste"]).view)

    return assess_text


def list_findings(assessment):
    findings = (f for f in assessment.findings if not any(code in f.code for code in UNPRINTED_CODES))
    return sorted((str(finding.code), str(finding.severity)) for finding in findings)


def list_urgent_codes(assessment):
    return {str(finding.code) for finding in assessment.findings if finding.severity in URGENT_SEVERITIES}


@pytest.mark.parametrize("as_table", [True, False])
@pytest.mark.parametrize("name", STATES)
def test_printed_state_is_judged_like_the_live_one(paste, name, as_table):
    live = assess_cluster(STATES[name])
    pasted = paste("".join(print_commands(STATES[name], as_table=as_table)) + "$ \n")
    assert (pasted.headline, pasted.health.level) == (live.headline, live.health.level)
    assert list_findings(pasted) == list_findings(live)
    assert not pasted.view.origin.left_out


def list_partial_pastes(view):
    """Yield each choice of two commands, and each output that is cut off or has lost a line to grep."""
    outputs = list(print_commands(view, as_table=True))
    yield from map("".join, combinations(outputs, 2))
    for index, output in enumerate(outputs):
        others = "".join(outputs[:index] + outputs[index + 1 :])
        command, *lines = output.splitlines(keepends=True)
        for number, line in enumerate(lines):
            if not line.startswith("+"):
                yield others + command + "".join(lines[:number]) + line[: len(line) * 2 // 3]
                kept = "".join(lines[:number] + lines[number + 1 :])
                yield f"{command.rstrip()} | grep -v x\n{kept}{others}$ \n"


@pytest.mark.tier("ci")
@pytest.mark.parametrize("name", STATES)
def test_part_of_a_printed_state_gives_no_false_finding_and_no_bolder_step(paste, name):
    live = assess_cluster(STATES[name])
    live_keys = {key for finding in live.findings for key in finding.effect_keys}
    for text in list_partial_pastes(STATES[name]):
        pasted = paste(text)
        # Without its cause, an effect is a finding of its own.
        own = [f for f in pasted.findings if f.severity in URGENT_SEVERITIES and f.key not in live_keys]
        allowed = list_urgent_codes(live) | {"state-unknown"}
        if text.endswith("etcdserver: r"):  # A message that is cut off is quoted as such.
            allowed.add("quoted-message")
        if live.health.level is HealthLevel.NO_QUORUM:
            allowed.add("member-failed")
        if any(row.member.learner for row in live.health.members):
            allowed.add("learner")
        if live.health.quorum.voters == 2:
            allowed.add("no-tolerance")
        assert {str(finding.code) for finding in own} <= allowed, text
        assert pasted.health.level in (live.health.level, HealthLevel.UNKNOWN), text
        kinds = {step.kind for step in pasted.next_steps}
        assert kinds.isdisjoint({NextStepKind.REPLACE, NextStepKind.EXCHANGE, NextStepKind.RESTORE}), text


@pytest.mark.parametrize("name", STATES)
def test_state_before_a_repair_gives_no_finding_for_the_state_after_it(paste, name):
    before, after = (print_commands(STATES[state], as_table=True) for state in (name, "healthy"))
    assert not list_urgent_codes(paste("".join((*before, *after))))


def test_statuses_of_separate_commands_show_no_lag(paste):
    rows = [
        f"$ etcdctl endpoint status\n192.0.2.{n}:2379, a{n}, 3.5.14, 9 MB, {leads}, false, 7, {at}, {at}, \n"
        for n, leads, at in ((2, "false", 1000), (1, "true", 90000))
    ]
    assert not list_urgent_codes(paste("".join(rows)))


def test_log_of_a_failed_member_still_gives_its_cause(tmp_path):
    (tmp_path / "paste").write_text("".join(print_commands(STATES["one stopped"], as_table=True)))
    (tmp_path / "masternode3.log").write_text(
        "panic: freepages: failed to get all reachable pages (page 9)\n"
    )
    assert "logged-harm" in list_urgent_codes(assess_cluster(load_saved_cluster([tmp_path]).view))


def test_saved_pod_that_runs_gives_no_cause_for_a_silent_member(paste):
    pods = json.dumps({"kind": "List", "items": list(MustGather().pods.values())})
    pasted = paste(f"{pods}\nFailed to get the status of endpoint https://192.0.2.3:2379 (timeout)\n")
    (failure,) = (finding for finding in pasted.findings if finding.code == "member-failed")
    assert (failure.subject, failure.cause) == ("cp-c", None)


def test_diagnosis_of_a_lone_leaderless_row_does_not_claim_a_lost_quorum(paste):
    pasted = paste("192.0.2.1:2379, a1, 3.5.14, 9 MB, false, false, 7, 90, 90, etcdserver: no leader\n")
    assert pasted.diagnose(0xA1, MemberProbeResult(NOW, duration=0.0)).cause == "unknown"
