"""Makes cases: from a seed, as a sweep, or by simplifying one that fails."""

import random
from dataclasses import replace
from itertools import product

from tests.search.case import (
    Backups,
    Case,
    Conduct,
    Faults,
    Login,
    Moment,
    Occurrence,
    Past,
    Policy,
    Presence,
    SavedState,
    User,
)
from tests.search.events import EVENTS, Scope
from tests.search.focus import find_focus
from tests.search.scenes import SCENES
from tests.search.starts import STARTS
from tests.search.variations import add_login_obstacles, vary_case

_MOMENTS = {Moment.PLANNING: 1, Moment.BEFORE: 7, Moment.QUESTION: 4, Moment.COMMAND: 4, Moment.WAIT: 4}
_PRESENCES = {
    Presence.RUNNING: 4,
    Presence.PAUSED: 2,
    Presence.KILLED: 1,
    Presence.AWAY: 2,
    Presence.LEFT: 1,
    Presence.CANCELLED: 1,
}
_POLICIES = {Policy.RESUME: 4, Policy.UNDO: 1, Policy.ABANDON: 1}
_FAULT_SECONDS = (0, 0, 20, 200)
AIMED_SHARE, SCENE_SHARE = 0.7, 0.1  # of the cases
_AIMED_MOMENTS = {Moment.PLANNING: 2, Moment.DECISION: 6, Moment.CHANGE: 4}
_AIMED_PRESENCES = {Presence.RUNNING: 5, Presence.PAUSED: 4, Presence.KILLED: 1, Presence.LEFT: 1}
PROPOSAL_SHARE, CALM_SHARE = (
    0.4,
    0.4,
)  # of the cases with an unprepared user; calm ones have only lasting faults
_LOGINS = {Login.TOKEN: 1, Login.NONE: 4, Login.NEW_TOKEN: 2, Login.EXPIRED_TOKEN: 1, Login.DEAD_BALANCER: 1}
_BACKUPS = {Backups.OWN: 2, Backups.ON_HOST: 3, Backups.LOCAL: 2, Backups.IN_STORE: 2}
_SAVED_STATES = {SavedState.CURRENT: 1, SavedState.NONE: 2, SavedState.OUTDATED: 1}
_FAULTS = {Faults.PASSING: 1, Faults.LASTING: 3}
_LASTING_EVENTS = ("clock-drifts", "fault-kubelet", "read-errors", "fault-disk-full")
_NEED_OWN_BACKUPS = ("backup-", "prune", "restore-again", "undo-half-done")


def draw_weighted(chance, weights):
    return chance.choices(list(weights), list(weights.values()) if any(weights.values()) else None)[0]


def _list_targets(event, size):
    hosts = list(range(1, size + 1))
    return {Scope.CLUSTER: [0], Scope.ONE_HOST: hosts, Scope.ANY_HOSTS: [0] * size + hosts}[
        EVENTS[event].scope
    ]


def _select_events(start, events):
    return [name for name in events if STARTS[start].has_bmc or not EVENTS[name].needs_bmc] or ["nothing"]


def _draw_start(chance, name, seed):
    start = STARTS[name]
    size = draw_weighted(chance, {size: 6 if size == 3 else 1 for size in start.sizes})
    transport = draw_weighted(
        chance, {transport: 2 if transport == "ssh" else 1 for transport in start.transports}
    )
    return Case(name, chance.choice(start.releases), size, transport, draw_weighted(chance, _POLICIES), seed)


def draw_case(seed, starts=STARTS, events=EVENTS):
    """Return the case of a seed.

    It has one to four events anywhere, or one or two that bear on the procedure's decisions. With more,
    most runs would be refused before they get there. Or it plays one of the scenes.
    """
    chance = random.Random(seed)
    case = _draw_start(chance, draw_weighted(chance, {name: STARTS[name].weight for name in starts}), seed)
    focus = find_focus(case.start)
    case = replace(
        case, traits=tuple(trait for trait, share in focus.traits.items() if chance.random() < share)
    )
    aimed = {name: focus.events[name] for name in _select_events(case.start, events) if name in focus.events}
    share = chance.random() if aimed else AIMED_SHARE
    if share < AIMED_SHARE:
        return vary_case(replace(case, occurrences=_draw_aimed_occurrences(chance, case, aimed)))
    scenes = [s for s in SCENES if s.start in starts and all(o.event in events for o in s.occurrences)]
    if scenes and share > 1 - SCENE_SHARE:
        return add_login_obstacles(draw_scene_case(seed, chance.choice(scenes)))
    occurrences = []
    for _ in range(chance.randint(1, 4)):
        event = draw_weighted(
            chance, {name: EVENTS[name].weight for name in _select_events(case.start, events)}
        )
        # The last steps of a plan mostly verify, and faults often come together.
        position, moment = chance.randrange(chance.choice((600, 1000))), draw_weighted(chance, _MOMENTS)
        if occurrences and chance.random() < 0.25:
            position, moment = occurrences[-1].position, occurrences[-1].moment
        host, presence = chance.choice(_list_targets(event, case.size)), draw_weighted(chance, _PRESENCES)
        occurrences.append(Occurrence(event, host, position, moment, presence, chance.choice(_FAULT_SECONDS)))
    return vary_case(replace(case, occurrences=tuple(occurrences)))


def draw_unprepared_case(seed, starts=STARTS, events=EVENTS):
    """Return the case of a seed with a user who is not prepared, and the faults that this user finds."""
    chance = random.Random(f"user {seed}")
    proposals = [name for name in starts if not STARTS[name].weight]
    case = draw_case(seed, proposals if proposals and chance.random() < PROPOSAL_SHARE else starts, events)
    user = User()
    while user.is_prepared:
        user = _draw_user(chance, case)
    occurrences = () if chance.random() < CALM_SHARE else case.occurrences
    lasting = [name for name in _LASTING_EVENTS if name in events and user.faults is Faults.LASTING]
    for event in chance.sample(lasting, min(len(lasting), chance.choice((0, 1, 1, 1, 2)))):
        # In an outage, the host that matters is whichever one is left.
        is_on_all = case.start in proposals and chance.random() < 0.25
        host = 0 if is_on_all else chance.randint(1, case.size)
        occurrences = (Occurrence(event, host, moment=Moment.PLANNING), *occurrences)
    return replace(case, user=user, occurrences=occurrences)


def _draw_user(chance, case):
    user = User(*(draw_weighted(chance, weights) for weights in (_LOGINS, _BACKUPS, _SAVED_STATES, _FAULTS)))
    if case.transport == "api" and user.login is not Login.NEW_TOKEN:  # nothing could stand in for it
        user = replace(user, login=Login.TOKEN)
    return replace(user, backups=Backups.OWN) if case.start.startswith(_NEED_OWN_BACKUPS) else user


def draw_scene_case(seed, scene):
    case = _draw_start(random.Random(f"scene {seed}"), scene.start, seed)
    if any(occurrence.event in ("api-refused", "member-crashes") for occurrence in scene.occurrences):
        case = replace(case, transport="ssh")  # over an API that is down, the locks refuse first
    return replace(case, size=scene.size or case.size, occurrences=scene.occurrences, traits=scene.traits)


def _draw_aimed_occurrences(chance, case, weights):
    occurrences = []
    for _ in range(chance.choice((1, 1, 2))):
        event, moment = draw_weighted(chance, weights), draw_weighted(chance, _AIMED_MOMENTS)
        host, presence = (
            chance.choice(_list_targets(event, case.size)),
            draw_weighted(chance, _AIMED_PRESENCES),
        )
        position = chance.randrange(1000)
        occurrences.append(Occurrence(event, host, position, moment, presence, chance.choice((0, 0, 0, 200))))
    return tuple(occurrences)


def list_sweep_cases(trials, seed, starts=STARTS, events=EVENTS):
    """Return a case for each start, release, size, transport, step, event and host, shuffled.

    The seed chooses the variant of each start, and what etcdtui and the user do.
    """
    chance, cases = random.Random(seed), []
    for name in starts:
        for settings in product(STARTS[name].releases, STARTS[name].sizes, STARTS[name].transports):
            case, step_count = _find_plannable_variant(trials, chance, Case(name, *settings))
            targets = sorted(
                {
                    (event, host)
                    for event in _select_events(name, events)
                    for host in _list_targets(event, case.size)
                }
            )
            for index, (event, host) in product(range(step_count), targets):
                position = (1000 * index + 500) // step_count
                occurrence = Occurrence(
                    event, host, position, Moment.BEFORE, draw_weighted(chance, _PRESENCES)
                )
                cases.append(
                    replace(case, policy=draw_weighted(chance, _POLICIES), occurrences=(occurrence,))
                )
    chance.shuffle(cases)
    return cases


def _find_plannable_variant(trials, chance, case):
    for _ in range(30):
        variant = replace(case, seed=chance.randrange(1_000_000))
        if step_count := trials.count_steps(variant):
            return variant, step_count
    raise AssertionError(f"Every plan of this start was refused, such as that of {variant}.")


def shrink(trials, result):
    """Return the result of the simplest similar case with the same violation."""
    for case in _list_simpler_cases(result.case):
        if (simpler := trials.run(case)).signature == result.signature:
            return shrink(trials, simpler)
    return result


def _list_simpler_cases(case):
    items = case.occurrences
    for name, default in vars(User()).items():
        if getattr(case.user, name) != default:
            yield replace(case, user=replace(case.user, **{name: default}))
    for name in ("later", "returns", "kubeconfig", "hours"):
        if (conduct := replace(case.conduct, **{name: getattr(Conduct, name)})) != case.conduct:
            yield replace(case, conduct=conduct)
    for name, default in vars(Past()).items():
        if getattr(case.past, name) != default:
            yield replace(case, past=replace(case.past, **{name: default}))
    for trait in case.traits:
        yield replace(case, traits=tuple(other for other in case.traits if other is not trait))
    for index in range(len(items)):
        yield replace(case, occurrences=items[:index] + items[index + 1 :])
    for index, item in enumerate(items):
        if item.presence is not Presence.RUNNING:
            simpler = replace(item, presence=Presence.RUNNING)
            yield replace(case, occurrences=(*items[:index], simpler, *items[index + 1 :]))
