"""What ``status --from`` and ``diagnose --from`` conclude from a must-gather and from saved objects."""

import json
import random
import shutil
import subprocess
import sys
import tarfile

import pytest
import yaml

from etcdtui.cli.main import main
from etcdtui.model.cluster.measurements.history import GraphMetric
from etcdtui.monitoring.gather.view_file import encode_view
from etcdtui.monitoring.saved.loading import load_saved_cluster
from tests.support.logs.sample_lines import add_runtime_time, make_election, make_slow_read
from tests.support.must_gather import (
    DAY,
    IDS,
    NAMES,
    NOW,
    ROOT,
    MustGather,
    make_condition,
    make_list,
    make_object,
)
from tests.support.tiers import parametrize_by_tier
from tests.support.waiting import WAIT_TIMEOUT

WAL_ERROR = {"message": "failed to read WAL, cannot be repaired", "error": "wal: crc mismatch"}


@pytest.fixture
def gather():
    return MustGather()


@pytest.fixture
def read_status(capsys):
    def read(*paths):
        exit_code = main(["status", "--json", "--from", *map(str, paths)])
        status = json.loads(capsys.readouterr().out)
        assert exit_code == status["exit_code"]
        assert not find_findings(status, "internal-error")
        return status

    return read


def find_findings(status, code):
    return [finding for finding in status["findings"] if finding["code"] == code]


def list_unread(status):
    return {source["name"] for source in status["not_read"]}


def get_member(status, name):
    return next(member for member in status["members"] if member["name"] == name)


def test_healthy_must_gather_is_healthy_at_its_own_time_and_names_its_gaps_once(
    gather, tmp_path, read_status
):
    status = read_status(gather.save(tmp_path))
    assert (status["headline"], status["leader"], status["at"]) == ("HEALTHY", "cp-a", NOW)
    assert status["saved"] == {"kind": "must-gather", "time_estimated": False, "problems": [], "left_out": []}
    assert {source["reason"] for source in status["not_read"]} == {"not-saved"}
    assert len(find_findings(status, "not-read")) == 1
    assert status["next_steps"] == []
    assert "pending" not in {check["state"] for check in status["invariants"]}


@parametrize_by_tier(
    ("mode", "tar_format"),
    [("w:gz", tarfile.PAX_FORMAT), ("w:xz", tarfile.GNU_FORMAT), ("zip", None)],
    quick=[0],
)
def test_archive_gives_the_status_of_its_directory(gather, tmp_path, read_status, mode, tar_format):
    gather.crash("cp-c", **WAL_ERROR)
    directory = gather.save(tmp_path / "directory")
    if mode == "zip":
        archive = shutil.make_archive(tmp_path / "packed", "zip", directory)
    else:
        archive = gather.pack(tmp_path / "packed", mode, format=tar_format)
    assert read_status(archive) | {"cluster": ""} == read_status(directory) | {"cluster": ""}


@pytest.mark.parametrize("without", [(), ("etcd_info",)], ids=["must-gather", "inspect"])
def test_crashing_member_gets_its_cause_from_its_pod_and_log(gather, tmp_path, read_status, without):
    gather.crash("cp-c", **WAL_ERROR)
    status = read_status(gather.save(tmp_path, without))
    assert status["verdict"] == "DEGRADED"
    assert (get_member(status, "cp-c")["state"], get_member(status, "cp-c")["cause"]) == (
        "down",
        "data-damaged",
    )
    # Its host was not checked, so nothing irreversible is advised.
    assert [(step["action"], step["node"]) for step in status["next_steps"]] == [("by-hand", "cp-c")]


def test_lost_node_is_the_cause_although_its_pod_was_last_reported_running(gather, tmp_path, read_status):
    gather.lose_node("cp-b")
    status = read_status(gather.save(tmp_path))
    assert (status["verdict"], get_member(status, "cp-b")["cause"]) == ("DEGRADED", "node-down")
    assert "50 min" in status["findings"][0]["sentence"] + status["findings"][0]["evidence"]


def test_silent_member_without_a_visible_cause_is_referred_to_the_live_cluster(gather, tmp_path, capsys):
    gather.silence("cp-b")
    assert main(["diagnose", "--from", str(gather.save(tmp_path))]) == 3
    assert "on the live cluster:\n     $ etcdtui diagnose" in capsys.readouterr().out


def test_alarm_is_a_write_outage_although_etcdctl_calls_every_member_unhealthy(gather, tmp_path, read_status):
    gather.extra_files["etcd_info/alarm_list.json"] = '{"alarms":[{"memberID":161,"alarm":1}]}'
    for health in gather.health.values():
        health |= {"health": False, "error": "Active Alarm(s): NOSPACE "}
    status = read_status(gather.save(tmp_path))
    assert (status["headline"], status["voters_well"]) == ("NO WRITES", 3)


@pytest.mark.parametrize("name", ["endpoint_status", "endpoint_health", "member_list"])
def test_empty_answer_of_etcdctl_is_no_failed_member(gather, tmp_path, read_status, name):
    gather.extra_files[f"etcd_info/{name}.json"] = ""
    status = read_status(gather.save(tmp_path))
    assert status["verdict"] == "HEALTHY"
    assert {member["state"] for member in status["members"]} <= {"healthy", "unknown"}


def test_firing_etcd_alert_is_a_finding_with_its_age_at_the_collection(gather, tmp_path, read_status):
    alerts = [
        {
            "state": state,
            "activeAt": "2023-11-14T21:53:20Z",
            "labels": {"alertname": name, "severity": "warning"},
        }
        for state, name in (
            ("firing", "etcdHighFsyncDurations"),
            ("pending", "etcdNoLeader"),
            ("firing", "Watchdog"),
        )
    ]
    rules = {"data": {"groups": [{"rules": [{"alerts": alerts}]}]}}
    gather.extra_files["monitoring/prometheus/rules.json"] = json.dumps(rules)
    (finding,) = find_findings(read_status(gather.save(tmp_path)), "alert-firing")
    assert finding["sentence"] == "etcdHighFsyncDurations is firing (started 20 minutes ago)."


@pytest.mark.parametrize(("age", "severity"), [(7200, "warning"), (3 * DAY, "advice")])
def test_stalls_long_before_the_end_of_the_log_are_reported(gather, tmp_path, read_status, age, severity):
    gather.logs["cp-b", "current"] = []
    for number in range(8):
        gather.log("cp-b", age - 20 * number, "warn", "slow fdatasync", took="4.5s", expected_duration="1s")
    (finding,) = find_findings(read_status(gather.save(tmp_path)), "logged-harm")
    assert finding["severity"] == severity
    assert finding["sentence"].startswith("The disk of cp-b stalled")


def test_graphs_have_the_logged_delays_sizes_and_elections(gather, tmp_path):
    lines = {
        3000: make_election(NOW - 3000, "a1", "b2", term=3),
        2000: make_slow_read(NOW - 2000, "300ms"),
        1000: make_election(NOW - 1000, "a1", "a1", term=4),
    }
    gather.logs["cp-a", "current"] += [add_runtime_time(NOW - age, line) for age, line in lines.items()]
    history = load_saved_cluster([gather.save(tmp_path)]).view.history
    assert history.series[GraphMetric.READ, "cp-a"].points == ((NOW - 2000, 0.3),)
    assert history.series[GraphMetric.DATABASE, "cp-c"].points == ((NOW - 3600, 90 * 2**20),)
    assert [(event.at, event.subject) for event in history.events] == [(NOW - 1000, "cp-a")]


@pytest.mark.parametrize("dump", [yaml.safe_dump, json.dumps])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_output_of_oc_get_gives_the_operators_verdict(gather, tmp_path, read_status, dump, encoding):
    lists = (make_list(gather.nodes.values()), gather.etcd)
    text = "$ oc get nodes -o yaml\n" + "\n".join(map(dump, lists))
    (path := tmp_path / "output.txt").write_text(text, encoding, newline="\r\n")
    status = read_status(path)
    assert (status["verdict"], status["source"], status["at"]) == ("HEALTHY", "operator", NOW - 60)
    assert status["saved"]["time_estimated"]
    assert "pods" in list_unread(status)
    assert "nodes" not in list_unread(status)


def test_node_that_was_not_saved_is_unknown_and_not_deleted(gather, tmp_path, read_status):
    gather.silence("cp-c")
    status = read_status(gather.save(tmp_path, without=["nodes/cp-c"]))
    assert "nodes" in list_unread(status)
    assert not find_findings(status, "nodes-differ")


def test_list_that_is_cut_off_is_unknown_and_reported(gather, tmp_path, read_status):
    name = "namespaces/openshift-etcd/core/pods.yaml"
    gather.extra_files[name] = gather.render()[name].rpartition("- apiVersion")[0]
    status = read_status(gather.save(tmp_path))
    assert "pods" in list_unread(status)
    assert "its list is cut off" in status["saved"]["problems"][0]
    assert not find_findings(status, "pod-missing")


@pytest.mark.tier("ci")
def test_any_part_of_a_healthy_must_gather_shows_no_failed_member(gather, tmp_path, read_status):
    generator, names = random.Random(1), [name for name in gather.render() if "etcds" not in name]
    for number in range(25):
        status = read_status(gather.save(tmp_path / str(number), generator.sample(names, number % 8 + 1)))
        assert status["verdict"] in ("HEALTHY", "CANNOT TELL")
        assert {member["state"] for member in status["members"]} <= {"healthy", "unknown"}
        assert {step["action"] for step in status["next_steps"]} <= {"by-hand"}


def test_truncated_archive_is_judged_as_far_as_it_was_read(gather, tmp_path, read_status):
    archive = gather.pack(tmp_path / "cut.tar", "w")
    content = archive.read_bytes()
    archive.write_bytes(content[: content.index(b"endpoint_status")])
    status = read_status(archive)
    assert "truncated or damaged" in status["saved"]["problems"][0]
    assert status["headline"] == "NOT CHECKED"


@pytest.mark.parametrize(
    ("content", "reason"),
    [
        (f"a: &x {'x' * 20_000}\nb: [{'*x,' * 1000}]", "aliases repeat"),
        ("a: " + "[" * 500 + "]" * 500, "nested more than"),
        ("[" * 100_000, "not valid JSON"),
        ("a: b: secret-text", "not valid YAML near line 1"),
        ("{}" * 2_000_001, "more than 2,000,000 values"),
        ("kind: Proxy", "No objects of a control plane"),
    ],
    ids=["aliases", "deep YAML", "deep JSON", "syntax", "many values", "other kind"],
)
def test_file_without_usable_objects_is_refused_with_the_reason(tmp_path, capsys, content, reason):
    (path := tmp_path / "objects.yaml").write_text(content)
    assert main(["status", "--from", str(path)]) == 64
    error = " ".join(capsys.readouterr().err.split())
    assert reason in error
    assert "secret-text" not in error


def test_two_collections_or_clusters_are_not_mixed(gather, tmp_path, capsys, read_status):
    gather.save(tmp_path / "both" / "monday")
    gather.save(tmp_path / "both" / "friday")
    assert len(read_status(tmp_path / "both")["saved"]["left_out"]) == 1
    other = make_object("ClusterVersion", "version", {}, spec={"clusterID": "two"})
    (tmp_path / "other.yaml").write_text(yaml.safe_dump(other))
    assert main(["status", "--from", str(tmp_path / "both" / "monday"), str(tmp_path / "other.yaml")]) == 64
    error = capsys.readouterr().err
    assert "2 clusters" in error


def test_from_before_the_command_works_and_no_other_command_ignores_it(gather, tmp_path, capsys):
    path = str(gather.save(tmp_path))
    assert main(["--from", path, "diagnose", "cp-b"]) == 0
    assert main(["--ssh", "core@127.0.0.1", "status", "--from", path]) == 64
    with pytest.raises(SystemExit, match="64"):
        main(["--from", path, "backup"])
    assert "There is no option '--from'" in capsys.readouterr().err


_AUDITED_RUN = """
import sys
from etcdtui.cli.main import main

def audit(event, args):
    if event == "open":
        path, _, flags = args
        is_forbidden = "secrets.yaml" in str(path) or flags & 3
    else:
        is_forbidden = event.startswith(("socket.", "subprocess.", "os.exec", "os.system", "os.posix_spawn"))
    if is_forbidden:
        print("FORBIDDEN", event, args)

sys.addaudithook(audit)
for path in sys.argv[1:]:
    print([main([command, "--from", path]) for command in ("status", "diagnose", "logs")])
"""


def test_from_opens_no_socket_starts_no_program_writes_nothing_and_opens_no_secret(gather, tmp_path):
    gather.crash("cp-c", **WAL_ERROR)
    secret = make_object("Secret", "etcd-peer", {}, "openshift-etcd") | {"data": {"tls.key": "private"}}
    gather.extra_files["namespaces/openshift-etcd/core/secrets.yaml"] = yaml.safe_dump(make_list([secret]))
    paths = [gather.save(tmp_path / "directory"), gather.pack(tmp_path / "packed.tgz")]
    argv = [sys.executable, "-B", "-c", _AUDITED_RUN, *map(str, paths)]
    output = subprocess.run(argv, capture_output=True, text=True, timeout=WAIT_TIMEOUT, check=True).stdout
    assert output.count("[1, 1, 0]") == 2
    assert "FORBIDDEN" not in output


def test_link_in_a_must_gather_is_not_followed(gather, tmp_path, read_status):
    directory = gather.save(tmp_path / "directory", without=["alarm_list"])
    (tmp_path / "outside").write_text("private text")
    (directory / ROOT / "etcd_info" / "alarm_list.json").symlink_to(tmp_path / "outside")
    assert "private text" not in json.dumps(read_status(directory))


def test_member_ids_above_63_bits_are_kept(gather, tmp_path, read_status):
    members = read_status(gather.save(tmp_path))["members"]
    assert [member["id"] for member in members] == [f"{IDS[name]:x}" for name in NAMES]


@pytest.mark.parametrize("source", ["alarm_list", "endpoint_health"])
def test_alarm_is_reported_even_without_the_members_status(gather, tmp_path, read_status, source):
    if source == "alarm_list":
        gather.extra_files["etcd_info/alarm_list.json"] = '{"alarms":[{"memberID":161,"alarm":1}]}'
    for health in gather.health.values() if source == "endpoint_health" else ():
        health |= {"health": False, "error": "Active Alarm(s): NOSPACE "}
    status = read_status(gather.save(tmp_path, without=["endpoint_status"]))
    assert status["verdict"] == "DEGRADED"
    assert "NOSPACE" in status["sentence"]
    assert status["findings"][0]["severity"] == "critical"
    assert {member["state"] for member in status["members"]} == {"unknown"}


def test_members_that_all_failed_to_answer_outrank_the_operators_report(gather, tmp_path, read_status):
    for name in NAMES:
        gather.silence(name)
    assert read_status(gather.save(tmp_path))["verdict"] == "CANNOT TELL"


def test_missing_log_is_named(gather, tmp_path, read_status):
    (finding,) = find_findings(read_status(gather.save(tmp_path, without=["etcd-cp-b/"])), "not-read")
    assert "the log of cp-b" in finding["sentence"]


def test_newer_object_in_a_second_path_is_used(gather, tmp_path, read_status):
    first = gather.save(tmp_path / "first")
    gather.lose_node("cp-b")
    gather.nodes["cp-b"]["metadata"]["resourceVersion"] = "9"
    status = read_status(first, gather.save(tmp_path / "second", without=["etcd_info"]))
    assert "cp-b" in status["findings"][0]["sentence"]


@pytest.mark.parametrize("field", ["state", "lastState", "restartCount"])
def test_malformed_container_status_is_no_defect(gather, tmp_path, read_status, field):
    gather.crash("cp-c", **WAL_ERROR)
    gather.pods["cp-c"]["status"]["containerStatuses"][0][field] = [1]
    assert read_status(gather.save(tmp_path))["verdict"] == "DEGRADED"


OPERATOR_NAMES = (
    *("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "authentication", "dns"),
    *("machine-approver", "machine-config", "network", "openshift-apiserver", "openshift-controller-manager"),
    "service-ca",
)


def make_operator(name, message="EtcdMembersAvailable: 3 members are available"):
    conditions = [make_condition("Available", "True", message=message if name == "etcd" else "")]
    return make_object("ClusterOperator", name, {"conditions": conditions})


def make_pool(name):
    return make_object("MachineConfigPool", name, {"machineCount": 3, "updatedMachineCount": 3})


def make_request(node):
    spec = {"signerName": "kubernetes.io/kubelet-serving", "username": f"system:node:{node}"}
    return make_object("CertificateSigningRequest", "csr-1", {}, spec=spec)


def save_objects(path, *documents):
    path.write_text("\n".join(map(json.dumps, documents)))
    return path


@pytest.mark.parametrize(
    ("part", "document", "is_whole"),
    [
        ("cluster-operators", make_operator("etcd"), False),
        ("cluster-operators", make_list(map(make_operator, OPERATOR_NAMES[:4])), False),
        ("cluster-operators", make_list(map(make_operator, OPERATOR_NAMES)), True),
        ("cluster-operators", make_list([make_operator("etcd")], "ClusterOperatorList"), True),
        ("machine-config-pools", make_pool("worker"), False),
        ("machine-config-pools", make_pool("master"), True),
        ("certificate-requests", make_list([make_request("cp-a")]), False),
        ("certificate-requests", make_list([], "CertificateSigningRequestList"), True),
    ],
)
def test_some_objects_of_a_kind_do_not_count_as_all(tmp_path, gather, read_status, part, document, is_whole):
    status = read_status(save_objects(tmp_path / "objects.json", gather.etcd, document))
    assert (part not in list_unread(status)) is is_whole


def test_pool_of_an_arbiter_is_missed(gather, tmp_path, read_status):
    gather.nodes["cp-c"]["metadata"]["labels"] = {"node-role.kubernetes.io/arbiter": ""}
    path = save_objects(tmp_path / "objects.json", *gather.nodes.values(), make_pool("master"))
    assert "machine-config-pools" in list_unread(read_status(path))


def test_single_operator_is_judged_and_the_others_are_named(tmp_path, read_status):
    operator = make_operator("etcd", "EtcdMembersAvailable: 2 of 3 members are available, cp-b is unhealthy")
    status = read_status(save_objects(tmp_path / "etcd.json", operator))
    assert (status["verdict"], status["source"]) == ("DEGRADED", "operator")
    assert "the other cluster operators" in find_findings(status, "not-read")[0]["sentence"]


@pytest.mark.parametrize("is_collected", [True, False])
def test_pending_request_is_reported_and_only_a_must_gather_has_all(
    gather, tmp_path, read_status, is_collected
):
    directory = gather.save(tmp_path / "gather") / ROOT if is_collected else tmp_path
    path = directory / "cluster-scoped-resources/certificates.k8s.io/certificatesigningrequests/csr-1.json"
    path.parent.mkdir(parents=True)
    status = read_status(gather.save(tmp_path / "gather"), save_objects(path, make_request("cp-a")))
    assert find_findings(status, "csrs-pending")
    assert ("certificate-requests" not in list_unread(status)) is is_collected


@pytest.mark.parametrize("name", ["node.json", "cluster-scoped-resources/core/nodes/cp-a.json"])
def test_objects_beside_an_archive_of_gather_are_left_out(gather, tmp_path, read_status, name):
    view = load_saved_cluster([gather.save(tmp_path / "own")]).view
    gather.extra_files |= {"etcdtui/view.json": encode_view(view).decode(), "README": "text"}
    assert read_status(*(gather.save(tmp_path / "own") / ROOT).iterdir())["saved"]["kind"] == "gather"
    (other := tmp_path / "other" / name).parent.mkdir(parents=True)
    save_objects(other, gather.nodes["cp-a"])
    saved = read_status(gather.pack(tmp_path / "own.tgz"), tmp_path / "other")["saved"]
    assert saved["kind"] == "gather"
    assert saved["left_out"][0].startswith(str(tmp_path / "other"))


@pytest.mark.parametrize("message", [WAL_ERROR["message"], "an unknown message"])
@pytest.mark.parametrize("without", [(), ("etcd_info", "/logs/")], ids=["log", "objects only"])
def test_password_in_etcds_log_is_not_quoted(gather, tmp_path, capsys, message, without):
    error = "wal: crc mismatch at https://root:hunter2@192.0.2.3"
    gather.crash("cp-c", message, error=error)
    gather.pods["cp-c"]["status"]["containerStatuses"][0]["lastState"]["terminated"]["message"] = error
    quote = f'pod/etcd-cp-c container "etcd" is terminated: Error: {error}'
    gather.etcd["status"]["conditions"].append(make_condition("StaticPodsDegraded", "True", message=quote))
    quote = f"1 nodes are failing on revision 8:\ninstaller: {error}"
    gather.etcd["status"]["conditions"].append(make_condition("NodeInstallerDegraded", "True", message=quote))
    path = gather.save(tmp_path, without)
    for command in (["status", "--json"], ["diagnose"]):
        main([*command, "--from", str(path)])
    output = capsys.readouterr().out
    assert "https://…@192.0.2.3" in output.replace("\\u2026", "…")
    assert "hunter2" not in output + repr(load_saved_cluster([path]).view)


def test_status_gives_the_verdict_and_the_events_of_the_logs(gather, tmp_path, capsys):
    gather.crash("cp-c", **WAL_ERROR)
    main(["status", "--from", str(gather.pack(tmp_path / "must-gather.tar.gz"))])
    output = capsys.readouterr().out
    assert "UTC: 1 warning, not from routine work." in output
    assert "cp-c crashed: failed to read WAL, cannot be repaired (wal: crc mismatch)" in output
