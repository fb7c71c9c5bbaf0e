"""Runs `etcdtui demo --drill`: injects a fault into a lab, opens the dashboard, and reports the result."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import TYPE_CHECKING

from etcdtui.cli.dashboard import open_dashboard
from etcdtui.config.user import state_directory
from etcdtui.drill import text as words
from etcdtui.drill.catalogue import DRILLS, drill_of
from etcdtui.drill.debrief import debrief
from etcdtui.drill.run import DrillSession
from etcdtui.errors import ConfigError, EtcdTuiError

if TYPE_CHECKING:
    from etcdtui.config.clusters import ClusterConfig
    from etcdtui.lab.demo import Lab
    from etcdtui.monitoring import Cluster


REACHED, NOT_REACHED = 0, 1
LIST = "list"


def drill(
    options: argparse.Namespace, start_lab: Callable[[int], AbstractContextManager[tuple[Lab, ClusterConfig]]]
) -> int:
    """Run a drill. Return 0 if its goal was reached, otherwise 1."""
    name: str = options.drill
    if name == LIST:
        print("\n".join(words.listing(DRILLS)))
        return REACHED
    chosen = drill_of(name)
    if options.nodes not in (None, chosen.nodes):
        raise ConfigError(f"The drill {name} has {chosen.nodes} nodes.", "Omit --nodes.")
    if not (sys.stdin.isatty() and sys.stdout.isatty()):
        raise ConfigError("A drill needs a terminal.", "Only etcdtui demo --drill list works without one.")
    with start_lab(chosen.nodes) as (lab, cluster):
        scene = DrillSession(chosen, lab, cluster, state_directory())
        print("setting up the incident")
        scene.set(print)
        print("\n".join(words.briefing(chosen, lab.directory)))
        try:
            _run(scene, cluster, mouse=not options.no_mouse)
            seen = debrief(chosen, scene.facts())
        finally:
            scene.close()
        print("\n".join(words.evaluation(seen)))
        return REACHED if seen.reached else NOT_REACHED


def _run(scene: DrillSession, config: ClusterConfig, *, mouse: bool) -> None:
    from etcdtui.drill.demo import find_in_lab
    from etcdtui.drill.observer import ObservedCluster
    from etcdtui.procedures.service import Operations
    from etcdtui.ui.app import EtcdTui

    def make_app(cluster: Cluster) -> EtcdTui:
        operations = Operations(cluster, state_directory())
        return EtcdTui(ObservedCluster(cluster, scene.noted), operations, find_in_lab)

    _ask("Press Enter to open etcdtui. ")
    scene.begin()
    while True:
        open_dashboard(config, make_app, mouse=mouse)
        print("checking the lab")
        lacks = scene.state().lacks(scene.drill.nodes)
        if not lacks or not _again(scene, lacks):
            return


def _again(scene: DrillSession, lacks: tuple[str, ...]) -> bool:
    """Ask whether to return to the dashboard. The same prompt accepts manual actions on the machines."""
    print("\n".join(words.unreached(lacks)))
    while True:
        line = _ask("drill> ")
        if line is None or line in {"end", "q", "quit"}:
            return False
        if not line:
            return True
        if line == "?":
            print("\n".join(words.hands()))
            continue
        try:
            done = scene.hand(line)
        except EtcdTuiError as error:
            done = str(error)
        print("\n".join(words.paragraph(done)))


def _ask(prompt: str) -> str | None:
    """Return the line that the user types, or None at the end of input."""
    try:
        return input(prompt).strip()
    except EOFError:
        print()
        return None
