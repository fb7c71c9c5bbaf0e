"""The command that the user runs for the worker nodes."""

from etcdtui.openshift.ovn import format_worker_cleanup_command
from etcdtui.openshift.paths import Layout


def test_node_name_with_shell_syntax_is_quoted():
    command = format_worker_cleanup_command("a;reboot", Layout())
    assert command.count("ssh 'core@a;reboot' sudo oc") == command.count("a;reboot") == 2
