"""Makes the pictures of the README from a real lab: ``python screenshots/make.py [FOLDER]``.

The program runs as it is, without a terminal; what it shows is saved as SVG.
"""

from __future__ import annotations

import asyncio
import re
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from textual.pilot import Pilot

from etcdtui.config import clusters as config
from etcdtui.lab.demo import Lab
from etcdtui.model.cluster.health import ClusterHealth, Level, judge
from etcdtui.model.findings.all_rules import find
from etcdtui.monitoring import Cluster
from etcdtui.procedures.service import Operations
from etcdtui.ui.app import EtcdTui
from etcdtui.ui.restore.advice_page import RestoreScreen

SIZE = (120, 28)
PATIENCE = 60.0


class Camera:
    """One run of the program in front of the lab, and a folder for the pictures."""

    def __init__(self, lab: Lab, cluster: Cluster, pilot: Pilot[None], folder: Path) -> None:
        self.lab, self.cluster, self.pilot, self.folder = lab, cluster, pilot, folder

    async def until(self, true: Callable[[ClusterHealth], bool]) -> None:
        end = time.monotonic() + PATIENCE
        while not true(judge(self.cluster.view())):
            if time.monotonic() > end:
                raise SystemExit("The lab did not come to the state to be shown.")
            await self.pilot.pause(0.1)

    async def shown(self, true: Callable[[], object]) -> None:
        """Wait for something that a thread brings to the screen."""
        end = time.monotonic() + PATIENCE
        while not true():
            if time.monotonic() > end:
                raise SystemExit("The screen did not come to the state to be shown.")
            await self.pilot.pause(0.1)

    async def take(self, name: str, settle: float = 1.0) -> None:
        await self.pilot.pause(settle)
        svg = self.pilot.app.export_screenshot(title="etcdtui")
        # The font is a browser's own monospace: a README may not load one from elsewhere.
        svg = re.sub(r"@font-face\s*{[^}]*}", "", svg)
        # Paths as they are on a real host, where no folder of a lab stands before them.
        root = rf"{re.escape(str(self.lab.directory))}/nodes/[\w-]+"
        svg = re.sub(rf'textLength="[^"]*" ([^>]*>[^<]*?){root}', r"\1", svg)
        (self.folder / f"{name}.svg").write_text(svg, encoding="utf-8")


async def play(camera: Camera) -> None:
    """A healthy cluster, a backup, a member down and why, then the quorum lost and what to do."""
    app, press = camera.pilot.app, camera.pilot.press
    await camera.until(lambda health: health.level is Level.HEALTHY)
    await camera.take("healthy", settle=45)
    await press("b")
    await camera.pilot.pause(2)
    await press("enter")
    await camera.take("backup", settle=12)
    await press("escape")
    camera.lab.do("stop", "masternode3")
    await camera.until(lambda health: health.level is Level.DEGRADED)
    await camera.take("member-down", settle=12)
    await press("1", "G", "enter")
    await camera.take("diagnosis", settle=10)
    await press("escape")
    camera.lab.do("stop", "masternode2")
    await camera.until(lambda health: health.level is Level.NO_QUORUM)
    await press("R")
    await camera.shown(lambda: isinstance(app.screen, RestoreScreen) and app.screen.found)
    await camera.take("restore-advice")


async def show(lab: Lab, folder: Path) -> None:
    """Run the program in front of the lab."""
    state = lab.directory / "state"
    cluster = Cluster(config.load(lab.config).cluster(None), state)
    cluster.keep_diagnosing()
    operations = Operations(cluster, state)
    app = EtcdTui(cluster, operations, find)
    async with app.run_test(size=SIZE) as pilot:
        await play(Camera(lab, cluster, pilot, folder))  # type: ignore[arg-type]
    operations.close()
    cluster.close()


def main() -> None:
    folder = Path(sys.argv[1]) if len(sys.argv) > 1 else Path(__file__).parent
    folder.mkdir(parents=True, exist_ok=True)
    with Lab(directory=Path(tempfile.gettempdir()) / "lab", progress=print) as lab:
        asyncio.run(show(lab, folder))
    print(f"The pictures are in {folder}.")


if __name__ == "__main__":
    main()
