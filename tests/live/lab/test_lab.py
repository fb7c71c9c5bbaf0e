"""Running labs: their hosts, their API, their faults and their shutdown."""

import contextlib
import json
import os
import shutil
import signal
import socket
import ssl
import subprocess
import tarfile
import time
import tomllib
import urllib.error
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import paramiko
import pytest

from etcdtui.child_processes import processes
from etcdtui.lab.control import read_lab_file
from tests.live.labs import Lab
from tests.support.waiting import PROBE_INTERVAL, WAIT_TIMEOUT, poll_until

pytestmark = pytest.mark.live

OLD_ETCD = Path("/usr/bin") if Path("/usr/bin/etcdctl").exists() else None
CHECK_HEALTH = (
    "sudo -n crictl exec $(sudo -n crictl ps --label io.kubernetes.container.name=etcdctl -q) "
    "etcdctl endpoint health"
)


class Host:
    """A host of a lab, as the lab's own configuration names it."""

    def __init__(self, lab: Lab, position: int = 0) -> None:
        config = tomllib.loads(lab.config.read_text())["clusters"]["lab"]
        self.ssh = config["ssh"]
        self.name: str = config["hosts"][position]["name"]
        self.port: int = config["hosts"][position]["port"]
        self.root: str = config["hosts"][position]["layout"]["root"]

    def run_with_openssh(self, *args: str) -> subprocess.CompletedProcess[str]:
        """Run a command with OpenSSH's client."""
        options = ("BatchMode=yes", f"UserKnownHostsFile={self.ssh['known_hosts']}", "IdentitiesOnly=yes")
        flags = [arg for option in options for arg in ("-o", option)]
        target = ["-F", "none", "-i", self.ssh["identity"], "-p", str(self.port)]
        return subprocess.run(
            ["ssh", *target, *flags, f"{self.ssh['user']}@127.0.0.1", *args],
            capture_output=True,
            text=True,
            timeout=WAIT_TIMEOUT,
            stdin=subprocess.DEVNULL,
            check=False,
        )

    @contextlib.contextmanager
    def connect(self) -> Iterator[paramiko.SSHClient]:
        """Connect with paramiko."""
        client = paramiko.SSHClient()
        client.load_host_keys(self.ssh["known_hosts"])
        client.connect(
            "127.0.0.1",
            self.port,
            self.ssh["user"],
            key_filename=self.ssh["identity"],
            timeout=WAIT_TIMEOUT,
            allow_agent=False,
            look_for_keys=False,
        )
        try:
            yield client
        finally:
            client.close()

    def run(self, command: str, stdin: bytes = b"") -> tuple[int, str, str]:
        with self.connect() as client:
            source, out, err = client.exec_command(command, timeout=WAIT_TIMEOUT)
            source.write(stdin)
            source.channel.shutdown_write()
            stdout, stderr = out.read().decode(), err.read().decode()
            return out.channel.recv_exit_status(), stdout, stderr


class Labs(dict[str, Lab]):
    """Labs that start on first use: "auto" with this machine's sshd, "builtin" with the lab's server and etcd
    3.4.
    """

    def __missing__(self, kind: str) -> Lab:
        old = kind == "builtin"
        lab = Lab(ssh="builtin", etcd_dir=OLD_ETCD, keys=200) if old else Lab(keys=1000)
        lab.start()
        self[kind] = lab
        return lab


@pytest.fixture(scope="module")
def labs() -> Iterator[Labs]:
    started_labs = Labs()
    try:
        yield started_labs
    finally:
        for lab in started_labs.values():
            lab.close()
    assert not any(lab.directory.exists() for lab in started_labs.values())


@pytest.fixture(params=["auto", "builtin"])
def lab(request: pytest.FixtureRequest, labs: Labs) -> Lab:
    return labs[request.param]


def request_api(lab: Lab, path: str, *, token: bool = True) -> tuple[int, Any]:
    kubeconfig = json.loads((lab.directory / "kubeconfig").read_text())
    context = ssl.create_default_context(cafile=str(lab.directory / "api" / "ca.crt"))
    headers = {"Authorization": f"Bearer {kubeconfig['users'][0]['user']['token']}"} if token else {}
    request = urllib.request.Request(kubeconfig["clusters"][0]["cluster"]["server"] + path, headers=headers)
    try:
        with urllib.request.urlopen(request, timeout=WAIT_TIMEOUT, context=context) as response:
            return response.status, json.loads(response.read())
    except urllib.error.HTTPError as exc:
        with exc:
            return exc.code, json.loads(exc.read())


def get_availability_message(lab: Lab) -> str:
    _, etcd = request_api(lab, "/apis/operator.openshift.io/v1/etcds/cluster")
    conditions = {c["type"]: c for c in etcd.get("status", {}).get("conditions", [])}
    return str(conditions["EtcdMembersAvailable"]["message"]) if conditions else ""


def wait_until_reported_unhealthy(lab: Lab, name: str) -> None:
    """Without this, a report from before the member stopped could be taken for its recovery."""
    poll_until(lambda: f"{name} is unhealthy" in get_availability_message(lab), interval=PROBE_INTERVAL)


def test_openssh_session_starts_in_the_home_directory_of_the_host(lab: Lab) -> None:
    host = Host(lab)
    result = host.run_with_openssh("pwd; hostname; command -v etcdctl; exit 7")
    assert result.returncode == 7
    assert result.stdout.splitlines() == [f"{host.root}/var/home/core", "masternode1"]


def test_paramiko_session_has_separate_streams_and_an_exit_status(lab: Lab) -> None:
    status, out, err = Host(lab, 1).run("cat; echo oops >&2; exit 3", stdin=b"x" * 300_000)
    assert (status, len(out), err) == (3, 300_000, "oops\n")


def test_ssh_connection_runs_eight_commands_concurrently(lab: Lab, tmp_path: Path) -> None:
    with Host(lab).connect() as client:
        # Each command waits until the last has started.
        meet = (
            f"mkdir -p {tmp_path}/met; >{tmp_path}/met/%s; until [ -e {tmp_path}/met/7 ]; do sleep 0.1; done"
        )
        channels = [client.exec_command(f"{meet % n}; echo {n}")[1] for n in range(8)]
        assert [channel.read().decode().strip() for channel in channels] == [str(n) for n in range(8)]


def test_detached_process_outlives_its_ssh_connection(lab: Lab) -> None:
    host = Host(lab)
    _, out, _ = host.run("setsid nohup sleep 300 >/dev/null 2>&1 </dev/null & echo $!")
    time.sleep(0.3)
    assert not processes.wait_for_exit([int(out)], 0)
    host.run(f"kill {out}")


def test_etcdctl_fails_on_a_fresh_host_as_it_does_on_openshift(labs: Labs) -> None:
    host = Host(labs["auto"], 2)
    scripts = f"{host.root}/etc/kubernetes/static-pod-resources/etcd-certs/configmaps/etcd-scripts"
    assert host.run("command -v etcdctl")[0] != 0
    status, _, err = host.run(f". {scripts}/etcd.env; . {scripts}/etcd-common-tools; etcdctl endpoint health")
    assert status == 127
    status, _, err = host.run(
        f". {scripts}/etcd.env; . {scripts}/etcd-common-tools; dl_etcdctl; etcdctl endpoint health"
    )
    assert status == 128
    assert "static-pod-certs" in err and "no such file or directory" in err


def test_etcdctl_runs_in_its_container_through_crictl(lab: Lab) -> None:
    host = Host(lab)
    assert host.run("crictl ps")[0] == 1
    _, listed, _ = host.run("sudo crictl ps --label io.kubernetes.container.name=etcdctl -q")
    status, out, err = host.run(f"sudo -n crictl exec {listed.strip()} etcdctl endpoint health")
    assert status == 0, err
    assert (out + err).count("is healthy") == 3


def test_backup_script_writes_both_files_and_prints_its_success_message(lab: Lab) -> None:
    host = Host(lab)
    script, target = f"{host.root}/usr/local/bin/cluster-backup.sh", f"{host.root}/home/core/backup"
    assert host.run(f"{script} {target}") == (1, "This script must be run as root\n", "")
    assert host.run(f"sudo {script}")[0] == 1
    result = host.run_with_openssh("sudo", "-n", script, target)
    assert result.returncode == 0, result.stderr
    lines = result.stdout.splitlines()
    assert lines[-1] == f"snapshot db and kube resources are successfully saved to {target}"
    assert sum(line.startswith("found latest ") for line in lines) == 4
    files = {path.name.partition("_")[0]: path for path in Path(target).iterdir()}
    assert set(files) == {"snapshot", "static"}
    assert all(path.stat().st_mode & 0o777 == 0o600 for path in files.values())
    with tarfile.open(files["static"]) as tar:
        assert "static-pod-resources/etcd-pod-7/configmaps/restore-etcd-pod/pod.yaml" in tar.getnames()
    shutil.rmtree(Path(target))


def test_backup_script_fails_on_unmet_preconditions_and_leaves_no_files(labs: Labs) -> None:
    lab = labs["auto"]
    host = Host(lab, 1)
    target = Path(f"{host.root}/home/core/trouble")
    script = f"sudo -n {host.root}/usr/local/bin/cluster-backup.sh"
    lab.run_action("progressing")
    status, out, _ = host.run(f"{script} {target}")
    assert status == 1 and "Currently the etcd operator is progressing." in out
    lab.run_action("settled")
    lab.run_action("api-down")
    status, out, _ = host.run(f"{script} {target}")
    assert status == 1 and "Could not find the status of the etcd." in out
    status, out, _ = host.run(f"{script} --force {target}")
    assert status == 0
    assert all("__POSSIBLY_DIRTY__" in path.name for path in target.iterdir())
    lab.run_action("api-up")
    shutil.rmtree(target)
    lab.run_action("stop", "masternode2")
    status, _, _ = host.run(f"timeout 3 {script.removeprefix('sudo -n ')} {target}")
    assert status == 1  # without sudo's mark
    lab.run_action("sudo-password", "masternode2")
    assert "a password is required" in host.run("sudo -n true")[2]
    lab.run_action("sudo-free", "masternode2")
    manifest = Path(host.root) / "etc/kubernetes/manifests/kube-scheduler-pod.yaml"
    manifest.rename(manifest.with_suffix(".away"))
    status, _, _ = host.run(f"{script} --force {target}")
    manifest.with_suffix(".away").rename(manifest)
    assert status == 1 and list(target.iterdir()) == []
    wait_until_reported_unhealthy(lab, "masternode2")
    lab.run_action("start", "masternode2")
    poll_until(lambda: get_availability_message(lab) == "3 members are available", interval=PROBE_INTERVAL)


def test_api_serves_the_nodes_pods_and_configuration_of_the_lab(lab: Lab) -> None:
    assert request_api(lab, "/api/v1/nodes", token=False)[0] == 401
    assert request_api(lab, "/version")[1]["gitVersion"].startswith("v1.")
    _, nodes = request_api(lab, "/api/v1/nodes")
    assert nodes["kind"] == "NodeList"
    assert [node["metadata"]["name"] for node in nodes["items"]] == [f"masternode{n}" for n in (1, 2, 3)]
    _, pods = request_api(lab, "/api/v1/namespaces/openshift-etcd/pods?labelSelector=k8s-app%3Detcd")
    assert len(pods["items"]) == 3
    assert all(len(pod["status"]["containerStatuses"]) == 4 for pod in pods["items"])
    status, missing = request_api(lab, "/apis/config.openshift.io/v1/clusteroperators/nothing")
    assert (status, missing["kind"], missing["reason"]) == (404, "Status", "NotFound")
    for path in (
        "clusteroperators/etcd",
        "clusterversions/version",
        "infrastructures/cluster",
        "networks/cluster",
    ):
        assert request_api(lab, f"/apis/config.openshift.io/v1/{path}")[0] == 200
    poll_until(lambda: get_availability_message(lab) == "3 members are available", interval=PROBE_INTERVAL)


@pytest.mark.slowness
def test_slow_member_is_still_reported_as_available(labs: Labs) -> None:
    lab = labs["auto"]
    poll_until(lambda: get_availability_message(lab) == "3 members are available", interval=PROBE_INTERVAL)
    lab.run_action("slow", "masternode3")
    for _ in range(5):  # Each check has to wait for the slow member.
        assert Host(lab).run(CHECK_HEALTH)[0] == 0
        assert get_availability_message(lab) == "3 members are available"
    lab.run_action("fast", "masternode3")


def test_api_reads_time_out_while_quorum_is_lost(labs: Labs) -> None:
    lab = labs["builtin"]
    lab.run_action("stop", "masternode2")
    lab.run_action("freeze", "masternode3")
    _, body = poll_until(lambda: (response := request_api(lab, "/api/v1/nodes"))[0] == 500 and response)
    assert (body["kind"], body["message"]) == ("Status", "etcdserver: request timed out")
    assert request_api(lab, "/version")[0] == 200
    lab.run_action("start", "masternode2")
    lab.run_action("thaw", "masternode3")
    poll_until(lambda: request_api(lab, "/api/v1/nodes")[0] == 200)


def test_kubelet_runs_etcd_only_while_its_manifest_exists_and_restarts_it_after_a_crash(labs: Labs) -> None:
    lab = labs["auto"]
    host = Host(lab, 2)
    manifest = Path(host.root) / "etc/kubernetes/manifests/etcd-pod.yaml"
    manifest.rename(Path(host.root) / "tmp/etcd-pod.yaml")
    poll_until(lambda: host.run("sudo crictl ps --name '^etcd$' -q")[1] == "")
    wait_until_reported_unhealthy(lab, "masternode3")
    (Path(host.root) / "tmp/etcd-pod.yaml").rename(manifest)
    poll_until(lambda: get_availability_message(lab) == "3 members are available", interval=PROBE_INTERVAL)
    before = json.loads(lab.run_action("status"))["nodes"]["masternode3"]["pid"]
    lab.run_action("crash", "masternode3")
    poll_until(
        lambda: json.loads(lab.run_action("status"))["nodes"]["masternode3"]["pid"] not in (before, None)
    )
    poll_until(lambda: get_availability_message(lab) == "3 members are available", interval=PROBE_INTERVAL)


def test_frozen_or_stopped_ssh_server_answers_again_after_recovery(lab: Lab) -> None:
    host = Host(lab, 2)
    lab.run_action("freeze-ssh", "masternode3")
    with socket.create_connection(("127.0.0.1", host.port), 2) as silent:
        silent.settimeout(0.7)
        with pytest.raises(TimeoutError):
            silent.recv(1)
    lab.run_action("thaw-ssh", "masternode3")
    assert host.run("hostname")[1] == "masternode3\n"
    lab.run_action("stop-ssh", "masternode3")
    assert host.run_with_openssh("true").returncode == 255
    lab.run_action("start-ssh", "masternode3")
    assert host.run("hostname")[1] == "masternode3\n"


def test_killed_lab_leaves_no_directory_or_process() -> None:
    with Lab(nodes=1, keys=10) as lab:
        _, out, _ = Host(lab).run("setsid nohup sleep 300 >/dev/null 2>&1 </dev/null & echo $!")
        pid = int(read_lab_file(lab.directory)["pid"])
        pids = processes.list_process_tree([pid])
        assert len(pids) >= 4  # itself, its reaper, etcd and an SSH server
        os.kill(pid, signal.SIGKILL)
        poll_until(lambda: not lab.directory.exists())
        assert processes.wait_for_exit([p for p in pids if p != pid] + [int(out)], 5)
