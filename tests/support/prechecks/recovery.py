"""Recovery of a namespace: what must make each step refuse."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

from etcdtui.local_files import sha256_of
from etcdtui.procedures.recover.decision import Source
from etcdtui.procedures.recover.plan import build, decide
from tests.procedures import FakeWorld
from tests.support.prechecks.scene import Scene
from tests.support.recovering import NAMESPACE, SHOP, StoringApi, find_path, make, store
from tests.views import api


def swap_cluster(scene: Recovery) -> None:
    scene.change_view(api=api(cluster_id="another"))


def change_snapshot(scene: Recovery) -> None:
    source = replace(scene.decided.source, sha256="00" * 32)
    scene.step = build("id", "prod", replace(scene.decided, source=source)).step(scene.step.key)


def delete_namespace(scene: Recovery) -> None:
    terminating = make("Namespace", "shop", {"deletionTimestamp": "2026-09-21T03:00:00Z"})
    scene.world.objects().objects[find_path(NAMESPACE)] = terminating


FAULTS = {"read": (swap_cluster, change_snapshot), "create *": (delete_namespace,)}


class Recovery(Scene):
    """This file stands in for the snapshot, which no step reads here."""

    faults = FAULTS

    def __init__(self) -> None:
        objects, self.world = StoringApi(), FakeWorld()
        self.world.objects = lambda: objects
        source = Source("2026-09-21_020000", __file__, "", sha256_of(Path(__file__)), "ours")
        self.decided = decide(source, [store(body) for body in SHOP], objects)
        self.steps = build("id", "prod", self.decided).steps


SCENES = (Recovery,)
