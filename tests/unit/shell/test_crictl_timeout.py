"""The scripts with the lab's crictl, whose runtime answers late."""

import re
from pathlib import Path

import pytest

from etcdtui import shell
from etcdtui.openshift.host.failure_output import parse_host_evidence
from etcdtui.openshift.host.probe_output import parse_member_probe
from etcdtui.openshift.host.probe_scripts import build_failure_script, build_member_script
from etcdtui.openshift.host.static_pod_state import build_state_command
from tests.support.containers import ContainerHost

ci = pytest.mark.tier("ci")


@pytest.fixture
def host(tmp_path, monkeypatch):
    host = ContainerHost(tmp_path / "lab", monkeypatch)
    host.start("openshift-etcd", "etcd-m", "etcd")
    host.node.local_path("/run/runtime-delay").write_text("2.2")
    return host


def test_no_script_leaves_crictl_its_default_limit():
    for path in Path(shell.__file__).parent.rglob("*.sh"):
        script = re.sub(r"(?m)^\s*#.*", "", path.read_text())
        assert not re.search(r"\bcrictl +(ps|inspecti?|logs|stop|exec|pods|pull)\b", script), path


@ci
def test_runtime_that_exceeds_the_default_limit_of_crictl_is_waited_for(host):
    assert host.run(("crictl", "ps", "-q")) == ""
    assert "CONTAINER_RUNNING" in host.run(build_state_command(host.layout, ["etcd"]))


@ci
def test_exceeded_deadline_is_a_timeout_and_no_error_of_the_runtime(host):
    inspection = parse_member_probe(host.run(build_member_script(host.layout, 1)).encode(), "m", host.layout)
    assert (inspection.runtime_responded, inspection.runtime_error) == (False, "")
    output = host.run(build_failure_script(host.layout, 1)).encode()
    assert parse_host_evidence(output, "m", host.layout).runtime_timed_out


@pytest.mark.parametrize(
    ("error", "expected"),
    [("DeadlineExceeded", ["no-runtime", "late-runtime"]), ("Unavailable", ["no-runtime"])],
)
def test_late_runtime_is_told_from_one_that_is_down(host, tmp_path, error, expected):
    crictl = tmp_path / "lab/tools/crictl"
    crictl.unlink()
    crictl.write_text(f"#!/bin/sh\necho 'rpc error: code = {error}' >&2; exit 1\n")
    crictl.chmod(0o755)
    lines = host.run(build_state_command(host.layout, ["etcd"])).splitlines()
    assert [line for line in lines if "runtime" in line] == expected
