"""Make the screenshots of the README from a real lab: ``python screenshots/make.py [DIRECTORY]``.

The program runs as in the demo, without a terminal, and its screen is saved as SVG. Run it on an idle
machine.
"""

from __future__ import annotations

import asyncio
import re
import sys
import time
from collections.abc import Callable
from pathlib import Path

from textual.pilot import Pilot

from etcdtui.config import clusters
from etcdtui.drill.demo import INITIAL_BACKUP_COUNT, Demo, collect_demo_findings
from etcdtui.lab.demo import Lab
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.findings.finding import Severity
from etcdtui.monitoring import Cluster
from etcdtui.procedures.states import GateKind, StepState
from etcdtui.ui.app import EtcdTui
from etcdtui.ui.logs.screen import LogScreen
from etcdtui.ui.procedure.screen import ProcedureScreen
from etcdtui.ui.restore.advice_page import RestoreAdviceScreen

DASHBOARD_SIZE, DIAGNOSIS_SIZE, PLAN_SIZE = (130, 40), (100, 23), (100, 20)
LOGS_SIZE = (130, 36)
GRAPH_FILL_SECONDS = 110.0  # seconds for the graphs to fill
WAIT_TIMEOUT = 180.0


class Camera:
    """Drives the program against the lab, and saves screenshots to a directory."""

    def __init__(self, lab: Lab, app: EtcdTui, pilot: Pilot[None], directory: Path) -> None:
        self.lab, self.app, self.pilot, self.directory = lab, app, pilot, directory

    async def wait_for(self, condition: Callable[[], object]) -> None:
        deadline = time.monotonic() + WAIT_TIMEOUT
        while not condition():
            if time.monotonic() > deadline:
                self.take_screenshot("stuck")
                raise SystemExit("The screen did not reach the expected state. See stuck.svg.")
            await self.pilot.pause(0.2)

    async def press(self, *keys: str) -> None:
        """Press the keys slowly, because a new page ignores keys for a moment."""
        for key in keys:
            await self.pilot.pause(1.5)
            await self.pilot.press(key)

    def take_screenshot(self, name: str) -> None:
        svg = self.app.export_screenshot(title="etcdtui")
        # Use the browser's own monospace font, because a README may not load fonts from elsewhere.
        svg = re.sub(r"@font-face\s*{[^}]*}", "", svg)
        svg = svg.replace("<svg ", '<svg xml:space="preserve" ', 1)  # else some viewers drop leading blanks
        # Strip the lab's directory, so that paths look as they do on a real host.
        root = rf"{re.escape(str(self.lab.directory))}/nodes/[\w-]+"
        svg = re.sub(rf'textLength="[^"]*" ([^>]*>[^<]*?){root}', r"\1", svg)
        (self.directory / f"{name}.svg").write_text(svg, encoding="utf-8")
        print(name)


def has_only_good_findings(app: EtcdTui) -> bool:
    findings = app.state.findings if app.state else ()
    return bool(findings) and all(finding.severity is Severity.GOOD for finding in findings)


def find_waiting_gate(app: EtcdTui) -> GateKind | None:
    """Return the kind of gate that the running procedure is waiting at."""
    run = app.controller.run
    steps = run.procedure.steps if run else ()
    return next(
        (step.gate.kind for step in steps if run and run.records[step.key].state is StepState.WAITING), None
    )


async def capture_scenes(camera: Camera) -> None:
    """Capture a healthy cluster, the replacement of a damaged member, and a restore after quorum is lost."""
    app, pause = camera.app, camera.pilot.pause
    await pause(GRAPH_FILL_SECONDS)
    await camera.wait_for(
        lambda: app.dashboard.backups.row_counts[1] == INITIAL_BACKUP_COUNT and has_only_good_findings(app)
    )
    camera.take_screenshot("dashboard")

    await camera.pilot.resize_terminal(*DIAGNOSIS_SIZE)
    camera.lab.run_action("damage-data", "masternode3")
    await camera.wait_for(lambda: any(finding.cause for finding in app.read_current_state().findings))
    await pause(15)  # until it has crashed often enough to call it a loop
    await camera.press("1", "G", "enter")
    await pause(8)
    camera.take_screenshot("diagnosis")

    await camera.pilot.resize_terminal(*LOGS_SIZE)
    await camera.press("l", "0", "w")
    await camera.wait_for(lambda: isinstance(app.screen, LogScreen) and not app.screen.snapshot.is_loading)
    await pause(2)
    camera.take_screenshot("logs")
    await camera.press("escape")

    await camera.pilot.resize_terminal(*PLAN_SIZE)
    await camera.press("X")
    await camera.wait_for(lambda: isinstance(app.screen, ProcedureScreen))
    await pause(2)
    camera.take_screenshot("replace-plan")

    app.action_home()
    camera.lab.run_action("damage-data", "masternode2")
    await camera.wait_for(lambda: app.read_current_state().health.level is HealthLevel.NO_QUORUM)
    await pause(15)
    await camera.press("R")
    await camera.wait_for(lambda: isinstance(app.screen, RestoreAdviceScreen) and app.screen.survey_result)
    await camera.press("enter", "enter", "enter")
    await camera.wait_for(lambda: isinstance(app.screen, ProcedureScreen))
    while find_waiting_gate(app) is not GateKind.PHRASE:
        await camera.press("enter")
        await pause(1)
        await camera.wait_for(lambda: find_waiting_gate(app))
    await pause(5)
    camera.take_screenshot("restore-gate")


async def run_app_and_capture(lab: Lab, directory: Path) -> None:
    """Run the program against the lab, and take the screenshots."""
    state, configured = lab.directory / "state", clusters.load_config(lab.config).get_cluster(None)
    with Demo(lab, configured, state) as demo:
        cluster = Cluster(configured, state)
        cluster.start_diagnosing()
        app = EtcdTui(cluster, demo.create_operations(cluster), collect_demo_findings)
        async with app.run_test(size=DASHBOARD_SIZE) as pilot:
            await capture_scenes(Camera(lab, app, pilot, directory))


def main() -> None:
    directory = Path(sys.argv[1]) if len(sys.argv) > 1 else Path(__file__).parent
    directory.mkdir(parents=True, exist_ok=True)
    with Lab(on_progress=print) as lab:
        asyncio.run(run_app_and_capture(lab, directory))
    print(f"The screenshots are in {directory}.")


if __name__ == "__main__":
    main()
