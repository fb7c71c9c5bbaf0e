"""The orders of a replacement that matter for safety. No regeneration changes these."""

import pytest

from tests.support.procedures.plan_variants import REPLACEMENTS
from tests.support.procedures.replacements import list_keys

pytestmark = pytest.mark.tier("ci")

LOSSES = ("stop", "power off", "remove", "old node", "secrets", "machine old")
ALWAYS = [
    *((check, loss) for check in ("state", "take", "manifest", "backup") for loss in LOSSES),
    *(("right one", later) for later in ("stop", "remove")),
    *(("pause pool", later) for later in ("remove", "old node", "machine old")),
    ("stop", "aside"),
    ("aside", "remove"),
    ("guard holds", "remove"),
    ("power off", "remove"),
    ("remove", "old node"),
    ("remove", "secrets"),
    ("old node", "secrets"),  # the operator issues them again for as long as the Node exists
    ("secrets", "redeploy"),
    ("remove 2", "machine new"),  # the operator adds no member while a failed one is listed
    ("machine new", "scale"),
    ("scale", "whole"),
    ("whole", "resume pool"),
]
FOR_FAILED_MEMBER = [("remove", "machine old"), ("remove", "machine new"), ("scale", "guard on")]
FOR_KEPT_HOST = [("aside", "guard off"), ("guard off", "remove")]
FOR_EXCHANGE = [("scale", "power off"), ("scale", "remove"), ("scale", "machine old")]


def assert_before(simulate, earlier, later, applies_to=lambda decision: True):
    plans = {variant.name: variant.make_plan_once(simulate) for variant in REPLACEMENTS}
    keys_by_name = {
        name: list_keys(plan)
        for name, plan in plans.items()
        if applies_to(plan.decision.members[0]) and {earlier, later} <= set(list_keys(plan))
    }
    assert keys_by_name, "no variant has both steps"
    assert not [name for name, keys in keys_by_name.items() if keys.index(earlier) > keys.index(later)]


@pytest.mark.parametrize(("earlier", "later"), ALWAYS)
def test_every_replacement_keeps_the_order(simulate, earlier, later):
    assert_before(simulate, earlier, later)


@pytest.mark.parametrize(("earlier", "later"), FOR_FAILED_MEMBER)
def test_failed_member_leaves_before_its_successor_comes(simulate, earlier, later):
    assert_before(simulate, earlier, later, lambda decision: not decision.is_exchange)


@pytest.mark.parametrize(("earlier", "later"), FOR_KEPT_HOST)
def test_guard_is_turned_off_between_stopping_a_member_and_removing_it(simulate, earlier, later):
    assert_before(simulate, earlier, later, lambda decision: decision.stops_etcd)


@pytest.mark.parametrize(("earlier", "later"), FOR_EXCHANGE)
def test_healthy_member_leaves_only_after_its_successor_votes(simulate, earlier, later):
    assert_before(simulate, earlier, later, lambda decision: decision.is_exchange)


def test_every_replacement_offers_a_backup(simulate):
    assert all("backup" in list_keys(variant.make_plan_once(simulate)) for variant in REPLACEMENTS)
