"""The faults that must block each step of a restore, a quorum restore and an undo.

masternode1 is the recovery host, masternode2 and masternode4 are stopped, masternode3 is off.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from unittest.mock import patch

from etcdtui import lab
from etcdtui.errors import Unreachable
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.readings import Reading
from etcdtui.openshift.paths import Layout
from etcdtui.openshift.releases import OvnCleanup
from etcdtui.openshift.restore_scripts import recognise_restore_script
from etcdtui.procedures.engine.procedure import HostJob, Step
from etcdtui.procedures.engine.unfinished_jobs import UnfinishedJob
from etcdtui.procedures.restore import undo_steps
from etcdtui.procedures.restore.decision import ControlPlaneNode, FreshBackup, QuorumDecision, RestoreTargets
from etcdtui.procedures.restore.step_order import make_steps_for_decision
from etcdtui.procedures.restore.steps.moved_files import make_move_change
from etcdtui.remote.background_jobs import Job
from etcdtui.remote.etcd_data import SECTOR_BYTES
from etcdtui.remote.runner import CommandResult
from tests.procedures import FakeWorld, command_step
from tests.restoring import OLD, RESTORED, Node, NodeJobs, decided
from tests.snapshotfiles import RAISED, REAL
from tests.support.prechecks.scene import Scene, make_read_only
from tests.views import NOW, endpoint, gone, healthy, leaderless, member

FILES = Path(lab.__file__).parent / "files"
SCRIPT = (FILES / "cluster-restore.sh").read_text()
TOOLS = (FILES / "etcd-common-tools").read_text().replace("@ROOT@", "")
CONTAINERS = recognise_restore_script("masternode1", SCRIPT, TOOLS).traits.containers
LAYOUT = Layout(sudo=())
DATA = "/var/lib/etcd/member"
DATABASES = {OLD: RAISED, RESTORED: REAL["3.5.1"]}
REVISION = 1_000_000_000  # between those of the two databases
JOB = Job("restore-1-script", "/var/tmp/etcdtui", ("cluster-restore.sh",))


class Host(Node):
    """A node that also has scripts, disks, readable databases and the files of the backup."""

    def __init__(self, host: str) -> None:
        super().__init__(host)
        self.stands()
        self.hostname, self.off, self.free = host, False, 50 << 20
        self.tools, self.beside = TOOLS, ["quorum-restore.sh", "quorum-restore-pod.yaml"]
        self.digests = {file.name: file.sha256 for file in decided().backup.files}
        self.state: list[str] = []  # added to the output of the state script

    def run(self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"") -> CommandResult:
        if self.off:
            raise Unreachable(f"{self.host}: no route to host.")
        match argv[3:]:
            case ("etcdtui-list", _):
                out = "\n".join(self.digests).encode()
            case ("sha256", path):
                out = self.digests[Path(path).name].encode()
            case ("etcdtui-restore-look", *_):
                out = self._report().encode()
            case ("etcdtui-database", folder):
                size = len(DATABASES.get(self.paths.get(f"{folder}/member"), b""))
                out = f"etcdtui database\ndb {size} 1\nend\n".encode()
            case ("etcdtui-read-page", path, first, count):
                database = DATABASES[self.paths[path.removesuffix("/snap/db")]]
                out = database[int(first) * SECTOR_BYTES :][: int(count) * SECTOR_BYTES]
            case _:
                return super().run(argv, timeout=timeout)
        return CommandResult(tuple(argv), 0, out, b"")

    def _state(self, data: str, aside: str, copies: tuple[str, str], rest: list[str]) -> str:
        return (
            super()._state(data, aside, copies, rest).replace("state", "\n".join(["state", *self.state]), 1)
        )

    def _report(self) -> str:
        lines = [
            *(f"hostname {self.hostname}", "has script", "has tools", "crictl", "size 4", "entry member"),
            *(f"script {line}" for line in SCRIPT.splitlines()),
            *(f"tools {line}" for line in self.tools.splitlines()),
            *(f"beside {name}" for name in self.beside),
            *(f"disk {name} {self.free} /dev/sda4" for name in ("data", "parent", "folder")),
            *(f"certificate {kind} valid" for kind in ("peer", "serving")),
        ]
        return "\n".join(["etcdtui restore", *lines, "end"])


# -- faults of the step's own host


def swap_machine(scene: Restore) -> None:
    scene.host.hostname = "worker7"


def restart_etcd(scene: Restore) -> None:
    scene.host.state.append("running etcd")


def restart_api_server(scene: Restore) -> None:
    scene.host.state.append("running kube-apiserver")


def restart_controller_manager(scene: Restore) -> None:
    scene.host.state.append("running kube-controller-manager")


def restart_scheduler(scene: Restore) -> None:
    scene.host.state.append("running kube-scheduler")


def silence_crictl(scene: Restore) -> None:
    scene.host.state.append("no-runtime")


def start_installer(scene: Restore) -> None:
    scene.host.state.append("installer")


def mount_data_folder(scene: Restore) -> None:
    scene.host.state.append("apart")


def fill_disk(scene: Restore) -> None:
    scene.host.free = 1


def change_script(scene: Restore) -> None:
    scene.host.tools = TOOLS.replace("etcd-backup", "etcd-elsewhere")


def delete_quorum_script(scene: Restore) -> None:
    scene.host.beside.remove("quorum-restore.sh")


def delete_safety_copy(scene: Restore) -> None:
    del scene.host.paths[scene.decision.copied_data]


def change_safety_copy(scene: Restore) -> None:
    scene.host.paths[scene.decision.copied_data] = RESTORED


def leave_stray_file(scene: Restore) -> None:
    scene.host.state.append("stray member.old")


def leave_data_of_earlier_restore(scene: Restore) -> None:
    scene.host.state.append("kept")


def change_snapshot(scene: Restore) -> None:
    scene.host.digests["snapshot_x.db"] = "00" * 32


def change_resources(scene: Restore) -> None:
    scene.host.digests["static_kuberesources_x.tar.gz"] = "00" * 32


def add_second_snapshot(scene: Restore) -> None:
    scene.host.digests["snapshot_y.db"] = "00" * 32


def delete_data(scene: Restore) -> None:
    del scene.host.paths[DATA]


def damage_data(scene: Restore) -> None:
    scene.host.paths[DATA] = "empty"


def create_data(scene: Restore) -> None:
    scene.host.paths[DATA] = RESTORED


def rewind_data_and_copy(scene: Restore) -> None:
    scene.host.paths |= {DATA: RESTORED, scene.decision.copied_data: RESTORED}


# -- faults elsewhere


def regain_quorum(scene: Restore) -> None:
    scene.change_view(endpoints=(endpoint(1), endpoint(2), gone(3)))


def disconnect_other_host(scene: Restore) -> None:
    scene.hosts["masternode4"].off = True


def restart_etcd_of_other_host(scene: Restore) -> None:
    scene.hosts["masternode4"].state.append("running etcd")


def start_installer_on_other_host(scene: Restore) -> None:
    scene.hosts["masternode4"].state.append("installer")


def create_data_on_other_host(scene: Restore) -> None:
    scene.hosts["masternode4"].paths[DATA] = OLD


def wipe_other_host(scene: Restore) -> None:
    scene.hosts["masternode4"].paths.clear()


def start_ssh_of_off_host(scene: Restore) -> None:
    scene.hosts["masternode3"].off = False


def start_etcd_of_off_host(scene: Restore) -> None:
    scene.set_endpoint(leaderless(3))


def keep_script_running(scene: Restore) -> None:
    scene.hosts["masternode1"].jobs[JOB.id] = "running"


def add_member_on_new_host(scene: Restore) -> None:
    scene.change_view(members=Reading(MemberList(0xC1, (member(1), member(5)), 0xA1), NOW))


OFF_HOST = (start_ssh_of_off_host, start_etcd_of_off_host)
OTHER_HOST = (restart_etcd_of_other_host, create_data_on_other_host, disconnect_other_host)
SAFETY_COPY = (delete_safety_copy, change_safety_copy, leave_stray_file, leave_data_of_earlier_restore)
OTHER_PODS = (restart_api_server, restart_controller_manager, restart_scheduler)

EVERY_RESTORE = {
    "check": (make_read_only, disconnect_other_host, regain_quorum, fill_disk, change_script),
    "off *": OFF_HOST,
    "begin": (regain_quorum,),
    "stop etcd *": (swap_machine, regain_quorum, start_installer),
    "aside *": (swap_machine, restart_etcd, silence_crictl, mount_data_folder),
    "safe": (swap_machine, restart_etcd),
    "restore": (
        swap_machine,
        restart_etcd,
        start_installer,
        start_installer_on_other_host,
        *OTHER_HOST,
        *OFF_HOST,
        *SAFETY_COPY,
    ),
}
ETCD_ONLY = EVERY_RESTORE | {
    "deliver": (swap_machine,),
    "fresh": (swap_machine,),
    "restore": (*EVERY_RESTORE["restore"], change_snapshot, change_resources, add_second_snapshot),
}
ALL_PODS = ETCD_ONLY | {
    "stop kube-*": (swap_machine,),
    "aside *": (*EVERY_RESTORE["aside *"], *OTHER_PODS),
    "manifests": (swap_machine,),
    "kubelet *": (swap_machine,),
    "ovn masternode?": (swap_machine,),
}
QUORUM = EVERY_RESTORE | {
    "check": (*EVERY_RESTORE["check"], delete_quorum_script),
    "restore": (*EVERY_RESTORE["restore"], delete_data, damage_data, rewind_data_and_copy),
}
UNDO = {
    "begin": (keep_script_running, add_member_on_new_host, wipe_other_host),
    "stop etcd *": (swap_machine, start_installer),
    "stop kube-*": (swap_machine,),
    "aside *": ALL_PODS["aside *"],
    "file *": (swap_machine,),
    "data *": (swap_machine, restart_etcd_of_other_host, restart_api_server, create_data),
    "manifest *": (swap_machine, delete_data),
}


def make_master(number: int, **changes: object) -> ControlPlaneNode:
    return ControlPlaneNode(
        f"masternode{number}", f"masternode{number}", LAYOUT, endpoint(number).url, **changes
    )


class Restore(Scene):
    """Before OpenShift 4.18: all four static pods are stopped."""

    faults = ALL_PODS

    def __init__(self) -> None:
        self.decision = self.decide()
        self.steps = make_steps_for_decision(self.decision)
        self.hosts = {f"masternode{n}": Host(f"masternode{n}") for n in (1, 2, 3, 4)}
        self.hosts["masternode3"].off = True
        self.context = FakeWorld(healthy(endpoints=(leaderless(1), gone(2), gone(3))), *self.hosts.values())
        self.context.layout = LAYOUT
        # The script starts etcd alone, so that the other manifests remain to be copied.
        self.jobs = NodeJobs(self.hosts, self.decision, fail="late")

    @property
    def host(self) -> Host:
        return self.hosts[self.step.host]

    def decide(self) -> RestoreTargets:
        return replace(
            decided(),
            recovery=make_master(1),
            others=(make_master(2, disabled="/disabled"), make_master(3, reached=False), make_master(4)),
            waiting_pods=CONTAINERS,
            ovn=OvnCleanup.MANUAL,
            fresh=FreshBackup("masternode1", 4096),
        )

    def apply(self, step: Step) -> None:
        host = self.hosts.get(step.host)
        if step.key.startswith(("stop ", "aside ")):
            (change,) = step.changes
            host.move(change.path, change.moved_to)
        elif isinstance(step.action, HostJob) and step.key != "fresh":
            self.jobs.start_job(host, replace(JOB, id=f"job-{len(self.jobs.began)}", argv=step.argv), 1)


class OvnRestore(Restore):
    """OpenShift 4.14 to 4.17: OVN-Kubernetes is restarted on each host."""

    def decide(self) -> RestoreTargets:
        return replace(super().decide(), ovn=OvnCleanup.PER_NODE, api=True)


class EtcdOnlyRestore(Restore):
    """OpenShift 4.18 and later. masternode2 has disable-etcd.sh, and masternode4 does not."""

    faults = ETCD_ONLY

    def decide(self) -> RestoreTargets:
        return replace(super().decide(), etcd_only=True)


class QuorumRestore(EtcdOnlyRestore):
    faults = QUORUM

    def decide(self) -> RestoreTargets:
        restore = super().decide()
        targets = {name: getattr(restore, name) for name in RestoreTargets.__dataclass_fields__}
        return QuorumDecision(**targets, revision=REVISION)


class Undo(Restore):
    """The undo of a complete restore, which also moved a file that is neither data nor a manifest."""

    faults = UNDO

    def __init__(self) -> None:
        super().__init__()
        self.advance_to("manifests")
        for host in self.hosts.values():
            host.paths |= dict.fromkeys(Node("").stands().paths, RESTORED)
        self.change_view(members=Reading(MemberList(0xC1, (member(1), member(2)), 0xA1), NOW))
        file = make_move_change(self.decision.recovery, "/etc/file", "/etc/file.old", description="a file")
        self.hosts["masternode1"].paths[file.moved_to] = OLD
        unfinished = (UnfinishedJob("restore", "masternode1", JOB),)
        undo = undo_steps.UndoParameters("20260921-160000", True, NOW - 600, unfinished, beside=())
        with patch.object(
            undo_steps, "make_steps_for_decision", return_value=(*self.steps, command_step(changes=(file,)))
        ):
            self.steps = undo_steps.make_undo_steps(self.decision, undo)


SCENES = (Restore, OvnRestore, EtcdOnlyRestore, QuorumRestore, Undo)
