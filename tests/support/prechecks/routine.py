"""The faults that must block each step of routine work, such as a backup or a leadership transfer."""

from dataclasses import replace
from datetime import UTC, datetime
from functools import partial

from etcdtui.lab.object_store import ETCDS
from etcdtui.lab.operators.etcd import pretend_rollout
from etcdtui.model.backups.host_files import group_files_into_sets
from etcdtui.model.backups.locations import LOCAL_MACHINE, BackupCopy
from etcdtui.model.backups.manifest import Manifest, ManifestFile
from etcdtui.model.backups.verification import Check, CheckOutcome
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.backup.downloads.download_plan import DownloadRequest
from etcdtui.procedures.leftover_data import LeftoversRequest
from etcdtui.procedures.maintenance.one_node import MaintenanceRequest
from etcdtui.procedures.maintenance.prepare import PrepareRequest
from etcdtui.procedures.maintenance.rolling import RollingRequest
from etcdtui.procedures.member.leadership import LeadershipRequest
from etcdtui.procedures.node_csrs.csr_plan import CsrRequest
from etcdtui.procedures.states import StepState
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import start_node_update
from tests.sim.files import LAYOUT, File
from tests.sim.reboot_commands import RebootCommands
from tests.support.clusters.api_facts import change_facts
from tests.support.clusters.views import NOW, make_host_backup_files, make_member
from tests.support.prechecks.tables import (
    Scenario,
    fail_second_member,
    lose_api,
    mount_data_directory,
    prune_revision,
    swap_machine,
)


def elect_third_member(situation):
    situation.cluster.etcd.quorum.leader_id = 0xA3


def replace_target_member(situation):
    """The view has not yet noticed the rollout that follows."""
    api = situation.monitor.view().api
    situation.alter_view(api=replace(api, value=change_facts(api.value, revision_voters=None)))
    quorum, target_id = situation.cluster.etcd.quorum, int(situation.step.argv[-1], 16)
    quorum.update_member(target_id, id=0xB2)
    next(host.data for host in quorum.hosts if host.data.member_id == target_id).member_id = 0xB2


def fail_third_member(situation):
    situation.hosts[NODE_3].end_etcd(1)


def fail_own_member(situation):
    situation.host.end_etcd(1)


def revoke_sudo(situation):
    situation.cluster.command_failures |= dict.fromkeys(("sh", "test"), "sudo: a password is required")


def lose_local_copy(situation):
    locations = situation.monitor.backup_locations
    situation.monitor.backup_locations = replace(locations, directory=locations.directory / "empty")


LEADERSHIP = {"move": (elect_third_member, fail_second_member)}
MAINTENANCE = {
    "check": (fail_third_member,),
    "move": (fail_third_member, replace_target_member),
    "down": (fail_third_member,),
}
BACKUP = {
    "check": (fail_own_member, revoke_sudo),
    "take": (fail_own_member, revoke_sudo, prune_revision),
    "second node": (lose_local_copy,),
}
EMBEDDED_BACKUP = {"take": BACKUP["take"], "manifest": (lose_local_copy,)}
PREPARE = {**EMBEDDED_BACKUP, "move": MAINTENANCE["move"]}
ROLLING = {**EMBEDDED_BACKUP, f"move {NODE_1}": MAINTENANCE["move"], f"down {NODE_2}": MAINTENANCE["down"]}
LEFTOVERS = {"move *": (mount_data_directory, revoke_sudo, swap_machine)}


def make_verified_backup(age=7200):
    listed_files, taken = make_host_backup_files(2), datetime.fromtimestamp(NOW - age, UTC)
    files = [ManifestFile(file.name, file.size, "ab" * 32) for file in listed_files]
    checks = (Check("all", CheckOutcome.OK, "Good."),)
    manifest = Manifest("1", taken, taken, *files, "prod", (make_member(1),), 900, 1, 1, 1, checks)
    return BackupCopy(LOCAL_MACHINE, group_files_into_sets(listed_files)[0], manifest)


def move_leadership(cluster, etcdtui):
    return etcdtui.plan(LeadershipRequest(0xA2))


def maintain_leader(cluster, etcdtui):
    etcdtui.take_backup()
    return etcdtui.plan(MaintenanceRequest(0xA1))


def prepare_leader(cluster, etcdtui):
    return etcdtui.plan(PrepareRequest(0xA1))


def reboot_all(cluster, etcdtui):
    return etcdtui.plan(RollingRequest())


def reboot_when_asked(user, cluster):
    for name in (NODE_2, NODE_3):
        user.at(
            f"down {name}", StepState.WAITING, partial(RebootCommands(cluster).reboot, cluster.hosts[name])
        )


def back_up(cluster, etcdtui):
    return etcdtui.plan(BackupRequest())


def move_leftovers(cluster, etcdtui):
    cluster.hosts[NODE_2].files[f"{LAYOUT.data}/member.old"] = File()
    return etcdtui.plan(LeftoversRequest())


def download_backup(cluster, etcdtui):
    etcdtui.take_backup()
    backup = etcdtui.monitor.view().backups[0]
    return etcdtui.plan(DownloadRequest(backup.stamp, backup.host))


def approve_request(cluster, etcdtui):
    cluster.nodes.add_request("csr-ours", NODE_3)
    return etcdtui.plan(CsrRequest())


def start_rollout_and_update(situation):
    situation.cluster.store.update(ETCDS, "cluster", pretend_rollout)
    start_node_update(situation.cluster, NODE_2)


SCENARIOS = (
    Scenario(download_backup, {"manifest": (lose_local_copy,)}, tier="ci"),
    Scenario(approve_request, {"approve": (lose_api, start_rollout_and_update)}, tier="ci"),
    Scenario(move_leadership, LEADERSHIP),
    Scenario(maintain_leader, MAINTENANCE),
    Scenario(prepare_leader, PREPARE, tier="ci"),
    Scenario(reboot_all, ROLLING, guide_user=reboot_when_asked, tier="ci"),
    Scenario(back_up, BACKUP),
    Scenario(move_leftovers, LEFTOVERS),
)
