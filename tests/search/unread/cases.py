"""Which sources are withheld in a state, and from which command."""

import random
from dataclasses import dataclass, replace

from etcdtui.model.cluster.platform_facts import ApiPart
from tests.search.unread.commands import Command
from tests.sim.withholding import Source, Way, Withheld, parse_withheld

# Around the ends of the commands' waits: for SSH, a verdict, all sources, the probes, and etcd.
LATE_SECONDS = (2.0, 4.0, 7.0, 9.5, 10.5, 12.0, 15.0, 21.0, 31.0)
MAX_SET_SIZE = 4
_SOURCE_WEIGHTS = {Source.API: 3, Source.PART: 3, Source.SSH: 4, Source.FACTS: 2}  # the others have 1


@dataclass(frozen=True)
class Case:
    state: str
    command: Command
    withheld: tuple[Withheld, ...]

    def __str__(self):
        return "+".join(map(str, (self.state, self.command, *self.withheld)))


@dataclass(frozen=True)
class Effort:
    """The mean number of cases for each state. With ``all_ways``, each source alone is withheld in all
    four ways, and otherwise in a seeded one.
    """

    all_ways: bool = False
    sets: float = 2
    status: float = 1
    plans: float = 0.5
    restore: float = 0.25


def parse_case(text):
    """Read what ``str`` makes of a case. Raises ValueError."""
    state, command, *withheld = text.split("+")
    return Case(state, Command(command), tuple(map(parse_withheld, withheld)))


def list_sources(view):
    """Return the source and the name of everything that can be withheld."""
    hosts = [host.name for host in view.hosts]
    per_host = (Source.SSH, Source.FACTS, Source.PROBE, Source.LOG, Source.ENDPOINT)
    api = [(Source.API, ""), *((Source.PART, part.value) for part in ApiPart)] if view.api_configured else []
    return [
        *api,
        (Source.SSH, ""),
        *((source, name) for source in per_host for name in hosts),
        *((Source.LOCATION, listing.location.name) for listing in view.locations),
    ]


def generate_single_cases(state, view, effort, chance):
    for source, name in list_sources(view):
        for way in Way if effort.all_ways else [chance.choice(list(Way))]:
            yield Case(state, Command.VIEW, (Withheld(source, name, way),))


def generate_seeded_cases(snapshot, view, effort, chance):
    """Yield sets of sources for copies of the view, and single ones and sets for the commands that wait."""
    sources = list_sources(view)
    if view.api.value is None:
        sources = [(source, name) for source, name in sources if source is not Source.PART]
    if snapshot.election_seconds:
        yield from (Case(snapshot.name, command, ()) for command in Command)
    for _ in range(_draw_count(effort.sets, chance)):
        withheld = _draw_withheld(sources, chance.randint(2, MAX_SET_SIZE), chance)
        yield Case(snapshot.name, Command.VIEW, withheld)
    has_quorum = snapshot.cluster.state is not None
    means = {
        Command.STATUS: effort.status,
        Command.PLANS: effort.plans * (1 if has_quorum else 0.5),
        Command.RESTORE: effort.restore * (0.25 if has_quorum else 2),
    }
    for command, mean in means.items():
        # The planners' answers with all sources are expensive, so a state gets several cases or none.
        batch = 1 if command is Command.STATUS else 4
        for _ in range(batch * _draw_count(mean / batch, chance)):
            withheld = _draw_withheld(sources, chance.choice((1, 1, 2, 3)), chance)
            yield Case(snapshot.name, command, tuple(_make_late(item, chance) for item in withheld))


def _draw_count(mean, chance):
    return int(mean + chance.random())


def _draw_withheld(sources, count, chance):
    kinds = list(dict.fromkeys(source for source, _ in sources))
    chosen = {}
    for kind in chance.choices(kinds, [_SOURCE_WEIGHTS.get(kind, 1) for kind in kinds], k=count):
        name = chance.choice([name for source, name in sources if source is kind])
        chosen[kind, name] = Withheld(kind, name, chance.choice(list(Way)))
    return tuple(chosen.values())


def _make_late(item, chance):
    is_late = item.is_silent and chance.random() < 0.4
    return replace(item, way=Way.PENDING, seconds=chance.choice(LATE_SECONDS)) if is_late else item


def make_chance(state, seed):
    return random.Random(f"{state} {seed}")
