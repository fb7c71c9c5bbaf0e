"""Creates one object of a backup through the API, unless its name is taken."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass

from etcdtui.errors import (
    AlreadyExists,
    Conflict,
    DatabaseFull,
    Forbidden,
    InvalidObject,
    NotFound,
    WriteUnconfirmed,
)
from etcdtui.procedures.recover.decision import DispositionReason, RecoveryItem
from etcdtui.procedures.recover.dispositions import classify_claim, is_being_deleted, make_volume_ref
from etcdtui.procedures.recover.live_objects import LiveObjects
from etcdtui.procedures.recover.object_bodies import (
    ObjectBody,
    iter_create_attempts,
    make_object_ref,
    make_volume_release_patch,
    prepare_create_body,
)
from etcdtui.text import sanitize

# Limits retries after server errors, because a webhook that is down causes one every time.
MAX_WRITE_ATTEMPTS = 3


@dataclass(frozen=True, slots=True)
class CreateResult:
    """The result of creating one object.

    ``refusal`` says why it was not created, ``existed`` that it was already there, and ``reassigned`` which
    of its fields got new values.
    """

    refusal: str = ""
    existed: bool = False
    reassigned: str = ""


def create_object(
    live_objects: LiveObjects,
    item: RecoveryItem,
    stored_body: ObjectBody,
    before_change: Callable[[], None],
    *,
    dry_run: bool = False,
) -> CreateResult:
    """Create one object from the backup, unless its name is taken.

    Raises only the errors that affect all objects alike, such as Unreachable and AuthFailed.
    """
    for _ in range(MAX_WRITE_ATTEMPTS):
        try:
            return _try_create_object(live_objects, item, stored_body, before_change, dry_run)
        except DatabaseFull:
            raise
        except (WriteUnconfirmed, Conflict) as error:
            refusal = error.message  # retry, because the next attempt reads the current state
        except (Forbidden, InvalidObject, NotFound) as error:
            return CreateResult(sanitize(error.message))
    # An unconfirmed write may have succeeded after all.
    if live_objects.find(make_object_ref(stored_body)):
        return CreateResult(existed=True)
    return CreateResult(sanitize(refusal))


def _try_create_object(
    live_objects: LiveObjects,
    item: RecoveryItem,
    stored_body: ObjectBody,
    before_change: Callable[[], None],
    dry_run: bool,
) -> CreateResult:
    """Make one attempt to create the object. For a claim, first release its retained volume."""
    ref = make_object_ref(stored_body)
    if existing := live_objects.find(ref):
        if is_being_deleted(existing):
            return CreateResult("An object with this name is being deleted.")
        return CreateResult(existed=True)
    body = prepare_create_body(stored_body, item.reason, live_objects.find)
    if item.reason is DispositionReason.VOLUME_KEPT and not dry_run:
        volume = live_objects.find(make_volume_ref(stored_body))
        if volume is None or classify_claim(stored_body, volume).reason is not DispositionReason.VOLUME_KEPT:
            return CreateResult(
                f"Its volume {sanitize(item.detail)} was deleted or taken since the plan was made."
            )
        if patch := make_volume_release_patch(volume):
            before_change()
            live_objects.api.patch(live_objects.find_object_path(make_volume_ref(stored_body)), patch)

    def send_create(attempt: ObjectBody, reassigned: str) -> CreateResult:
        before_change()
        try:
            live_objects.api.create(live_objects.find_collection_path(ref), attempt, dry_run=dry_run)
        except AlreadyExists:
            return CreateResult(existed=True)
        return CreateResult(reassigned=reassigned)

    *earlier_attempts, last_attempt = iter_create_attempts(body)
    # If the server rejects a body as invalid, try the next one. Only the last rejection is raised.
    for attempt in earlier_attempts:
        with suppress(InvalidObject):
            return send_create(*attempt)
    return send_create(*last_attempt)
