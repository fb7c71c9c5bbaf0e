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
from tests.support.clusters.views import (
    NODE_NAMES,
    NOW,
    make_api_reading,
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_host_backup_files,
    make_host_view,
    make_member,
    make_member_status,
)
from tests.support.prechecks.scenario import Scenario, fail_second_member, make_read_only
from tests.support.procedures.fakes import FakeContext, FakeRunner, make_plan_without_history


def elect_third_member(scenario: Scenario) -> None:
    for n in (1, 2, 3):
        scenario.set_endpoint(
            make_endpoint(n, status=Reading(make_member_status(n, leader_id=make_member(3).id), NOW))
        )


def replace_target_member(scenario: Scenario) -> None:
    listed = scenario.context.current_view.members
    members = (make_member(1), make_member(2, id=0xB2), make_member(3))
    scenario.change_view(members=replace(listed, value=replace(listed.value, members=members)))
    scenario.set_endpoint(make_endpoint(2, status=Reading(make_member_status(2, member_id=0xB2), NOW)))


def fail_third_member(scenario: Scenario) -> None:
    scenario.set_endpoint(make_down_endpoint(3))


def fail_own_member(scenario: Scenario) -> None:
    scenario.set_endpoint(make_down_endpoint(NODE_NAMES.index(scenario.step.host) + 1))


def revoke_sudo(scenario: Scenario) -> None:
    scenario.context.runners[scenario.step.host].on("sudo", status=1, err="sudo: a password is required")


def mount_data_directory(scenario: Scenario) -> None:
    scenario.context.runners[scenario.step.host].on(
        "etcdtui-leftovers-state", out="state\nleft\napart\nend\n"
    )


LEADERSHIP = {"move": (elect_third_member, fail_second_member, make_read_only)}
MAINTENANCE = {
    "check": (fail_third_member,),
    "move": (fail_third_member, replace_target_member),
    "down": (fail_third_member,),
}
BACKUP = {"check": (fail_own_member, revoke_sudo), "take": (fail_own_member, revoke_sudo)}
LEFTOVERS = {"move *": (mount_data_directory, revoke_sudo)}


def make_context() -> FakeContext:
    runners = [FakeRunner(name) for name in NODE_NAMES]
    for runner in runners:
        runner.on("test", "-x")
        runner.on("etcdtui-leftovers-state", out="state\nleft\nend\n")
    return FakeContext(make_healthy_view(), *runners)


def make_verified_backup(age: float = 7200) -> BackupCopy:
    listed_files, taken = make_host_backup_files(2), datetime.fromtimestamp(NOW - age, UTC)
    files = [ManifestFile(file.name, file.size, "ab" * 32) for file in listed_files]
    checks = (Check("all", CheckOutcome.OK, "Good."),)
    manifest = Manifest("1", taken, taken, *files, "prod", (make_member(1),), 900, 1, 1, 1, checks)
    return BackupCopy(LOCAL_MACHINE, group_files_into_sets(listed_files)[0], manifest)


class Leadership(Scenario):
    faults = LEADERSHIP

    def __init__(self) -> None:
        self.context = make_context()
        self.steps = make_plan_without_history(LeadershipRequest(make_member(2).id), self.context).steps


class Maintenance(Scenario):
    faults = MAINTENANCE

    def __init__(self) -> None:
        self.context = make_context()
        operators = tuple(
            OperatorFacts(name, True, False, False)
            for name in (*CONTROL_PLANE_OPERATORS, MACHINE_CONFIG_OPERATOR)
        )
        backups = LocationView(LOCAL_MACHINE, Reading((make_verified_backup(),), NOW))
        self.change_view(api=make_api_reading(operators=operators), locations=(backups,))
        self.steps = make_plan_without_history(MaintenanceRequest(make_member(1).id), self.context).steps


class Backup(Scenario):
    faults = BACKUP

    def __init__(self) -> None:
        self.context = make_context()
        self.steps = make_plan_without_history(BackupRequest(), self.context).steps


class Leftovers(Scenario):
    faults = LEFTOVERS

    def __init__(self) -> None:
        self.context = make_context()
        facts = replace(make_host_view(2).facts.value, leftover_files=("member.old",))
        self.change_view(
            hosts=(make_host_view(1), make_host_view(2, facts=Reading(facts, NOW)), make_host_view(3))
        )
        self.steps = make_plan_without_history(LeftoversRequest(), self.context).steps


SCENARIOS = (Leadership, Maintenance, Backup, Leftovers)
