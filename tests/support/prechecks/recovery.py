"""The faults that must block each step of a namespace recovery."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

from etcdtui.local_files import compute_sha256
from etcdtui.procedures.recover.decision import RecoverySource
from etcdtui.procedures.recover.plan import build, decide_recovery
from etcdtui.procedures.recover.scope import RecoveryScope
from tests.support.clusters.views import make_api_reading
from tests.support.prechecks.scenario import Scenario
from tests.support.procedures.fakes import FakeContext
from tests.support.shop_namespace import (
    NAMESPACE,
    SHOP,
    FakeObjectApi,
    find_path,
    make_object,
    make_stored_object,
)


def swap_cluster(scenario: Recovery) -> None:
    scenario.change_view(api=make_api_reading(cluster_id="another"))


def change_snapshot(scenario: Recovery) -> None:
    source = replace(scenario.decision.source, sha256="00" * 32)
    scenario.step = build("id", "prod", replace(scenario.decision, source=source)).get_step(scenario.step.key)


def delete_namespace(scenario: Recovery) -> None:
    terminating = make_object("Namespace", "shop", {"deletionTimestamp": "2026-09-21T03:00:00Z"})
    scenario.context.get_api_client().objects[find_path(NAMESPACE)] = terminating


FAULTS = {"read": (swap_cluster, change_snapshot), "create *": (delete_namespace,)}


class Recovery(Scenario):
    """This file stands in for the snapshot, which no step reads here."""

    faults = FAULTS

    def __init__(self) -> None:
        objects, self.context = FakeObjectApi(), FakeContext()
        self.context.get_api_client = lambda: objects
        source = RecoverySource("2026-09-21_020000", __file__, "", compute_sha256(Path(__file__)), "ours")
        self.decision = decide_recovery(
            source, RecoveryScope([make_stored_object(body) for body in SHOP]), objects
        )
        self.steps = build("id", "prod", self.decision).steps


SCENARIOS = (Recovery,)
