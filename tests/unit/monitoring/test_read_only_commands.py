"""The command log tells commands that only read from those that change something."""

import pytest

from etcdtui.monitoring.read_only_commands import is_read_only_command
from etcdtui.openshift.host.audit_log import build_audit_script
from etcdtui.openshift.host.host_load import build_load_script
from etcdtui.openshift.paths import Layout


@pytest.mark.parametrize(
    "argv",
    [build_audit_script(Layout()), build_load_script(Layout(), 3.0, 5)],
    ids=["audit log", "host load"],
)
def test_profiling_a_host_is_logged_as_read_only(argv):
    assert is_read_only_command(argv)
