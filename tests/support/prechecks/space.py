"""The faults that must block each step of a defragmentation and of the NOSPACE repair."""

from etcdtui.procedures.repair.defragment_plan import DefragmentRequest
from etcdtui.procedures.repair.nospace_plan import NospaceRequest
from tests.sim.cluster import NODE_2
from tests.support.prechecks.repair import update_node
from tests.support.prechecks.tables import (
    Scenario,
    change_state,
    fail_second_member,
    fill_second_disk,
    finish_rollout,
    lose_api,
    lose_backup_location,
    lose_backups,
)

KIB, MIB = 1 << 10, 1 << 20


def elect_own_member(situation):
    situation.cluster.etcd.quorum.leader_id = int(situation.step.key.split()[-1], 16)


def replace_second_member(situation):
    situation.cluster.etcd.quorum.update_member(0xA2, id=0xB2)
    situation.hosts[NODE_2].data.member_id = 0xB2
    finish_rollout(situation)


def clear_alarm(situation):
    change_state(situation, alarms=())


def raise_corrupt_alarm(situation):
    situation.cluster.raise_alarm("CORRUPT", NODE_2)


def lower_quota(situation):
    situation.cluster.etcd.quota = KIB


MEMBERS = {
    "defragment *": (fail_second_member, elect_own_member, lose_backups, lose_backup_location),
    "defragment a3": (fill_second_disk,),
    "lead a1": (fail_second_member, replace_second_member),
}
DEFRAGMENTATION = MEMBERS | {
    "accept *": (lose_backups,),
    "check": (fail_second_member,),
    "* a1": (update_node, lose_api),
}
NOSPACE = MEMBERS | {
    "compact": (fail_second_member, clear_alarm, lose_backups, lose_backup_location),
    "disarm": (raise_corrupt_alarm, lower_quota),
    "write": (replace_second_member,),
}


def defragment_with_known_defect(cluster, etcdtui):
    cluster.etcd.version = "3.5.4"
    cluster.set_database_size(live=48 * KIB, history=0, free=100 * MIB)
    etcdtui.take_backup()
    return etcdtui.plan(DefragmentRequest())


def clear_nospace_alarm(cluster, etcdtui):
    cluster.fill_database()
    return etcdtui.plan(NospaceRequest())


SCENARIOS = (
    Scenario(defragment_with_known_defect, DEFRAGMENTATION, tier="ci"),
    Scenario(clear_nospace_alarm, NOSPACE, tier="ci"),
)
