"""The faults that must block each step of a leadership transfer, maintenance, backup and data cleanup."""

from __future__ import annotations

from dataclasses import replace
from datetime import UTC, datetime

from etcdtui.model.advice.node_maintenance import CONTROL_PLANE_OPERATORS, MACHINE_CONFIG_OPERATOR
from etcdtui.model.backups.host_files import group_files_into_sets
from etcdtui.model.backups.locations import LOCAL_MACHINE, BackupCopy, LocationView
from etcdtui.model.backups.manifest import Manifest, ManifestFile
from etcdtui.model.backups.verification import Check, CheckOutcome
from etcdtui.model.cluster.platform import OperatorFacts
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.leftover_data import LeftoversRequest
from etcdtui.procedures.member.leadership import LeadershipRequest
from etcdtui.procedures.member.maintenance import MaintenanceRequest
from tests.procedures import FakeRunner, FakeWorld, plan_of
from tests.support.prechecks.scene import Scene, fail_second_member, make_read_only
from tests.views import NAMES, NOW, api, backup_files, endpoint, gone, healthy, host, member, status


def elect_third_member(scene: Scene) -> None:
    for n in (1, 2, 3):
        scene.set_endpoint(endpoint(n, status=Reading(status(n, leader_id=member(3).id), NOW)))


def replace_heir(scene: Scene) -> None:
    listed = scene.context.shown.members
    members = (member(1), member(2, id=0xB2), member(3))
    scene.change_view(members=replace(listed, value=replace(listed.value, members=members)))
    scene.set_endpoint(endpoint(2, status=Reading(status(2, member_id=0xB2), NOW)))


def fail_third_member(scene: Scene) -> None:
    scene.set_endpoint(gone(3))


def fail_own_member(scene: Scene) -> None:
    scene.set_endpoint(gone(NAMES.index(scene.step.host) + 1))


def revoke_sudo(scene: Scene) -> None:
    scene.context.runners[scene.step.host].on("sudo", status=1, err="sudo: a password is required")


def mount_data_folder(scene: Scene) -> None:
    scene.context.runners[scene.step.host].on("etcdtui-leftovers-state", out="state\nleft\napart\nend\n")


LEADERSHIP = {"move": (elect_third_member, fail_second_member, make_read_only)}
MAINTENANCE = {
    "check": (fail_third_member,),
    "move": (fail_third_member, replace_heir),
    "down": (fail_third_member,),
}
BACKUP = {"check": (fail_own_member, revoke_sudo), "take": (fail_own_member, revoke_sudo)}
LEFTOVERS = {"move *": (mount_data_folder, revoke_sudo)}


def make_world() -> FakeWorld:
    runners = [FakeRunner(name) for name in NAMES]
    for runner in runners:
        runner.on("test", "-x")
        runner.on("etcdtui-leftovers-state", out="state\nleft\nend\n")
    return FakeWorld(healthy(), *runners)


def make_verified_backup(age: float = 7200) -> BackupCopy:
    found, taken = backup_files(2), datetime.fromtimestamp(NOW - age, UTC)
    files = [ManifestFile(file.name, file.size, "ab" * 32) for file in found]
    checks = (Check("all", CheckOutcome.OK, "Good."),)
    manifest = Manifest("1", taken, taken, *files, "prod", (member(1),), 900, 1, 1, 1, checks)
    return BackupCopy(LOCAL_MACHINE, group_files_into_sets(found)[0], manifest)


class Leadership(Scene):
    faults = LEADERSHIP

    def __init__(self) -> None:
        self.context = make_world()
        self.steps = plan_of(LeadershipRequest(member(2).id), self.context).steps


class Maintenance(Scene):
    faults = MAINTENANCE

    def __init__(self) -> None:
        self.context = make_world()
        operators = tuple(
            OperatorFacts(name, True, False, False)
            for name in (*CONTROL_PLANE_OPERATORS, MACHINE_CONFIG_OPERATOR)
        )
        backups = LocationView(LOCAL_MACHINE, Reading((make_verified_backup(),), NOW))
        self.change_view(api=api(operators=operators), locations=(backups,))
        self.steps = plan_of(MaintenanceRequest(member(1).id), self.context).steps


class Backup(Scene):
    faults = BACKUP

    def __init__(self) -> None:
        self.context = make_world()
        self.steps = plan_of(BackupRequest(), self.context).steps


class Leftovers(Scene):
    faults = LEFTOVERS

    def __init__(self) -> None:
        self.context = make_world()
        facts = replace(host(2).facts.value, leftover_files=("member.old",))
        self.change_view(hosts=(host(1), host(2, facts=Reading(facts, NOW)), host(3)))
        self.steps = plan_of(LeftoversRequest(), self.context).steps


SCENES = (Leadership, Maintenance, Backup, Leftovers)
