"""Plans the recovery of a namespace, or of single objects, from a local backup."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from itertools import islice
from pathlib import Path
from typing import ClassVar

from etcdtui.errors import EtcdTuiError, NotAllowed, NothingToDo
from etcdtui.model.backups.contents import KeyName, key_name
from etcdtui.model.backups.locations import HERE
from etcdtui.model.cluster.backup_inventory import foreign_to
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.hints import ReadKey, name_command, name_key, pick
from etcdtui.openshift.objects.backup_objects import StoredObject, read_objects
from etcdtui.procedures.engine.procedure import KubernetesApi, Procedure
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.recover import text
from etcdtui.procedures.recover.bodies import refer_to
from etcdtui.procedures.recover.create import create_object
from etcdtui.procedures.recover.decision import Fate, Item, RecoverDecision, Source
from etcdtui.procedures.recover.fates import decide_fates, is_deleting
from etcdtui.procedures.recover.live_objects import ListedObjects, LiveObjects, refer_to_namespace
from etcdtui.procedures.recover.steps import check_file, check_namespaces, make_steps
from etcdtui.procedures.restore import choose
from etcdtui.refusals import Refusal
from etcdtui.text import clean, grouped

KIND = "recover"
MOST = 20_000
MOST_TRIED = 200  # keeps planning down to a few seconds


@dataclass(frozen=True, slots=True)
class RecoverRequest:
    """A request to recover the objects with these ``keys``, or else the objects in ``namespace``.

    ``backup`` is the backup's stamp. Without one, the newest local backup that has the objects is used.
    ``object_filter`` narrows the namespace to ``KIND[/NAME]``. ``name_typed`` means that the user has already
    typed the target's name.
    """

    backup: str
    namespace: str = ""
    keys: tuple[str, ...] = ()
    wanted: str = ""
    typed: bool = False
    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        source, objects = self._search(context.view)
        try:
            decided = decide(source, objects, context.cluster.objects())
        except NotAllowed:
            raise
        except EtcdTuiError as error:
            message = f"A recovery needs the API. {error.message}"
            raise NotAllowed(
                message, f"{error.hint} {_offer_extract()}".strip(), code=Refusal.NO_API
            ) from error
        phrase = decided.namespaces[0] if len(decided.namespaces) == 1 else context.view.name
        return build(
            context.new_id(KIND), context.view.name, replace(decided, phrase="" if self.typed else phrase)
        )

    def _search(self, view: ClusterView) -> tuple[Source, list[StoredObject]]:
        here = (
            b
            for b in view.known_backups
            if (copy := b.copy_in(HERE)) and copy.proven and not foreign_to(view, b)
        )
        stamps = [self.backup] if self.backup else [backup.stamp for backup in here]
        if not stamps:
            message = f"No verified backup of {view.name} is on this machine."
            raise NotAllowed(message, f"Download one: {_name_download()}.", code=Refusal.NO_BACKUP)
        for stamp in stamps:
            source = find_source(view, stamp)
            try:
                return source, self._read(source)
            except NotAllowed as refusal:
                if refusal.code is not Refusal.DATA_MISSING or len(stamps) == 1:
                    raise
        raise NotAllowed(
            f"None of the {len(stamps)} local backups has {clean(self.namespace) or 'these objects'}.",
            f"Check the name, or download an older one: {_name_download()}.",
            code=Refusal.DATA_MISSING,
        )

    def _select(self) -> Callable[[KeyName], bool]:
        if self.keys:
            return {key_name(key) for key in self.keys}.__contains__
        if not (self.namespace or self.wanted):
            raise NotAllowed(
                "Nothing is selected.", "Name a namespace or an object.", code=Refusal.BAD_REQUEST
            )
        return lambda key: (
            (key.namespace == self.namespace or (key.kind == "namespaces" and not self.namespace))
            and (not self.wanted or key.matches(self.wanted))
        )

    def _read(self, source: Source) -> list[StoredObject]:
        """Read the selected objects, and the namespaces that they belong to."""
        select, homes = self._select(), {self.namespace, *(key_name(key).namespace for key in self.keys)}
        found = read_objects(
            Path(source.snapshot),
            Path(source.resources),
            lambda key: select(key) or (key.kind == "namespaces" and key.name in homes),
        )
        objects = list(islice(found, MOST + 1))
        if len(objects) > MOST:
            raise NotAllowed(
                f"More than {grouped(MOST)} objects are selected.",
                f"Recover one kind at a time: {name_command('recover BACKUP KIND -n NAMESPACE')}",
                code=Refusal.OVER_LIMIT,
            )
        if not any(select(one.name) for one in objects):
            place = f"in the namespace {clean(self.namespace)}" if self.namespace else "outside a namespace"
            what = "none of these objects" if self.keys else f"no {clean(self.wanted) or 'object'} {place}"
            raise NotAllowed(
                f"The backup {source.stamp} has {what}.",
                "Check the name, or use an older backup.",
                code=Refusal.DATA_MISSING,
            )
        for one in objects:
            if one.name.kind == "namespaces" and is_deleting(one.body):
                raise NotAllowed(
                    f"The namespace {clean(one.name.name)} was being deleted when {source.stamp} was taken.",
                    "Use an older backup.",
                    code=Refusal.DATA_MISSING,
                )
        return objects


def find_source(view: ClusterView, stamp: str) -> Source:
    """Return the verified local files of a backup of this cluster. Raises NotAllowed."""
    backup = choose.backup_of(view, stamp)
    if foreign_to(view, backup):
        raise NotAllowed(
            f"The backup {backup.stamp} is from another cluster, so its volumes and accounts do not "
            f"belong to {view.name}.",
            f"Use a backup of this cluster. {_offer_extract()}",
            code=Refusal.OTHER_CLUSTER,
        )
    if backup.copy_in(HERE) is None:
        on_host = any(copy.place.is_host for copy in backup.copies)
        fetch = pick(_name_download(), name_command("fetch", backup.stamp))
        raise NotAllowed(
            f"The backup {backup.stamp} is not on this machine.",
            f"Download it: {_name_download() if on_host else fetch}.",
            code=Refusal.NO_BACKUP,
        )
    chosen = choose.as_read(view, backup, choose.chosen(view, backup, ""))
    if chosen.host:
        raise NotAllowed(
            f"The copy of {backup.stamp} on this machine is not verified.",
            f"Verify it: {pick(':backups, enter, v', name_command('verify', backup.stamp))}.",
            code=Refusal.BAD_BACKUP,
        )
    snapshot, resources = (str(Path(chosen.directory).absolute() / file.name) for file in chosen.files)
    source = Source(backup.stamp, snapshot, resources, chosen.snapshot.sha256, view.openshift.cluster_id)
    same = check_file(source)
    if not same.allowed:
        raise NotAllowed(same.reason, code=same.code)
    return source


def decide(source: Source, objects: Sequence[StoredObject], api: KubernetesApi) -> RecoverDecision:
    """Compare the objects with the cluster, then try them in a server-side dry run.

    Raises NotAllowed and the API's errors.
    """
    live = ListedObjects(api)
    if not live.serves("v1", "Namespace"):
        raise NotAllowed(
            "This API does not support discovery, so no objects can be created through it.",
            _offer_extract(),
            code=Refusal.NO_API,
        )
    namespaces = tuple(sorted({one.name.namespace for one in objects} - {""}))
    usable = check_namespaces(live, namespaces)
    if not usable.allowed:
        raise NotAllowed(usable.reason, code=usable.code)
    decided = RecoverDecision(source, namespaces, decide_fates(objects, live))
    if decided.list_items(Fate.CREATE):
        return _try_on_server(decided, objects, live)
    if decided.list_items(Fate.LOST):
        raise NotAllowed(
            "Nothing can be created.", " ".join(text.list_losses(decided)), code=Refusal.ALL_REFUSED
        )
    counts = " ".join(f"{label} {kinds}." for label, kinds in text.summarise(decided))
    raise NothingToDo(
        f"Nothing that you selected from {source.stamp} is missing in the cluster. {counts}",
        "Existing objects are never overwritten. If something is missing, use an older backup: "
        f"{ReadKey.BACKUPS}",
    )


def _try_on_server(
    decided: RecoverDecision, objects: Sequence[StoredObject], live: LiveObjects
) -> RecoverDecision:
    """Send the objects to the server as a dry run, and record its objections.

    Only objects whose namespace and CRD already exist can be tried.
    """
    places = {"", *(name for name in decided.namespaces if live.find(refer_to_namespace(name)))}
    bodies = {one.key: one.body for one in objects if one.body}
    tried: dict[str, Item] = {}
    for item in decided.list_items(Fate.CREATE):
        ref = refer_to(bodies[item.key])
        if len(tried) < MOST_TRIED and ref.namespace in places and live.serves(ref.version, ref.kind):
            outcome = create_object(live, item, bodies[item.key], lambda: None, dry=True)
            tried[item.key] = replace(item, objection=outcome.refusal)
    return replace(
        decided, items=tuple(tried.get(item.key, item) for item in decided.items), tried=len(tried)
    )


def build(procedure_id: str, cluster: str, decided: RecoverDecision) -> Procedure:
    title = f"Recover {text.name_target(decided)} from {decided.source.stamp}"
    return Procedure(
        *(KIND, procedure_id, cluster, title, decided, make_steps(decided), text.explain(decided)),
        summary=text.summarise(decided),
        warning=text.warn(decided),
        noun="recovery",
    )


def _offer_extract() -> str:
    return f"{name_command('extract BACKUP')} prints the objects without a cluster."


def _name_download() -> str:
    return name_key(":backups, enter, b", ":backups")
