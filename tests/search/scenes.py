"""Events that matter only in one variant of one start, at one step, where random draws hardly ever go.

Each scene is there for one condition, which ``test_search.py`` checks, or else only for the referee.
The seed still chooses the release, the transport, the details of the start and what the user does, and the
referee judges the run like any other.
"""

from dataclasses import dataclass

from tests.search.case import SUBJECT, Occurrence, Trait, parse_occurrence


@dataclass(frozen=True)
class Scene:
    condition: str
    start: str
    occurrences: tuple[Occurrence, ...]
    traits: tuple[Trait, ...] = ()
    size: int | None = None


def _at(step, event, host=0, moment="before", presence="paused"):
    return parse_occurrence(f"{event}:{host}:{step}:{moment}:{presence}:0")


def _return_while_restored_etcd_hangs(presence):
    freeze = parse_occurrence(f"member-freezes:{SUBJECT}:guard-off:before:{presence}:120")
    return _at("guard-off", "members-return", presence=presence), freeze


def _scene(condition, start, *items, size=None):
    occurrences = tuple(item for item in items if isinstance(item, Occurrence))
    return Scene(
        condition, start, occurrences, tuple(item for item in items if isinstance(item, Trait)), size
    )


_ROUTINE = (
    _scene("backups are superseded", "backup", _at("thin", "backups-deleted-meanwhile")),
    _scene("backups are superseded", "prune", _at("thin", "backups-deleted-meanwhile")),
    _scene("host is suitable", "backup", _at("take", "member-crashes", SUBJECT)),
    _scene("local copy is verified", "backup", _at("store", "local-backups-deleted")),
    _scene("same members", "defragment", _at("defragment", "voter-removed")),
    _scene("same host", "leftovers", _at("move", "host-renamed", SUBJECT)),
    _scene("member can go down", "maintenance", _at("down", "member-crashes", 2), size=3),
    _scene(
        "new leader is eligible",
        "maintenance",
        Trait.LEADER,
        _at("move", "member-rebuilt", SUBJECT),
        _at("move", "leader-changes", 1),
        size=3,
    ),
    _scene("new leader is eligible", "leadership", _at("move", "member-crashes", SUBJECT)),
    _scene("local copy is verified", "backup-download", _at("manifest", "local-backups-deleted")),
    _scene("local copy is verified", "backup-upload", _at("store", "local-backups-deleted")),
    _scene("nodes are known", "csrs", _at("approve", "api-refused")),
)
_REPAIR = (
    _scene("backup is available", "nospace", _at("compact", "backup-directory-lost")),
    _scene("no new risk", "nospace", _at("defragment", "member-keeps-restarting", 2)),
    _scene("only NOSPACE", "nospace", _at("disarm", "alarm-corrupt", 2)),
    _scene("same members", "nospace", _at("compact", "voter-removed")),
    _scene("no new risk", "repair-certificate", _at("guard-off", "node-updates", 3, presence="running")),
    _scene("operator can issue", "repair-certificate", _at("guard-off", "api-refused")),
    _scene("quorum guard is off", "repair-certificate", _at("secrets", "guard-turned-on")),
    _scene(
        "member is listed",
        "repair-process",
        Trait.MANIFEST_MOVED,
        _at("manifest", "member-crashes", 2),
        size=3,
    ),
    _scene(
        "data is superseded", "repair-host", Trait.BACKUP_ON_EACH_HOST, _at("remove", "local-backups-deleted")
    ),
    _scene("quorum is kept", "repair-voting", _at("end", "member-crashes", 2), size=3),
    _scene(
        "revision is installed",
        "repair-process",
        Trait.MANIFEST_MOVED,
        _at("manifest", "revisions-pruned", 3),
    ),
)
_REPLACEMENT = (
    _scene("backup is available", "replace-machine", _at("remove", "backup-directory-lost")),
    _scene("deletion is orderly", "exchange-api", _at("machine-old", "drain-skipped")),
    _scene(
        "failed machines are unused",
        "replace-half-api",
        Trait.FAILED_MACHINE,
        _at("machine-failed", "api-refused"),
    ),
    _scene(
        "host has no member", "replace-half-api", Trait.NO_MEMBER, _at("power-off", "member-added-again", 3)
    ),
    _scene("machine has no host", "replace-metal-same", _at("machine-gone", "api-refused")),
    _scene("machine is unused", "replace-machine", _at("machine-old", "api-refused")),
    _scene("member is surplus", "replace-surplus", _at("remove", "api-refused")),
    _scene("no extra machine", "replace-machine", _at("machine-new", "failed-machine-created")),
    _scene("no unplanned erasure", "exchange-metal-new", _at("machine-old", "api-refused")),
    _scene(
        "node is unused", "replace-bare-host", _at("old-node", "member-added-again", 3, presence="running")
    ),
    _scene("no outage", "replace-bare-host", _at("remove", "rollout-forced")),
    _scene("no update is waiting", "replace-machine", _at("remove", "pool-resumed")),
    _scene(
        "node can reboot", "replace-machine", Trait.DIED_IN_UPDATE, _at("resume-pool", "member-crashes", 2)
    ),
    _scene("quorum guard is on", "replace-machine", _at("remove", "guard-turned-off")),
    _scene("risks are known", "replace-crashing", _at("stop", "api-refused")),
    _scene("same cluster", "replace-metal-same", _at("save-secrets", "restored-by-hand", 1)),
    _scene("same host", "replace-crashing", _at("stop", "host-renamed", 3)),
    _scene("same members", "replace-crashing", _at("stop", "member-rebuilt", 3)),
    _scene("secrets are saved", "replace-metal-same", _at("delete-host", "unused-secrets-deleted")),
)
_RESTORE = (
    *(
        _scene("all members planned", start, _at("begin", "member-joins"), size=3)
        for start in ("restore-working", "undo-finished")
    ),
    _scene(
        "all members planned",
        "restore-quorum",
        Trait.FROZEN,
        _at("begin", "member-joins-between-outages"),
        size=3,
    ),
    *(
        _scene("recovery host ready", start, _at("stop-etcd", "fault-disk-full", SUBJECT), *traits)
        for start, *traits in (("restore-working",), ("restore-quorum", Trait.FROZEN), ("undo-finished",))
    ),
    *(
        _scene("restored etcd runs", start, _at("guard-off", "member-crashes", SUBJECT))
        for start in ("restore-working", "restore-quorum", "undo-finished")
    ),
    *(
        _scene("", start, Trait.POWER_CUT, _at(step, "members-return", presence="running"))
        for start, step in (
            ("restore-outage", "end-api-servers"),
            ("restore-quorum", "end-api-servers"),
            ("restore-quorum", "end-restore-pod"),
            ("undo-outage", "guard-off"),
        )
    ),
    _scene("old data moved", "restore-outage", Trait.POWER_CUT, *_return_while_restored_etcd_hangs("away")),
    _scene(
        "one cluster",
        "restore-outage",
        Trait.POWER_CUT,
        *_return_while_restored_etcd_hangs("paused"),
        *(_at("guard-off", "ssh-refused", number) for number in (2, 3)),
    ),
    *(
        _scene(condition, start, Trait.FROZEN, occurrence)
        for start in ("restore-survivor", "restore-quorum")
        for condition, occurrence in (
            ("loss", _at("stop-etcd", "others-commit")),
            ("survivor has data", _at("begin", "fault-wiped", SUBJECT)),
        )
    ),
    _scene(
        "hosts as left",
        "restore-quorum",
        Trait.FROZEN,
        _at("restore", "repaired-by-hand", presence="running"),
    ),
    *(
        _scene("", "restore-working", _at(step, event, moment="question"))
        for step in ("accept", "begin")
        for event in ("timer-backs-up", "own-timer-backs-up")
    ),
    _scene("data in place", "restore-working", _at("begin", "restored-by-hand", 1)),
    _scene("quorum", "restore-quorum", Trait.FROZEN, _at("begin", "members-return")),
    _scene("quorum", "undo-finished", Trait.FROZEN, _at("stop-etcd", "members-return")),
    _scene("hosts off", "undo-outage", _at("restore", "members-return")),
    *(
        _scene("backup on host", start, _at("stop-etcd", "disk-space-freed", SUBJECT))
        for start in ("restore-working", "undo-finished")
    ),
    *(
        _scene(condition, "undo-half-done", Trait.LEFT_DURING_JOB, occurrence)
        for condition, occurrence in (
            ("no job running", _at("begin", "ssh-refused", SUBJECT)),
            ("old data exists", _at("data", "old-data-deleted")),
            ("data of one cluster", _at("stop-etcd", "other-data-copied", presence="running")),
        )
    ),
)
SCENES = (*_ROUTINE, *_REPAIR, *_REPLACEMENT, *_RESTORE)
