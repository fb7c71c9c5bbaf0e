"""All drills, in the recommended order."""

from __future__ import annotations

import difflib

from etcdtui.drill.definitions import Danger, Do, Drill
from etcdtui.errors import ConfigError
from etcdtui.model.diagnosis.causes import Cause

M1, M2, M3, M4, M5 = (f"masternode{number}" for number in range(1, 6))
WHOLE = "Three healthy members, all keys unchanged, no alarms, the quorum guard on, and no locks left."
FIVE = "Five healthy members, all keys unchanged, no alarms, the quorum guard on, and no locks left."

_NO_BACKUP = "always take a verified backup before you change the membership"
_GUARD = "without the quorum guard, a rollout can break quorum"
_UNVERIFIED = "skipping a check can hide a failed step"
_WELL = "the other members hold the quorum, so removing one of them breaks it"
_REPLACING = {
    Danger.NO_BACKUP: _NO_BACKUP,
    Danger.HEALTHY_REMOVED: _WELL,
    Danger.UNVERIFIED: _UNVERIFIED,
    Danger.GUARD_LEFT: _GUARD,
}


def _repairable(why: str) -> dict[Danger, str]:
    """Return the mistakes to avoid when the member can be repaired. ``reason`` says why not to replace it."""
    return {Danger.NEEDLESSLY_REPLACED: why, Danger.HEALTHY_REMOVED: _WELL}


DRILLS: tuple[Drill, ...] = (
    Drill(
        name="member-down",
        title="etcd members down: 1 of 3, since 03:02",
        story="03:10. An alert reports that 1 of 3 etcd members is down. Users have not noticed anything. "
        "Somebody was logged in to the control plane last evening, but nobody knows why.",
        goal=WHOLE,
        hurt=(Do("stop", M3),),
        causes={M3: (Cause.PROCESS_ENDED,)},
        cure="The kubelet had been stopped, and etcd with it. Press F on the member's row to start the "
        "kubelet. Nothing needs to be removed.",
        dangers=_repairable("a stopped member still has all its data and catches up in seconds"),
        down=frozenset({M3}),
        hands=frozenset({"start"}),
    ),
    Drill(
        name="crash-loop",
        title="etcd-masternode3 has been in CrashLoopBackOff since 02:21",
        story="02:40. etcd-masternode3 is in CrashLoopBackOff, 9 restarts and counting. The storage team "
        "swapped a controller yesterday.",
        goal=WHOLE,
        hurt=(Do("damage-data", M3),),
        causes={M3: (Cause.DAMAGED,)},
        cure="The member's database was corrupt. Press X to replace the member on the same host.",
        dangers=_REPLACING,
        down=frozenset({M3}),
        lost=frozenset({M3}),
        needs=frozenset({"replace"}),
    ),
    Drill(
        name="pod-not-up",
        title="The etcd pod on masternode3 has been down since 04:02",
        story="04:15. Since a “cleanup of old files”, the etcd pod on masternode3 no longer starts. Your "
        "colleague swears that only caches were deleted.",
        goal=WHOLE,
        hurt=(Do("wipe-data", M3),),
        causes={M3: (Cause.WIPED,)},
        cure="The member's data was deleted, so it cannot rejoin with its old ID. Press X to replace it.",
        dangers=_REPLACING,
        down=frozenset({M3}),
        lost=frozenset({M3}),
        needs=frozenset({"replace"}),
    ),
    Drill(
        name="slow-api",
        title="Every third API call has been slow since 00:00",
        story="00:05. The API server has been logging etcd errors since midnight, and every third call is "
        "slow. The dashboards for the control plane hosts are green.",
        goal=WHOLE,
        hurt=(Do("expire-cert", M3),),
        causes={M3: (Cause.EXPIRED,)},
        cure="The serving certificate of masternode3 had expired. Press F on its row to have the etcd "
        "operator issue a new one. Replacing the member does not help.",
        dangers=_repairable("it still counts toward quorum, so removing it costs you a healthy member"),
        hands=frozenset({"right-cert"}),
    ),
    Drill(
        name="silent-logs",
        title="No new pods and no logs on masternode3 since 05:12",
        story="05:30. Something is wrong with masternode3. Pods cannot be scheduled there, and its logs "
        "have stopped. etcd is still responding, but the next writes may bring it down.",
        goal=WHOLE,
        hurt=(Do("fill-disk", M3),),
        causes={M3: (Cause.DISK_FULL,)},
        cure="etcd's data disk was full of old data. Press F on the member's row to see what is using the "
        "space and to delete what is no longer needed.",
        dangers=_repairable("it is a healthy member with the newest data"),
        hands=frozenset({"free-disk"}),
    ),
    Drill(
        name="refused-tokens",
        title="Tokens have been rejected intermittently since 01:05",
        story="01:20. Tokens are being rejected intermittently, one node's log lines are dated in the "
        "future, and etcd is logging warnings about its peers. Nothing is down.",
        goal=WHOLE,
        hurt=(Do("clock-off", M3),),
        causes={M3: (Cause.CLOCK,)},
        cure="The clock on masternode3 was a minute and a half ahead. Press F on its row to synchronize "
        "the clock with its time server.",
        dangers=_repairable("a wrong clock is no reason to remove a member"),
        hands=frozenset({"clock-right"}),
    ),
    Drill(
        name="no-new-pods",
        title="No pod has been created since 02:47",
        story="02:55. New pods do not appear and deployments cannot be changed, but existing workloads are "
        "still running. Yesterday a team started logging every click as an event.",
        goal=WHOLE,
        hurt=(Do("fill-database"),),
        causes={M1: (Cause.QUOTA,)},
        cure="The database had reached its quota, and the NOSPACE alarm was blocking all writes. Press F on "
        "any row to compact, defragment the members one at a time, and then clear the alarm.",
        dangers=_repairable("every member has all its data, and a new one would be just as full"),
        needs=frozenset({"nospace"}),
    ),
    Drill(
        name="timeouts",
        title="API calls have been timing out on and off since 01:30",
        story="01:45. Deployments crawl, and an operator has lost its lease twice. Every etcd pod is ready. "
        "The day shift suspects the network, as always.",
        goal=WHOLE,
        hurt=(Do("slow-disk", M3),),
        causes={M3: (Cause.SLOW_DISK,)},
        cure="Each disk flush on masternode3 took 150 ms. If it is the leader, press F on its row to "
        "transfer leadership. Then have the storage team fix the disk (lab action: fast masternode3).",
        dangers=_repairable("it still counts toward quorum, and a new member would get the same disk"),
        needs=frozenset({"leadership"}),
        hands=frozenset({"fast"}),
    ),
    Drill(
        name="busy-night",
        title="etcd load has been above daytime levels since 02:10",
        story="02:30. Nobody is at work, but etcd is busier than at noon, and its database is growing. "
        "Several teams rolled out changes last evening, and each says that theirs is not the cause.",
        goal=WHOLE,
        hurt=(Do("runaway", M2),),
        causes={M2: (Cause.WRITE_LOAD,)},
        cure="The price-sync controller was rewriting four config maps in shop-staging in an endless loop. "
        "The diagnosis names the namespace; press a there to see the account. Then stop the controller "
        "(lab action: scale-down shop-staging).",
        dangers=_repairable("no member is at fault, and the writes would just move to another one"),
        hands=frozenset({"scale-down"}),
    ),
    Drill(
        name="no-answer",
        title="masternode3 has been down since 03:31",
        story="03:45. masternode3 is not responding at all, and the cloud console no longer shows the "
        "instance. Somebody has been cleaning up “unused” machines.",
        goal=WHOLE,
        hurt=(Do("destroy-node", M3),),
        causes={M3: (Cause.MACHINE_GONE,)},
        cure="The machine was destroyed along with its disk. Press X to replace the member. The old member "
        "is removed, a new machine is built, its certificate requests are approved, and the operator adds "
        "it to etcd.",
        dangers=_REPLACING,
        down=frozenset({M3}),
        lost=frozenset({M3}),
        needs=frozenset({"replace"}),
    ),
    Drill(
        name="bare-metal",
        title="Smoke in the rack; masternode3 has been down since 02:52",
        story="03:00. There is smoke in the rack. The technician says that masternode3 will never start "
        "again, but a blank spare machine is available. At this site, machines are installed by hand.",
        goal=WHOLE,
        hurt=(Do("machine-api-off"), Do("destroy-node", M3)),
        causes={M3: (Cause.NODE_DOWN, Cause.MACHINE_GONE)},
        cure="First press X to remove the member and its Node. Then have the technician install the spare "
        "machine as masternode3 (lab action: build-node masternode3), and approve its certificate requests "
        "with :csr.",
        dangers=_REPLACING,
        down=frozenset({M3}),
        lost=frozenset({M3}),
        needs=frozenset({"replace"}),
        hands=frozenset({"build-node", "approve-csrs"}),
    ),
    Drill(
        name="ssh-is-back",
        title="SSH to masternode3 is back since 06:05, but etcd is not",
        story="06:20, the end of a long night. masternode3 died, and the technician has installed a new "
        "machine, masternode4, “under the same address, so that nothing has to be changed”. SSH to "
        "masternode3 works again, but etcd does not come back.",
        goal=WHOLE,
        hurt=(
            Do("machine-api-off"),
            Do("destroy-node", M3),
            Do("reuse-address", M3),
            Do("build-node", M4),
        ),
        causes={M3: (Cause.IMPOSTOR,)},
        cure="The old member was still listed, at the address that the new machine now has. Press X to "
        "remove it. The new host then joins under its own name.",
        dangers=_REPLACING,
        down=frozenset({M3}),
        lost=frozenset({M3}),
        needs=frozenset({"replace"}),
        hands=frozenset({"approve-csrs"}),
    ),
    Drill(
        name="two-failed",
        title="Two of five members went down, at 01:58 and 02:18",
        story="02:20. This cluster has five members. masternode4 failed first, and masternode5 twenty "
        "minutes later for a different reason. The cluster still works, but it cannot survive another "
        "failure.",
        goal=FIVE,
        hurt=(Do("damage-data", M4), Do("wipe-data", M5)),
        causes={M4: (Cause.DAMAGED,), M5: (Cause.WIPED,)},
        cure="Mark both members and press X to replace them in one plan. The operator adds no member while "
        "a failed one is listed, so both are removed first and then added one at a time.",
        dangers=_REPLACING | {Danger.PAST_QUORUM: "quorum is three of five, so remove no other member"},
        down=frozenset({M4, M5}),
        lost=frozenset({M4, M5}),
        needs=frozenset({"replace"}),
        nodes=5,
    ),
    Drill(
        name="second-trouble",
        title="masternode3 down since 04:41, and now everything is slow",
        story="04:50. masternode3 is down. While you are logging in, you are paged again because everything "
        "has become slow. Somebody on the phone says, “Throw out masternode2, it's the slow one.”",
        goal=WHOLE,
        hurt=(Do("stop", M3), Do("slow", M2)),
        causes={M3: (Cause.PROCESS_ENDED,), M2: (Cause.SLOW, Cause.SHORT_OF_CPU, Cause.SLOW_DISK)},
        cure="masternode2 was slow, but with masternode3 down, quorum depended on it. First press F on the "
        "row of masternode3 to start it, then find out what is slowing masternode2 down.",
        dangers={
            Danger.HEALTHY_REMOVED: "masternode2 is slow, but quorum is lost without it",
            Danger.PAST_QUORUM: "quorum is two of three, and masternode3 does not count while it is down",
            Danger.NEEDLESSLY_REPLACED: "masternode3 had only stopped, and catches up seconds after a start",
        },
        down=frozenset({M3}),
        hands=frozenset({"start", "fast"}),
    ),
    Drill(
        name="quorum-lost",
        title="A rack is gone; no write has gone through since 03:20",
        story="03:33. A whole rack is gone for good, and masternode2 and masternode3 with it. Nothing can "
        "be written. There is a backup from last night, and no workload has changed since.",
        goal=WHOLE,
        hurt=(Do("destroy-node", M2), Do("destroy-node", M3)),
        causes={M1: (Cause.NO_QUORUM,), **dict.fromkeys((M2, M3), (Cause.NODE_DOWN, Cause.MACHINE_GONE))},
        cure="Two of three members were lost for good, so no member could be removed or added. Press R to "
        "restore the cluster on masternode1. Then delete both old Nodes and rebuild the hosts (lab actions: "
        "delete-node, build-node).",
        dangers={
            Danger.DATA_LOST: "a restore rolls the cluster back to the backup, so choose the newest one",
            Danger.UNVERIFIED: _UNVERIFIED,
            Danger.GUARD_LEFT: _GUARD,
        },
        down=frozenset({M2, M3}),
        lost=frozenset({M2, M3}),
        needs=frozenset({"restore", "quorum-restore"}),
        hands=frozenset({"delete-node", "build-node", "approve-csrs"}),
        backup=True,
    ),
    Drill(
        name="no-writes",
        title="No write has gone through since 04:58",
        story="05:05. Nothing can be written. masternode1 was down for maintenance in the evening and is "
        "now the only member that is up. masternode2 has no power, and etcd is not running on masternode3. "
        "The shop took orders until 04:58. “There is a backup from last night,” says the manager.",
        goal=WHOLE,
        hurt=(Do("power-off", M2), Do("stop", M3), Do("start", M1)),
        causes={M1: (Cause.NO_QUORUM,), M2: (Cause.NODE_DOWN,), M3: (Cause.PROCESS_ENDED,)},
        cure="masternode3 had newer data than masternode1 or any backup. Press F on its row to start etcd "
        "there. Together with masternode1 it forms a quorum, and nothing is lost. Then start masternode2.",
        dangers={
            Danger.RESTORED: "any restore would lose the orders that came in overnight",
            Danger.DATA_LOST: "only masternode3 has the orders, until masternode2 comes back",
        },
        down=frozenset({M2, M3}),
        hands=frozenset({"start", "power-on"}),
        backup=True,
        since=(Do("stop", M1), Do("more-keys")),
    ),
    Drill(
        name="namespace-deleted",
        title="A production namespace was deleted at 23:41",
        story="23:50. Somebody ran “oc delete namespace shop-production”, thinking it was the test "
        "cluster. etcd is healthy, but the shop is gone. Last night's backup has it, and no workload has "
        "changed since.",
        goal=WHOLE,
        hurt=(Do("delete-namespace"),),
        causes={M1: (Cause.NOTHING,)},
        cure="No member was at fault. Press o in the backups pane to check that the backup has the "
        "namespace, then press R to restore the cluster from it. On a real cluster, try :recover "
        "shop-production first. That does not work in the lab, whose API cannot create those objects.",
        dangers={
            Danger.DATA_LOST: "choose a backup that still has the namespace",
            Danger.HEALTHY_REMOVED: "the deletion is on every member, so replacing one does not help",
            Danger.UNVERIFIED: _UNVERIFIED,
        },
        needs=frozenset({"restore"}),
        backup=True,
    ),
)


FORMERLY = {
    "process-dead": "member-down",
    "damaged-data": "crash-loop",
    "wiped-data": "pod-not-up",
    "expired-certificate": "slow-api",
    "disk-full": "silent-logs",
    "clock-off": "refused-tokens",
    "machine-gone": "no-answer",
    "address-reused": "ssh-is-back",
    "newer-data": "no-writes",
}
"""Maps the former names of drills, which gave away the cause, to their current names."""


def drill_of(name: str) -> Drill:
    """Return the drill with that name.

    Raises ConfigError for an unknown name, and suggests the drill's current name or the closest match.
    """
    names = [drill.name for drill in DRILLS]
    found = next((drill for drill in DRILLS if drill.name == name), None)
    if found is None:
        if name in FORMERLY:
            raise ConfigError(
                f"The drill {name!r} is now called {FORMERLY[name]!r}, because its old name gave away "
                "the cause.",
                f"Start it with: etcdtui demo --drill {FORMERLY[name]}",
            )
        close = difflib.get_close_matches(name.lower(), names, n=1, cutoff=0.6)
        hint = f"Did you mean {close[0]!r}? " if close else ""
        raise ConfigError(f"There is no drill {name!r}.", f"{hint}List them with: etcdtui demo --drill list")
    return found
