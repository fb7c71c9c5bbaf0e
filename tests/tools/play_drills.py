"""Plays drills to their end at 80x24: ``python -m tests.tools.play_drills [DRILL...]``.

It presses the keys of a user who accepts every proposal. The screens are written to ``build/drills``, and the
sources of each history to ``tests/data/drills``.
"""

import argparse
import asyncio
import os
import time
from functools import partial
from pathlib import Path

from etcdtui.config import clusters
from etcdtui.drill.catalogue import DRILLS, M1, M2, M3, M4, M5, find_drill
from etcdtui.drill.debrief import evaluate_drill
from etcdtui.drill.lab_findings import collect_lab_findings
from etcdtui.drill.manual_steps import find_lab_work
from etcdtui.drill.pace import DEMO_INTERVALS
from etcdtui.drill.run import DrillSession
from etcdtui.lab.demo import Lab
from etcdtui.lab.paths import DEMO_STORE_NAME
from etcdtui.lab.timing import DEMO_PACE
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.findings.finding import URGENT_SEVERITIES
from etcdtui.monitoring import Cluster
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import UserChoice
from etcdtui.ui.dashboard.past import MIN_READ_INTERVAL
from etcdtui.ui.lab_app import LabTui
from etcdtui.ui.rendering.host_roots import hide_host_roots
from tests.support.drill_histories import store_history_sources
from tests.support.ui.frames import render_frame

SCREENS_DIRECTORY = Path(__file__).parents[2] / "build" / "drills"
KEY_INTERVAL = 1.5  # seconds; a new page ignores keys for a moment
READING_SECONDS = 6.0
DIAGNOSIS_TIMEOUT, PLAN_TIMEOUT, RUN_TIMEOUT, SETTLE_TIMEOUT = 60.0, 420.0, 900.0, 60.0
# A step is a command of the dashboard, or else an action of the lab.
SOLUTIONS = {
    "member-down": (f":fix {M3}",),
    "crash-loop": (f":replace {M3}",),
    "pod-not-up": (f":replace {M3}",),
    "slow-api": (f":fix {M3}",),
    "silent-logs": (f":fix {M3}",),
    "refused-tokens": (f":fix {M3}",),
    "no-new-pods": (f":fix {M1}",),
    "timeouts": (f"fast {M3}",),
    "busy-night": ("scale-down shop-staging",),
    "no-answer": (f":replace {M3}",),
    "bare-metal": (f":replace {M3}",),
    "dark-server": (f":replace {M3}",),
    "ssh-is-back": (f":replace {M3}",),
    "two-failed": (f":mark {M4}", f":mark {M5}", f":replace {M4}"),
    "second-trouble": (f":fix {M3}", f"fast {M2}"),
    "quorum-lost": (":restore", f":replace {M2}", f":replace {M3}"),
    "no-writes": (f":fix {M3}", f"power-on {M2}"),
    "power-cut": (":restore",),
    "namespace-deleted": (":recover shop-production",),
}


class DrillUser:
    def __init__(self, session, app, pilot):
        self.session, self.app, self.pilot = session, app, pilot
        self.screens = SCREENS_DIRECTORY / f"{session.drill.name}.txt"
        self.screens.write_text("")

    def save_screen(self, title):
        with self.screens.open("a") as file:
            file.write(f"===== {time.strftime('%H:%M:%S')} {title}\n{render_frame(self.app)}")

    async def press(self, *keys):
        await asyncio.sleep(KEY_INTERVAL)
        await self.pilot.press(*keys)

    async def wait_for(self, condition, max_seconds):
        """Go on after the timeout, because the screens show what is missing."""
        deadline = time.monotonic() + max_seconds
        while not condition():
            if time.monotonic() > deadline:
                return
            await asyncio.sleep(0.5)

    def list_causes(self):
        return {finding.cause for finding in self.app.state.findings if finding.cause}

    def has_settled(self):
        findings = (finding for finding in self.app.state.findings if not finding.code.startswith("backup"))
        return not any(finding.cause or finding.severity in URGENT_SEVERITIES for finding in findings)

    async def play(self):
        causes = {cause for causes in self.session.drill.causes.values() for cause in causes}
        await self.wait_for(lambda: self.app.state and self.app.state.past, DIAGNOSIS_TIMEOUT)
        for node in self.session.drill.causes:
            await self.press("colon", *f"diagnose {node}", "enter")
            await self.wait_for(
                lambda: Cause.HEALTHY in causes or self.list_causes() & causes, DIAGNOSIS_TIMEOUT
            )
            await asyncio.sleep(READING_SECONDS)
            self.save_screen(f"the diagnosis of {node}")
            self.app.action_home()
        await asyncio.sleep(KEY_INTERVAL)
        self.save_screen("the incident")
        await self.read_history("the history before the cure")
        for step in SOLUTIONS[self.session.drill.name]:
            if step.startswith(":mark"):
                await self.press("colon", *step[1:], "enter")
            elif step.startswith(":"):
                await self.start_run(step[1:])
                await self.finish_run()
            else:
                await asyncio.to_thread(self.session.run_manual_action, step)
        await asyncio.sleep(MIN_READ_INTERVAL)
        await self.wait_for(self.has_settled, SETTLE_TIMEOUT)
        self.save_screen("the end")
        started = time.time()
        await self.press("6")
        await self.wait_for(lambda: self.app.state.past.read_at >= started, SETTLE_TIMEOUT)
        await self.read_history("the history at the end")

    async def read_history(self, title):
        await self.press("6")
        await asyncio.sleep(KEY_INTERVAL)
        self.save_screen(title)
        await self.press("1")

    async def start_run(self, command):
        """Ask again after a refusal, as the operator needs a while to notice a fault."""
        deadline = time.monotonic() + PLAN_TIMEOUT
        while not self.app.controller.is_running:
            if time.monotonic() > deadline:
                raise TimeoutError(f"No run of {command} has started.")
            if self.app.screen is self.app.dashboard:
                await self.press("colon", *command, "enter")
            await asyncio.sleep(KEY_INTERVAL)
            await self.wait_for(lambda: not self.app.controller._planning, SETTLE_TIMEOUT)
            await asyncio.sleep(KEY_INTERVAL)
            self.save_screen(command)
            if "Spare host" in render_frame(self.app):  # the last choice
                await self.press("down", "down", "down")
            if self.app.screen is not self.app.dashboard:
                await self.press("enter")
                await asyncio.sleep(KEY_INTERVAL)

    async def finish_run(self):
        run, deadline, saved = self.app.controller.run, time.monotonic() + RUN_TIMEOUT, None
        while run.is_running:
            if time.monotonic() > deadline:
                raise TimeoutError(f"{run.procedure.title} has not finished.")
            await asyncio.sleep(KEY_INTERVAL)
            choices = run.list_choices()
            if choices and saved != run.open_question:
                saved = run.open_question
                self.save_screen("a question")
            if choices and self.app.screen.check_action("do_in_lab", ()):
                await self.press("e")
            elif UserChoice.PROCEED in choices:
                await self.press(*run.gate.phrase, "enter")
            elif UserChoice.WAIT in choices:
                await self.press("w")
            elif UserChoice.RETRY in choices:
                await self.press("r")
        await asyncio.sleep(KEY_INTERVAL)
        self.save_screen("the result")
        self.app.action_home()


async def play_in_lab(session, lab, config, state):
    cluster = Cluster(config, state)
    cluster.start_diagnosing()
    operations = Operations(cluster, state, DEMO_INTERVALS)
    app = LabTui(cluster, operations, collect_lab_findings, partial(find_lab_work, lab))
    try:
        async with app.run_test(size=(80, 24)) as pilot:
            user = DrillUser(session, app, pilot)
            try:
                await user.play()
            finally:
                user.save_screen("the last screen")
            store_history_sources(session.drill.name, app.state)
    finally:
        cluster.close()


def play_drill(drill):
    """Return whether the goal was reached."""
    lab = Lab(nodes=drill.node_count, store_name=DEMO_STORE_NAME, pace=DEMO_PACE)
    with lab, hide_host_roots(lab.nodes_directory):
        os.environ["XDG_STATE_HOME"] = str(lab.directory / "state")
        state, config = (
            lab.directory / "state" / "etcdtui",
            clusters.load_config(lab.config).get_cluster(None),
        )
        session = DrillSession(drill, lab, config, state)
        session.prepare(print)
        session.start()
        try:
            asyncio.run(play_in_lab(session, lab, config, state))
            return evaluate_drill(drill, session.collect_facts()).goal_reached
        finally:
            session.close()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("drills", nargs="*", type=find_drill, default=DRILLS, metavar="DRILL")
    SCREENS_DIRECTORY.mkdir(parents=True, exist_ok=True)
    for drill in parser.parse_args().drills:
        print(f"{drill.name}: {'solved' if play_drill(drill) else 'NOT SOLVED'}", flush=True)


if __name__ == "__main__":
    main()
