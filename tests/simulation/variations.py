"""How the clusters of replacements, exchanges and restores differ from the usual one."""

from __future__ import annotations

import random
from dataclasses import replace

from tests.simulation.case import Trait
from tests.simulation.starts import STARTS

OTHER_RELEASE_SHARE = 0.5
SLOW_LINK_SHARE = 0.5
_RELEASES = ("4.12", "4.14", "4.22", "4.22")
_RELEASES_WITHOUT_HOOKS = ("4.5", "4.10")
_NAME_STYLES = {Trait.LONG_NAMES: "long", Trait.MISLEADING_NAMES: "misleading"}


def vary_case(case):
    """Return the case on another cluster. Its seed decides, and leaves the rest of the case as it was."""
    start, chance = STARTS[case.start], random.Random(f"variation {case.seed}")
    if case.start.startswith(("restore", "undo", "enter")) and chance.random() < SLOW_LINK_SHARE:
        return replace(case, traits=(*case.traits, Trait.SLOW_LINK))
    if not case.start.startswith(("replace", "exchange")) or not start.cluster.get("has_operator", True):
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
    return replace(case, release=release, size=size, traits=case.traits + traits)


def choose_cluster_options(traits):
    """Return the options of ``SimulatedCluster`` that these traits stand for."""
    options = {
        Trait.IPV6: {"ipv6": True},
        Trait.GROWN: {"installed_size": 3},
        Trait.STATIC_ADDRESSES: {"static_addresses": True},
        **{trait: {"names": style} for trait, style in _NAME_STYLES.items()},
    }
    return {name: value for trait in options if trait in traits for name, value in options[trait].items()}
