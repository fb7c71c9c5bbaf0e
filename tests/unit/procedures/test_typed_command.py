"""Commands are shown as a person would type them."""

import pytest

from etcdtui.etcd.commands import ClientAccess, make_member_remove_command, make_move_leader_command
from etcdtui.openshift.host.repair_scripts import build_restore_manifest_command
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.move_aside import build_move_command
from etcdtui.procedures.typed_command import format_typed_command, is_abridged
from etcdtui.shell import load_script

SUDO = ("sudo", "-n")
IN_CONTAINER = ClientAccess(container="c1", endpoints=("https://a", "https://b")).with_container_lookup


def run_script(name: str, *args: str) -> tuple[str, ...]:
    return (*SUDO, "sh", "-c", load_script(name), "etcdtui-name", *args)


TYPED_FORMS = {
    "sudo mv -n /a '/b c'": build_move_command(SUDO, "/a", "/b c"),
    "mv -n /a /b": ("mv", "-n", "-T", "--", "/a", "/b"),
    "sudo mv -n /a /b; sudo mv -n /c /d": run_script("restore/move", "/a", "/b", "/c", "/d"),
    "sudo mv -n /old /target": run_script("restore/move_back", "/target", "/old"),
    "sudo mv -n /target /newer; sudo mv -n /a /target  # or from where it is now": run_script(
        "restore/return_file", "/target", "/newer", "/a", "/b"
    ),
    "sudo mv -n /a /b  # within a separate mount, to /c": run_script("replace/move_data", "/a", "/b", "/c"),
    "sudo cp -n /a /etc/kubernetes/manifests/etcd-pod.yaml": build_restore_manifest_command(Layout(), "/a"),
    "sudo cp -a /data/member /safe/  # and moves the rest there": run_script(
        "restore/safety_copy", "/data", "/safe", "/kept", ""
    ),
    "sudo cp -n LAST_MOVED_MANIFEST /to/a.yaml": run_script("restore/start_pods", "/from", "/to", "a.yaml"),
    """echo '{"maxRaftIndex":7}' | sudo tee /f""": run_script("restore/set_raft_index", "/f", "7"),
    "sudo /backup.sh --force /dir  # or etcdctl snapshot save": (
        *(*SUDO, "timeout", "-k", "10", "900"),
        *run_script("restore/save_current_state", "/backup.sh", "/dir")[2:],
    ),
    r"""sudo sed -i -E 's/^( +revision:).*/\1 "0"/' /pod""": run_script("restore/set_pod_label", "/pod", "0"),
    "sudo cp /all/etcd-pod-…/etcd-pod.yaml /pod  # then resets its revision label": run_script(
        "restore/usual_pod", "/pod", "/all", "/old"
    ),
    "sudo sh [script etcdtui-name] /pod": run_script("restore/pod_label", "/pod"),
    "etcdctl member remove a3": make_member_remove_command(IN_CONTAINER, 0xA3),
    "etcdctl --endpoints=https://a move-leader a2": make_move_leader_command(IN_CONTAINER, 0xA2, "https://a"),
    "for n in a b; do echo $n; done": ("sh", "-c", "for n in a b; do echo $n; done"),
}


@pytest.mark.parametrize("typed", TYPED_FORMS)
def test_wrapped_command_is_shown_without_its_wrapper(typed: str) -> None:
    assert format_typed_command(TYPED_FORMS[typed]) == typed
    assert is_abridged(TYPED_FORMS[typed])


@pytest.mark.parametrize(
    ("argv", "typed"),
    [
        ((*SUDO, "systemctl", "start", "kubelet"), "sudo systemctl start kubelet"),
        ((*SUDO, "sh", "-c", "rm /db/*"), "sudo sh -c 'rm /db/*'"),
        (("oc", "delete", "node", "a"), "oc delete node a"),
    ],
)
def test_plain_command_is_shown_in_full(argv: tuple[str, ...], typed: str) -> None:
    assert format_typed_command(argv) == typed and not is_abridged(argv)
