"""Creates one object of a backup through the API, unless its name is taken or its data is missing."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial

from etcdtui.errors import (
    AlreadyExists,
    Conflict,
    DatabaseFull,
    Forbidden,
    InvalidObject,
    NotFound,
    WebhookFailed,
    WriteUnconfirmed,
)
from etcdtui.openshift.json_values import dicts_at, text_at
from etcdtui.procedures.recover import volumes
from etcdtui.procedures.recover.decision import DispositionReason, ObjectVerdict, RecoveryItem
from etcdtui.procedures.recover.live_objects import LiveObjects
from etcdtui.procedures.recover.object_bodies import (
    ObjectBody,
    is_being_deleted,
    make_object_ref,
    prepare_create_body,
)
from etcdtui.procedures.recover.ownership import is_recovered_copy, make_manager_patch
from etcdtui.procedures.recover.service_addresses import iter_create_attempts
from etcdtui.text import sanitize

MAX_WRITE_ATTEMPTS = 3  # after server errors, some of which happen every time
MAX_REFUSAL_CHARS = 600
_WEBHOOK_CONFIGURATION_KINDS = ("ValidatingWebhookConfiguration", "MutatingWebhookConfiguration")


@dataclass(frozen=True, slots=True)
class CreateResult:
    """The result of creating one object. ``deviation`` is set if it was not created as planned."""

    deviation: ObjectVerdict | None = None

    @property
    def refusal(self) -> str:
        """Why the object was refused, or "" if it was not."""
        deviation = self.deviation
        return deviation.detail if deviation and deviation.reason is DispositionReason.REFUSED else ""


def _make_refusal(message: str) -> CreateResult:
    return CreateResult(ObjectVerdict(DispositionReason.REFUSED, sanitize(message, MAX_REFUSAL_CHARS)))


def create_object(
    live_objects: LiveObjects,
    item: RecoveryItem,
    stored_body: ObjectBody,
    before_change: Callable[[], None],
    *,
    required_claims: Sequence[ObjectBody] = (),
    dry_run: bool = False,
) -> CreateResult:
    """Create one object from the backup, provided that the ``required_claims`` have their old volumes.

    Raises only the errors that affect all objects alike, such as Unreachable and AuthFailed.
    """
    for _ in range(MAX_WRITE_ATTEMPTS):
        try:
            if result := _check_existing(live_objects, stored_body):
                return result
            if lost_claims := _list_claims_without_data(live_objects, required_claims):
                return CreateResult(ObjectVerdict(DispositionReason.DATA_MISSING, ", ".join(lost_claims)))
            return _try_create_object(live_objects, item, stored_body, before_change, dry_run)
        except DatabaseFull:
            raise
        except WebhookFailed as error:
            return _make_refusal(_explain_failed_webhook(live_objects, error))
        except WriteUnconfirmed as error:  # retry, because the next attempt reads the current state
            refusal = f"The API {error.reason}."
        except Conflict as error:
            refusal = error.message
        except (Forbidden, InvalidObject, NotFound) as error:
            return _make_refusal(error.message)
    # An unconfirmed write may have succeeded after all.
    return _check_existing(live_objects, stored_body) or _make_refusal(refusal)


def _check_existing(live_objects: LiveObjects, stored_body: ObjectBody) -> CreateResult | None:
    """Return the result for an object whose name is taken, or None if the name is free."""
    ref = make_object_ref(stored_body)
    existing = live_objects.find(ref)
    if existing is None:
        return None
    if is_being_deleted(existing):
        return _make_refusal("An object with this name is being deleted.")
    if is_recovered_copy(stored_body, existing):  # by an earlier attempt
        return CreateResult()
    if ref.group_kind == volumes.CLAIM_KIND:
        return CreateResult(volumes.classify_live_claim(stored_body, existing))
    # OpenShift is quicker to create a namespace's default role bindings, without a user's additions.
    live_subjects = dicts_at(existing, "subjects")
    if lost_subjects := [entry for entry in dicts_at(stored_body, "subjects") if entry not in live_subjects]:
        names = ", ".join(text_at(subject, "name") for subject in lost_subjects)
        return CreateResult(ObjectVerdict(DispositionReason.OTHER_SUBJECTS, names))
    return CreateResult(ObjectVerdict(DispositionReason.EXISTS))


def _list_claims_without_data(live_objects: LiveObjects, stored_claims: Sequence[ObjectBody]) -> list[str]:
    names = []
    for stored_claim in stored_claims:
        ref = make_object_ref(stored_claim)
        live_claim = live_objects.find(ref)
        has_old_volume = volumes.get_volume_name(live_claim) == volumes.get_volume_name(stored_claim)
        if not has_old_volume or is_being_deleted(live_claim):
            names.append(ref.name)
    return names


def _try_create_object(
    live_objects: LiveObjects,
    item: RecoveryItem,
    stored_body: ObjectBody,
    before_change: Callable[[], None],
    dry_run: bool,
) -> CreateResult:
    """Make one attempt to create the object. For a claim, first release its retained volume."""
    body = prepare_create_body(stored_body, item.reason, live_objects.find_owner)
    if item.api_version:
        body["apiVersion"] = item.api_version
    if item.reason is DispositionReason.VOLUME_KEPT and not dry_run:
        volume_ref = volumes.make_volume_ref(stored_body)
        volume = live_objects.find(volume_ref)
        verdict = volumes.classify_missing_claim(stored_body, volume)
        if volume is None or verdict.reason is not DispositionReason.VOLUME_KEPT:
            return CreateResult(verdict)
        if patch := volumes.make_volume_release_patch(volume):
            before_change()
            live_objects.api.patch(live_objects.find_object_path(volume_ref), patch)
    ref = make_object_ref(body)
    rejection: InvalidObject | None = None
    list_services = partial(live_objects.list_if_allowed, "v1", "Service")
    for attempt in iter_create_attempts(body, list_services):
        before_change()
        try:
            created = live_objects.api.create(
                live_objects.find_collection_path(ref), attempt, dry_run=dry_run
            )
        except AlreadyExists:
            return _check_existing(live_objects, stored_body) or _make_refusal("Its name was in use.")
        except InvalidObject as error:
            rejection = error
            continue
        if not dry_run and (patch := make_manager_patch(stored_body, created)):
            before_change()
            # Before others write to the object. The last step repeats and reports a patch that failed.
            with suppress(Conflict, Forbidden, InvalidObject, NotFound, WriteUnconfirmed):
                live_objects.api.patch(live_objects.find_object_path(ref), patch)
        return CreateResult()
    assert rejection is not None  # there is always one attempt
    raise rejection


def _explain_failed_webhook(live_objects: LiveObjects, error: WebhookFailed) -> str:
    """Name the webhook's configuration, because its server may be one of the objects that it refuses."""
    configuration_names = (
        f"{kind.lower()}/{make_object_ref(configuration).name}"
        for kind in _WEBHOOK_CONFIGURATION_KINDS
        for configuration in live_objects.list_if_allowed("admissionregistration.k8s.io/v1", kind)
        if any(text_at(webhook, "name") == error.webhook for webhook in dicts_at(configuration, "webhooks"))
    )
    return (
        f"The API cannot call the webhook {error.webhook}. If its server is among the missing objects, set "
        f"failurePolicy to Ignore in {next(configuration_names, 'its configuration')} until that is back."
    )
