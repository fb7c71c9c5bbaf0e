"""Decides what to do with each object in a backup, by comparing it with the cluster."""

from dataclasses import replace

from etcdtui.errors import Forbidden, UnexpectedOutput, Unreachable
from etcdtui.openshift.json_values import dicts_at, text_at, value_at
from etcdtui.openshift.objects.backup_objects import StoredObject
from etcdtui.procedures.recover import object_traits, volumes
from etcdtui.procedures.recover.assigned_values import format_external_address
from etcdtui.procedures.recover.controllers import SUBSCRIPTION_KIND, ControllerRules
from etcdtui.procedures.recover.creation_order import (
    get_creation_rank,
    get_creation_stage,
    is_created_after_claims,
)
from etcdtui.procedures.recover.decision import Disposition, DispositionReason, ObjectVerdict, RecoveryItem
from etcdtui.procedures.recover.live_objects import LiveObjects
from etcdtui.procedures.recover.object_bodies import (
    CRD_KIND,
    TOKEN_SECRET_TYPE,
    ObjectBody,
    ObjectRef,
    is_being_deleted,
    make_object_ref,
)
from etcdtui.procedures.recover.scope import RecoveryScope, name_top_owner

_REASONS_WITH_DATA = (DispositionReason.EXISTS, DispositionReason.VOLUME_KEPT)


def decide_dispositions(
    scope: RecoveryScope, live_objects: LiveObjects, *, allow_new_volumes: bool = False
) -> tuple[RecoveryItem, ...]:
    """Return an item for each selected object and for the claims and volumes that it needs.

    The items are in the order of creation. Raises the errors of the core API.
    """
    classifier = _ObjectClassifier(scope, live_objects, allow_new_volumes)
    included: dict[str, StoredObject] = {}
    pending = list(scope.selected)
    while pending:
        stored = pending.pop()
        if stored.key not in included:
            included[stored.key] = stored
            pending += classifier.list_dependencies(stored)
    ordered = sorted(included.values(), key=lambda stored: (get_creation_rank(stored.body), stored.key))
    return tuple(map(classifier.make_item, ordered))


class _ObjectClassifier:
    def __init__(self, scope: RecoveryScope, live_objects: LiveObjects, allow_new_volumes: bool) -> None:
        self._scope, self._live_objects, self._allow_new_volumes = scope, live_objects, allow_new_volumes
        self._controller_rules = ControllerRules(scope, live_objects, self.classify)
        self._claims_by_user = {
            user: claims
            for user, claims in volumes.list_claims_by_user(scope).items()
            if is_created_after_claims(scope.objects_by_identity[user].body)
        }
        self._used_claim_keys = {claim.key for claims in self._claims_by_user.values() for claim in claims}
        self._verdicts: dict[str, ObjectVerdict] = {}  # by key
        self._unavailable_apis: dict[str, ObjectVerdict] = {}  # by apiVersion
        self._selected_crds = {
            f"{text_at(body, 'spec', 'names', 'kind')}.{text_at(body, 'spec', 'group')}": body
            for stored in scope.selected
            if (body := stored.body) and make_object_ref(body).group_kind == CRD_KIND
        }

    def make_item(self, stored: StoredObject) -> RecoveryItem:
        verdict = self.classify(stored)
        item = RecoveryItem(
            stored.key,
            stored.name.kind,
            stored.name.name,
            verdict.reason,
            detail=verdict.detail,
            unknown=stored.unknown_fields,
            named=stored.key in self._scope.named_keys,
            awaited_after=verdict.awaited_after,
        )
        if stored.body is None:
            return item
        ref = make_object_ref(stored.body)
        item = replace(item, kind=ref.kind, name=ref.name, stage=get_creation_stage(stored.body))
        if item.disposition in (Disposition.CREATE, Disposition.LEFT_TO_CONTROLLER):
            item = replace(item, external_address=format_external_address(stored.body))
        if item.disposition is Disposition.LEFT_TO_CONTROLLER:
            return replace(item, top_owner=name_top_owner(stored.body, self._scope.find_body))
        if item.disposition is not Disposition.CREATE:
            return item
        version, claims = self._choose_version(ref), self._claims_by_user.get(ref.identity, ())
        return replace(
            item,
            cautions=tuple(object_traits.iter_cautions(stored)),
            api_version="" if version == ref.version else version,
            claims=tuple(claim.key for claim in claims if self.classify(claim).reason in _REASONS_WITH_DATA),
        )

    def list_dependencies(self, stored: StoredObject) -> list[StoredObject]:
        """Return the claims of a missing workload, or the missing volume of a missing claim."""
        reason = self.classify(stored).reason
        if stored.body is None:
            return []
        if reason is DispositionReason.VOLUME_KEPT:
            volume_ref = volumes.make_volume_ref(stored.body)
            volume = self._scope.find(volume_ref)
            return [volume] if volume and self._live_objects.find(volume_ref) is None else []
        if reason.disposition is Disposition.CREATE or reason is DispositionReason.DATA_MISSING:
            return list(self._claims_by_user.get(make_object_ref(stored.body).identity, ()))
        return []

    def classify(self, stored: StoredObject) -> ObjectVerdict:
        if stored.body is None:
            return ObjectVerdict(DispositionReason.UNREADABLE, stored.problem)
        if stored.key not in self._verdicts:
            # Set a provisional verdict first, so that a cycle of owners cannot recurse forever.
            self._verdicts[stored.key] = ObjectVerdict(DispositionReason.OWNER_GONE)
            known_outage = self._unavailable_apis.get(make_object_ref(stored.body).version)
            verdict = known_outage or self._classify_catching_api_errors(stored.key, stored.body)
            self._verdicts[stored.key] = verdict
        return self._verdicts[stored.key]

    def _classify_catching_api_errors(self, key: str, body: ObjectBody) -> ObjectVerdict:
        """Classify the object, and turn API errors into verdicts.

        OpenShift's own kinds are served by a separate API server, which can be down on its own.
        """
        ref = make_object_ref(body)
        try:
            return self._classify_against_cluster(key, body)
        except Forbidden as error:
            return ObjectVerdict(DispositionReason.FORBIDDEN, error.permission or error.message)
        except Unreachable, UnexpectedOutput:
            if ref.version == "v1":  # without the core API, nothing can be recovered
                raise
            return self._unavailable_apis.setdefault(
                ref.version, ObjectVerdict(DispositionReason.UNAVAILABLE, ref.version)
            )

    def _classify_against_cluster(self, key: str, body: ObjectBody) -> ObjectVerdict:
        """Classify the object by its kind, its state in the backup, and its counterpart in the cluster."""
        ref = make_object_ref(body)
        is_named = key in self._scope.named_keys
        is_record = ref.group_kind in object_traits.RECORD_KINDS
        if is_record and not is_named:  # a busy namespace has too many to list
            return ObjectVerdict(DispositionReason.RECORD)
        live = self._live_objects.find(ref)
        if live is not None and not is_being_deleted(live):
            return self._classify_existing(body, live)
        if is_record:
            return ObjectVerdict(DispositionReason.RECORD)
        # The deletion of a claim stays pending for as long as a pod uses it.
        if is_being_deleted(body) and key not in self._used_claim_keys:
            return ObjectVerdict(DispositionReason.WAS_DELETED)
        if object_traits.is_finished(body):
            return ObjectVerdict(DispositionReason.FINISHED)
        if object_traits.is_one_shot(body) and not is_named:
            return ObjectVerdict(DispositionReason.ONE_SHOT)
        version = self._choose_version(ref)
        if not version:
            return ObjectVerdict(DispositionReason.NOT_SERVED, ref.version)
        if controller_verdict := self._controller_rules.classify(body, is_named=is_named):
            return controller_verdict
        if live is not None:
            return ObjectVerdict(DispositionReason.DELETING)
        if version != ref.version and not self._has_identical_versions(ref._replace(version=version)):
            return ObjectVerdict(DispositionReason.VERSION_NOT_SERVED, f"{ref.version}, now {version}")
        return self._hold_back_without_data(ref) or self._classify_missing(body)

    def _choose_version(self, ref: ObjectRef) -> str:
        """Return an apiVersion in which the API serves the kind, or will after the recovery, or ""."""
        if version := self._live_objects.find_served_version(ref):
            return version
        versions = dicts_at(self._selected_crds.get(ref.group_kind), "spec", "versions")
        served = [f"{ref.group}/{text_at(version, 'name')}" for version in versions if version.get("served")]
        return ref.version if ref.version in served else next(iter(served), "")

    def _has_identical_versions(self, ref: ObjectRef) -> bool:
        """Return whether the server converts this kind by only changing its ``apiVersion``."""
        crd = self._live_objects.find_crd(ref) or self._selected_crds.get(ref.group_kind)
        return crd is not None and text_at(crd, "spec", "conversion", "strategy") in ("", "None")

    def _hold_back_without_data(self, ref: ObjectRef) -> ObjectVerdict | None:
        claims = self._claims_by_user.get(ref.identity, ())
        lost = [claim.name.name for claim in claims if self.classify(claim).reason not in _REASONS_WITH_DATA]
        if lost and not self._allow_new_volumes:
            return ObjectVerdict(DispositionReason.DATA_MISSING, ", ".join(lost))
        return None

    def _classify_missing(self, body: ObjectBody) -> ObjectVerdict:
        """Classify an object that is missing from the cluster. Some kinds cannot come back as they were."""
        match make_object_ref(body).group_kind:
            case volumes.CLAIM_KIND if volumes.get_volume_name(body):
                verdict = self._classify_bound_claim(body)
                if verdict.reason is not DispositionReason.VOLUME_KEPT and self._allow_new_volumes:
                    return verdict._replace(reason=DispositionReason.VOLUME_GONE)
                return verdict
            case volumes.VOLUME_KIND:
                return volumes.classify_missing_volume(
                    body, lambda: self._live_objects.list_if_allowed("v1", volumes.VOLUME_KIND)
                )
            case kind if kind == SUBSCRIPTION_KIND:
                return ObjectVerdict(
                    DispositionReason.NEWEST_VERSION, text_at(body, "status", "installedCSV")
                )
            case "Job.batch" if not value_at(body, "spec", "suspend"):
                return ObjectVerdict(DispositionReason.SUSPENDED)
            case "Secret" if body.get("type") == TOKEN_SECRET_TYPE:
                return ObjectVerdict(DispositionReason.NEW_TOKEN)
            case "ImageStream.image.openshift.io" if object_traits.has_pushed_tags(body):
                return ObjectVerdict(DispositionReason.NO_IMAGES)
            case "Namespace" if uid_range := object_traits.get_uid_range(body):
                for namespace in self._live_objects.list_if_allowed("v1", "Namespace"):
                    if object_traits.get_uid_range(namespace) == uid_range:
                        return ObjectVerdict(DispositionReason.RANGE_SHARED, make_object_ref(namespace).name)
        return ObjectVerdict(DispositionReason.MISSING)

    def _classify_bound_claim(self, claim: ObjectBody) -> ObjectVerdict:
        """Look for the claim's volume in the cluster, and then in the backup."""
        volume_ref = volumes.make_volume_ref(claim)
        live_volume, stored_volume = self._live_objects.find(volume_ref), self._scope.find(volume_ref)
        if live_volume is None and stored_volume is not None:
            volume_verdict = self.classify(stored_volume)
            if volume_verdict.reason is DispositionReason.MISSING:
                return ObjectVerdict(DispositionReason.VOLUME_KEPT, volume_ref.name)
            if volume_verdict.reason is DispositionReason.VOLUME_TAKEN:
                return volume_verdict
        return volumes.classify_missing_claim(claim, live_volume, self._scope.find_body(volume_ref))

    def _classify_existing(self, body: ObjectBody, live: ObjectBody) -> ObjectVerdict:
        match make_object_ref(body).group_kind:
            case volumes.CLAIM_KIND:
                volume_ref = volumes.make_volume_ref(body)
                stored_volume = self._scope.find_body(volume_ref)
                is_new_claim = text_at(live, "metadata", "uid") != text_at(body, "metadata", "uid")
                live_volume = self._live_objects.find(volume_ref) if stored_volume and is_new_claim else None
                verdict = volumes.classify_live_claim(body, live, stored_volume, live_volume)
                if verdict.reason is DispositionReason.OTHER_VOLUME and self._allow_new_volumes:
                    return verdict._replace(reason=DispositionReason.OTHER_VOLUME_ALLOWED)
                if verdict.reason is DispositionReason.EXISTS:
                    return volumes.check_binding(body, live) or verdict
                return verdict
            case "Namespace" if uid_range := object_traits.get_uid_range(body):
                if uid_range != object_traits.get_uid_range(live):
                    return ObjectVerdict(DispositionReason.OTHER_RANGE, uid_range)
        return ObjectVerdict(DispositionReason.EXISTS)
