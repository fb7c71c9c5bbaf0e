"""The plan for a backup.

The backup is taken on the best host, copied to this machine, fully verified, and copied to a second node and
to the stores. Old backups are then pruned.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import ClassVar

from etcdtui.errors import NotAllowed
from etcdtui.model.advice.maintenance import safe_to_take_one_down
from etcdtui.model.backups.host_files import join
from etcdtui.model.backups.locations import LocationKind
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.write_keys import WriteKey
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.backup import checks, download, verified_copies
from etcdtui.procedures.backup import choose_host as choice
from etcdtui.procedures.backup.decision import BackupDecision, Retention
from etcdtui.procedures.backup.prune_steps import LOOK, REMOVED, Thinning
from etcdtui.procedures.backup.script_errors import explain
from etcdtui.procedures.backup.second_node import choose_second, copied_to, second_steps, why_missing
from etcdtui.procedures.backup.store_copies import put_into, stored
from etcdtui.procedures.engine.changes import Change
from etcdtui.procedures.engine.debug_pods import node_for, opening
from etcdtui.procedures.engine.deferred import deferred_work
from etcdtui.procedures.engine.procedure import (
    Gate,
    Goal,
    HostJob,
    Labelled,
    LocalWork,
    Procedure,
    ProgressFiles,
    Reporter,
    Step,
    StepContext,
)
from etcdtui.procedures.journal.writer import refuse_second_run
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.states import GateKind
from etcdtui.refusals import Refusal
from etcdtui.stores.backup_locations import BackupLocations
from etcdtui.text import clean, listed, size

KIND = "backup"
TAKE = "Take the backup"
AGAIN = 10.0  # seconds to wait for all sources to be polled again

LayoutOf = Callable[[str], Layout]


@dataclass(frozen=True, slots=True)
class BackupRequest:
    """A request to take a backup on ``host`` (default: the best one) and upload it to ``stores`` (default:
    all).

    ``second_node`` also copies it to a second control plane node. By default, that happens if there is no
    store.
    """

    host: str | None = None
    stores: Sequence[str] | None = None
    second_node: bool | None = None
    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        """Plan the backup.

        Raises NotAllowed, also while another backup is running, because they would slow each other down.
        """
        refuse_second_run(context.runs(), KIND, context.now)
        locations = context.cluster.backup_locations
        without_stores = self.stores is None and not locations.stores
        made = plan(
            context.view,
            context.cluster.layout_of,
            locations,
            procedure_id=context.new_id(KIND),
            now=context.now,
            host=self.host,
            stores=self.stores,
            second_node=without_stores if self.second_node is None else self.second_node,
        )
        return opening(made, context.view, (made.decided.host,))


def plan(
    view: ClusterView,
    layout_of: LayoutOf,
    locations: BackupLocations,
    *,
    procedure_id: str,
    now: float,
    host: str | None = None,
    stores: Sequence[str] | None = None,
    second_node: bool = False,
) -> Procedure:
    """Plan a backup of the cluster in ``view``. Raises NotAllowed.

    It is taken on ``host`` (default: the best one) and uploaded to ``stores`` (default: all). With
    ``second_node``, another node gets a copy if one is suitable.
    """
    choice.refuse_backup(view)
    chosen = [store.name for store in locations.stores] if stores is None else list(dict.fromkeys(stores))
    for name in chosen:
        locations.store(name)
    need = choice.needed(view)
    best, reasons = _choose(view, layout_of, need, host)
    layout = layout_of(best.host.name)
    status = best.health.status
    folder = layout.at(layout.backups)
    known = best.host.facts.value.backups if best.host.facts.value else ()
    stamps = [s.stamp for s in join(f for f in known if f.directory == folder)]
    decided = BackupDecision(
        host=best.host.name,
        layout=layout,
        need=need,
        expected=status.db_size + 32 if status else 0,
        in_use=status.db_in_use if status else 0,
        newest=max(stamps, default=""),
        stores=tuple(chosen),
        thin=any(not rule.empty for rule in locations.rules),
        rules=Retention.of(locations),
    )
    if second_node:
        decided, reason = _with_second(decided, view, layout_of)
        reasons.append(reason)
    words = (choice.unchecked_word(view, best.host), choice.api_word(view), choice.ill_word(view))
    reasons.extend(word for word in words if word)
    made = build(procedure_id, view.name, decided, tuple(reasons))
    return replace(made, summary=_summary(view, best, decided))


def _with_second(
    decided: BackupDecision, view: ClusterView, layout_of: LayoutOf
) -> tuple[BackupDecision, str]:
    """Add a second node to the decision, or the reason why there is none. Also return a message about it."""
    found = choose_second(view, layout_of, decided.need, decided.host)
    if isinstance(found, str):
        return replace(decided, no_second=found), f"No second node gets a copy: {found}."
    host = found.host
    sentence = f"{host.name} gets a copy: it has {size(found.disk.free)} free on {found.disk.path}."
    return replace(decided, second=host.name, second_pod=node_for(host)), sentence


def _summary(view: ClusterView, best: choice.Candidate, decided: BackupDecision) -> Labelled:
    role = f" ({best.health.role})" if best.health.role else ""
    amount = f", about {size(decided.expected)}" if decided.expected else ""
    others = [decided.second] if decided.second else []
    others += [f"“{name}”" for name in decided.stores]
    alone = decided.no_second or "no store is configured"
    to = listed(["this machine", *others]) if others else f"this machine only: {alone}"
    rows = [
        ("From", f"{decided.host}{role}{amount}"),
        ("To", to),
        ("Rollout", choice.rollout_word(view)),
    ]
    if unhealthy_members := choice.unhealthy(view):
        rows.append(("Failed", listed(unhealthy_members)))
    rows.extend(("Store error", problem) for problem in find_store_problems(view, decided.stores))
    return tuple(rows)


def find_store_problems(view: ClusterView, names: Sequence[str]) -> list[str]:
    """Return the errors of those stores that cannot be listed.

    The upload to them will fail, but the backup is still worth taking.
    """
    stores = (seen for seen in view.places if seen.place.kind is LocationKind.STORE)
    return [clean(str(s.sets.problem), 400) for s in stores if s.place.name in names and s.sets.problem]


def _choose(
    view: ClusterView, layout_of: LayoutOf, need: int, wanted: str | None
) -> tuple[choice.Candidate, list[str]]:
    hosts = [h for h in view.hosts if wanted is None or h.name == wanted]
    if not hosts:
        known = f"the hosts are {listed([h.name for h in view.hosts])}" if view.hosts else "no host is known"
        asked = f"{wanted} is not a host of {view.name}" if wanted else f"No host of {view.name} can be used"
        raise NotAllowed(
            f"{asked}: {known}.",
            "List the control plane hosts in clusters.toml, or specify one with --ssh.",
            code=Refusal.BAD_REQUEST,
        )
    good: list[choice.Candidate] = []
    bad: list[choice.Unfit] = []
    for host in hosts:
        found = choice.assess(view, host, layout_of(host.name), need)
        if isinstance(found, choice.Unfit):
            bad.append(found)
        else:
            good.append(found)
    if not good:
        looked = listed([h.name for h in hosts])
        why = "; ".join(dict.fromkeys(one.why for one in bad))
        hint = _hint(min(one.lack for one in bad), layout_of(hosts[0].name))
        raise NotAllowed(f"No backup can be taken now. Checked {looked}: {why}.", hint, code=Refusal.NO_HOST)
    best = min(good, key=lambda c: c.rank)
    best_layout = layout_of(best.host.name)
    folder = best_layout.at(best_layout.backups)
    reasons = choice.why_chosen(best, [c for c in good if c is not best], need, folder)
    reasons.extend(f"Ruled out: {one.why}." for one in bad)
    return best, reasons


def _hint(lack: choice.Lack, layout: Layout) -> str:
    match lack:
        case choice.Lack.ROOM:
            return "Remove old backups that are also stored elsewhere, or change layout.backups."
        case choice.Lack.ROOT:
            return "Give the login user passwordless sudo there, as OpenShift does for core."
        case choice.Lack.SSH:
            return "Fix SSH access to one of the hosts first. The error is shown above."
        case choice.Lack.SCRIPT:
            script = layout.backup_script
            return f"The etcd operator installs {script}. On other platforms, set layout.backup_script."
        case choice.Lack.OTHER:
            return "Fix one of these problems first, then try again."


def build(
    procedure_id: str, cluster: str, decided: BackupDecision, reasons: tuple[str, ...] = ()
) -> Procedure:
    steps = (
        *_on_the_host(cluster, decided),
        *off_the_cluster(decided),
        *_afterwards(cluster, decided),
    )
    return Procedure(
        *(KIND, procedure_id, cluster, f"Back up {cluster}", decided, steps, reasons),
        action="Back up",
        noun="backup",
    )


def _on_the_host(cluster: str, decided: BackupDecision) -> tuple[Step, ...]:
    host, folder, script = decided.host, decided.folder, decided.script
    ready = (checks.still_right(decided), checks.root(decided))
    return (
        Step(
            key="check",
            title="Check cluster and host",
            why="The member's health, free disk space, clock and rollouts are checked again.",
            host=host,
            prechecks=ready,
            skippable=False,
        ),
        Step(
            key="take",
            title=f"Take the backup on {host}",
            why=f"OpenShift's own script writes the snapshot and the static pod resources to {folder}.",
            action=HostJob(
                (*decided.layout.sudo, script, folder),
                directory=decided.layout.at(decided.layout.jobs),
                measure=ProgressFiles(folder, "snapshot_"),
                expected=decided.expected or None,
                explain=explain(host, folder, script),
                after_cancel=checks.left_behind(decided),
            ),
            host=host,
            ask=checks.young(cluster),
            needs_screen=True,
            prechecks=ready,
            cancel="The script is stopped. The partial backup is unusable.",
            skippable=False,
            phase=TAKE,
            changes=(Change(f"a backup is written to {folder}", host=host),),
        ),
        replace(look_at_files(decided), phase=TAKE),
    )


def look_at_files(decided: BackupDecision) -> Step:
    """Make the step that checks both files on their host."""
    return Step(
        key="verify",
        title=f"Check both files on {decided.host}",
        why="The snapshot must match its checksum, and the resources archive must unpack.",
        host=decided.host,
        verify=Goal(checks.verified(decided), 5.0),
        skippable=False,
    )


def off_the_cluster(decided: BackupDecision) -> tuple[Step, ...]:
    """Make the steps that turn a backup on a host into verified copies.

    They copy it to this machine, verify it, upload it, and write the manifests.
    """
    host, homes = decided.host, download.folders_of(decided)
    stays = f"Copied data is kept, and {WriteKey.RESUME} continues from there."
    stores = (
        Step(
            key=f"store {name}",
            title=f"Upload to “{name}”",
            why=f"This machine could be lost too. The copy in “{name}” is compared with the local files.",
            action=LocalWork(put_into(name, homes)),
            cancel=stays,
            changes=(stored(name),),
        )
        for name in decided.stores
    )
    return (
        Step(
            key="bring",
            title="Copy to this machine",
            why=f"A backup kept only on {host} is lost if that host is. SHA-256 is compared on both sides.",
            action=LocalWork(download.download_files(decided)),
            cancel=stays,
            skippable=False,
            changes=(),
        ),
        Step(
            key="prove",
            title="Verify the backup",
            why="Every page of the database is read: checksum, structure, revision, members, cluster.",
            action=LocalWork(download.prove_here(homes)),
            cancel=stays,
            skippable=False,
            changes=(),
        ),
        *second_steps(decided, homes),
        *stores,
        Step(
            key="manifest",
            title="Write the manifest to every copy",
            why="The manifest tells a restore what was verified and where the copies are.",
            action=LocalWork(verified_copies.put_manifest(homes, decided)),
            cancel=stays,
            changes=(verified_copies.WRITTEN,),
        ),
    )


def _afterwards(cluster: str, decided: BackupDecision) -> tuple[Step, ...]:
    pruning = Thinning(decided.rules)
    prune = Step(
        key="thin",
        title="Remove old backups",
        why="The configured retention rules apply. The last verified backup is always kept.",
        action=LocalWork(pruning.work),
        gate=Gate(GateKind.CONFIRM, prompt="The backups to be removed are listed first.", optional=True),
        ask=pruning.ask,
        cancel="Backups that were already removed cannot be recovered.",
        changes=(REMOVED,),
    )
    verdict = Step(
        key="verdict",
        title="Check if a node can reboot",
        why=f"Having a backup does not mean that {cluster} can tolerate a failure.",
        action=LocalWork(_verdict(decided)),
        skippable=False,
        changes=(),
    )
    return (prune, verdict) if decided.thin else (verdict,)


@deferred_work
def _verdict(world: StepContext, report: Reporter, decided: BackupDecision) -> CheckResult:
    world.look_at_places(LOOK)
    view = world.look_again(AGAIN)
    answer = safe_to_take_one_down(view)
    for reason in answer.reasons:
        report.say(reason.sentence)
    manifest = verified_copies.manifest_of(world, decided)
    second, locations = copied_to(decided, world), world.backup_locations
    there = verified_copies.whereabouts(view, locations, manifest, decided.stores, second)
    sentence = f"The backup is verified and {there} {why_missing(decided, world)}".rstrip()
    return CheckResult(True, f"{sentence} {answer.sentence}")
