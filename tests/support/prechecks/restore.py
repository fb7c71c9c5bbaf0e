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
from tests.support.backups.snapshot_files import BUMPED_SNAPSHOT, REAL_SNAPSHOTS
from tests.support.clusters.views import (
    NOW,
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_leaderless_endpoint,
    make_member,
)
from tests.support.prechecks.scenario import Scenario, make_read_only
from tests.support.procedures.fakes import FakeContext, make_command_step
from tests.support.restore.fake_restore import OLD, RESTORED, FakeNode, FakeNodeJobs, make_two_node_decision

FILES = Path(lab.__file__).parent / "files"
SCRIPT = (FILES / "cluster-restore.sh").read_text()
TOOLS = (FILES / "etcd-common-tools").read_text().replace("@ROOT@", "")
CONTAINERS = recognise_restore_script("masternode1", SCRIPT, TOOLS).traits.containers
LAYOUT = Layout(sudo=())
DATA = "/var/lib/etcd/member"
DATABASES = {OLD: BUMPED_SNAPSHOT, RESTORED: REAL_SNAPSHOTS["3.5.1"]}
REVISION = 1_000_000_000  # between those of the two databases
JOB = Job("restore-1-script", "/var/tmp/etcdtui", ("cluster-restore.sh",))


class FakeRestoreHost(FakeNode):
    """A node that also has scripts, disks, readable databases and the files of the backup."""

    def __init__(self, host: str) -> None:
        super().__init__(host)
        self.reset()
        self.hostname, self.off, self.free = host, False, 50 << 20
        self.tools, self.related_files = TOOLS, ["quorum-restore.sh", "quorum-restore-pod.yaml"]
        self.digests = {file.name: file.sha256 for file in make_two_node_decision().backup.files}
        self.extra_state_lines: list[str] = []  # added to the output of the state script

    def run(self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"") -> CommandResult:
        if self.off:
            raise Unreachable(f"{self.host}: no route to host.")
        match argv[3:]:
            case ("etcdtui-list", _):
                out = "\n".join(self.digests).encode()
            case ("sha256", path):
                out = self.digests[Path(path).name].encode()
            case ("etcdtui-restore-look", *_):
                out = self._format_report().encode()
            case ("etcdtui-database", directory):
                size = len(DATABASES.get(self.paths.get(f"{directory}/member"), b""))
                out = f"etcdtui database\ndb {size} 1\nend\n".encode()
            case ("etcdtui-read-page", path, first, count):
                database = DATABASES[self.paths[path.removesuffix("/snap/db")]]
                out = database[int(first) * SECTOR_BYTES :][: int(count) * SECTOR_BYTES]
            case _:
                return super().run(argv, timeout=timeout)
        return CommandResult(tuple(argv), 0, out, b"")

    def _format_state(self, data: str, aside: str, copies: tuple[str, str], rest: list[str]) -> str:
        return (
            super()
            ._format_state(data, aside, copies, rest)
            .replace("state", "\n".join(["state", *self.extra_state_lines]), 1)
        )

    def _format_report(self) -> str:
        lines = [
            *(f"hostname {self.hostname}", "has script", "has tools", "crictl", "size 4", "entry member"),
            *(f"script {line}" for line in SCRIPT.splitlines()),
            *(f"tools {line}" for line in self.tools.splitlines()),
            *(f"beside {name}" for name in self.related_files),
            *(f"disk {name} {self.free} /dev/sda4" for name in ("data", "parent", "folder")),
            *(f"certificate {kind} valid" for kind in ("peer", "serving")),
        ]
        return "\n".join(["etcdtui restore", *lines, "end"])


# -- faults of the step's own host


def swap_machine(scenario: Restore) -> None:
    scenario.host.hostname = "worker7"


def restart_etcd(scenario: Restore) -> None:
    scenario.host.extra_state_lines.append("running etcd")


def restart_api_server(scenario: Restore) -> None:
    scenario.host.extra_state_lines.append("running kube-apiserver")


def restart_controller_manager(scenario: Restore) -> None:
    scenario.host.extra_state_lines.append("running kube-controller-manager")


def restart_scheduler(scenario: Restore) -> None:
    scenario.host.extra_state_lines.append("running kube-scheduler")


def silence_crictl(scenario: Restore) -> None:
    scenario.host.extra_state_lines.append("no-runtime")


def start_installer(scenario: Restore) -> None:
    scenario.host.extra_state_lines.append("installer")


def mount_data_directory(scenario: Restore) -> None:
    scenario.host.extra_state_lines.append("apart")


def fill_disk(scenario: Restore) -> None:
    scenario.host.free = 1


def change_script(scenario: Restore) -> None:
    scenario.host.tools = TOOLS.replace("etcd-backup", "etcd-elsewhere")


def delete_quorum_script(scenario: Restore) -> None:
    scenario.host.related_files.remove("quorum-restore.sh")


def delete_safety_copy(scenario: Restore) -> None:
    del scenario.host.paths[scenario.decision.copied_data]


def change_safety_copy(scenario: Restore) -> None:
    scenario.host.paths[scenario.decision.copied_data] = RESTORED


def leave_stray_file(scenario: Restore) -> None:
    scenario.host.extra_state_lines.append("stray member.old")


def leave_data_of_earlier_restore(scenario: Restore) -> None:
    scenario.host.extra_state_lines.append("kept")


def change_snapshot(scenario: Restore) -> None:
    scenario.host.digests["snapshot_x.db"] = "00" * 32


def change_resources(scenario: Restore) -> None:
    scenario.host.digests["static_kuberesources_x.tar.gz"] = "00" * 32


def add_second_snapshot(scenario: Restore) -> None:
    scenario.host.digests["snapshot_y.db"] = "00" * 32


def delete_data(scenario: Restore) -> None:
    del scenario.host.paths[DATA]


def damage_data(scenario: Restore) -> None:
    scenario.host.paths[DATA] = "empty"


def create_data(scenario: Restore) -> None:
    scenario.host.paths[DATA] = RESTORED


def rewind_data_and_copy(scenario: Restore) -> None:
    scenario.host.paths |= {DATA: RESTORED, scenario.decision.copied_data: RESTORED}


# -- faults elsewhere


def regain_quorum(scenario: Restore) -> None:
    scenario.change_view(endpoints=(make_endpoint(1), make_endpoint(2), make_down_endpoint(3)))


def disconnect_other_host(scenario: Restore) -> None:
    scenario.hosts["masternode4"].off = True


def restart_etcd_of_other_host(scenario: Restore) -> None:
    scenario.hosts["masternode4"].extra_state_lines.append("running etcd")


def start_installer_on_other_host(scenario: Restore) -> None:
    scenario.hosts["masternode4"].extra_state_lines.append("installer")


def create_data_on_other_host(scenario: Restore) -> None:
    scenario.hosts["masternode4"].paths[DATA] = OLD


def wipe_other_host(scenario: Restore) -> None:
    scenario.hosts["masternode4"].paths.clear()


def start_ssh_of_off_host(scenario: Restore) -> None:
    scenario.hosts["masternode3"].off = False


def start_etcd_of_off_host(scenario: Restore) -> None:
    scenario.set_endpoint(make_leaderless_endpoint(3))


def keep_script_running(scenario: Restore) -> None:
    scenario.hosts["masternode1"].jobs[JOB.id] = "running"


def add_member_on_new_host(scenario: Restore) -> None:
    scenario.change_view(members=Reading(MemberList(0xC1, (make_member(1), make_member(5)), 0xA1), NOW))


OFF_HOST = (start_ssh_of_off_host, start_etcd_of_off_host)
OTHER_HOST = (restart_etcd_of_other_host, create_data_on_other_host, disconnect_other_host)
SAFETY_COPY = (delete_safety_copy, change_safety_copy, leave_stray_file, leave_data_of_earlier_restore)
OTHER_PODS = (restart_api_server, restart_controller_manager, restart_scheduler)

COMMON_FAULTS = {
    "check": (make_read_only, disconnect_other_host, regain_quorum, fill_disk, change_script),
    "off *": OFF_HOST,
    "begin": (regain_quorum,),
    "stop etcd *": (swap_machine, regain_quorum, start_installer),
    "aside *": (swap_machine, restart_etcd, silence_crictl, mount_data_directory),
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
ETCD_ONLY = COMMON_FAULTS | {
    "deliver": (swap_machine,),
    "fresh": (swap_machine,),
    "restore": (*COMMON_FAULTS["restore"], change_snapshot, change_resources, add_second_snapshot),
}
ALL_PODS = ETCD_ONLY | {
    "stop kube-*": (swap_machine,),
    "aside *": (*COMMON_FAULTS["aside *"], *OTHER_PODS),
    "manifests": (swap_machine,),
    "kubelet *": (swap_machine,),
    "ovn masternode?": (swap_machine,),
}
QUORUM = COMMON_FAULTS | {
    "check": (*COMMON_FAULTS["check"], delete_quorum_script),
    "restore": (*COMMON_FAULTS["restore"], delete_data, damage_data, rewind_data_and_copy),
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


def make_node(number: int, **changes: object) -> ControlPlaneNode:
    return ControlPlaneNode(
        f"masternode{number}", f"masternode{number}", LAYOUT, make_endpoint(number).url, **changes
    )


class Restore(Scenario):
    """Before OpenShift 4.18: all four static pods are stopped."""

    faults = ALL_PODS

    def __init__(self) -> None:
        self.decision = self.make_decision()
        self.steps = make_steps_for_decision(self.decision)
        self.hosts = {f"masternode{n}": FakeRestoreHost(f"masternode{n}") for n in (1, 2, 3, 4)}
        self.hosts["masternode3"].off = True
        self.context = FakeContext(
            make_healthy_view(
                endpoints=(make_leaderless_endpoint(1), make_down_endpoint(2), make_down_endpoint(3))
            ),
            *self.hosts.values(),
        )
        self.context.layout = LAYOUT
        # The script starts etcd alone, so that the other manifests remain to be copied.
        self.jobs = FakeNodeJobs(self.hosts, self.decision, fail_at="late")

    @property
    def host(self) -> FakeRestoreHost:
        return self.hosts[self.step.host]

    def make_decision(self) -> RestoreTargets:
        return replace(
            make_two_node_decision(),
            recovery=make_node(1),
            others=(make_node(2, disabled="/disabled"), make_node(3, reached=False), make_node(4)),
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
            self.jobs.start_job(host, replace(JOB, id=f"job-{len(self.jobs.started)}", argv=step.argv), 1)


class OvnRestore(Restore):
    """OpenShift 4.14 to 4.17: OVN-Kubernetes is restarted on each host."""

    def make_decision(self) -> RestoreTargets:
        return replace(super().make_decision(), ovn=OvnCleanup.PER_NODE, api=True)


class EtcdOnlyRestore(Restore):
    """OpenShift 4.18 and later. masternode2 has disable-etcd.sh, and masternode4 does not."""

    faults = ETCD_ONLY

    def make_decision(self) -> RestoreTargets:
        return replace(super().make_decision(), etcd_only=True)


class QuorumRestore(EtcdOnlyRestore):
    faults = QUORUM

    def make_decision(self) -> RestoreTargets:
        restore = super().make_decision()
        targets = {name: getattr(restore, name) for name in RestoreTargets.__dataclass_fields__}
        return QuorumDecision(**targets, revision=REVISION)


class Undo(Restore):
    """The undo of a complete restore, which also moved a file that is neither data nor a manifest."""

    faults = UNDO

    def __init__(self) -> None:
        super().__init__()
        self.advance_to("manifests")
        for host in self.hosts.values():
            host.paths |= dict.fromkeys(FakeNode("").reset().paths, RESTORED)
        self.change_view(members=Reading(MemberList(0xC1, (make_member(1), make_member(2)), 0xA1), NOW))
        file = make_move_change(self.decision.recovery, "/etc/file", "/etc/file.old", description="a file")
        self.hosts["masternode1"].paths[file.moved_to] = OLD
        unfinished = (UnfinishedJob("restore", "masternode1", JOB),)
        undo = undo_steps.UndoParameters("20260921-160000", True, NOW - 600, unfinished, beside=())
        with patch.object(
            undo_steps,
            "make_steps_for_decision",
            return_value=(*self.steps, make_command_step(changes=(file,))),
        ):
            self.steps = undo_steps.make_undo_steps(self.decision, undo)


SCENARIOS = (Restore, OvnRestore, EtcdOnlyRestore, QuorumRestore, Undo)
