"""The faults that must block each step of a namespace recovery."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

from etcdtui.local_files import compute_sha256
from etcdtui.procedures.recover.decision import RecoverySource
from etcdtui.procedures.recover.plan import build, decide_recovery
from tests.procedures import FakeWorld
from tests.support.prechecks.scene import Scene
from tests.support.recovering import NAMESPACE, SHOP, StoringApi, find_path, make, store
from tests.views import api


def swap_cluster(scene: Recovery) -> None:
    scene.change_view(api=api(cluster_id="another"))


def change_snapshot(scene: Recovery) -> None:
    source = replace(scene.decided.source, sha256="00" * 32)
    scene.step = build("id", "prod", replace(scene.decided, source=source)).get_step(scene.step.key)


def delete_namespace(scene: Recovery) -> None:
    terminating = make("Namespace", "shop", {"deletionTimestamp": "2026-09-21T03:00:00Z"})
    scene.context.get_api_client().objects[find_path(NAMESPACE)] = terminating


FAULTS = {"read": (swap_cluster, change_snapshot), "create *": (delete_namespace,)}


class Recovery(Scene):
    """This file stands in for the snapshot, which no step reads here."""

    faults = FAULTS

    def __init__(self) -> None:
        objects, self.context = StoringApi(), FakeWorld()
        self.context.get_api_client = lambda: objects
        source = RecoverySource("2026-09-21_020000", __file__, "", compute_sha256(Path(__file__)), "ours")
        self.decided = decide_recovery(source, [store(body) for body in SHOP], objects)
        self.steps = build("id", "prod", self.decided).steps


SCENES = (Recovery,)
