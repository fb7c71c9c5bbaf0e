"""The member probe scripts, run by a real shell with stub programs, and the parsing of their output."""

import json
import os
import stat
import subprocess
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdtui.errors import UnexpectedOutput
from etcdtui.etcd.log_signatures import find_signatures
from etcdtui.etcd.logs.line_formats import extract_message
from etcdtui.model.cluster.probes.probe import ContainerInfo, Port, StartupPhase
from etcdtui.model.sources.failures import Fault
from etcdtui.openshift.host.etcd_startup import parse_startup_phase
from etcdtui.openshift.host.host_clock import RequestTimes
from etcdtui.openshift.host.host_output import HostAccess
from etcdtui.openshift.host.probe_output import (
    parse_connection_attempts,
    parse_machine_of_node,
    parse_member_probe,
)
from etcdtui.openshift.host.probe_scripts import build_connect_script, build_member_script
from etcdtui.openshift.paths import Layout
from tests.support.containers import format_stub
from tests.support.waiting import WAIT_TIMEOUT

ACCESS = HostAccess(ca="/ca.crt", certificate="/it.crt", key="/it.key", openssl="openssl")
TARGETS = ((Port.CLIENT, "10.0.0.3", 2379), (Port.PEER, "10.0.0.3", 2380))
ADDRESSES = {Port.CLIENT: "10.0.0.3:2379", Port.PEER: "10.0.0.3:2380"}
CONNECT_OUTPUT = """etcdtui try
client tcp
client code 0
client tcp
client line Verify return code: 0 (ok)
client http HTTP/1.1 200 OK
client http Content-Type: text/plain
client http 
client http {"health":"true","reason":""}HTTP/1.1 503 Service Unavailable
client http Connection: close
client http 
client http [-]linearizable_read failed
client http closed
client cert subject=O = system:etcd-servings, CN = system:etcd-serving:masternode3
client cert issuer=CN = signer
client cert notBefore=Nov 23 10:18:23 2026 GMT
client cert notAfter=Nov 23 10:18:23 2029 GMT
client cert X509v3 Subject Alternative Name: 
client cert     DNS:localhost, IP Address:10.0.0.3, DNS:masternode3
peer code 0
peer tcp
peer cert subject=CN = peer
peer line verify error:num=10:certificate has expired
peer line Verify return code: 10 (certificate has expired)
end
"""


def test_connection_attempts_report_health_certificate_and_tls_errors():
    client, peer = parse_connection_attempts(CONNECT_OUTPUT.encode(), "masternode1", ADDRESSES, 3)
    assert client.connected and client.is_trusted and client.problem is None
    assert client.health is not None and (client.health.status, client.health.body) == (
        200, '{"health":"true","reason":""}',
    )  # fmt: skip
    assert client.readyz is not None and client.readyz.status == 503
    assert client.readyz.body == "[-]linearizable_read failed"
    certificate = client.certificate
    assert certificate is not None and certificate.names == ("localhost", "10.0.0.3", "masternode3")
    assert certificate.not_after is not None and certificate.not_before is not None
    assert certificate.not_after - certificate.not_before == 1096 * 86400
    assert (peer.verify_code, peer.verify_message, peer.is_trusted) == (10, "certificate has expired", False)
    assert peer.problem is not None and peer.problem.fault is Fault.TLS


@pytest.mark.parametrize(
    ("lines", "fault", "expected"),
    [
        ("client code 1\nclient line connect:errno=111", Fault.REFUSED, "nothing is listening"),
        ("client code 1\nclient line connect:errno=113", Fault.UNREACHABLE, "no route"),
        ("client code 124", Fault.SILENT, "no connection within 3 s"),
        ("client code 124\nclient tcp", Fault.SILENT, "accepts the connection"),
        ("client tcp\nclient cert subject=CN = it\nclient ended 124", Fault.SILENT, "TLS works"),
        ("client code 1\nclient tcp\nclient line error:0A000412:SSL routines::sslv3 alert bad certificate",
         Fault.TLS, "does not accept our client certificate"),
        ("client code 0\nclient tcp\nclient cert subject=CN = it", Fault.DROPPED, "closes the connection"),
        ("", Fault.NOT_QUERIED, "not tried"),
    ],
)  # fmt: skip
def test_failed_connection_attempt_is_classified_by_where_it_stopped(lines, fault, expected):
    client = parse_connection_attempts(f"etcdtui try\n{lines}\nend\n".encode(), "masternode1", ADDRESSES, 3)[
        0
    ]
    assert client.problem is not None and client.problem.fault is fault and expected in client.problem.message


MEMBER_OUTPUT = """etcdtui member
date 1795515825.904551411
date 1795515825
hostname masternode3
manifest yes
df /dev/vda 264212084 26904044 79486868 26% /var
di /dev/vda 16777216 488829 16288387 3% /var
data
database 1089536
wal 2
unit LoadState=loaded
unit ActiveState=active
runtime 0
container 5fcda74c5275
inspect       "attempt": 7
inspect     "state": "CONTAINER_EXITED",
inspect     "createdAt": "2026-11-24T10:18:23.123456789Z",
inspect     "exitCode": 2,
inspect     "reason": "Error",
log {"level":"info","ts":"2026-11-24T10:18:24.772Z","msg":"starting an etcd server"}
log panic: \x1b[31mtocommit(10) is out of range [lastIndex(0)]
logged 0
container 00ff
inspect     "state": "CONTAINER_EXITED",
inspect     "exitCode": 0
ended 1795515828.804551411
ended 1795515828
end
"""


def test_member_probe_reports_clock_data_disk_and_containers():
    request_times = RequestTimes(1795515820.804551411, 1795515823.904551411)
    probe = parse_member_probe(MEMBER_OUTPUT.encode(), "masternode3", Layout(), request_times)
    assert (
        probe.hostname == "masternode3"
        and probe.has_manifest
        and probe.runtime_responded
        and probe.kubelet == "active"
    )
    assert probe.clock_offset == pytest.approx(5.0)
    assert probe.data is not None and (probe.data.database_size, probe.data.wal_files) == (1089536, 2)
    assert probe.disk is not None and probe.disk.path == "/var" and probe.disk.inodes_free == 16288387
    newest, older = probe.containers
    assert (newest.state, newest.attempt, newest.exit_code, newest.reason) == ("exited", 7, 2, "Error")
    assert newest.started == 1795515503.123456
    assert [s.name for s in newest.signatures] == ["wiped"] and older.exit_code == 0
    assert newest.last_lines[-1] == "panic: tocommit(10) is out of range [lastIndex(0)]"  # without its colour
    assert parse_member_probe(MEMBER_OUTPUT.encode(), "m", Layout()).clock_offset is None


@pytest.mark.parametrize(("since", "is_reported"), [(5, True), (300, False)])
def test_errors_of_the_previous_container_are_reported_only_shortly_after_a_restart(since, is_reported):
    running = f"""etcdtui member
date {1795515513 + since}
container aa0011
inspect     "state": "CONTAINER_RUNNING",
inspect     "createdAt": "2026-11-24T10:18:33Z",
container bb0011
inspect     "state": "CONTAINER_EXITED",
log panic: crc mismatch
logged 0
end
"""
    probe = parse_member_probe(running.encode(), "m", Layout())
    assert bool(probe.signatures) is is_reported


@pytest.mark.parametrize(
    ("newest", "is_reported"),
    [
        ('inspect "state": "CONTAINER_EXITED"\ninspect "exitCode": 1', True),
        ('inspect "state": "CONTAINER_EXITED"\ninspect "exitCode": 143', False),
        ('inspect "state": "CONTAINER_RUNNING"\nlog ready to serve client requests', False),
        ('inspect "state": "CONTAINER_EXITED"\ninspect "exitCode": 1\n'
         'inspect "finishedAt": "2026-11-24T12:00:00Z"', False),
    ],
    ids=["exited immediately", "stopped", "serving", "ran for a long time"],
)  # fmt: skip
def test_errors_of_the_previous_container_are_reported_only_if_the_newest_crashed_early(newest, is_reported):
    output = f"""etcdtui member
date 1795515515
container aa0011
inspect "startedAt": "2026-11-24T10:18:33Z"
{newest}
logged 0
container bb0011
inspect "state": "CONTAINER_EXITED"
log panic: crc mismatch
logged 0
end
"""
    probe = parse_member_probe(output.encode(), "m", Layout())
    assert any(signature.name == "damaged" for signature in probe.signatures) is is_reported


def test_member_probe_of_an_empty_host_reports_everything_as_absent():
    probe = parse_member_probe(b"etcdtui member\nmanifest no\nend\n", "masternode3", Layout())
    assert (
        probe.has_manifest is False
        and not probe.runtime_responded
        and probe.latest_container is None
        and probe.kubelet == ""
    )
    assert probe.data is not None and not probe.data.present and probe.disk is None


@given(st.binary(max_size=400))
def test_garbage_output_is_rejected_without_the_script_header_and_tolerated_after_it(garbage):
    with pytest.raises(UnexpectedOutput):
        parse_connection_attempts(b"x" + garbage, "m", ADDRESSES, 3)
    for first, parse in (
        (b"etcdtui try\n", lambda data: parse_connection_attempts(data, "m", ADDRESSES, 3)),
        (b"etcdtui member\n", lambda data: parse_member_probe(data, "m", Layout(), RequestTimes(0.0, 0.0))),
    ):
        parse(first + garbage)


@given(st.lists(st.text(max_size=80), max_size=10), st.booleans())
def test_recognised_log_errors_never_contain_control_characters(lines, running):
    for signature in find_signatures(lines, running=running, now=0.0):
        assert not any(ord(c) < 32 for c in signature.line)
    for line in lines:
        assert isinstance(extract_message(line), str)


def make_log_line(seconds: int, message: str) -> str:
    return f'{{"level":"warn","ts":"2026-11-24T10:18:{seconds:02d}.000Z","msg":"{message}"}}'


def test_known_errors_are_recognised_only_in_recent_log_lines():
    old, new = make_log_line(1, "too many open files"), make_log_line(50, "slow fdatasync")
    assert [s.name for s in find_signatures([old, new], running=False)] == ["slow-flush"]
    recent = make_log_line(45, "too many open files")
    assert [s.name for s in find_signatures([recent, new], running=False)] == ["limit", "slow-flush"]
    moment = find_signatures([new], running=False)[0].at
    assert moment is not None
    assert find_signatures([new], running=True, now=moment + 5)
    assert find_signatures([new], running=True, now=moment + 500) == ()
    many = find_signatures([make_log_line(49, "slow fdatasync"), new], running=False)
    assert many[0].count == 2


def test_message_is_extracted_from_a_truncated_log_line():
    assert (
        extract_message('{"level":"info","msg":"starting an etcd server","etcd-ver')
        == "starting an etcd server"
    )
    assert extract_message("panic: it") == "panic: it"


def make_machine(
    kind: str, status: dict[str, str], annotation: str = "", role: str = "master"
) -> dict[str, object]:
    return {
        "metadata": {
            "name": "a-2",
            "labels": {"machine.openshift.io/cluster-api-machine-role": role},
            "annotations": {"machine.openshift.io/instance-state": annotation},
        },
        "spec": {"providerSpec": {"value": {"kind": kind}}},
        "status": {"phase": "Running", "nodeRef": {"name": f"{role}3"}, "providerStatus": status},
    }


@pytest.mark.parametrize(
    ("kind", "status", "annotation", "expected"),
    [
        ("AWSMachineProviderConfig", {"instanceState": "terminated"}, "", "gone"),
        ("AWSMachineProviderConfig", {"instanceState": "shutting-down"}, "", "gone"),
        ("AWSMachineProviderConfig", {"instanceState": "stopped"}, "", "stopped"),
        ("GCPMachineProviderSpec", {"instanceState": "TERMINATED"}, "", "stopped"),
        ("GCPMachineProviderSpec", {"instanceState": "SUSPENDED"}, "", "stopped"),
        ("GCPMachineProviderSpec", {"instanceState": "RUNNING"}, "", ""),
        ("AzureMachineProviderSpec", {"vmState": "Deallocated"}, "", "stopped"),
        ("AzureMachineProviderSpec", {"vmState": "Deallocating"}, "", "stopped"),
        ("AzureMachineProviderSpec", {"vmState": "Running"}, "Running", ""),
        ("VSphereMachineProviderSpec", {"instanceState": "poweredOff"}, "", "stopped"),
        ("OpenstackProviderSpec", {}, "SHUTOFF", "stopped"),
        ("OpenstackProviderSpec", {}, "DELETED", "gone"),
        ("UnknownProviderSpec", {"instanceState": "terminated"}, "", ""),
    ],
)
def test_machine_state_is_interpreted_per_cloud_provider(kind, status, annotation, expected):
    machine = parse_machine_of_node([make_machine(kind, status, annotation)], "master3")
    assert (machine.is_gone, machine.is_stopped) == (expected == "gone", expected == "stopped")


def test_control_plane_machine_is_not_reported_gone_when_only_workers_have_machines():
    worker = make_machine("VSphereMachineProviderSpec", {"instanceState": "poweredOn"}, role="worker")
    machine = parse_machine_of_node([worker], "master3")
    assert (machine.name, machine.is_gone) == ("", False)


def test_machine_is_matched_to_its_node_and_bare_metal_is_detected():
    def make_node_machine(
        name: str, node: str, state: str, kind: str = "AWSMachineProviderConfig", role: str = "master"
    ) -> dict[str, object]:
        return {
            "metadata": {"name": name, "labels": {"machine.openshift.io/cluster-api-machine-role": role}},
            "spec": {"providerSpec": {"value": {"kind": kind}}},
            "status": {
                "phase": "Running",
                "nodeRef": {"name": node},
                "providerStatus": {"instanceState": state},
            },
        }

    machines = [
        make_node_machine("a-0", "masternode1", "running"),
        make_node_machine("a-2", "masternode3", "terminated"),
    ]
    matched = parse_machine_of_node(machines, "masternode3")
    assert (matched.name, matched.state, matched.is_gone) == ("a-2", "terminated", True)
    assert not parse_machine_of_node(machines, "masternode1").is_gone
    assert not parse_machine_of_node(machines, "masternode9").is_gone, "it may have been added by hand"
    arbiter = make_node_machine("a-arbiter-0", "arbiter1", "stopped", role="arbiter")
    assert parse_machine_of_node([*machines, arbiter], "arbiter1").name == "a-arbiter-0"
    assert not parse_machine_of_node([*machines, arbiter], "arbiter1").is_gone, (
        "it is switched off, and can be started"
    )
    successor = make_node_machine("a-3", "masternode3", "running")
    machines[1]["status"]["phase"], successor["status"]["phase"] = "Failed", "Running"
    assert parse_machine_of_node([*machines, successor], "masternode3").name == "a-3"
    assert parse_machine_of_node([{"metadata": None, "status": 3}], "x").name == ""


def test_connect_script_receives_addresses_and_the_key_path_as_arguments():
    others = ((Port.CLIENT, "[fd00::3]", 2379), (Port.CLIENT, "etcd.x", 2379))
    argv = build_connect_script(Layout(), ACCESS, (*TARGETS, *others), 3)
    assert argv[:4] == ("sudo", "-n", "sh", "-c") and "10.0.0.3" not in argv[4] and "/it.key" not in argv[4]
    target_args = argv[11:]
    assert target_args[:4] == ("client", "10.0.0.3:2379", "-verify_ip", "10.0.0.3")
    assert target_args[8:12] == ("client", "[fd00::3]:2379", "-verify_ip", "fd00::3")
    assert target_args[12:] == ("client", "etcd.x:2379", "-verify_hostname", "etcd.x")
    assert build_member_script(Layout(root="/lab"), 3)[6:] == (
        "3", "/lab/etc/kubernetes/manifests/etcd-pod.yaml", "/lab/var/lib/etcd", "50", "20000", "/lab/var",
    )  # fmt: skip


def _write_stub(directory: Path, name: str, text: str) -> None:
    path = directory / name
    path.write_text(format_stub(name, text))
    path.chmod(path.stat().st_mode | stat.S_IXUSR)


def _run_with_stubs(argv: tuple[str, ...], tools: Path) -> bytes:
    path = f"{tools}:{os.environ['PATH']}"
    result = subprocess.run(argv, capture_output=True, timeout=WAIT_TIMEOUT, env={"PATH": path}, check=False)
    return result.stdout


def test_connect_script_does_not_print_tls_session_secrets(tmp_path):
    _write_stub(
        tmp_path,
        "openssl",
        "[ $1 = s_client ] || exit 1\n"
        "cat >/dev/null\n"
        'case $* in *-quiet*) printf \'HTTP/1.1 200 OK\\r\\n\\r\\n{"health":"true"}closed\\n\'; exit;; esac\n'
        "echo 'CONNECTED(00000003)'; echo '    Master-Key: C858167A7E80'; echo '    0000 - bd c1'\n"
        # openssl writes the response unbuffered, so it can appear in the middle of a line.
        "printf '    0010 - bd HTTP/1.1 200 OK\\n\\n{}\\nd1 c2\\n'; echo 'Verify return code: 0 (ok)'\n",
    )
    out = _run_with_stubs(build_connect_script(Layout(sudo=()), ACCESS, (TARGETS[0],), 3), tmp_path)
    assert b"Master-Key" not in out and b"C858" not in out and b"bd c1" not in out and b"c2" not in out
    client = parse_connection_attempts(out, "m", {Port.CLIENT: "10.0.0.3:2379"}, 3)[0]
    assert client.connected and client.health is not None and client.health.body == '{"health":"true"}'


@pytest.mark.tier("ci")
def test_member_probe_reports_host_facts_when_the_container_runtime_hangs(tmp_path):
    _write_stub(tmp_path, "crictl", "exec sleep 60")
    argv = build_member_script(Layout(root=str(tmp_path), sudo=()), 3)
    probe = parse_member_probe(_run_with_stubs(argv, tmp_path), "m", Layout())
    assert probe.has_manifest is False and not probe.runtime_responded and probe.disk is not None


def test_log_noise_does_not_push_out_the_panic_message(tmp_path):
    noise = '{"msg":"ignoring common name in gRPC-gateway proxy request"}'
    log = "\n".join(
        ["panic: freepages: failed to get all reachable pages", "goroutine 1 [running]:",
         "panic({0x104dc40?, 0xc000408750?})", "runtime.main()", "go.etcd.io/bbolt.(*DB).x(0xc0, 0x1)",
         "\t/go/x.go:12 +0x1", "created by main", *([noise] * 5000)]
    )  # fmt: skip
    (tmp_path / "log").write_text(log + "\n")
    _write_stub(
        tmp_path,
        "crictl",
        "case $1 in ps) echo c0ffee12;; inspect) echo '    \"exitCode\": 2,';;\n"
        f'logs) tail -n "$3" {tmp_path}/log;; esac',
    )
    argv = build_member_script(Layout(root=str(tmp_path), sudo=()), 3)
    probe = parse_member_probe(_run_with_stubs(argv, tmp_path), "m", Layout())
    assert probe.latest_container is not None
    assert probe.latest_container.last_lines == ("panic: freepages: failed to get all reachable pages",)
    assert [s.name for s in probe.signatures] == ["damaged"]


def _probe_container(tmp_path: Path, logs: str, seconds: int = 30) -> ContainerInfo:
    """Probe a running container for which ``crictl logs`` runs the given shell code."""
    _write_stub(
        tmp_path,
        "crictl",
        'case $1 in ps) echo c0ffee12;; inspect) echo \'    "state": "CONTAINER_RUNNING",\';;\n'
        f"logs) {logs};; esac",
    )
    probe = parse_member_probe(
        _run_with_stubs(build_member_script(Layout(root=str(tmp_path), sudo=()), seconds), tmp_path),
        "m",
        Layout(),
    )
    assert probe.latest_container is not None
    return probe.latest_container


def test_waiting_for_ports_is_detected_in_an_unterminated_log_line(tmp_path):
    container = _probe_container(
        tmp_path,
        "printf 'dataDir is present on m\\n#### attempt 0\\nWaiting for ports 2379, 2380 to be released...'",
    )
    assert container.startup is StartupPhase.WAITING_FOR_PORTS
    assert container.last_lines[-1] == "Waiting for ports 2379, 2380 to be released..."


def test_startup_phase_is_opening_database_until_the_backend_is_opened():
    waiting_lines = (
        "+ exec etcd --name=m",
        '{"level":"info","msg":"db file is flocked by another process, or taking too long","took":"10s"}',
    )
    assert parse_startup_phase(waiting_lines) is StartupPhase.OPENING_DATABASE
    assert (
        parse_startup_phase((*waiting_lines, '{"level":"info","msg":"opened backend db","took":"12s"}'))
        is StartupPhase.FINISHED
    )


@pytest.mark.parametrize("message", ["rejected connection", "rejected connection on peer endpoint"])
@pytest.mark.parametrize(("error", "times"), [("EOF", 150), ("read: connection reset by peer", 2)])
def test_wait_for_the_database_lock_is_detected_despite_later_connection_warnings(
    tmp_path, message, error, times
):
    """Its peer port is open by then, and other members give up on their connections to it."""
    waiting_line = '{"level":"info","msg":"db file is flocked by another process, or taking too long"}'
    rejection_line = f'{{"level":"warn","msg":"{message}","remote-addr":"10.0.0.1:42806","error":"{error}"}}'
    container = _probe_container(tmp_path, f"echo '{waiting_line}'; yes '{rejection_line}' | head -n {times}")
    assert container.startup is StartupPhase.OPENING_DATABASE


@pytest.mark.tier("ci")
def test_partially_read_log_yields_no_lines_and_no_recognised_errors(tmp_path):
    container = _probe_container(tmp_path, "echo 'panic: crc mismatch'; exec sleep 60", seconds=2)
    assert (container.last_lines, container.signatures) == ((), ())


def test_member_probe_counts_only_the_kills_of_etcd_that_follow_a_failed_probe(tmp_path):
    def log(at: int, message: str, container: str = "etcd") -> str:
        fields = f'pod="openshift-etcd/etcd-m" podUID="1" containerName="{container}"'
        return f"{at}.5 m kubenswrapper[7]: I0101 00:00:00.0 7 prober.go:107] {message} {fields}\n"

    failed, killed = '"Probe failed" probeType="Liveness"', '"Killing container with a grace period"'
    journal = [
        *(log(10, failed), log(10, killed)),
        *(log(20, failed.replace("Liveness", "Readiness")), log(20, killed)),
        *(log(30, failed, "etcd-readyz"), log(30, killed, "etcd-readyz")),
        *(log(40, failed), log(200, killed)),
        *(log(230, failed), log(231, killed)),
    ]
    (tmp_path / "journal").write_text("".join(journal))
    fields = {"attempt": 4, "startedAt": "1970-01-01T00:03:30Z", "finishedAt": "1970-01-01T00:04:00Z"}
    (tmp_path / "inspect").write_text(json.dumps(fields | {"exitCode": 0}, indent=4))
    _write_stub(tmp_path, "journalctl", f"cat {tmp_path}/journal")
    _write_stub(tmp_path, "crictl", f"case $1 in ps) echo c0ffee12;; inspect) cat {tmp_path}/inspect;; esac")
    argv = build_member_script(Layout(root=str(tmp_path), sudo=()), 30)
    container = parse_member_probe(_run_with_stubs(argv, tmp_path), "m", Layout()).latest_container
    assert (container.failed_probe, container.probe_kills) == ("liveness", 2)


@pytest.mark.parametrize(
    ("lines", "uptime", "phase"),
    [
        (("#### attempt 0", '      target={name="m"'), 3, StartupPhase.WAITING_FOR_PORTS),
        (("#### attempt 0", "      target={", 'member "m" dataDir has'), 3, StartupPhase.FETCHING_MEMBERS),
        ((), 3, StartupPhase.FETCHING_MEMBERS),
        ((), 30, StartupPhase.WAITING_FOR_PORTS),
    ],
)
def test_wait_for_ports_is_recognized_before_its_line_is_logged(lines, uptime, phase):
    assert parse_startup_phase(("dataDir is present on m", *lines), uptime) is phase
