"""The faults that must block each step of a namespace recovery."""

from dataclasses import replace
from pathlib import Path

from etcdtui.local_files import compute_sha256
from etcdtui.procedures.recover.decision import RecoverySource
from etcdtui.procedures.recover.plan import build, decide_recovery
from etcdtui.procedures.recover.scope import RecoveryScope
from tests.support.clusters.views import make_api_reading
from tests.support.prechecks.tables import Scenario
from tests.support.procedures.fakes import FakeContext
from tests.support.shop_namespace import (
    NAMESPACE,
    SHOP,
    FakeObjectApi,
    find_path,
    make_object,
    make_stored_object,
)


def swap_cluster(situation):
    context = situation.context
    context.current_view = replace(context.current_view, api=make_api_reading(cluster_id="another"))


def change_snapshot(situation):
    source = replace(situation.decision.source, sha256="00" * 32)
    situation.step = build("id", "prod", replace(situation.decision, source=source)).get_step(
        situation.step.key
    )


def delete_namespace(situation):
    terminating = make_object("Namespace", "shop", {"deletionTimestamp": "2026-09-21T03:00:00Z"})
    situation.context.get_api_client().objects[find_path(NAMESPACE)] = terminating


FAULTS = {
    "read": (swap_cluster, change_snapshot),
    "create *": (delete_namespace, swap_cluster),
    "owners": (swap_cluster,),
}


class RecoverySituation:
    """A step on a fake API. This file stands in for the snapshot, which no precheck parses."""

    def __init__(self, key="read"):
        objects, self.context = FakeObjectApi(), FakeContext()
        self.context.get_api_client = lambda: objects
        source = RecoverySource("2026-09-21_020000", __file__, "", compute_sha256(Path(__file__)), "ours")
        scope = RecoveryScope([make_stored_object(body) for body in SHOP])
        self.decision = decide_recovery(source, scope, objects)
        self.plan = build("id", "prod", self.decision)
        self.step = self.plan.get_step(key)

    def open_context(self):
        return self.context

    def close(self):
        pass


def recover(cluster, etcdtui):
    return RecoverySituation().plan


SCENARIO = Scenario(recover, FAULTS)
