"""A rule for the procedures that stop a host's pods by moving their manifests."""

from collections.abc import Iterator

from etcdtui.advice_text import attach_command
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.diagnosis.manifest_copies import diagnose_manifest_copy
from etcdtui.model.obstacles.obstacle import Obstacle
from etcdtui.model.obstacles.situation import Situation


def require_no_manifest_copy(situation: Situation) -> Iterator[Obstacle]:
    host = situation.node.host
    if host is None or host.link.problem is not None:
        return
    if copy := diagnose_manifest_copy(situation.label, host.facts.value):
        hint = attach_command(copy.step, copy.command or "", host.name)
        yield Obstacle(Refusal.NO_HOST, f"{copy.summary}, so its pod would keep running", hint)
