"""Runs `etcdtui demo --drill`: injects a fault into a lab, opens the dashboard, and reports the result."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Callable
from contextlib import AbstractContextManager
from functools import partial
from typing import TYPE_CHECKING

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.cli.dashboard import open_dashboard
from etcdtui.config.user import get_state_directory
from etcdtui.drill import drill_text
from etcdtui.drill.catalogue import DRILLS, find_drill
from etcdtui.drill.debrief import evaluate_drill
from etcdtui.drill.manual_steps import find_lab_work
from etcdtui.drill.pace import DEMO_INTERVALS
from etcdtui.drill.run import DrillSession
from etcdtui.errors import ConfigError, EtcdTuiError

if TYPE_CHECKING:
    from etcdtui.config.clusters import ClusterConfig
    from etcdtui.lab.demo import Lab
    from etcdtui.monitoring import Cluster


EXIT_GOAL_REACHED, EXIT_GOAL_NOT_REACHED = 0, 1
LIST_DRILLS = "list"


def run_drill(
    options: argparse.Namespace, start_lab: Callable[[int], AbstractContextManager[tuple[Lab, ClusterConfig]]]
) -> int:
    """Run a drill. Return 0 if its goal was reached, otherwise 1."""
    name: str = options.drill
    if name == LIST_DRILLS:
        print("\n".join(drill_text.format_drill_list(DRILLS)))
        return EXIT_GOAL_REACHED
    selected_drill = find_drill(name)
    if options.nodes not in (None, selected_drill.node_count):
        raise ConfigError(f"The drill {name} has {selected_drill.node_count} nodes.", "Omit --nodes.")
    if not (sys.stdin.isatty() and sys.stdout.isatty()):
        raise ConfigError(
            "A drill needs a terminal.",
            Advice("Only the list works without one:", ShellCommand("etcdtui demo --drill list")),
        )
    with start_lab(selected_drill.node_count) as (lab, cluster):
        session = DrillSession(selected_drill, lab, cluster, get_state_directory())
        print("setting up the incident")
        session.prepare(print)
        print("\n".join(drill_text.format_briefing(selected_drill, lab.directory)))
        try:
            _run_session(session, lab, cluster, mouse=not options.no_mouse)
            report = evaluate_drill(selected_drill, session.collect_facts())
        finally:
            session.close()
        print("\n".join(drill_text.format_evaluation(report)))
        return EXIT_GOAL_REACHED if report.goal_reached else EXIT_GOAL_NOT_REACHED


def _run_session(session: DrillSession, lab: Lab, config: ClusterConfig, *, mouse: bool) -> None:
    """Open the dashboard, and reopen it until the drill's goals are met or the user gives up."""
    from etcdtui.drill.lab_findings import collect_lab_findings
    from etcdtui.drill.observer import ObservedCluster
    from etcdtui.procedures.service import Operations
    from etcdtui.ui.lab_app import LabTui

    def make_app(cluster: Cluster) -> LabTui:
        operations = Operations(cluster, get_state_directory(), DEMO_INTERVALS)
        observed = ObservedCluster(cluster, session.record_diagnosis)
        return LabTui(observed, operations, collect_lab_findings, partial(find_lab_work, lab))

    _read_input("Press Enter to open etcdtui. ")
    session.start()
    while True:
        open_dashboard(config, make_app, mouse=mouse)
        print("checking the lab")
        unmet_goals = session.read_state().list_unmet_goals(session.drill.node_count)
        if not unmet_goals or not _confirm_return_to_dashboard(session, unmet_goals):
            return


def _confirm_return_to_dashboard(session: DrillSession, unmet_goals: tuple[str, ...]) -> bool:
    """Ask whether to return to the dashboard. The same prompt accepts manual actions on the machines."""
    print("\n".join(drill_text.format_unreached_goal(unmet_goals)))
    while True:
        line = _read_input("drill> ")
        if line is None or line in {"end", "q", "quit"}:
            return False
        if not line:
            return True
        if line == "?":
            print("\n".join(drill_text.format_manual_actions()))
            continue
        try:
            message = session.run_manual_action(line)
        except EtcdTuiError as error:
            message = str(error)
        print("\n".join(drill_text.wrap_paragraph(message)))


def _read_input(prompt: str) -> str | None:
    """Return the line that the user types, or None at the end of input."""
    try:
        return input(prompt).strip()
    except EOFError:
        print()
        return None
