"""Risks that the user can accept by typing a phrase. The quorum check can never be overridden. Pure."""

from collections.abc import Iterable
from dataclasses import dataclass

from etcdtui.guidance.refusals import Refusal
from etcdtui.model.obstacles.obstacle import OUTAGE_ACCEPTANCE, Acceptance, Obstacle


@dataclass(frozen=True, slots=True)
class AcceptableRisk:
    """A risk, and the phrase that accepts it.

    ``key`` is the code of the refusal that it overrides. The keys of a restore's risks predate those codes.
    """

    key: str
    title: str
    sentence: str
    phrase: str
    node: str = ""  # set if several nodes can have this risk
    causes: tuple[str, ...] = ()  # the faults that it covers, if it is limited to some


def list_risks(obstacles: Iterable[Obstacle]) -> tuple[AcceptableRisk, ...]:
    """Return the obstacles that the user can accept, in the form in which a decision stores them.

    Those with the same acceptance are one risk, because its phrase is typed once.
    """
    sentences: dict[tuple[Refusal, Acceptance], list[str]] = {}
    for obstacle in obstacles:
        if obstacle.acceptance:
            sentences.setdefault((obstacle.code, obstacle.acceptance), []).append(obstacle.sentence)
    return tuple(
        AcceptableRisk(
            code, acceptance.title, " ".join(reasons), acceptance.phrase, acceptance.node, acceptance.causes
        )
        for (code, acceptance), reasons in sentences.items()
    )


def make_outage_risk(sentence: str) -> AcceptableRisk:
    return AcceptableRisk(Refusal.OUTAGE, OUTAGE_ACCEPTANCE.title, sentence, OUTAGE_ACCEPTANCE.phrase)


def make_version_defect_risk(cluster: str, defect: str) -> AcceptableRisk:
    """Return the risk for a known defect. ``defect`` says what a defragmentation can do to the running
    version.
    """
    return AcceptableRisk(Refusal.VERSION_DEFECT, "Accept the risk of this version", defect, cluster)
