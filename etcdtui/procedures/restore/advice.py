"""Gives the advice on a restore from a survey, with the survivor that a plan would choose. No I/O."""

from __future__ import annotations

from collections.abc import Sequence

from etcdtui.errors import NotAllowed
from etcdtui.model.advice.restore_advice import RestoreAdvice, SurvivorOffer, advise_restore
from etcdtui.model.backups.locations import Backup
from etcdtui.procedures.restore.surveying.survey import Survey
from etcdtui.procedures.restore.survivor_route import choose_survivor_route, list_survivor_routes


def advise_on_survey(survey: Survey, backups: Sequence[Backup] | None = None) -> RestoreAdvice:
    """Return the advice for these ``backups``, by default for all that are known."""
    view = survey.view
    offer: SurvivorOffer | str
    try:
        route = choose_survivor_route(survey, None)
        others = (other for other in list_survivor_routes(survey) if other.survivor != route.survivor)
        offer = SurvivorOffer(
            route.survivor, route.lost, tuple(SurvivorOffer(other.survivor, other.lost) for other in others)
        )
    except NotAllowed as refusal:
        offer = refusal.message
    return advise_restore(
        view, survey.data.databases, view.known_backups if backups is None else backups, offer
    )
