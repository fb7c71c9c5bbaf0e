"""Decides which missing objects a controller or OLM creates, so that a recovery does not.

If an owner was never deleted, what it no longer creates is skipped.
"""

from collections.abc import Callable

from etcdtui.openshift.json_values import dict_at, dicts_at, text_at, value_at
from etcdtui.openshift.objects.backup_objects import StoredObject
from etcdtui.procedures.recover import object_traits
from etcdtui.procedures.recover.decision import Disposition, DispositionReason, ObjectVerdict
from etcdtui.procedures.recover.live_objects import LiveObjects, make_namespace_ref
from etcdtui.procedures.recover.object_bodies import ObjectBody, ObjectRef, make_object_ref
from etcdtui.procedures.recover.scope import Identity, RecoveryScope, find_controller_entry

OPERATOR_KIND = "ClusterServiceVersion.operators.coreos.com"
SUBSCRIPTION_KIND = "Subscription.operators.coreos.com"
_INSTALL_PLAN_KIND = "InstallPlan.operators.coreos.com"
_GENERATED_OBJECTS = {
    ("ConfigMap", "kube-root-ca.crt"),
    ("ConfigMap", "openshift-service-ca.crt"),
    ("ServiceAccount", "default"),
}
# OpenShift creates these accounts only if the cluster has the API group that uses them.
_GROUP_BY_GENERATED_ACCOUNT = {"builder": "build.openshift.io", "deployer": "apps.openshift.io"}
# A controller would recreate these with different contents, such as a new password or an empty volume.
_DATA_KINDS = {"Secret", "ConfigMap", "PersistentVolumeClaim"}
_SERVING_CERT_ANNOTATIONS = tuple(
    f"service.{stage}.openshift.io/originating-service-name" for stage in ("alpha", "beta")
)


class ControllerRules:
    """``classify_stored`` returns the verdict on another object of the backup, such as an owner."""

    def __init__(
        self,
        scope: RecoveryScope,
        live_objects: LiveObjects,
        classify_stored: Callable[[StoredObject], ObjectVerdict],
    ) -> None:
        self._scope, self._live_objects, self._classify_stored = scope, live_objects, classify_stored
        self._newest_revisions: dict[Identity, int] = {}  # by owner
        self._subscriptions: dict[tuple[str, str], ObjectRef] = {}  # by namespace and operator version
        for body in scope.iter_bodies():
            ref = make_object_ref(body)
            revision, entry = object_traits.get_revision(body), find_controller_entry(body)
            if revision is not None and entry is not None:
                owner = ref.make_owner_ref(entry).identity
                self._newest_revisions[owner] = max(revision, self._newest_revisions.get(owner, 0))
            if ref.group_kind == SUBSCRIPTION_KIND:
                for field in ("installedCSV", "currentCSV"):
                    self._subscriptions[ref.namespace, text_at(body, "status", field)] = ref

    def classify(self, body: ObjectBody, *, is_named: bool) -> ObjectVerdict | None:
        """Return a verdict if creating the missing object is not up to the recovery. Otherwise, return None.

        An object that the user has named is not left to its owner, which has had time to recreate it.
        """
        if verdict := self._classify_generated(body) or self._classify_olm_object(body):
            return verdict
        if is_named or (owner := self._find_creator(body)) is None:
            return None
        if self._is_old_revision(body, owner):
            return ObjectVerdict(DispositionReason.OLD_REVISION)
        return self._classify_by_owner(owner)

    def _is_old_revision(self, body: ObjectBody, owner: ObjectRef) -> bool:
        if (revision := object_traits.get_revision(body)) is not None:
            return revision < self._newest_revisions.get(owner.identity, 0)
        # Other controllers, such as Argo Rollouts, number their replica sets in their own way.
        is_replica_set = make_object_ref(body).group_kind == "ReplicaSet.apps"
        return is_replica_set and value_at(body, "spec", "replicas") == 0

    def _classify_generated(self, body: ObjectBody) -> ObjectVerdict | None:
        """Classify the objects that the cluster creates for every namespace and service account."""
        ref = make_object_ref(body)
        if ref.group_kind == "Secret":
            account_name = text_at(body, "metadata", "annotations", "kubernetes.io/service-account.name")
            account = self._scope.find_body(ref._replace(kind="ServiceAccount", name=account_name))
            is_generated = object_traits.is_generated_credential(body, account)
            return ObjectVerdict(DispositionReason.CREDENTIAL) if is_generated else None
        is_account = ref.group_kind == "ServiceAccount"
        group = _GROUP_BY_GENERATED_ACCOUNT.get(ref.name) if is_account else None
        is_openshift_account = group is not None and bool(self._live_objects.list_group_versions(group))
        if (ref.group_kind, ref.name) not in _GENERATED_OBJECTS and not is_openshift_account:
            return None
        namespace = self._scope.find_selected(make_namespace_ref(ref.namespace))
        awaited_after = ""
        if namespace and self._classify_stored(namespace).reason.disposition is Disposition.CREATE:
            awaited_after = namespace.key
        settings = object_traits.list_user_settings(body) if is_account else []
        reason = DispositionReason.UNLINKED if settings else DispositionReason.GENERATED
        return ObjectVerdict(reason, ", ".join(settings), awaited_after)

    def _classify_olm_object(self, body: ObjectBody) -> ObjectVerdict | None:
        """Leave an operator to OLM, so that it does not start before its installation is approved."""
        ref = make_object_ref(body)
        left_to_olm = ObjectVerdict(DispositionReason.LEFT_TO_OLM)
        if ref.group_kind == _INSTALL_PLAN_KIND:
            return left_to_olm
        if ref.group_kind == OPERATOR_KIND:
            if value_at(body, "metadata", "labels", "olm.copiedFrom"):
                return left_to_olm
            subscription = self._subscriptions.get((ref.namespace, ref.name))
            if subscription is None:  # it was installed by hand
                return None
            if self._scope.find_selected(subscription) or self._live_objects.find(subscription):
                return left_to_olm
            return ObjectVerdict(DispositionReason.OWNER_GONE, f"Subscription {subscription.name}")
        # OLM does not mark itself as the controller.
        owners = (ref.make_owner_ref(entry) for entry in dicts_at(body, "metadata", "ownerReferences"))
        is_installed_by_olm = any(owner.group_kind == OPERATOR_KIND for owner in owners)
        return left_to_olm if is_installed_by_olm and ref.group_kind not in _DATA_KINDS else None

    def _find_creator(self, body: ObjectBody) -> ObjectRef | None:
        """Return the object whose controller creates this one with equivalent contents, if there is one."""
        ref = make_object_ref(body)
        if ref.group_kind == "Endpoints":
            service_ref = ref._replace(kind="Service")
            service = self._live_objects.find(service_ref) or self._scope.find_body(service_ref)
            return service_ref if dict_at(service, "spec", "selector") else None
        if ref.group_kind == "Secret":
            for annotation in _SERVING_CERT_ANNOTATIONS:
                if service_name := text_at(body, "metadata", "annotations", annotation):
                    return ref._replace(kind="Service", name=service_name)
        if (entry := find_controller_entry(body)) is None:
            return None
        owner = ref.make_owner_ref(entry)
        if ref.group_kind == "ControllerRevision.apps" and owner.group != "apps":
            return None  # a custom resource, such as a virtual machine, may refer to it by name
        return owner if ref.group_kind not in _DATA_KINDS or owner.group_kind == "Pod" else None

    def _classify_by_owner(self, owner: ObjectRef) -> ObjectVerdict:
        label = f"{owner.kind} {owner.name}"
        stored_owner = self._scope.find_selected(owner)
        if stored_owner is None or stored_owner.body is None:
            exists = self._live_objects.find(owner) is not None
            return ObjectVerdict(DispositionReason.OWNED if exists else DispositionReason.OWNER_GONE, label)
        verdict = self._classify_stored(stored_owner)
        if verdict.reason in (DispositionReason.LEFT_TO_OLM, DispositionReason.OWNER_PAUSED):
            return verdict
        match verdict.reason.disposition:
            case Disposition.CREATE if object_traits.is_paused(stored_owner.body):
                return ObjectVerdict(DispositionReason.OWNER_PAUSED, label)
            case Disposition.CREATE if verdict.reason is not DispositionReason.SUSPENDED:
                return ObjectVerdict(DispositionReason.OWNED, label, stored_owner.key)
            case Disposition.EXISTS | Disposition.LEFT_TO_CONTROLLER:
                return ObjectVerdict(DispositionReason.OWNED, label, verdict.awaited_after)
            case Disposition.CREATE | Disposition.SKIP:
                return ObjectVerdict(DispositionReason.OWNER_SKIPPED, label)
            case Disposition.HOLD_BACK:
                return ObjectVerdict(DispositionReason.OWNER_HELD_BACK, label)
        return ObjectVerdict(DispositionReason.OWNER_GONE, label)
