"""Plan for putting a namespace, or single objects, back from a backup on this machine."""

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
MOST = 20_000  # objects of one run
MOST_TRIED = 200  # objects in the server's dry run, so that a plan takes seconds


@dataclass(frozen=True, slots=True)
class RecoverRequest:
    """Recover from ``backup``, a stamp: the objects with these ``keys``, else those of ``namespace``.

    Without a stamp: from the newest backup on this machine that has them. ``wanted`` narrows the namespace to
    ``KIND[/NAME]``. ``typed``: the user has typed the target's name already.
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
            f"None of the {len(stamps)} backups here has {clean(self.namespace) or 'these objects'}.",
            f"Check the name, or download an older one: {_name_download()}.",
            code=Refusal.DATA_MISSING,
        )

    def _select(self) -> Callable[[KeyName], bool]:
        if self.keys:
            return {key_name(key) for key in self.keys}.__contains__
        if not (self.namespace or self.wanted):
            raise NotAllowed("Nothing is chosen.", "Name a namespace or an object.", code=Refusal.BAD_REQUEST)
        return lambda key: (
            (key.namespace == self.namespace or (key.kind == "namespaces" and not self.namespace))
            and (not self.wanted or key.matches(self.wanted))
        )

    def _read(self, source: Source) -> list[StoredObject]:
        """The chosen objects, and the namespaces that they need."""
        select, homes = self._select(), {self.namespace, *(key_name(key).namespace for key in self.keys)}
        found = read_objects(
            Path(source.snapshot),
            Path(source.resources),
            lambda key: select(key) or (key.kind == "namespaces" and key.name in homes),
        )
        objects = list(islice(found, MOST + 1))
        if len(objects) > MOST:
            raise NotAllowed(
                f"More than {grouped(MOST)} objects are chosen.",
                f"Recover one kind at a time: {name_command('recover BACKUP KIND -n NAMESPACE')}",
                code=Refusal.OVER_LIMIT,
            )
        if not any(select(one.name) for one in objects):
            place = f"in the namespace {clean(self.namespace)}" if self.namespace else "outside of namespaces"
            what = "none of these objects" if self.keys else f"no {clean(self.wanted) or 'object'} {place}"
            raise NotAllowed(
                f"The backup {source.stamp} has {what}.",
                "Check the name, or take an older backup.",
                code=Refusal.DATA_MISSING,
            )
        for one in objects:
            if one.name.kind == "namespaces" and is_deleting(one.body):
                raise NotAllowed(
                    f"The namespace {clean(one.name.name)} was being deleted when {source.stamp} was taken.",
                    "Take an older backup.",
                    code=Refusal.DATA_MISSING,
                )
        return objects


def find_source(view: ClusterView, stamp: str) -> Source:
    """The verified files of a backup of this cluster. Raises NotAllowed."""
    backup = choose.backup_of(view, stamp)
    if foreign_to(view, backup):
        raise NotAllowed(
            f"The backup {backup.stamp} is of another cluster: its volumes and accounts are not those of "
            f"{view.name}.",
            f"Take one of this cluster. {_offer_extract()}",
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
    if not (same := check_file(source)).allowed:
        raise NotAllowed(same.reason, code=same.code)
    return source


def decide(source: Source, objects: Sequence[StoredObject], api: KubernetesApi) -> RecoverDecision:
    """Compare with the cluster, and let the server try. Raises NotAllowed, and the API's errors."""
    live = ListedObjects(api)
    if not live.serves("v1", "Namespace"):
        raise NotAllowed(
            "This API does not list its kinds, so nothing can be created in it.",
            _offer_extract(),
            code=Refusal.NO_API,
        )
    namespaces = tuple(sorted({one.name.namespace for one in objects} - {""}))
    if not (usable := check_namespaces(live, namespaces)).allowed:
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
        f"The cluster lacks nothing of this from {source.stamp}. {counts}",
        "A live object is never overwritten. If something is missing, take an older backup: "
        f"{ReadKey.BACKUPS}",
    )


def _try_on_server(
    decided: RecoverDecision, objects: Sequence[StoredObject], live: LiveObjects
) -> RecoverDecision:
    """The server can try only what needs no namespace and no definition that are still to be created."""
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
