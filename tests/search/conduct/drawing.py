"""Draws the user's conduct from a random stream of its own."""

import random
from dataclasses import replace

from tests.search.case import Conduct, Departure, Kubeconfig, LaterFault, Login, Occurrence, Person
from tests.search.generation import draw_weighted

CONDUCT_SHARE = 0.3  # of the cases
OTHER_CLUSTER_SHARE = 0.25  # of those, where a kubeconfig is used beside SSH
_RESTORES = ("restore", "enter")
_DEPARTURES = {Departure.DECLINES: 3, Departure.KILLED: 2, Departure.QUITS: 1, Departure.UNATTENDED: 3}
_HOURS = (1, 72, 72, 336)


def draw_conduct(case, share=CONDUCT_SHARE):
    """Return the case as it is, or with a conduct in place of its events, which mostly stop a run early."""
    chance = random.Random(f"conduct {case.seed}")
    if chance.random() >= share:
        return case
    departures = dict(_DEPARTURES)
    if case.start.startswith((*_RESTORES, "undo", "replace")):
        departures[Departure.BY_HAND] = 2
    if case.start.startswith(_RESTORES):
        departures[Departure.FOR_UNDO] = 1
    conduct = Conduct(
        draw_weighted(chance, departures),
        chance.randrange(1000),
        chance.choice(_HOURS),
        chance.choice(list(LaterFault)),
        chance.choice(list(Person)),
    )
    if case.transport == "ssh" and chance.random() < OTHER_CLUSTER_SHARE:
        at_resume = replace(
            conduct, leaves=Departure.KILLED, later=LaterFault.NONE, kubeconfig=Kubeconfig.OTHER_AT_RESUME
        )
        conduct = chance.choice((Conduct(kubeconfig=Kubeconfig.OTHER), at_resume))
        return replace(case, user=replace(case.user, login=Login.TOKEN), conduct=conduct, occurrences=())
    # A restore asks nothing during its outage, unless a step fails.
    if conduct.leaves is Departure.UNATTENDED and case.start.startswith(_RESTORES) and chance.random() < 0.5:
        return replace(case, conduct=conduct, occurrences=(Occurrence("script-fails", position="raise"),))
    return replace(case, conduct=conduct, occurrences=())
