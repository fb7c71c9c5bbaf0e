"""Repeats a run: with other seeds and releases, or after a kill at each step."""

from itertools import cycle

from etcdtui.lab.releases import LAB_RELEASES
from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.states import Ending, StepState

MORE_SEEDS = range(1, 25)  # for the last tier
SEEDED_RELEASES = [
    {"seed": seed, "release": release} for seed, release in zip(MORE_SEEDS, cycle(LAB_RELEASES))
]


def complete_with_kills(etcdtui, procedure, make_user, after_kill=lambda: None):
    """Kill the run once when each step starts and when it is verified. Return the keys of these steps."""
    kill_points = []

    def is_new_kill_point(event):
        is_working = isinstance(event, StepChanged) and event.state in (
            StepState.RUNNING,
            StepState.VERIFYING,
        )
        return is_working and (event.step, event.state) not in kill_points

    def make_doomed_user():
        return make_user().when(is_new_kill_point, etcdtui.kill, required=False)

    finished = etcdtui.run(procedure, make_doomed_user())
    while finished is None:
        kill_points.append(etcdtui.user.states[-1])
        etcdtui.start()
        after_kill()
        finished = etcdtui.resume(procedure, make_doomed_user())
    assert finished.ending is Ending.DONE, (finished.message, kill_points)
    assert not etcdtui.cluster.lock_holders
    return {step for step, _ in kill_points}
