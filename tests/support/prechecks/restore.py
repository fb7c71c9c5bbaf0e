"""The faults that must block each step of a restore, a quorum restore and an undo.

masternode1 is the recovery host, masternode2 and masternode4 are stopped, masternode3 is off.
"""

from dataclasses import replace
from unittest.mock import patch

from etcdtui.model.membership.members import Member
from etcdtui.procedures.restore.steps.moved_files import make_move_change
from etcdtui.procedures.restore.undo import undo_files
from etcdtui.procedures.restore.undo.undo_plan import UndoRequest
from etcdtui.procedures.states import StepState
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.data import MemberData
from tests.sim.faults import inject
from tests.sim.files import (
    DATA,
    LAYOUT,
    MANIFESTS,
    OLD_DATA_DIRECTORY,
    RESTORE_PODS,
    STATIC_PODS,
    File,
    Manifest,
)
from tests.sim.user import User
from tests.support.prechecks.tables import (
    Scenario,
    change_state,
    mount_data_directory,
    run_pod,
    silence_crictl,
    swap_machine,
)
from tests.support.procedures.fakes import make_command_step

NODE_4 = "masternode4"


def get_restore(situation):
    return getattr(situation.decision, "second_restore", situation.decision)


def copy_data(situation, **changes):
    """Return data like that of the host that is off."""
    data = situation.hosts[NODE_3].data
    return replace(data, state=replace(data.state, **changes))


# -- Faults of the step's own host


def restart_etcd(situation):
    run_pod(situation.host, "etcd")


def restart_api_server(situation):
    run_pod(situation.host, "kube-apiserver")


def restart_controller_manager(situation):
    run_pod(situation.host, "kube-controller-manager")


def restart_scheduler(situation):
    run_pod(situation.host, "kube-scheduler")


def start_installer(situation):
    situation.host.is_installer_running = True


def delete_data(situation):
    situation.host.files.remove(DATA)


def delete_manifest(situation):
    situation.host.files.remove(MANIFESTS["etcd"])


def prune_all_revisions(situation):
    situation.host.files.remove(LAYOUT.resources)


def move_data_away_again(situation):
    situation.host.files.replace(DATA, f"{LAYOUT.data}-restore-{situation.decision.undo.stamp}")


def create_data(situation):
    situation.host.files[DATA] = copy_data(situation)


# -- Faults of the recovery host


def fill_disk(situation):
    situation.hosts[NODE_1].disk = replace(situation.hosts[NODE_1].disk, free=1024)


def change_script(situation):
    situation.alter_output("etcd-backup", "etcd-elsewhere")


def delete_quorum_script(situation):
    situation.alter_output("beside quorum-restore.sh\n", "")


def delete_safety_copy(situation):
    situation.host.files.remove(get_restore(situation).copied_data)


def change_safety_copy(situation):
    situation.host.files[get_restore(situation).copied_data] = copy_data(situation, revision=800, index=800)


def leave_stray_file(situation):
    situation.host.files[f"{LAYOUT.data}/member.old"] = File()


def leave_data_of_earlier_restore(situation):
    situation.host.files[f"{OLD_DATA_DIRECTORY}/member"] = copy_data(situation)


def write_beside_backup(situation, name):
    situation.host.files[f"{get_restore(situation).restore_directory}/{name}"] = File(b"other content")


def change_snapshot(situation):
    write_beside_backup(situation, get_restore(situation).backup.snapshot.name)


def change_resources(situation):
    write_beside_backup(situation, get_restore(situation).backup.resources.name)


def add_second_snapshot(situation):
    write_beside_backup(situation, "snapshot_y.db")


def rewrite_revision_file(situation):
    situation.host.files[get_restore(situation).revision_file] = File(b'{"maxRaftIndex":1000}')


def rewrite_restore_pods(situation):
    situation.host.files.update({path: Manifest(8, kind) for kind, path in RESTORE_PODS.items()})


def damage_data(situation):
    situation.alter_output("etcdtui database\ndb ", "etcdtui database\nunreadable ")


def rewind_data_and_copy(situation):
    change_safety_copy(situation)
    situation.host.files[DATA] = situation.host.files[get_restore(situation).copied_data]


def keep_job_running(situation):
    for job in situation.hosts[NODE_1].jobs.values():
        job.status = None


# -- Faults elsewhere


def start_other_cluster(situation):
    regain_quorum(situation, cluster_id=0xDD)


def regain_quorum(situation, **changes):
    state = copy_data(situation, **changes).state
    member_ids = {member.name: member.id for member in state.members}
    for name in (NODE_1, NODE_2, NODE_4):
        host = situation.hosts[name]
        run_pod(host, "etcd", MemberData(member_ids[name], state))


def disconnect_other_host(situation):
    situation.hosts[NODE_4].power_off()


def restart_etcd_of_other_host(situation):
    run_pod(situation.hosts[NODE_4], "etcd")


def start_installer_on_other_host(situation):
    situation.hosts[NODE_4].is_installer_running = True


def create_data_on_other_host(situation):
    situation.hosts[NODE_4].files[DATA] = copy_data(situation)


def wipe_other_host(situation):
    situation.hosts[NODE_4].files.clear()


def clear_other_host_by_hand(situation):
    for path in (DATA, MANIFESTS["etcd"]):
        situation.hosts[NODE_4].files.remove(path)


def mask_kubelet_of_other_host(situation):
    situation.hosts[NODE_4].kubelet = "masked"


def start_ssh_of_off_host(situation):
    situation.hosts[NODE_3].power_on()


def start_etcd_of_off_host(situation):
    host = situation.hosts[NODE_3]
    host.power_on()
    host.ssh_fault = "silent"
    run_pod(host, "etcd", host.data)


def record_return_of_old_cluster(situation):
    """The host is off again, so only the watch knows."""
    situation.alter_history(watched={NODE_3: {"has_old_data": True, "has_run": True, "had_quorum": True}})


def add_member_on_new_host(situation):
    learner = Member(
        0xB9, "masternode5", ("https://192.168.50.14:2380",), ("https://192.168.50.14:2379",), learner=True
    )
    reading = situation.monitor.view().members
    members = replace(reading.value, members=(*reading.value.members, learner))
    situation.alter_view(members=replace(reading, value=members))


def advance_data_of_other_host(situation):
    path = get_restore(situation).get_moved_data_path(get_restore(situation).others[-1])
    situation.hosts[NODE_4].files[path] = copy_data(situation, revision=90_000)


def restore_other_host_by_hand(situation):
    members = copy_data(situation).state.members[-1:]
    situation.hosts[NODE_4].files[DATA] = copy_data(situation, members=members)


def stop_restored_etcd(situation):
    situation.hosts[NODE_1].end_etcd(1)


def replace_restored_cluster(situation):
    change_state(situation, cluster_id=0xC9)


def boot_off_host_with_its_old_data(situation):
    start_ssh_of_off_host(situation)
    situation.hosts[NODE_3].kubelet = "inactive"


def start_own_cluster_on_off_host(situation):
    host = situation.hosts[NODE_3]
    host.data.created = situation.monitor.now()
    start_etcd_of_off_host(situation)
    host.ssh_fault = ""


def delete_images(situation):
    situation.hosts[NODE_1].has_images = False


OFF_HOST = (start_ssh_of_off_host, start_etcd_of_off_host)
OTHER_HOST = (restart_etcd_of_other_host, create_data_on_other_host, disconnect_other_host)
SAFETY_COPY = (delete_safety_copy, change_safety_copy, leave_stray_file, leave_data_of_earlier_restore)
INSTALLERS = (start_installer, start_installer_on_other_host)
OTHER_PODS = (restart_api_server, restart_controller_manager, restart_scheduler)

COMMON_FAULTS = {
    "check": (disconnect_other_host, fill_disk, change_script, delete_images),
    "off *": OFF_HOST,
    "begin": (
        regain_quorum,
        add_member_on_new_host,
        clear_other_host_by_hand,
        mask_kubelet_of_other_host,
        delete_images,
    ),
    f"stop etcd {NODE_2}": (fill_disk,),
    "stop etcd *": (swap_machine, regain_quorum, start_installer),
    "aside *": (swap_machine, restart_etcd, silence_crictl, mount_data_directory),
    "safe": (swap_machine, restart_etcd),
    "start * pod": (swap_machine, delete_manifest),
    "label": (swap_machine,),
    "restore": (
        swap_machine,
        restart_etcd,
        rewrite_restore_pods,
        *INSTALLERS,
        *OTHER_HOST,
        *OFF_HOST,
        record_return_of_old_cluster,
        *SAFETY_COPY,
    ),
    "guard off": (
        stop_restored_etcd,
        replace_restored_cluster,
        boot_off_host_with_its_old_data,
        start_own_cluster_on_off_host,
    ),
}
FROM_BACKUP = COMMON_FAULTS | {
    "deliver": (swap_machine,),
    "fresh": (swap_machine,),
    "restore": (
        *COMMON_FAULTS["restore"],
        change_snapshot,
        change_resources,
        add_second_snapshot,
    ),
}
ETCD_ONLY = FROM_BACKUP | {"restore": (*FROM_BACKUP["restore"], rewrite_revision_file)}
ALL_PODS = FROM_BACKUP | {
    "stop kube-*": (swap_machine,),
    "aside *": (*COMMON_FAULTS["aside *"], *OTHER_PODS),
    "manifests": (swap_machine,),
    "kubelet *": (swap_machine,),
    "ovn masternode?": (swap_machine,),
}
QUORUM = COMMON_FAULTS | {
    "check": (*COMMON_FAULTS["check"], delete_quorum_script),
    "raise": (delete_data,),
    "end restore pod": (swap_machine, delete_manifest),
    "usual pod": (swap_machine, start_installer),
    "restore": (
        *COMMON_FAULTS["restore"],
        delete_data,
        damage_data,
        rewind_data_and_copy,
        rewrite_revision_file,
        advance_data_of_other_host,
    ),
}
SURVIVOR = {key: faults for key, faults in ALL_PODS.items() if key != "fresh"} | {
    "prove": (swap_machine,),
    "prove stopped": (swap_machine,),
    "raise": (delete_data,),
    "restore": (*ALL_PODS["restore"], advance_data_of_other_host),
}
# Its gate shows whether there is quorum.
SECOND_RESTORE = ETCD_ONLY | {
    "begin": (
        add_member_on_new_host,
        clear_other_host_by_hand,
        mask_kubelet_of_other_host,
        start_other_cluster,
        delete_images,
    )
}
MOVE_BACK = {
    "begin": (keep_job_running, wipe_other_host),
    "stop etcd *": (swap_machine, start_installer),
    f"stop etcd {NODE_2}": (regain_quorum, restore_other_host_by_hand),
    "stop kube-*": (swap_machine,),
    "aside *": ALL_PODS["aside *"],
    "file *": (swap_machine,),
    "data *": (swap_machine, restart_etcd_of_other_host, restart_api_server, create_data),
    "manifest *": (swap_machine, delete_data, move_data_away_again, prune_all_revisions),
}


def lose_quorum(cluster, etcdtui):
    inject(cluster, "off", NODE_3, settle_seconds=0)
    inject(cluster, "wal", NODE_2, NODE_4, settle_seconds=10)
    etcdtui.wait(60)


def restore(cluster, etcdtui):
    etcdtui.take_backup()
    lose_quorum(cluster, etcdtui)
    return etcdtui.plan_restore(host=NODE_1)


def forget_manifest(user, cluster):
    """Some releases of the script do not start the other pods again."""
    delay_restore_pod(user, cluster)
    user.at("restore", StepState.DONE, lambda: cluster.hosts[NODE_1].files.pop(MANIFESTS["kube-scheduler"]))


def delay_restore_pod(user, cluster):
    cluster.hosts[NODE_1].kubelet_waits_until = cluster.now + 3600


def delay_usual_pod(user, cluster):
    delay_restore_pod(user, cluster)
    host = cluster.hosts[NODE_1]
    user.at("etcd", StepState.DONE, lambda: setattr(host, "kubelet_waits_until", cluster.now + 3600))


def restore_quorum(cluster, etcdtui):
    lose_quorum(cluster, etcdtui)
    return etcdtui.plan_quorum_restore(host=NODE_1)


def undo_by_restore(cluster, etcdtui):
    etcdtui.take_backup()
    plan = etcdtui.plan_restore(host=NODE_1)
    etcdtui.complete(plan)
    lose_quorum(cluster, etcdtui)
    return etcdtui.plan(UndoRequest(plan.id))


def move_back(cluster, etcdtui):
    """The restore was left during the safety copy. It also moved a file that is not data or a manifest."""
    plan, user = restore(cluster, etcdtui), User()
    etcdtui.run(plan, user.when(lambda _: "copying /var" in user.output, lambda: user.run.leave()))
    cluster.advance(10)
    for pod in STATIC_PODS:
        cluster.hosts[NODE_1].install(pod, 8)
    etcdtui.operations.abandon(etcdtui.operations.get_interruption(plan.id), "a good reason")
    for host in (cluster.hosts[NODE_2], cluster.hosts[NODE_4]):  # as if the operators had reached them
        host.files[DATA] = replace(cluster.hosts[NODE_1].data, damage="walpb: crc mismatch")
        for pod in STATIC_PODS:
            host.install(pod, 8)
    etcdtui.wait(60)
    move = make_move_change(plan.decision.recovery, "/etc/file", "/etc/file.old", description="a file")
    cluster.hosts[NODE_1].files[move.moved_to] = File()
    steps = (*plan.steps, make_command_step(changes=(move,)))
    with patch.object(undo_files, "make_steps_for_decision", return_value=steps):
        return etcdtui.plan(UndoRequest(plan.id))


SCENARIOS = (
    # These two differ only in how OVN-Kubernetes is restarted: by hand, or on each host.
    Scenario(restore, ALL_PODS, {"release": "4.12", "size": 4}, forget_manifest, "ci"),
    Scenario(restore, ALL_PODS, {"release": "4.16", "size": 4}, forget_manifest),
    Scenario(restore, ETCD_ONLY, {"release": "4.19", "size": 4}, delay_restore_pod, tier="ci"),
    Scenario(restore_quorum, QUORUM, {"release": "4.19", "size": 4}, delay_usual_pod, tier="ci"),
    Scenario(restore_quorum, SURVIVOR, {"release": "4.16", "size": 4}, forget_manifest, "ci"),
    Scenario(move_back, MOVE_BACK, {"size": 4}, tier="ci"),
    Scenario(undo_by_restore, SECOND_RESTORE, {"release": "4.19", "size": 4}, delay_restore_pod, tier="ci"),
)
