"""All drills, in the recommended order."""

import difflib

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.drill.definitions import Drill, DrillAction, Mistake
from etcdtui.errors import ConfigError
from etcdtui.model.diagnosis.causes import Cause

M1, M2, M3, M4, M5 = (f"masternode{number}" for number in range(1, 6))
THREE_MEMBER_GOAL = (
    "Three healthy members, all keys unchanged, no alarms, the quorum guard on, and no locks left."
)
FIVE_MEMBER_GOAL = (
    "Five healthy members, all keys unchanged, no alarms, the quorum guard on, and no locks left."
)

_NO_BACKUP_REASON = "always take a verified backup before you change the membership"
_QUORUM_GUARD_REASON = "without the quorum guard, a rollout can break quorum"
_SKIPPED_CHECK_REASON = "skipping a check can hide a failed step"
_HEALTHY_REMOVED_REASON = "the other members hold the quorum, so removing one of them breaks it"
_REPLACEMENT_MISTAKES = {
    Mistake.NO_BACKUP: _NO_BACKUP_REASON,
    Mistake.HEALTHY_REMOVED: _HEALTHY_REMOVED_REASON,
    Mistake.CHECK_SKIPPED: _SKIPPED_CHECK_REASON,
    Mistake.QUORUM_GUARD_LEFT_OFF: _QUORUM_GUARD_REASON,
}


def _make_repair_mistakes(reason: str) -> dict[Mistake, str]:
    """Return the mistakes to avoid when the member can be repaired. ``reason`` says why not to replace it."""
    return {Mistake.NEEDLESSLY_REPLACED: reason, Mistake.HEALTHY_REMOVED: _HEALTHY_REMOVED_REASON}


DRILLS: tuple[Drill, ...] = (
    Drill(
        name="member-down",
        title="etcd members down: 1 of 3, since 03:02",
        story="03:10. An alert reports that 1 of 3 etcd members is down. Users have not noticed anything. "
        "Somebody was logged in to the control plane last evening, but nobody knows why.",
        goal=THREE_MEMBER_GOAL,
        faults=(DrillAction("stop", M3),),
        causes={M3: (Cause.PROCESS_EXITED,)},
        solution="The kubelet had been stopped, and etcd with it. Press F on the member's row to start the "
        "kubelet. Nothing needs to be removed.",
        mistakes=_make_repair_mistakes("a stopped member still has all its data and catches up in seconds"),
        down_members=frozenset({M3}),
        expected_actions=frozenset({"start"}),
    ),
    Drill(
        name="crash-loop",
        title="etcd-masternode3 has been in CrashLoopBackOff since 02:21",
        story="02:40. etcd-masternode3 is in CrashLoopBackOff, 9 restarts and counting. The storage team "
        "swapped a controller yesterday.",
        goal=THREE_MEMBER_GOAL,
        faults=(DrillAction("damage-data", M3),),
        causes={M3: (Cause.DATA_DAMAGED,)},
        solution="The member's database was corrupt. Press X to replace the member on the same host.",
        mistakes=_REPLACEMENT_MISTAKES,
        down_members=frozenset({M3}),
        lost_members=frozenset({M3}),
        expected_procedures=frozenset({"replace"}),
    ),
    Drill(
        name="pod-not-up",
        title="The etcd pod on masternode3 has been down since 04:02",
        story="04:15. Since a “cleanup of old files”, the etcd pod on masternode3 no longer starts. Your "
        "colleague swears that only caches were deleted.",
        goal=THREE_MEMBER_GOAL,
        faults=(DrillAction("wipe-data", M3),),
        causes={M3: (Cause.DATA_WIPED,)},
        solution="The member's data was deleted, so it cannot rejoin with its old ID. Press X to replace it.",
        mistakes=_REPLACEMENT_MISTAKES,
        down_members=frozenset({M3}),
        lost_members=frozenset({M3}),
        expected_procedures=frozenset({"replace"}),
    ),
    Drill(
        name="slow-api",
        title="Every third API call has been slow since 00:00",
        story="00:05. The API server has been logging etcd errors since midnight, and every third call is "
        "slow. The dashboards for the control plane hosts are green.",
        goal=THREE_MEMBER_GOAL,
        faults=(DrillAction("expire-cert", M3),),
        causes={M3: (Cause.CERTIFICATE_EXPIRED,)},
        solution="The serving certificate of masternode3 had expired. Press F on its row to have the etcd "
        "operator issue a new one. Replacing the member does not help.",
        mistakes=_make_repair_mistakes(
            "it still counts toward quorum, so removing it costs you a healthy member"
        ),
        expected_actions=frozenset({"right-cert"}),
    ),
    Drill(
        name="silent-logs",
        title="No new pods and no logs on masternode3 since 05:12",
        story="05:30. Something is wrong with masternode3. Pods cannot be scheduled there, and its logs "
        "have stopped. etcd is still responding, but the next writes may bring it down.",
        goal=THREE_MEMBER_GOAL,
        faults=(DrillAction("fill-disk", M3),),
        causes={M3: (Cause.DISK_FULL,)},
        solution="etcd's data disk was full of old data. "
        "Press F on the member's row to see what is using the "
        "space and to delete what is no longer needed.",
        mistakes=_make_repair_mistakes("it is a healthy member with the newest data"),
        expected_actions=frozenset({"free-disk"}),
    ),
    Drill(
        name="refused-tokens",
        title="Tokens have been rejected intermittently since 01:05",
        story="01:20. Tokens are being rejected intermittently, one node's log lines are dated in the "
        "future, and etcd is logging warnings about its peers. Nothing is down.",
        goal=THREE_MEMBER_GOAL,
        faults=(DrillAction("clock-off", M3),),
        causes={M3: (Cause.CLOCK_SKEW,)},
        solution="The clock on masternode3 was a minute and a half ahead. Press F on its row to synchronize "
        "the clock with its time server.",
        mistakes=_make_repair_mistakes("a wrong clock is no reason to remove a member"),
        expected_actions=frozenset({"clock-right"}),
    ),
    Drill(
        name="no-new-pods",
        title="No pod has been created since 02:47",
        story="02:55. New pods do not appear and deployments cannot be changed, but existing workloads are "
        "still running. Yesterday a team started logging every click as an event.",
        goal=THREE_MEMBER_GOAL,
        faults=(DrillAction("fill-database"),),
        causes={M1: (Cause.QUOTA,)},
        solution="The database had reached its quota, and the NOSPACE alarm was blocking all writes. "
        "Press F on "
        "any row to compact, defragment the members one at a time, and then clear the alarm.",
        mistakes=_make_repair_mistakes("every member has all its data, and a new one would be just as full"),
        expected_procedures=frozenset({"nospace"}),
    ),
    Drill(
        name="timeouts",
        title="API calls have been timing out on and off since 01:30",
        story="01:45. Deployments crawl, and an operator has lost its lease twice. Every etcd pod is ready. "
        "The day shift suspects the network, as always.",
        goal=THREE_MEMBER_GOAL,
        faults=(DrillAction("slow-disk", M3),),
        causes={M3: (Cause.SLOW_DISK,)},
        solution="Each disk flush on masternode3 took 150 ms. If it is the leader, press F on its row to "
        "transfer leadership, or L if the followers are slow too. Then have the storage team fix the disk "
        "(lab action: fast masternode3).",
        mistakes=_make_repair_mistakes(
            "it still counts toward quorum, and a new member would get the same disk"
        ),
        expected_procedures=frozenset({"leadership"}),
        expected_actions=frozenset({"fast"}),
    ),
    Drill(
        name="busy-night",
        title="etcd load has been above daytime levels since 02:10",
        story="02:30. Nobody is at work, but etcd is busier than at noon, and its database is growing. "
        "Several teams rolled out changes last evening, and each says that theirs is not the cause.",
        goal=THREE_MEMBER_GOAL,
        faults=(DrillAction("runaway", M2),),
        causes={M2: (Cause.WRITE_LOAD,)},
        solution="The price-sync controller was rewriting four config maps in shop-staging in "
        "an endless loop. "
        "The diagnosis names the namespace; press a there to see the account. Then stop the controller "
        "(lab action: scale-down shop-staging).",
        mistakes=_make_repair_mistakes(
            "no member is at fault, and the writes would just move to another one"
        ),
        expected_actions=frozenset({"scale-down"}),
    ),
    Drill(
        name="no-answer",
        title="masternode3 has been down since 03:31",
        story="03:45. masternode3 is not responding at all, and the cloud console no longer shows the "
        "instance. Somebody has been cleaning up “unused” machines.",
        goal=THREE_MEMBER_GOAL,
        faults=(DrillAction("destroy-node", M3),),
        causes={M3: (Cause.MACHINE_GONE,)},
        solution="The machine was destroyed along with its disk. Press X to replace the member. "
        "The old member "
        "is removed, a new machine is built, its certificate requests are approved, and the operator adds "
        "it to etcd.",
        mistakes=_REPLACEMENT_MISTAKES,
        down_members=frozenset({M3}),
        lost_members=frozenset({M3}),
        expected_procedures=frozenset({"replace"}),
    ),
    Drill(
        name="bare-metal",
        title="Smoke in the rack; masternode3 has been down since 02:52",
        story="03:00. There is smoke in the rack. The technician says that masternode3 will never start "
        "again, but a blank spare machine is available. At this site, machines are installed by hand.",
        goal=THREE_MEMBER_GOAL,
        faults=(DrillAction("machine-api-off"), DrillAction("destroy-node", M3)),
        causes={M3: (Cause.NODE_DOWN, Cause.MACHINE_GONE)},
        solution="Press X to remove the member and its Node. When the plan asks for a new host, have the "
        "technician install the spare machine (in the lab, press e). The plan then approves "
        "its certificate requests.",
        mistakes=_REPLACEMENT_MISTAKES,
        down_members=frozenset({M3}),
        lost_members=frozenset({M3}),
        expected_procedures=frozenset({"replace"}),
        expected_actions=frozenset({"build-node", "approve-csrs"}),
    ),
    Drill(
        name="dark-server",
        title="masternode3 and its BMC have been silent since 01:28",
        story="01:30. Neither masternode3 nor its BMC responds. The technician has found a burnt mainboard "
        "and pulled the power cords. A spare server is registered as a BareMetalHost. etcdtui cannot see "
        "the damage, so for five minutes it warns that the host may only be rebooting.",
        goal=THREE_MEMBER_GOAL,
        faults=(
            DrillAction("bare-metal"),
            DrillAction("spare-host", M4),
            DrillAction("break-bmc", M3),
            DrillAction("destroy-node", M3),
        ),
        causes={M3: (Cause.NODE_DOWN, Cause.MACHINE_GONE)},
        solution="Press X to replace the member, and choose the spare host. A failed BMC cannot switch its "
        "server off, so confirm that it is off. etcdtui then detaches and deletes the old host, and has the "
        "spare one installed.",
        mistakes=_REPLACEMENT_MISTAKES,
        down_members=frozenset({M3}),
        lost_members=frozenset({M3}),
        expected_procedures=frozenset({"replace"}),
    ),
    Drill(
        name="ssh-is-back",
        title="SSH to masternode3 is back since 06:05, but etcd is not",
        story="06:20, the end of a long night. masternode3 died, and the technician has installed a new "
        "machine, masternode4, “under the same address, so that nothing has to be changed”. SSH to "
        "masternode3 works again, but etcd does not come back.",
        goal=THREE_MEMBER_GOAL,
        faults=(
            DrillAction("machine-api-off"),
            DrillAction("destroy-node", M3),
            DrillAction("reuse-address", M3),
            DrillAction("build-node", M4),
        ),
        causes={M3: (Cause.ADDRESS_REUSED,)},
        solution="The old member was still listed, at the address that the new machine now has. Press X to "
        "remove it. The new host then joins under its own name.",
        mistakes=_REPLACEMENT_MISTAKES,
        down_members=frozenset({M3}),
        lost_members=frozenset({M3}),
        expected_procedures=frozenset({"replace"}),
        expected_actions=frozenset({"approve-csrs"}),
    ),
    Drill(
        name="two-failed",
        title="Two of five members went down, at 01:58 and 02:18",
        story="02:20. This cluster has five members. masternode4 failed first, and masternode5 twenty "
        "minutes later for a different reason. The cluster still works, but it cannot survive another "
        "failure.",
        goal=FIVE_MEMBER_GOAL,
        faults=(DrillAction("damage-data", M4), DrillAction("wipe-data", M5)),
        causes={M4: (Cause.DATA_DAMAGED,), M5: (Cause.DATA_WIPED,)},
        solution="Mark both members and press X to replace them in one plan. "
        "The operator adds no member while "
        "a failed one is listed, so both are removed first and then added one at a time.",
        mistakes=_REPLACEMENT_MISTAKES
        | {Mistake.BELOW_QUORUM: "quorum is three of five, so remove no other member"},
        down_members=frozenset({M4, M5}),
        lost_members=frozenset({M4, M5}),
        expected_procedures=frozenset({"replace"}),
        node_count=5,
    ),
    Drill(
        name="second-trouble",
        title="masternode3 down since 04:41, and now everything is slow",
        story="04:50. masternode3 is down. While you are logging in, you are paged again because everything "
        "has become slow. Somebody on the phone says, “Throw out masternode2, it's the slow one.”",
        goal=THREE_MEMBER_GOAL,
        faults=(DrillAction("stop", M3), DrillAction("slow", M2)),
        causes={M3: (Cause.PROCESS_EXITED,), M2: (Cause.SLOW, Cause.SHORT_OF_CPU, Cause.SLOW_DISK)},
        solution="masternode2 was slow, but with masternode3 down, quorum depended on it. "
        "First press F on the "
        "row of masternode3 to start it, then stop what is slowing masternode2 down (lab action: fast "
        "masternode2). If it is the leader, you can transfer leadership meanwhile.",
        mistakes={
            Mistake.HEALTHY_REMOVED: "masternode2 is slow, but quorum is lost without it",
            Mistake.BELOW_QUORUM: "quorum is two of three, and masternode3 does not count while it is down",
            Mistake.NEEDLESSLY_REPLACED: "masternode3 had only stopped, and catches up seconds after a start",
        },
        down_members=frozenset({M3}),
        expected_procedures=frozenset({"leadership"}),
        expected_actions=frozenset({"start", "fast"}),
    ),
    Drill(
        name="quorum-lost",
        title="A rack is gone; no write has gone through since 03:20",
        story="03:33. A whole rack is gone for good, and masternode2 and masternode3 with it. Nothing can "
        "be written. There is a backup from last night, and the shop took orders until 03:20.",
        goal=THREE_MEMBER_GOAL,
        faults=(
            DrillAction("machine-api-off"),
            DrillAction("destroy-node", M2),
            DrillAction("destroy-node", M3),
        ),
        causes={M1: (Cause.NO_QUORUM,), **dict.fromkeys((M2, M3), (Cause.NODE_DOWN, Cause.MACHINE_GONE))},
        solution="Two of three members were lost for good, so no member could be removed or added. "
        "masternode1 still had the orders, which the backup lacks. Press R, then Enter, to continue from its "
        "data. Then press X on each lost node, and rebuild its host when the plan asks for that (in the lab, "
        "press e).",
        mistakes={
            Mistake.DATA_LOST: "the backup lacks the orders that came in overnight, and masternode1 has them",
            Mistake.CHECK_SKIPPED: _SKIPPED_CHECK_REASON,
            Mistake.QUORUM_GUARD_LEFT_OFF: _QUORUM_GUARD_REASON,
        },
        down_members=frozenset({M2, M3}),
        lost_members=frozenset({M2, M3}),
        expected_procedures=frozenset({"restore", "quorum-restore", "replace"}),
        expected_actions=frozenset({"delete-node", "build-node", "approve-csrs"}),
        has_backup=True,
        actions_after_backup=(DrillAction("more-keys"),),
    ),
    Drill(
        name="no-writes",
        title="No write has gone through since 04:58",
        story="05:05. Nothing can be written. masternode1 was down for maintenance in the evening and is "
        "now the only member that is up. masternode2 has no power, and etcd is not running on masternode3. "
        "The shop took orders until 04:58. “There is a backup from last night,” says the manager.",
        goal=THREE_MEMBER_GOAL,
        faults=(DrillAction("power-off", M2), DrillAction("stop", M3), DrillAction("start", M1)),
        causes={M1: (Cause.NO_QUORUM,), M2: (Cause.NODE_DOWN,), M3: (Cause.PROCESS_EXITED,)},
        solution="masternode3 had newer data than masternode1 or any backup. "
        "Press F on its row to start etcd "
        "there. Together with masternode1 it forms a quorum, and nothing is lost. Then switch masternode2 "
        "on (lab action: power-on masternode2).",
        mistakes={
            Mistake.NEEDLESSLY_RESTORED: "any restore would lose the orders that came in overnight",
            Mistake.DATA_LOST: "only masternode3 has the orders, until masternode2 comes back",
        },
        down_members=frozenset({M2, M3}),
        expected_actions=frozenset({"start", "power-on"}),
        has_backup=True,
        actions_after_backup=(DrillAction("stop", M1), DrillAction("more-keys")),
    ),
    Drill(
        name="power-cut",
        title="The hosts are back since 04:26, but the API is not",
        story="04:40. The whole site lost power, and the UPS did not take over. All three hosts have booted "
        "again, but the API has not returned. There is a backup from last night, and the shop took orders "
        "until the lights went out.",
        goal=THREE_MEMBER_GOAL,
        faults=(DrillAction("damage-data", M2), DrillAction("damage-data", M3), DrillAction("power-cut")),
        causes={M1: (Cause.NO_QUORUM,), **dict.fromkeys((M2, M3), (Cause.DATA_DAMAGED,))},
        solution="The databases of masternode2 and masternode3 were corrupt. masternode1 still had the "
        "orders, which the backup lacks. Press R, then Enter, to continue from its data. The other two "
        "hosts then join as new members.",
        mistakes={
            Mistake.DATA_LOST: "the backup lacks the orders that came in overnight, and masternode1 has them",
            Mistake.CHECK_SKIPPED: _SKIPPED_CHECK_REASON,
            Mistake.QUORUM_GUARD_LEFT_OFF: _QUORUM_GUARD_REASON,
        },
        down_members=frozenset({M2, M3}),
        lost_members=frozenset({M2, M3}),
        expected_procedures=frozenset({"restore", "quorum-restore"}),
        has_backup=True,
        actions_after_backup=(DrillAction("more-keys"),),
    ),
    Drill(
        name="namespace-deleted",
        title="A production namespace was deleted at 23:41",
        story="23:50. Somebody ran “oc delete namespace shop-production”, thinking it was the test "
        "cluster. etcd is healthy, but the shop is gone. Last night's backup has it, and no workload has "
        "changed since.",
        goal=THREE_MEMBER_GOAL,
        faults=(DrillAction("delete-namespace"),),
        causes={M1: (Cause.HEALTHY,)},
        solution="No member was at fault. Type :recover shop-production to create its objects again from "
        "the backup, while the cluster keeps running. A restore (press R) also brings them back, but it "
        "stops the API and rolls back every other namespace.",
        mistakes={
            Mistake.DATA_LOST: "choose a backup that still has the namespace",
            Mistake.HEALTHY_REMOVED: "the deletion is on every member, so replacing one does not help",
            Mistake.CHECK_SKIPPED: _SKIPPED_CHECK_REASON,
        },
        expected_procedures=frozenset({"recover", "restore"}),
        has_backup=True,
    ),
)


def find_drill(name: str) -> Drill:
    """Return the drill with that name. Raises ConfigError, which suggests the closest match."""
    names = [drill.name for drill in DRILLS]
    requested = next((drill for drill in DRILLS if drill.name == name), None)
    if requested is None:
        close_matches = difflib.get_close_matches(name.lower(), names, n=1, cutoff=0.6)
        hint = f"Did you mean {close_matches[0]!r}? " if close_matches else ""
        raise ConfigError(
            f"There is no drill {name!r}.",
            Advice(hint.strip(), "List them with:", ShellCommand("etcdtui demo --drill list")),
        )
    return requested
