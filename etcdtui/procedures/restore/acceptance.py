"""The risks that the user must accept, by typing a phrase, before a backup is restored. No I/O."""

from __future__ import annotations

from etcdtui.model.advice.risks import Acceptance
from etcdtui.model.advice.surviving_data import Survivor, best, gap, label
from etcdtui.model.backups.locations import Backup
from etcdtui.model.backups.origin import identify
from etcdtui.model.backups.verification import UNPROVEN
from etcdtui.model.cluster.backup_inventory import foreign_to, identity_of
from etcdtui.model.cluster.health import Level, judge
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.revision_bump import in_revisions
from etcdtui.procedures.restore.decision import ANSWERS, MAY_ANSWER, ChosenBackup


def to_accept(
    view: ClusterView, backup: Backup, taken: ChosenBackup, survivors: tuple[Survivor, ...]
) -> tuple[Acceptance, ...]:
    """Return all risks of restoring this backup now."""
    name = label(backup, view.now)
    said: list[Acceptance] = []
    health = judge(view)
    if health.level is not Level.NO_QUORUM:
        unknown = health.level is Level.UNKNOWN
        told = "It is unknown whether etcd has quorum" if unknown else "etcd has quorum"
        said.append(
            Acceptance(
                MAY_ANSWER if unknown else ANSWERS,
                "Accept that quorum is unknown" if unknown else "Accept restoring a working cluster",
                f"{told}. {health.sentence} A restore reverts everything written since the backup.",
                f"take {view.name} back",
            )
        )
    whose = identify(backup.manifest, identity_of(view))
    if backup.manifest is not None and whose.foreign is None:
        said.append(
            Acceptance(
                "identity",
                "Confirm the backup's cluster",
                f"The {name} may be from another cluster, and would then destroy {view.name}. "
                f"{whose.sentence}",
                f"{backup.stamp} is of {view.name}",
            )
        )
    now = view.openshift.version
    if taken.version and now and _minor(taken.version) != _minor(now):
        said.append(
            Acceptance(
                "release",
                "Accept another minor release",
                f"The {name} was taken on {taken.version}, but {view.name} runs {now}. OpenShift does not "
                "support this, and the cluster may not start.",
                f"accept {taken.version} on {now}",
            )
        )
    elif not taken.version or not now or taken.version != now:
        was = f"was taken on {taken.version}" if taken.version else "does not record its release"
        if now:
            runs = f"{view.name} runs {now}"
            phrase = f"accept {taken.version or 'unknown'} on {now}"
        else:
            runs = f"the release of {view.name} is unknown"
            phrase = f"{view.name} runs {taken.version or 'the same release'}"
        said.append(
            Acceptance(
                "release",
                "Accept another release",
                f"The {name} {was}, and {runs}. OpenShift only supports restoring to the same release, so "
                "the cluster may not start.",
                phrase,
            )
        )
    if backup.database_copy:
        said.append(
            Acceptance(
                "database-copy",
                "Accept unverified data",
                f"The {name} is a copy of etcd's database file: {UNPROVEN}. Its static pods may not match.",
                f"accept unproven {backup.stamp}",
            )
        )
    elif backup.dirty:
        cause = "during a rollout, or assembled from separate files"
        if backup.pre_restore:
            cause = "by force before a restore"
        said.append(
            Acceptance(
                "dirty",
                "Accept a forced backup",
                f"The {name} was taken {cause}, so its static pods and its data may not match.",
                f"accept {backup.stamp}",
            )
        )
    rehearsal = backup.failed_rehearsal
    if rehearsal is not None:
        said.append(
            Acceptance(
                "rehearsal",
                "Accept a failed rehearsal",
                f"The {name} failed its rehearsal: {rehearsal.sentence}",
                f"restore {backup.stamp} anyway",
            )
        )
    living = best(s for s in survivors if s.running)
    if living is not None:
        beside = gap(backup, living, foreign=foreign_to(view, backup), now=view.now)
        if beside.behind:
            count = beside.revisions
            lost = in_revisions(count) if count else "later writes"
            loss = f"You will lose {lost} that {living.name} has and the {name} does not."
            if count is None and beside.seconds is None:
                loss = f"Writes on {living.name} may be lost: the {name} cannot be compared with its data."
            said.append(
                Acceptance(
                    "newer",
                    "Accept the loss of newer data",
                    f"{loss} Kubernetes itself writes new revisions every second.",
                    f"lose {count} revisions" if count else "lose newer data",
                )
            )
    return tuple(said)


def _minor(version: str) -> list[str]:
    return version.split(".")[:2]
