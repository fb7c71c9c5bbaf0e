"""Plans the recovery of a namespace, or of single objects, from a backup."""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import ClassVar

from etcdtui.advice_text import Advice
from etcdtui.errors import CheckRefused, EtcdTuiError, NotAllowed
from etcdtui.guidance.current_hints import (
    format_cli_command,
    format_key,
)
from etcdtui.guidance.hints import ReadKey, explain_hint
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.backups.locations import LOCAL_MACHINE
from etcdtui.model.backups.origin import identify_origin
from etcdtui.model.cluster.storage.backup_inventory import (
    get_cluster_identity,
    is_from_other_cluster,
)
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.planning.backup_proposal import (
    find_best_backup,
    iter_backups_to_search,
)
from etcdtui.openshift.objects.encrypted_values import count_encrypted_values, describe_missing_keys
from etcdtui.procedures.backup.downloads.fetch_plan import find_backup_by_stamp, make_fetch_refusal
from etcdtui.procedures.backup.verification import verify_backup
from etcdtui.procedures.engine.item_groups import NoItemToChange
from etcdtui.procedures.engine.procedure import KubernetesApi, Procedure
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.recover import result_text, text
from etcdtui.procedures.recover.backup_choice import (
    describe_backup,
    find_local_backup,
    require_proposed_backup,
)
from etcdtui.procedures.recover.create import create_object
from etcdtui.procedures.recover.decision import Disposition, RecoverDecision, RecoveryItem, RecoverySource
from etcdtui.procedures.recover.dispositions import decide_dispositions
from etcdtui.procedures.recover.live_objects import CachedLiveObjects, LiveObjects, make_namespace_ref
from etcdtui.procedures.recover.object_bodies import ObjectBody, make_object_ref
from etcdtui.procedures.recover.outcomes import count_shortfalls, determine_outcomes
from etcdtui.procedures.recover.ownership import can_restore_ownership
from etcdtui.procedures.recover.permissions import warn_about_permissions
from etcdtui.procedures.recover.presence import find_present_keys
from etcdtui.procedures.recover.scope import RecoveryScope
from etcdtui.procedures.recover.selection import ObjectChoice, read_scope, suggest_choice
from etcdtui.procedures.recover.steps import (
    check_namespaces_not_terminating,
    check_snapshot_unchanged,
    make_recovery_conditions,
    make_recovery_steps,
)
from etcdtui.procedures.restore import selection
from etcdtui.text import sanitize

KIND = "recover"
MAX_NAMES_PER_GROUP = 10  # in the message that there is nothing to create
MAX_DRY_RUN_OBJECTS = 200  # keeps planning down to a few seconds


@dataclass(frozen=True, slots=True)
class RecoverRequest:
    """A request to recover the objects with these ``keys``, or else the objects in ``namespace``.

    ``backup`` is the backup's stamp. Without one, the newest backup that has the objects is used.
    ``object_filter`` narrows the namespace to ``KIND[/NAME]``. ``name_typed`` means that the user has already
    typed the target's name. With ``allow_new_volumes``, workloads start even without their old volumes.
    """

    backup: str
    namespace: str = ""
    keys: tuple[str, ...] = ()
    object_filter: str = ""
    name_typed: bool = False
    allow_new_volumes: bool = False
    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        source, scope = self._search_backups(context.view)
        try:
            api = context.cluster.get_api_client()
            decision = decide_recovery(source, scope, api, allow_new_volumes=self.allow_new_volumes)
            warning = warn_about_permissions(context.cluster, decision, scope)
        except NotAllowed:
            raise
        except EtcdTuiError as error:
            message = f"A recovery needs the API. {error.message}"
            raise NotAllowed(message, Advice(error.hint, _suggest_extract()), code=Refusal.NO_API) from error
        if self.name_typed:
            phrase = ""
        elif len(decision.namespaces) == 1:
            phrase = decision.namespaces[0]
        else:
            phrase = context.view.name
        procedure = build(context.make_run_id(KIND), context.view.name, replace(decision, phrase=phrase))
        return replace(procedure, warning=f"{warning} {procedure.warning}".strip())

    def _search_backups(self, view: ClusterView) -> tuple[RecoverySource, RecoveryScope]:
        """Return the first backup that has the selected objects, and those objects. Raises NotAllowed."""
        choice = ObjectChoice(self.namespace, self.keys, self.object_filter)
        if self.backup:
            source = find_recovery_source(view, self.backup)
            return source, read_scope(source, choice)
        require_proposed_backup(view)
        names = " in ".join(filter(None, (self.object_filter, self.namespace)))
        wanted, searched = sanitize(names) or "these objects", list[RecoverySource]()
        fetch_note, hint = (
            "",
            Advice("Check the name, or choose another backup:", format_key(ReadKey.BACKUPS)),
        )
        for backup in iter_backups_to_search(view):
            # An older local backup must not stand in for it, and a typo must not download every backup.
            if searched and find_local_backup(view, backup.stamp) is None:
                fetch_note = f"The one before, {describe_backup(backup)}, has to be fetched first."
                hint = Advice(
                    "Check the name, or try again once it is here.", make_fetch_refusal(backup).hint
                )
                break
            source = find_recovery_source(view, backup.stamp)
            try:
                return source, read_scope(source, choice, suggests=False)
            except NotAllowed as refusal:
                if refusal.code is not Refusal.DATA_MISSING:
                    raise
            searched.append(source)
        message = f"No backup from {searched[-1].stamp} on has {wanted}."
        raise NotAllowed(
            Advice(message, suggest_choice(searched, choice), fetch_note), hint, code=Refusal.DATA_MISSING
        )


def find_recovery_source(view: ClusterView, stamp: str) -> RecoverySource:
    """Return the verified local files of a backup of this cluster. Raises NotAllowed."""
    local = [known for known in view.known_backups if known.stamp == stamp and known.find_copy(LOCAL_MACHINE)]
    backup = find_best_backup(view, local) or next(iter(local), None) or find_backup_by_stamp(view, stamp)
    if is_from_other_cluster(view, backup):
        raise NotAllowed(
            f"The backup {backup.stamp} is from another cluster, so its volumes and accounts do not "
            f"belong to {view.name}.",
            Advice("Use a backup of this cluster.", _suggest_extract()),
            code=Refusal.OTHER_CLUSTER,
        )
    local_copy = backup.find_copy(LOCAL_MACHINE)
    if local_copy is None or local_copy.is_packed:
        raise make_fetch_refusal(backup)
    backup = replace(backup, copies=(local_copy,))
    backup_files = selection.add_snapshot_version(
        view, backup, selection.choose_backup_files(view, backup, "")
    )
    snapshot, resources = (Path(backup_files.directory).absolute() / file.name for file in backup_files.files)
    sha256 = backup_files.snapshot.sha256 or _verify_first_time(view, snapshot, resources)
    source = RecoverySource(backup.stamp, str(snapshot), str(resources), sha256, view.openshift.cluster_id)
    if backup_files.is_verified and not (file_check := check_snapshot_unchanged(source)).allowed:
        raise CheckRefused(file_check)
    return source


def _verify_first_time(view: ClusterView, snapshot: Path, resources: Path) -> str:
    """Return the snapshot's SHA-256. Raises NotAllowed unless the backup is intact and of this cluster."""
    try:
        result = verify_backup(snapshot, resources, lambda done, total: None, cancelled=lambda: False)
    except EtcdTuiError as error:
        raise NotAllowed(
            error.message, "Correct that, or use another backup.", code=Refusal.BAD_BACKUP
        ) from error
    if result.damage:
        raise NotAllowed(result.damage, "Use another backup.", code=Refusal.BAD_BACKUP)
    origin = identify_origin(result.snapshot.facts, get_cluster_identity(view))
    if origin.is_foreign:
        hint = Advice("Use a backup of this cluster.", _suggest_extract())
        raise NotAllowed(
            f"{snapshot.name} cannot be used. {origin.evidence}", hint, code=Refusal.OTHER_CLUSTER
        )
    return result.snapshot.sha256


def _require_keys(source: RecoverySource, scope: RecoveryScope) -> None:
    """Workloads would start without their Secrets, and a second recovery overwrites none that they make."""
    if all(stored.body for stored in scope.selected):
        return
    keys = {stored.key for stored in scope.selected}
    counts = count_encrypted_values(Path(source.snapshot), Path(source.resources), lambda e: e.text in keys)
    if message := describe_missing_keys(counts):
        hint = "Use another backup, or give this snapshot an archive from its own time."
        raise NotAllowed(message, hint, code=Refusal.BAD_BACKUP)


def decide_recovery(
    source: RecoverySource, scope: RecoveryScope, api: KubernetesApi, *, allow_new_volumes: bool = False
) -> RecoverDecision:
    """Compare the objects with the cluster, then try them in a server-side dry run.

    Raises NotAllowed and the API's errors.
    """
    _require_keys(source, scope)
    live_objects = CachedLiveObjects(api)
    if not live_objects.is_kind_served("v1", "Namespace"):
        raise NotAllowed(
            "This API does not support discovery, so no objects can be created through it.",
            _suggest_extract(),
            code=Refusal.NO_API,
        )
    namespaces = tuple(sorted({stored.name.namespace for stored in scope.selected} - {""}))
    namespace_check = check_namespaces_not_terminating(live_objects, namespaces)
    if not namespace_check.allowed:
        raise CheckRefused(namespace_check)
    items = decide_dispositions(scope, live_objects, allow_new_volumes=allow_new_volumes)
    decision = RecoverDecision(source, namespaces, items)
    bodies = {stored.key: stored.body for stored in (*scope.related, *scope.selected) if stored.body}
    if decision.list_items(Disposition.CREATE):
        return _run_server_dry_run(decision, bodies, live_objects)
    existing_bodies = (bodies[item.key] for item in decision.list_items(Disposition.EXISTS))
    if unlinked_count := sum(can_restore_ownership(live_objects, body) for body in existing_bodies):
        return replace(decision, unlinked_count=unlinked_count)
    raise _explain_empty_plan(decision, find_present_keys(items, bodies, live_objects))


def _explain_empty_plan(decision: RecoverDecision, present_keys: set[str]) -> NotAllowed:
    """Return why there is nothing to create: either all is well, or the rest cannot be recovered."""
    outcomes = determine_outcomes(decision.items, present_keys)
    summary = result_text.summarise_outcomes(outcomes)
    groups = result_text.group_outcomes(outcomes)
    listings = [group.format_line(MAX_NAMES_PER_GROUP) for group in groups if group.note]
    if count_shortfalls(outcomes):
        hint = Advice(*(result_text.list_next_steps(decision, outcomes) or listings))
        return NotAllowed(f"Nothing can be created. {summary}", hint, code=Refusal.ALL_REFUSED)
    return NoItemToChange(
        " ".join((f"There is nothing to create from {decision.source.stamp}.", summary, *listings)),
        Advice(
            "Existing objects are never overwritten. If something is missing, use an older backup:",
            format_key(ReadKey.BACKUPS),
        ),
        groups,
    )


def _run_server_dry_run(
    decision: RecoverDecision, bodies: Mapping[str, ObjectBody], live_objects: LiveObjects
) -> RecoverDecision:
    """Send the objects to the server as a dry run, and record its objections.

    Only objects whose namespace and CRD already exist can be tried.
    """
    existing_namespaces = {
        "",  # for cluster-scoped objects
        *(name for name in decision.namespaces if live_objects.find(make_namespace_ref(name))),
    }
    tried_items: dict[str, RecoveryItem] = {}
    for item in decision.list_items(Disposition.CREATE):
        ref = make_object_ref(bodies[item.key])
        if (
            len(tried_items) < MAX_DRY_RUN_OBJECTS
            and ref.namespace in existing_namespaces
            and live_objects.find_served_version(ref)
        ):
            result = create_object(live_objects, item, bodies[item.key], lambda: None, dry_run=True)
            tried_items[item.key] = replace(item, objection=result.refusal)
    return replace(
        decision,
        items=tuple(tried_items.get(item.key, item) for item in decision.items),
        tried=len(tried_items),
    )


def build(procedure_id: str, cluster: str, decision: RecoverDecision) -> Procedure:
    title = f"Recover {text.describe_target(decision)} from {decision.source.stamp}"
    steps = make_recovery_steps(decision)
    return Procedure(
        KIND,
        procedure_id,
        cluster,
        title,
        decision,
        steps,
        text.explain_recovery(decision),
        summary=text.summarise_recovery(decision),
        warning=text.describe_worst_loss(decision),
        conditions=make_recovery_conditions(decision, steps),
        noun="recovery",
    )


def _suggest_extract() -> str:
    return explain_hint(format_cli_command("extract BACKUP"), "prints the objects without a cluster")
