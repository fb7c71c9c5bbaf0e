"""The command log tells commands that only read from those that change something."""

import pytest

from etcdtui.monitoring.read_only_commands import is_read_only_command
from etcdtui.openshift.host.audit_log import build_audit_script
from etcdtui.openshift.host.host_load import build_load_script
from etcdtui.openshift.paths import Layout
from etcdtui.shell import load_script


@pytest.mark.parametrize(
    "argv",
    [build_audit_script(Layout()), build_load_script(Layout(), 3.0, 5)],
    ids=["audit log", "host load"],
)
def test_profiling_a_host_is_logged_as_read_only(argv):
    assert is_read_only_command(argv)


@pytest.mark.parametrize(
    ("argv", "expected"),
    [
        (("sudo", "-n", "systemctl", "is-active", "kubelet"), True),
        (("sudo", "-n", "systemctl", "restart", "kubelet"), False),
        (("sudo", "-n", "systemctl", "restart", "is-active"), False),
        (("sh", "-c", load_script("probe/hostname"), "etcdtui-hostname"), True),
        (("sudo", "-n", "sh", "-c", 'ls -A -- "$1"', "etcdtui-list", "/backup"), True),
        (("sudo", "-n", "sh", "-c", 'rm -- "$1"', "etcdtui-remove", "etcdtui-list"), False),
    ],
)
def test_queries_are_logged_as_read_only_and_similar_changes_are_not(argv, expected):
    assert is_read_only_command(argv) is expected


@pytest.mark.parametrize(
    "prefix",
    [
        ("sudo", "-n", "env", "-u", "ETCDCTL_KEY", "/usr/bin/etcdctl"),
        ("oc", "exec", "-i", "-n", "openshift-etcd", "etcd-master-0", "-c", "etcdctl", "--", "etcdctl"),
    ],
)
@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        (("get", "/key", "--keys-only"), True),
        (("member", "list"), True),
        (("put", "get", "value"), False),
        (("put", "member", "list"), False),
        (("put", "etcdctl", "get"), False),
        (("member", "remove", "1f"), False),
    ],
)
def test_etcdctl_is_judged_by_its_subcommand_alone(prefix, arguments, expected):
    assert is_read_only_command((*prefix, "--dial-timeout=2s", "-w", "json", *arguments)) is expected
