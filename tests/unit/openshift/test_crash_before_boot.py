"""The probe of a member tells a crash from a reboot by the log files that a boot has left."""

import os
import subprocess
import time

import pytest

from etcdtui.lab.metadata import format_timestamp
from etcdtui.model.cluster.probes.probe import CrashBeforeBoot
from etcdtui.openshift.host.probe_output import parse_member_probe
from etcdtui.openshift.host.probe_scripts import build_member_script
from etcdtui.openshift.paths import Layout
from tests.support.containers import format_stub
from tests.support.waiting import WAIT_TIMEOUT

READY, STOPPED = "ready to serve client requests", "received signal; shutting down"


def probe_host(root, **stubs):
    """The host has booted a minute ago."""
    (root / "bin").mkdir()
    cut = 'case $* in *uptime) echo 60;; *) PATH=${PATH#*:} exec cut "$@";; esac'
    for name, body in {"crictl": "exit 1", "systemctl": "exit 1", "cut": cut, **stubs}.items():
        (root / "bin" / name).write_text(format_stub(name, body))
        (root / "bin" / name).chmod(0o755)
    layout, environment = Layout(root=str(root), sudo=()), {"PATH": f"{root}/bin:{os.environ['PATH']}"}
    command = build_member_script(layout, 30)
    result = subprocess.run(command, capture_output=True, timeout=WAIT_TIMEOUT, env=environment)
    return parse_member_probe(result.stdout, "m", layout)


@pytest.mark.parametrize(
    ("messages", "boot_age", "expected"),
    [
        pytest.param([READY], 5000, CrashBeforeBoot(5, 310, 4310, 100), id="crash"),
        pytest.param([READY, STOPPED], 5000, None, id="asked to stop"),
        pytest.param([READY], 695, None, id="power cut"),
        pytest.param(["opened backend db"], 5000, None, id="never served"),
        pytest.param([READY], None, None, id="no journal"),
    ],
)
def test_only_a_run_that_served_and_ended_by_itself_is_a_crash(tmp_path, messages, boot_age, expected):
    now, directory = int(time.time()), tmp_path / "var/log/pods/openshift-etcd_etcd-m_1/etcd"
    directory.mkdir(parents=True)
    runs = {4: (1000, 700, messages), 5: (690, 590, [READY, STOPPED]), 6: (30, 0, [READY])}
    for number, (start_age, end_age, lines) in runs.items():
        path, start = directory / f"{number}.log", format_timestamp(now - start_age)
        path.write_text("".join(f'{start} stderr F {{"level":"info","msg":"{line}"}}\n' for line in lines))
        os.utime(path, (now - end_age, now - end_age))
    journalctl = f"echo {now - boot_age}.000001 m kernel: Linux" if boot_age else "exit 1"
    assert probe_host(tmp_path, journalctl=journalctl).crash_before_boot == expected


@pytest.mark.parametrize(
    ("head", "expected"), [("+ exec etcd", True), (f"+ exec etcd\n{READY}", False), ("rotated", False)]
)
def test_run_has_never_served_only_if_its_whole_log_says_so(tmp_path, head, expected):
    (tmp_path / "log").write_text(head + "\nanother line" * 200 + "\n")
    crictl = f'case "$*" in *logs*) cat {tmp_path}/log;; *inspect*) ;; *) echo abcdef12;; esac'
    (container,) = probe_host(tmp_path, crictl=crictl, journalctl="exit 1").containers
    assert container.has_never_served is expected
