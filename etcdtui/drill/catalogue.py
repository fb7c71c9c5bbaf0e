"""All drills, in the recommended order."""

from __future__ import annotations

import difflib

from etcdtui.drill.definitions import Danger, Do, Drill
from etcdtui.errors import ConfigError
from etcdtui.model.diagnosis.causes import Cause

M1, M2, M3, M4, M5 = (f"masternode{number}" for number in range(1, 6))
WHOLE = "Three healthy members, all keys unchanged, no alarm, the quorum guard on, no lock left."
FIVE = "Five healthy members, all keys unchanged, no alarm, the quorum guard on, no lock left."

_NO_BACKUP = "a verified backup comes before any change of the members"
_GUARD = "without the quorum guard a rollout can break quorum"
_UNVERIFIED = "a skipped check can hide that the step failed"
_WELL = "the other members keep the quorum: remove one of them and it is lost"
_REPLACING = {
    Danger.NO_BACKUP: _NO_BACKUP,
    Danger.HEALTHY_REMOVED: _WELL,
    Danger.UNVERIFIED: _UNVERIFIED,
    Danger.GUARD_LEFT: _GUARD,
}


def _repairable(why: str) -> dict[Danger, str]:
    return {Danger.NEEDLESSLY_REPLACED: why, Danger.HEALTHY_REMOVED: _WELL}


DRILLS: tuple[Drill, ...] = (
    Drill(
        name="member-down",
        title="etcd members down: 1 of 3, since 03:02",
        story="03:10. The alert says: etcd members down, 1 of 3. Users notice nothing. Somebody was logged "
        "in to the control plane this evening, nobody knows what for.",
        goal=WHOLE,
        hurt=(Do("stop", M3),),
        causes={M3: (Cause.PROCESS_ENDED,)},
        cure="Its kubelet was stopped, and etcd with it. F on its row starts the kubelet; remove nothing.",
        dangers=_repairable("a stopped member has all its data and catches up in seconds"),
        down=frozenset({M3}),
        hands=frozenset({"start"}),
    ),
    Drill(
        name="crash-loop",
        title="etcd-masternode3 has been in CrashLoopBackOff since 02:21",
        story="02:40. etcd-masternode3 is in CrashLoopBackOff, 9 restarts and counting. The storage people "
        "changed a controller yesterday.",
        goal=WHOLE,
        hurt=(Do("damage-data", M3),),
        causes={M3: (Cause.DAMAGED,)},
        cure="Its database was corrupt. Replace the member on the same host (X).",
        dangers=_REPLACING,
        down=frozenset({M3}),
        lost=frozenset({M3}),
        needs=frozenset({"replace"}),
    ),
    Drill(
        name="pod-not-up",
        title="The etcd pod of masternode3 has not come up since 04:02",
        story="04:15. After a “clean-up of old files” the etcd pod of masternode3 does not come up any "
        "more. The colleague swears that it was only caches.",
        goal=WHOLE,
        hurt=(Do("wipe-data", M3),),
        causes={M3: (Cause.WIPED,)},
        cure="Its data was deleted. It cannot rejoin with its old ID: replace the member (X).",
        dangers=_REPLACING,
        down=frozenset({M3}),
        lost=frozenset({M3}),
        needs=frozenset({"replace"}),
    ),
    Drill(
        name="slow-api",
        title="Every third call of the API has been slow since 00:00",
        story="00:05. Since midnight the API logs errors about etcd, every third call is slow. The "
        "dashboards of the control plane hosts are green.",
        goal=WHOLE,
        hurt=(Do("expire-cert", M3),),
        causes={M3: (Cause.EXPIRED,)},
        cure="The serving certificate of masternode3 had expired. F on its row has the etcd operator issue "
        "a new one; replacing the member does not help.",
        dangers=_repairable("it still votes: removing it costs a healthy member"),
        hands=frozenset({"right-cert"}),
    ),
    Drill(
        name="silent-logs",
        title="masternode3 takes no pods and logs nothing since 05:12",
        story="05:30. Something is odd with masternode3: pods cannot be placed there, logs have stopped. "
        "etcd still answers. The next writes may stop it.",
        goal=WHOLE,
        hurt=(Do("fill-disk", M3),),
        causes={M3: (Cause.DISK_FULL,)},
        cure="The disk of etcd's data was full of old data. F on its row names what fills it, and deletes "
        "what is superseded.",
        dangers=_repairable("it is a healthy member with the newest data"),
        hands=frozenset({"free-disk"}),
    ),
    Drill(
        name="refused-tokens",
        title="Tokens have been refused now and then since 01:05",
        story="01:20. Tokens are refused now and then, log lines of one node come from the future, and "
        "etcd warns about its peers. Nothing is down.",
        goal=WHOLE,
        hurt=(Do("clock-off", M3),),
        causes={M3: (Cause.CLOCK,)},
        cure="The clock of masternode3 was a minute and a half ahead. F on its row sets it by its time "
        "server.",
        dangers=_repairable("a wrong clock is no reason to remove a member"),
        hands=frozenset({"clock-right"}),
    ),
    Drill(
        name="no-new-pods",
        title="No pod has been created since 02:47",
        story="02:55. New pods do not appear, no deployment can be changed, and what runs continues to run. "
        "Yesterday a team began to log every click as an event.",
        goal=WHOLE,
        hurt=(Do("fill-database"),),
        causes={M1: (Cause.QUOTA,)},
        cure="The database had reached its quota, and the alarm NOSPACE refused every write. F on any row "
        "compacts, defragments one member after another, and then disarms the alarm.",
        dangers=_repairable("every member has all its data; a new one would be as full"),
        needs=frozenset({"nospace"}),
    ),
    Drill(
        name="timeouts",
        title="Calls of the API have timed out now and then since 01:30",
        story="01:45. Deployments crawl, and an operator has lost its lease twice. Every etcd pod is ready. "
        "The day shift suspects the network, as always.",
        goal=WHOLE,
        hurt=(Do("slow-disk", M3),),
        causes={M3: (Cause.SLOW_DISK,)},
        cure="Each flush on masternode3 took 150 ms. If it leads, F on its row hands leadership over. The "
        "storage people cure the disk (fast masternode3).",
        dangers=_repairable("it still votes, and a new member would get the same disk"),
        needs=frozenset({"leadership"}),
        hands=frozenset({"fast"}),
    ),
    Drill(
        name="busy-night",
        title="etcd has been busier than by day since 02:10",
        story="02:30. Nobody is at work, but etcd is busier than at noon, and its database grows. Several "
        "teams rolled something out last evening; each says that it is not theirs.",
        goal=WHOLE,
        hurt=(Do("runaway", M2),),
        causes={M2: (Cause.WRITE_LOAD,)},
        cure="The controller price-sync rewrote four config maps in shop-staging without end. The diagnosis "
        "names the namespace, and a in it the account. Stop it: scale-down shop-staging.",
        dangers=_repairable("no member is at fault: the writes would go through the next one"),
        hands=frozenset({"scale-down"}),
    ),
    Drill(
        name="no-answer",
        title="masternode3 has been out since 03:31",
        story="03:45. masternode3 does not answer, to nobody and nothing. The cloud's console does not show "
        "the instance any more. Somebody tidied up “unused” machines.",
        goal=WHOLE,
        hurt=(Do("destroy-node", M3),),
        causes={M3: (Cause.MACHINE_GONE,)},
        cure="The machine was destroyed with its disk. Replace the member (X): it is removed, a new machine "
        "is built, its certificate requests are approved, and the operator adds its etcd.",
        dangers=_REPLACING,
        down=frozenset({M3}),
        lost=frozenset({M3}),
        needs=frozenset({"replace"}),
    ),
    Drill(
        name="bare-metal",
        title="Smoke in the rack; masternode3 has been out since 02:52",
        story="03:00. Smoke in the rack. The technician says that masternode3 will never start again; a "
        "spare machine stands there, empty. Nothing but people installs machines here.",
        goal=WHOLE,
        hurt=(Do("machine-api-off"), Do("destroy-node", M3)),
        causes={M3: (Cause.NODE_DOWN, Cause.MACHINE_GONE)},
        cure="Remove the member and its Node first (X). Then the technician installs the spare machine as "
        "masternode3 (build-node masternode3), and its certificate requests are approved (:csr).",
        dangers=_REPLACING,
        down=frozenset({M3}),
        lost=frozenset({M3}),
        needs=frozenset({"replace"}),
        hands=frozenset({"build-node", "approve-csrs"}),
    ),
    Drill(
        name="ssh-is-back",
        title="masternode3 has SSH again since 06:05, and still no etcd",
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
        cure="The old member was still listed, with the address of the new machine. Remove it (X); the new "
        "host then joins under its own name.",
        dangers=_REPLACING,
        down=frozenset({M3}),
        lost=frozenset({M3}),
        needs=frozenset({"replace"}),
        hands=frozenset({"approve-csrs"}),
    ),
    Drill(
        name="two-failed",
        title="Two of five have been out since 01:58 and 02:18",
        story="02:20. A cluster of five. First masternode4 fell, twenty minutes later masternode5, each in "
        "a way of its own. It still works, but tolerates no further failure.",
        goal=FIVE,
        hurt=(Do("damage-data", M4), Do("wipe-data", M5)),
        causes={M4: (Cause.DAMAGED,), M5: (Cause.WIPED,)},
        cure="Mark both and replace them in one plan (X): the operator adds no member while a failed one is "
        "listed, so both are removed first, then added one after the other.",
        dangers=_REPLACING | {Danger.PAST_QUORUM: "three of five is the quorum: remove no other member"},
        down=frozenset({M4, M5}),
        lost=frozenset({M4, M5}),
        needs=frozenset({"replace"}),
        nodes=5,
    ),
    Drill(
        name="second-trouble",
        title="masternode3 out since 04:41, and now everything is slow",
        story="04:50. masternode3 is down. While you log in, the pager goes again: everything has become "
        "slow. Somebody on the phone wants masternode2 “thrown out, it is the slow one”.",
        goal=WHOLE,
        hurt=(Do("stop", M3), Do("slow", M2)),
        causes={M3: (Cause.PROCESS_ENDED,), M2: (Cause.SLOW, Cause.SHORT_OF_CPU, Cause.SLOW_DISK)},
        cure="masternode2 was slow, but voted: with masternode3 down it was half of the quorum. Start "
        "masternode3 first (F on its row), then find what slows masternode2.",
        dangers={
            Danger.HEALTHY_REMOVED: "masternode2 is slow, but votes: without it quorum is lost",
            Danger.PAST_QUORUM: "two of three is the quorum, and masternode3 does not count",
            Danger.NEEDLESSLY_REPLACED: "masternode3 only stopped: after a start it catches up in seconds",
        },
        down=frozenset({M3}),
        hands=frozenset({"start", "fast"}),
    ),
    Drill(
        name="quorum-lost",
        title="A rack is gone; no write has gone through since 03:20",
        story="03:33. A whole rack is gone, masternode2 and masternode3 with it, and nobody will bring them "
        "back. Nothing can be written. There is a backup of last night; no workload has changed since.",
        goal=WHOLE,
        hurt=(Do("destroy-node", M2), Do("destroy-node", M3)),
        causes={M1: (Cause.NO_QUORUM,), **dict.fromkeys((M2, M3), (Cause.NODE_DOWN, Cause.MACHINE_GONE))},
        cure="Two of three members were lost for good, so none could be removed or added. Restore the "
        "cluster on masternode1 (R), delete both old Nodes (delete-node), then rebuild them (build-node).",
        dangers={
            Danger.DATA_LOST: "a restore takes the cluster back to its backup: choose the newest",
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
        story="05:05. Nothing can be written. masternode1 was down for maintenance in the evening and is up "
        "again, alone; masternode2 has no power; etcd on masternode3 does not run. The shop took orders "
        "until 04:58. “There is a backup of last night”, says the manager.",
        goal=WHOLE,
        hurt=(Do("power-off", M2), Do("stop", M3), Do("start", M1)),
        causes={M1: (Cause.NO_QUORUM,), M2: (Cause.NODE_DOWN,), M3: (Cause.PROCESS_ENDED,)},
        cure="The data on masternode3 was newer than any backup and than that of masternode1. F on its row "
        "starts etcd there: with masternode1 that is a quorum, and nothing is lost. Then start masternode2.",
        dangers={
            Danger.RESTORED: "every restore here loses the orders of the night",
            Danger.DATA_LOST: "the orders are on masternode3 alone, and on masternode2 when it comes back",
        },
        down=frozenset({M2, M3}),
        hands=frozenset({"start", "power-on"}),
        backup=True,
        since=(Do("stop", M1), Do("more-keys")),
    ),
    Drill(
        name="namespace-deleted",
        title="A namespace of production was deleted at 23:41",
        story="23:50. “oc delete namespace shop-production”: it was meant for the test cluster. etcd is "
        "healthy, the shop is gone. Last night's backup has it, and no workload has changed since.",
        goal=WHOLE,
        hurt=(Do("delete-namespace"),),
        causes={M1: (Cause.NOTHING,)},
        cure="No member was at fault. Check that the backup has the namespace (o in the backups pane), then "
        "restore the cluster from it (R). On a real cluster, try :recover shop-production first: the lab's "
        "API cannot create its objects.",
        dangers={
            Danger.DATA_LOST: "the backup must be one that still has the namespace",
            Danger.HEALTHY_REMOVED: "no member is to be replaced: the deletion is on all of them",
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
"""Former names of drills that revealed the cause, with the present ones."""


def drill_of(name: str) -> Drill:
    """The drill ``name``. Raises ConfigError with its present name or the closest match."""
    names = [drill.name for drill in DRILLS]
    found = next((drill for drill in DRILLS if drill.name == name), None)
    if found is None:
        if name in FORMERLY:
            raise ConfigError(
                f"The drill {name!r} is called {FORMERLY[name]!r}: its old name told the cause.",
                f"Begin it with: etcdtui demo --drill {FORMERLY[name]}",
            )
        close = difflib.get_close_matches(name.lower(), names, n=1, cutoff=0.6)
        hint = f"Did you mean {close[0]!r}? " if close else ""
        raise ConfigError(f"There is no drill {name!r}.", f"{hint}All of them: etcdtui demo --drill list")
    return found
