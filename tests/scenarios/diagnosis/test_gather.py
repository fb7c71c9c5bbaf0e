"""The archive of a simulated cluster: it opens with the live conclusions, and holds no secret."""

import json
import stat
from dataclasses import replace
from unittest.mock import patch

import pytest
import yaml

from etcdtui import errors
from etcdtui.etcd import etcdctl_output
from etcdtui.lab.object_store import ETCDS, MACHINES, NODES, PODS
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring.command_log import CommandRecord
from etcdtui.monitoring.first_view import collect_status_view
from etcdtui.monitoring.gather import logs, objects
from etcdtui.monitoring.logs.transports import HostLogTransport
from etcdtui.monitoring.saved.loading import load_saved_cluster
from etcdtui.procedures.reports.incident import make_incident
from tests.sim import faults
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import inject
from tests.sim.log_scripts import OPERATOR_POD
from tests.support.archives import read_archive

LOG = "namespaces/openshift-etcd/pods/etcd-{}/etcd/etcd/logs/{}.log"
JOURNAL = "host_service_logs/masters/kubelet_service.log"
OPERATOR_LOG = (
    f"namespaces/openshift-etcd-operator/pods/{OPERATOR_POD}/etcd-operator/etcd-operator/logs/current.log"
)
SECRET = "hunter2x"


def gather(etcdtui):
    """Return the view that status would show, and the archive."""
    etcdtui.wait(60)
    view = collect_status_view(etcdtui.monitor)
    return view, etcdtui.operations.save_archive(make_incident(view))


def open_archive(archive):
    return load_saved_cluster([archive.path]).view


def conclude(view, reader):
    assessment = assess_cluster(replace(view, hints=reader.hints, read_only=reader.read_only))
    causes = [(problem.node.name, problem.cause) for problem in assessment.problems]
    return assessment.health.level, assessment.headline, causes, assessment.next_steps


def assert_same_conclusions(view, archive):
    opened = open_archive(archive)
    assert conclude(opened, opened) == conclude(view, opened)


def list_cases():
    tiers = {("wal", "one"): "quick", ("stopped", "two"): "ci", ("chrony", "api"): "ci"}
    return [
        pytest.param(fault, setting, marks=pytest.mark.tier(tiers.get((fault, setting), "all")))
        for fault in faults.MEMBER_FAULTS
        for setting in ("one", "two", "api")
    ]


@pytest.mark.parametrize(("fault", "setting"), list_cases())
def test_archive_opens_with_the_live_verdict_causes_and_steps(simulate, fault, setting):
    cluster, etcdtui = simulate(ssh=setting != "api", read_only=True)
    inject(cluster, fault, *((NODE_2, NODE_3) if setting == "two" else (NODE_3,)))
    changes = list(cluster.changes)
    assert_same_conclusions(*gather(etcdtui))
    assert cluster.changes == changes


@pytest.mark.tier("all")
@pytest.mark.parametrize("fault", faults.SURROUNDING_FAULTS)
def test_archive_opens_with_the_cause_of_a_fault_around_etcd(simulate, fault):
    cluster, etcdtui = simulate(read_only=True)
    faults.SURROUNDING_FAULTS[fault].apply(cluster)
    view, archive = gather(etcdtui)
    assert_same_conclusions(view, archive)
    assert assess_cluster(view).next_steps[0].problem is faults.SURROUNDING_FAULTS[fault].cause


@pytest.mark.tier("ci")
@pytest.mark.parametrize("ssh", [True, False])
def test_archive_has_the_layout_of_a_must_gather(simulate, tmp_path, ssh):
    cluster, etcdtui = simulate(ssh=ssh, machines=True)
    inject(cluster, "wal", NODE_3)
    view, archive = gather(etcdtui)
    files = read_archive(archive.path)
    assert stat.S_IMODE(archive.path.stat().st_mode) == 0o600
    assert files[OPERATOR_LOG].endswith("Z Started.\n")
    assert "names and addresses" in files["README"]
    assert "walpb: crc mismatch" in files[LOG.format(NODE_3, "previous")]
    assert all(f" {node} kubelet" in files[JOURNAL] for node in (NODE_1, NODE_2, NODE_3))
    assert etcdctl_output.parse_member_list(files["etcd_info/member_list.json"]) == view.members.value
    statuses = etcdctl_output.parse_endpoint_statuses(files["etcd_info/endpoint_status.json"])
    assert statuses.keys() == {endpoint.url for endpoint in view.endpoints[:2]}
    for endpoint in view.endpoints[:2]:  # the archive's are read after the view, so writes may lie between
        saved, seen = statuses[endpoint.url], endpoint.status.value
        assert saved.revision >= seen.revision and saved.raft_applied == saved.raft_index >= seen.raft_index
        counters = {name: getattr(seen, name) for name in ("revision", "raft_index", "raft_applied")}
        assert replace(saved, **counters) == seen
    health = etcdctl_output.parse_endpoint_health(files["etcd_info/endpoint_health.json"])
    assert [entry.healthy for entry in health] == [True, True, False]
    assert yaml.safe_load(files[f"cluster-scoped-resources/core/nodes/{NODE_1}.yaml"])["kind"] == "Node"
    assert json.loads(files["etcdtui/findings.json"])["verdict"] == "DEGRADED"
    assert (
        "crc mismatch" in files[f"etcdtui/hosts/{NODE_3}.yaml"]
        and f"**Cause:** etcd on {NODE_3} keeps crashing" in files["etcdtui/report.md"]
    )

    # Without etcdtui's own files, it is still a must-gather.
    for path, text in files.items():
        if not path.startswith("etcdtui/"):
            (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / path).write_text(text)
    plain = load_saved_cluster([tmp_path]).view
    assert plain.members.value == view.members.value and len(plain.platform.nodes) == 3
    assert assess_cluster(plain).health.level is assess_cluster(view).health.level


@pytest.mark.tier("ci")
def test_without_quorum_the_logs_are_collected_and_what_is_missing_is_named(simulate):
    cluster, etcdtui = simulate()
    inject(cluster, "wal", NODE_2)
    inject(cluster, "off", NODE_3)
    view, archive = gather(etcdtui)
    files = read_archive(archive.path)
    assert_same_conclusions(view, archive)
    assert "walpb: crc mismatch" in files[LOG.format(NODE_2, "current")]
    assert json.loads(files["etcd_info/endpoint_health.json"])[0]["health"] is False
    assert OPERATOR_LOG in files
    for subject in ("the API (", "the host evidence", f"the CRI-O journal of {NODE_3}"):
        assert subject in "\n".join(archive.missing) and subject in files["README"]
    assert f"Not read: the etcd log of {NODE_3}" in files["etcdtui/report.md"]


@pytest.mark.tier("ci")
def test_forbidden_or_oversized_source_is_named_and_the_others_are_collected(simulate, monkeypatch):
    cluster, etcdtui = simulate(ssh=False)
    cluster.api.errors["get", "nodes/proxy"] = errors.Forbidden("No nodes/proxy.")
    cluster.api.errors["list", "pods"] = errors.Forbidden("No pods.")
    monkeypatch.setattr(logs, "MAX_LOG_CHARS", 150)
    monkeypatch.setattr(objects, "MAX_RESOURCE_BYTES", 1000)
    _, archive = gather(etcdtui)
    files, missing = read_archive(archive.path), "\n".join(archive.missing)
    assert JOURNAL not in files and 0 < len(files[LOG.format(NODE_1, "current")]) <= 150
    for text in (
        "(No nodes/proxy)",
        "the etcd pods",
        f"the start of the etcd log of {NODE_1}",
        "of the nodes",
    ):
        assert text in missing


@pytest.mark.tier("ci")
def test_api_that_fails_after_the_verdict_is_named_once(simulate):
    cluster, etcdtui = simulate()
    view = collect_status_view(etcdtui.monitor)
    cluster.api.is_hanging = True
    missing = etcdtui.operations.save_archive(make_incident(view)).missing
    assert [line.partition(" (")[0] for line in missing if "API" in line] == ["the API"]


@pytest.mark.tier("ci")
def test_api_that_answers_during_the_collection_is_in_the_stored_view(simulate):
    cluster, etcdtui = simulate()
    inject(cluster, "wal", NODE_3)
    etcdtui.wait(60)
    view = collect_status_view(etcdtui.monitor)
    archive = etcdtui.operations.save_archive(make_incident(replace(view, api=Reading())))
    assert len(open_archive(archive).platform.nodes) == 3
    assert_same_conclusions(view, archive)


@pytest.mark.tier("ci")
def test_logs_that_ssh_fails_to_read_come_through_the_api(simulate, monkeypatch):
    def fail(*_):
        raise errors.Unreachable("SSH was lost.")

    _, etcdtui = simulate()
    monkeypatch.setattr(HostLogTransport, "read", fail)
    _, archive = gather(etcdtui)
    assert {JOURNAL, OPERATOR_LOG, LOG.format(NODE_1, "current")} <= read_archive(archive.path).keys()
    assert "SSH was lost" not in "".join(archive.missing)


@pytest.mark.parametrize("ssh", [True, pytest.param(False, marks=pytest.mark.tier("ci"))])
def test_secrets_that_are_planted_in_every_source_are_not_in_the_archive(simulate, monkeypatch, ssh):
    cluster, etcdtui = simulate(ssh=ssh, machines=True)
    monkeypatch.setenv("NEXUS_PASSWORD", f"{SECRET}-of-a-store")
    quoted = f"password={SECRET} via https://me:{SECRET}@proxy and sha256~{SECRET} {SECRET}-of-a-store"
    key_line = f"MIIEvQIBADANBgkqhkiG9w0BAQEFAASC{SECRET}BKcwggSjAgEAAoIBAQC7VJTU"
    for host in cluster.hosts.values():
        host.journal_lines = (quoted, key_line, f"EnvVar{{Name:DSN,Value:{SECRET},ValueFrom:nil,}}")
    cluster.hosts[NODE_3].data.damage = f"walpb: crc mismatch {quoted}"
    cluster.advance(faults.SETTLE_SECONDS)
    annotations = {"kubectl.kubernetes.io/last-applied-configuration": SECRET, "example.com/note": SECRET}
    container = {"name": "etcd", "env": [{"name": "DSN", "value": SECRET}], "args": ["--token", SECRET]}
    provider = {"value": {"userData": SECRET, "bmc": f"ipmi://root:{SECRET}@bmc", "apiKey": SECRET}}
    etcdtui.wait(60)
    view = collect_status_view(etcdtui.monitor)
    store = cluster.store
    store.patch(NODES, NODE_1, {"metadata": {"annotations": annotations}})
    store.patch(PODS, f"etcd-{NODE_1}", {"spec": {"containers": [container]}})
    store.patch(MACHINES, store.list_names(MACHINES)[0], {"spec": {"providerSpec": provider}})
    store.patch(ETCDS, "cluster", {"spec": {"observedConfig": {"httpsProxy": f"http://me:{SECRET}@proxy"}}})
    cluster.api.errors["list", "machineconfigpools"] = errors.Unreachable(f"No pools: {quoted}.")
    command = CommandRecord(1, view.now, NODE_1, f"curl {quoted}", quoted, 1, 0.1, quoted)

    with patch.object(etcdtui.monitor, "command_log", return_value=[command]):
        archive = etcdtui.operations.save_archive(make_incident(view))

    files = read_archive(archive.path)
    assert SECRET in repr(view) and SECRET not in "".join(archive.missing)
    assert [path for path, text in files.items() if SECRET in text] == []
    redacted = {path for path, text in files.items() if "…" in text or r"\u2026" in text}  # escaped in YAML
    assert redacted >= {
        *("README", "etcdtui/commands.txt", JOURNAL, OPERATOR_LOG, LOG.format(NODE_3, "previous")),
        f"etcdtui/hosts/{NODE_3}.yaml",
        f"cluster-scoped-resources/core/nodes/{NODE_1}.yaml",
        "cluster-scoped-resources/operator.openshift.io/etcds/cluster.yaml",
        "namespaces/openshift-etcd/core/pods.yaml",
    }
    assert any("/machines/" in path for path in redacted) and not any("secrets" in path for path in files)
    assert_same_conclusions(view, archive)
