"""Make the screenshots of the README from a real lab: ``python -m screenshots.make [DIRECTORY]``.

The program runs as in the demo, without a terminal, and its screen is saved as SVG. Run it on an idle
machine. With ``--only NAME ...``, the other pictures stay as they are.
"""

import argparse
import asyncio
import contextlib
import os
import re
import threading
import time
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from pathlib import Path

from textual.pilot import Pilot

from etcdtui.config import clusters
from etcdtui.drill.demo import Demo
from etcdtui.drill.lab_findings import collect_demo_findings
from etcdtui.lab.demo import Lab
from etcdtui.lab.faults.load import NAMESPACE
from etcdtui.lab.hosts.manifests import DEFAULT_QUOTA_BYTES
from etcdtui.lab.paths import DEMO_STORE_NAME
from etcdtui.lab.timing import DEMO_PACE
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.monitoring import Cluster
from etcdtui.procedures.engine.procedure import Gate
from etcdtui.procedures.states import GateKind, StepState
from etcdtui.ui.app import EtcdTui
from etcdtui.ui.logs.screen import LogScreen
from etcdtui.ui.procedure.screen import ProcedureScreen
from etcdtui.ui.rendering.host_roots import hide_host_roots
from etcdtui.ui.restore.advice_page import RestoreAdviceScreen
from etcdtui.ui.theme import DARK_THEME
from screenshots.recording import render_recording
from screenshots.svg_export import Screenshot, capture_screen, remove_text, render_svg

DASHBOARD_SIZE, PAGE_SIZE, SMALL_PAGE_SIZE = (130, 42), (130, 34), (110, 26)
RECORDING_SIZE = (110, 32)
GRAPH_FILL_SECONDS = 45.0
RUNAWAY_SECONDS = 15.0  # how long the database grows, so that the explorer has something to find
CRASH_LOOP_SECONDS = 20.0  # until a member has crashed often enough to call it a loop
WAIT_TIMEOUT = 180.0
OPTIONAL_WAIT_TIMEOUT = 30.0
RESTORE_TIMEOUT = 600.0
STUCK_PICTURE = "stuck"


class Camera:
    """Drives the program against the lab, and saves the screenshots with the given names to a directory."""

    def __init__(
        self, lab: Lab, app: EtcdTui, pilot: Pilot[None], directory: Path, names: Collection[str]
    ) -> None:
        self.lab, self.app, self.pilot, self.directory = lab, app, pilot, directory
        self.names = {*names, STUCK_PICTURE}

    async def wait_for(self, condition: Callable[[], object], max_seconds: float = WAIT_TIMEOUT) -> None:
        deadline = time.monotonic() + max_seconds
        while not condition():
            if time.monotonic() > deadline:
                raise TimeoutError
            await asyncio.sleep(0.2)

    async def wait_until_loaded(self) -> None:
        """Give the page time to finish its background calls. A page that keeps one running is taken as is."""
        await asyncio.sleep(2)
        with contextlib.suppress(TimeoutError):
            await self.wait_for(
                lambda: not any(thread.name.startswith("etcdtui-ui-") for thread in threading.enumerate()),
                OPTIONAL_WAIT_TIMEOUT,
            )
        await asyncio.sleep(2)

    async def run_lab_action(self, action: str, target: str | None = None) -> None:
        await asyncio.to_thread(self.lab.run_action, action, target)

    async def return_to_dashboard(self, size: tuple[int, int]) -> None:
        self.app.action_home()
        await self.pilot.resize_terminal(*size)

    async def press(self, *keys: str) -> None:
        """Press the keys slowly, because a new page ignores keys for a moment."""
        for key in keys:
            await self.pilot.pause(1.5)
            await self.pilot.press(key)

    def take_screenshot(self, name: str, screenshot: Screenshot | None = None) -> None:
        if name not in self.names:
            return
        svg = render_svg(
            remove_text(screenshot or capture_screen(self.app), make_host_root_pattern(self.lab))
        )
        (self.directory / f"{name}.svg").write_text(svg, encoding="utf-8")
        print(name, flush=True)


def make_host_root_pattern(lab: Lab) -> str:
    """Return a pattern for the directory of a lab host. Without it, paths look as they do on a real host."""
    return rf"{re.escape(str(lab.directory))}/nodes/[\w-]+"


def find_open_gate(app: EtcdTui) -> Gate | None:
    """Return the gate that waits for an answer. An answered one stays while its step is checked again."""
    run = app.controller.run
    records = run.records.values() if run else ()
    is_open = any(record.state is StepState.WAITING and not record.answered for record in records)
    return run.gate if run and is_open else None


def is_step_running(app: EtcdTui) -> bool:
    records = app.controller.run.records.values() if app.controller.run else ()
    return any(record.state in (StepState.RUNNING, StepState.VERIFYING) for record in records)


def has_phrase_ahead(app: EtcdTui) -> bool:
    run = app.controller.run
    return run is not None and any(
        step.gate.kind is GateKind.PHRASE and run.records[step.key].state is StepState.PENDING
        for step in run.procedure.steps
    )


def count_backups(app: EtcdTui) -> int:
    return app.dashboard.backups.row_counts[1]


def is_healthy_with_low_quota(app: EtcdTui) -> bool:
    health = app.read_current_state().health
    has_low_quota = all(row.quota and row.quota < DEFAULT_QUOTA_BYTES for row in health.members)
    return health.level is HealthLevel.HEALTHY and has_low_quota


def count_filled_cells(screenshot: Screenshot) -> int:
    return sum(cell.text != " " for row in screenshot.rows for cell in row)


async def capture_explorer(camera: Camera) -> None:
    """Capture the explorer one level down, after a controller has filled most of the quota."""
    await camera.run_lab_action("runaway", "masternode1")
    await asyncio.sleep(RUNAWAY_SECONDS)
    await camera.run_lab_action("scale-down", NAMESPACE)
    await camera.run_lab_action("low-quota")
    with contextlib.suppress(TimeoutError):  # the picture then shows what is wrong
        await camera.wait_for(lambda: is_healthy_with_low_quota(camera.app), OPTIONAL_WAIT_TIMEOUT)
    await camera.return_to_dashboard(SMALL_PAGE_SIZE)
    await camera.press("colon")
    await camera.pilot.press(*"space", "enter")
    await camera.wait_until_loaded()
    await camera.press("enter")
    await camera.wait_until_loaded()
    camera.take_screenshot("space")


async def capture_incident(camera: Camera) -> None:
    """Capture the dashboard, the diagnosis, the logs and the replacement plan for a damaged member."""
    app = camera.app
    await camera.return_to_dashboard(DASHBOARD_SIZE)
    await asyncio.sleep(GRAPH_FILL_SECONDS)
    await camera.run_lab_action("damage-data", "masternode3")
    await camera.wait_for(lambda: any(finding.cause for finding in app.read_current_state().findings))
    await camera.press("1", "G")
    await asyncio.sleep(CRASH_LOOP_SECONDS)
    camera.take_screenshot("dashboard")

    await camera.pilot.resize_terminal(*SMALL_PAGE_SIZE)
    await camera.press("enter")
    await camera.wait_until_loaded()
    camera.take_screenshot("diagnosis")

    await camera.pilot.resize_terminal(*PAGE_SIZE)
    await camera.press("l", "0", "w")
    await camera.wait_for(lambda: isinstance(app.screen, LogScreen) and not app.screen.snapshot.is_loading)
    await asyncio.sleep(2)
    camera.take_screenshot("logs")
    await camera.press("escape")

    await camera.pilot.resize_terminal(*SMALL_PAGE_SIZE)
    await camera.press("X")
    await camera.wait_for(lambda: isinstance(app.screen, ProcedureScreen))
    await asyncio.sleep(2)
    camera.take_screenshot("replace-plan")


async def record_incident(camera: Camera) -> None:
    """Record a damaged member from its failure to the end of its replacement, without the waits."""
    app, frames = camera.app, []

    async def add_frame(condition: Callable[[], object] = lambda: True) -> None:
        await camera.wait_for(condition)
        await asyncio.sleep(2)
        frames.append(capture_screen(app))

    await camera.return_to_dashboard(RECORDING_SIZE)
    await add_frame()
    await camera.run_lab_action("damage-data", "masternode3")
    await camera.press("1", "G")
    await add_frame(lambda: any(finding.cause for finding in app.read_current_state().findings))
    await camera.press("enter")
    await camera.wait_until_loaded()
    await add_frame()
    await camera.press("X")
    await add_frame(lambda: isinstance(app.screen, ProcedureScreen))
    await camera.press("enter")
    await camera.wait_for(lambda: app.controller.is_running)
    while app.controller.is_running:
        await camera.wait_for(lambda: find_open_gate(app) or not app.controller.is_running)
        if gate := find_open_gate(app):
            await asyncio.sleep(2)
            await camera.pilot.press(*gate.phrase)
            await add_frame()
            await camera.press("enter")
            await asyncio.sleep(5)
            await add_frame()
    await add_frame()
    await camera.return_to_dashboard(RECORDING_SIZE)
    await add_frame(lambda: app.read_current_state().assessment.headline[1] is HealthLevel.HEALTHY)
    (camera.directory / "incident.svg").write_text(render_recording(frames), encoding="utf-8")


async def start_restore(camera: Camera) -> None:
    """Lose the quorum, and accept what the wizard proposes."""
    app = camera.app
    await camera.return_to_dashboard(PAGE_SIZE)
    await camera.run_lab_action("damage-data", "masternode2")
    await camera.wait_for(lambda: app.read_current_state().health.level is HealthLevel.NO_QUORUM)
    await asyncio.sleep(CRASH_LOOP_SECONDS)
    await camera.press("R")
    await camera.wait_for(lambda: isinstance(app.screen, RestoreAdviceScreen) and app.screen.survey_result)
    deadline = time.monotonic() + WAIT_TIMEOUT
    while not app.controller.is_running:
        if time.monotonic() > deadline:
            raise TimeoutError
        await camera.press("enter")
        await asyncio.sleep(1)


async def capture_restore(camera: Camera) -> None:
    """Capture a restore's last typed confirmation, and the fullest screen from there to the OVN restart."""
    app = camera.app
    fullest: Screenshot | None = None
    deadline = time.monotonic() + RESTORE_TIMEOUT
    while app.controller.is_running and time.monotonic() < deadline:
        await asyncio.sleep(0.5)
        step = app.controller.run.current_step if app.controller.run else None
        if step is not None and step.key == "ovn":
            break
        if gate := find_open_gate(app):
            if fullest is not None and gate.kind is not GateKind.PHRASE:
                break
            await asyncio.sleep(2)
            if gate.kind is GateKind.PHRASE:
                camera.take_screenshot("restore-gate")
                await camera.pilot.press(*gate.phrase)
            await camera.pilot.press("enter")
        elif is_step_running(app) and not has_phrase_ahead(app):
            screenshot = capture_screen(app)
            fullest = max(fullest or screenshot, screenshot, key=count_filled_cells)
    if fullest is None:
        raise TimeoutError
    camera.take_screenshot("restore", fullest)


Scene = Callable[[Camera], Awaitable[None]]

# Each entry gets a lab of its own, because a new quota restarts every member, which later scenes would show.
# A scene builds on those before it, and is listed with its pictures.
SCENES_BY_LAB: tuple[dict[Scene, tuple[str, ...]], ...] = (
    {record_incident: ("incident",)},
    {capture_explorer: ("space",)},
    {
        capture_incident: ("dashboard", "diagnosis", "logs", "replace-plan"),
        start_restore: (),
        capture_restore: ("restore-gate", "restore"),
    },
)


def select_scenes(scenes: Mapping[Scene, Sequence[str]], names: Collection[str]) -> list[Scene]:
    """Return the scenes up to the last one that takes one of the named pictures."""
    selected = list(scenes)
    while selected and not any(name in names for name in scenes[selected[-1]]):
        selected.pop()
    return selected


async def capture_scenes(camera: Camera, scenes: Sequence[Scene]) -> bool:
    """Capture the scenes, and return whether the program reached them."""
    try:
        await camera.wait_for(lambda: count_backups(camera.app) > 0)
        for scene in scenes:
            await scene(camera)
    except TimeoutError:
        camera.take_screenshot(STUCK_PICTURE)
        return False
    return True


async def run_app_and_capture(
    lab: Lab, scenes: Sequence[Scene], directory: Path, names: Collection[str]
) -> bool:
    """Run the program against the lab, and take the screenshots."""
    state, configured = lab.directory / "state", clusters.load_config(lab.config).get_cluster(None)
    with Demo(lab, configured, state) as demo, hide_host_roots(lab.nodes_directory):
        cluster = Cluster(configured, state)
        cluster.start_diagnosing()
        app = EtcdTui(cluster, demo.create_operations(cluster), collect_demo_findings)
        async with app.run_test(size=DASHBOARD_SIZE) as pilot:
            return await capture_scenes(Camera(lab, app, pilot, directory, names), scenes)


def main() -> None:
    all_names = [name for scenes in SCENES_BY_LAB for names in scenes.values() for name in names]
    parser = argparse.ArgumentParser(description="Make the screenshots of the README.")
    parser.add_argument("directory", nargs="?", type=Path, default=Path(__file__).parent)
    parser.add_argument("--only", nargs="+", choices=all_names, default=all_names, help="pictures to take")
    options = parser.parse_args()
    directory = options.directory
    directory.mkdir(parents=True, exist_ok=True)
    os.environ["TEXTUAL_THEME"] = DARK_THEME.name
    os.environ.pop("NO_COLOR", None)
    for lab_scenes in SCENES_BY_LAB:
        if not (scenes := select_scenes(lab_scenes, options.only)):
            continue
        with Lab(store_name=DEMO_STORE_NAME, pace=DEMO_PACE, on_progress=print) as lab:
            is_complete = asyncio.run(run_app_and_capture(lab, scenes, directory, options.only))
        if not is_complete:
            picture = directory / f"{STUCK_PICTURE}.svg"
            raise SystemExit(f"The screen did not reach the expected state. See {picture}.")
    print(f"The screenshots are in {directory}.")


if __name__ == "__main__":
    main()
