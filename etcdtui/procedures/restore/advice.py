"""Gives the advice on a restore from a survey, with the survivor that a plan would choose. No I/O."""

from collections.abc import Sequence
from dataclasses import replace

from etcdtui.errors import NotAllowed
from etcdtui.model.backups.locations import Backup
from etcdtui.model.cluster.storage.surviving_data import Survivor
from etcdtui.model.planning.backup_proposal import list_restore_choices
from etcdtui.model.planning.restore_advice import (
    RestoreAdvice,
    SurvivorOffer,
    add_first_repair,
    advise_restore,
)
from etcdtui.procedures.restore.host_obstacles import find_common_obstacle
from etcdtui.procedures.restore.surveying.survey import Survey
from etcdtui.procedures.restore.survivor_choice import (
    assess_survivor_loss,
    describe_usual_loss,
    list_continuable_data,
    require_no_later_restore,
)
from etcdtui.procedures.restore.survivor_route import choose_survivor_route


def advise_on_survey(survey: Survey, backups: Sequence[Backup] | None = None) -> RestoreAdvice:
    """Return the advice for these ``backups``, by default for all that are known."""
    view, databases = survey.view, list_continuable_data(survey)
    survivor, obstacle = next(iter(databases), None), None
    try:
        survivor = choose_survivor_route(survey, None).survivor
    except NotAllowed as refusal:
        obstacle = refusal
    offer: SurvivorOffer | str = obstacle.message if obstacle else ""
    if survivor is not None:
        others = tuple(_make_offer(survey, other) for other in databases if other.host != survivor.host)
        offer = replace(_make_offer(survey, survivor), others=others)
    advice = advise_restore(
        view, survey.data.databases, list_restore_choices(view) if backups is None else backups, offer
    )
    if survivor is not None and advice.survivor_offer and _has_later_restore(survey, survivor):
        advice = replace(advice, prefers_survivor=True)  # its plan asks which cluster is to go on
    if not advice.prefers_survivor:
        obstacle = find_common_obstacle(view)
    return advice if obstacle is None else add_first_repair(advice, obstacle.message, obstacle.next_step)


def _has_later_restore(survey: Survey, survivor: Survivor) -> bool:
    try:
        require_no_later_restore(survey, survivor)
    except NotAllowed:
        return True
    return False


def _make_offer(survey: Survey, survivor: Survivor) -> SurvivorOffer:
    try:
        route = choose_survivor_route(survey, survivor.host)
    except NotAllowed:  # the plan will name the repair of its host
        lost, _ = assess_survivor_loss(survey, survivor)
        return SurvivorOffer(survivor, lost)
    return SurvivorOffer(survivor, route.lost, usual_loss=describe_usual_loss(survey, survivor))
