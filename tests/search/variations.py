"""How a case's cluster and its past differ from the usual one."""

import random
from dataclasses import replace

from tests.search.case import Moment, Occurrence, Past, Trait, Update
from tests.search.starts import STARTS

OTHER_RELEASE_SHARE = 0.5
SLOW_LINK_SHARE = 0.5
HELD_BACK_SHARE = 0.3  # of the repairs of a process, whose fault holds back a rollout and an update
UPDATE_SHARE, RELIED_ON_UPDATE_SHARE = 0.1, 0.25
_UPTIMES = (5, 20, 60, 150, 300, 600, 900)  # seconds
_RELEASES = ("4.12", "4.14", "4.22", "4.22")
_RELEASES_WITHOUT_HOOKS = ("4.5", "4.10")
_NAME_STYLES = {Trait.LONG_NAMES: "long", Trait.MISLEADING_NAMES: "misleading"}
_HAZARDS = {
    None: 10,
    Trait.OPEN_ROLLOUT: 4,
    Trait.DIED_IN_UPDATE: 4,
    Trait.STRICT_GUARD: 1,
    Occurrence("promotion-delayed", position="remove", seconds=1200): 1,
    Occurrence("pool-updates", position=500, moment=Moment.WAIT): 2,
}
_LOGIN_OBSTACLE_SHARES = {"off-hosts-refuse-key": 0.1, "off-hosts-unknown": 0.5, "off-hosts-boot-slowly": 0.5}
_WITHOUT_NEW_FAULT = ("replace-half", "replace-unreachable", "replace-restored", "replace-surplus")


def vary_case(case):
    """Return the case on another cluster. Its seed decides, and leaves the rest of the case as it was."""
    case = add_login_obstacles(_draw_past(case))
    start, chance = STARTS[case.start], random.Random(f"variation {case.seed}")
    if case.start.startswith(("restore", "undo", "enter")) and chance.random() < SLOW_LINK_SHARE:
        return replace(case, traits=(*case.traits, Trait.SLOW_LINK))
    if case.start == "repair-process" and chance.random() < HELD_BACK_SHARE:
        update = Occurrence("pool-updates", moment=Moment.PLANNING)
        return replace(
            case, traits=(*case.traits, Trait.OPEN_ROLLOUT), occurrences=(update, *case.occurrences)
        )
    if not case.start.startswith(("replace", "exchange")):
        return case
    machines = start.cluster.get("machines", "api")
    is_scripted = case.start.startswith("replace-half")  # with the usual names and Machines
    shares = {
        Trait.IPV6: 0.3,
        Trait.FAILING_INSTALLER: 0.2,
        chance.choice(list(_NAME_STYLES)): 0.4 * (not is_scripted),
        Trait.GROWN: 0.2 * (5 in start.sizes and machines != "set"),
        Trait.STATIC_ADDRESSES: 0.25 * (machines in ("api", "set") and not is_scripted),
        Trait.LATE_BMC_ERROR: 0.2 * (start.has_bmc and not is_scripted),
        Trait.WRONG_INSPECTION: 0.2 * start.has_bmc,
    }
    traits = tuple(trait for trait, share in shares.items() if chance.random() < share)
    releases = _RELEASES
    if Trait.STATIC_ADDRESSES in traits:
        releases = releases[1:]
    elif case.start.startswith("replace") and machines in ("api", "none") and not is_scripted:
        releases += _RELEASES_WITHOUT_HOOKS
    release = chance.choice(releases) if chance.random() < OTHER_RELEASE_SHARE else case.release
    size = case.size
    if Trait.GROWN in traits and size == 3:
        size = chance.choice((4, 5))
    return _add_hazard(replace(case, release=release, size=size, traits=case.traits + traits))


def add_login_obstacles(case):
    """Make it harder to log in to the hosts that return during a restore."""
    has_return = any(occurrence.event == "members-return" for occurrence in case.occurrences)
    if not has_return or not case.start.startswith(("restore", "undo", "enter")):
        return case
    chance = random.Random(f"logins {case.seed}")
    events = [event for event, share in _LOGIN_OBSTACLE_SHARES.items() if chance.random() < share]
    obstacles = (Occurrence(event, moment=Moment.PLANNING) for event in events)
    return replace(case, occurrences=(*case.occurrences, *obstacles))


def _draw_past(case):
    chance, past = random.Random(f"past {case.seed}"), Past()
    if Trait.RESTARTING_MEMBER in case.traits:
        past = replace(past, uptime=chance.choice(_UPTIMES))
    share = (
        RELIED_ON_UPDATE_SHARE
        if case.start.startswith(("maintenance", "prepare", "rolling"))
        else UPDATE_SHARE
    )
    if chance.random() < share:
        past = replace(past, update=chance.choice((Update.PATCH, Update.MINOR)))
    return replace(case, past=past)


def _add_hazard(case):
    """Let an operator be a danger to the last voters of a replacement."""
    if not case.start.startswith("replace") or case.start.startswith(_WITHOUT_NEW_FAULT):
        return case
    chance = random.Random(f"hazard {case.seed}")
    (hazard,) = chance.choices(list(_HAZARDS), list(_HAZARDS.values()))
    if isinstance(hazard, Occurrence):
        return replace(case, occurrences=(*case.occurrences, hazard))
    loses_host = case.start != "replace-crashing" and Trait.ANY_FAULT not in case.traits
    if hazard is None or (hazard is Trait.DIED_IN_UPDATE and not loses_host):
        return case
    return replace(case, traits=(*case.traits, hazard))


def choose_cluster_options(traits):
    """Return the options of ``SimulatedCluster`` that these traits stand for."""
    options = {
        Trait.IPV6: {"ipv6": True},
        Trait.GROWN: {"installed_size": 3},
        Trait.STATIC_ADDRESSES: {"static_addresses": True},
        **{trait: {"names": style} for trait, style in _NAME_STYLES.items()},
    }
    return {name: value for trait in options if trait in traits for name, value in options[trait].items()}
