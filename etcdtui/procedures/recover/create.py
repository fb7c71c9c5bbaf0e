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
    Invalid,
    NotFound,
    WriteUnconfirmed,
)
from etcdtui.procedures.recover.bodies import Body, list_attempts, prepare_body, refer_to, release_volume
from etcdtui.procedures.recover.decision import Item, Reason
from etcdtui.procedures.recover.fates import is_deleting, judge_claim, refer_to_volume
from etcdtui.procedures.recover.live_objects import LiveObjects
from etcdtui.text import clean

# Limits retries after server errors, because a webhook that is down causes one every time.
TRIES = 3


@dataclass(frozen=True, slots=True)
class Outcome:
    """The result of creating one object.

    ``refusal`` says why it was not created, ``existed`` that it was already there, and ``reassigned`` which
    of its fields got new values.
    """

    refusal: str = ""
    existed: bool = False
    renewed: str = ""


def create_object(
    live: LiveObjects, item: Item, stored: Body, before_change: Callable[[], None], *, dry: bool = False
) -> Outcome:
    """Create one object from the backup, unless its name is taken.

    Raises only the errors that affect all objects alike, such as Unreachable and AuthFailed.
    """
    for _ in range(TRIES):
        try:
            return _create(live, item, stored, before_change, dry)
        except DatabaseFull:
            raise
        # The next attempt reads the current state
        except (WriteUnconfirmed, Conflict) as error:
            refusal = error.message
        except (Forbidden, Invalid, NotFound) as error:
            return Outcome(clean(error.message))
    return Outcome(existed=True) if live.find(refer_to(stored)) else Outcome(clean(refusal))


def _create(
    live: LiveObjects, item: Item, stored: Body, before_change: Callable[[], None], dry: bool
) -> Outcome:
    ref = refer_to(stored)
    if found := live.find(ref):
        if is_deleting(found):
            return Outcome("An object with this name is being deleted.")
        return Outcome(existed=True)
    body = prepare_body(stored, item.reason, live.find)
    if item.reason is Reason.VOLUME_KEPT and not dry:
        volume = live.find(refer_to_volume(stored))
        if volume is None or judge_claim(stored, volume).reason is not Reason.VOLUME_KEPT:
            return Outcome(f"Its volume {clean(item.detail)} was deleted or taken since the plan was made.")
        if patch := release_volume(volume):
            before_change()
            live.api.patch(live.find_path(refer_to_volume(stored)), patch)

    def send(attempt: Body, renewed: str) -> Outcome:
        before_change()
        try:
            live.api.create(live.find_collection(ref), attempt, dry=dry)
        except AlreadyExists:
            return Outcome(existed=True)
        return Outcome(renewed=renewed)

    *earlier, last = list_attempts(body)
    for attempt in earlier:
        with suppress(Invalid):
            return send(*attempt)
    return send(*last)
