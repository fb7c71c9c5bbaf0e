"""The user who believes each "can go down", and the referee's judgement of that answer."""

from functools import partial

from etcdtui.procedures.states import StepState
from tests.search import statements
from tests.search.case import Trait
from tests.search.events import apply_event
from tests.search.properties import Property, Violation

_DELAYS = (0.0, 0.0, 0.3, 1.0, 3.0)  # seconds, so that the reboot meets each of the remaining steps


class RebootingUser:
    """Every node that a step names is judged. With the trait, the user reboots one of them."""

    def __init__(self, world, run):
        self._world, self._run = world, run
        self._has_decided = self._has_rebooted = False
        self._started_keys = set()  # a resumed run shows the results of its earlier steps again

    def react(self, event):
        world = self._world
        if event.state is StepState.FAILED and self._has_rebooted and world.event_count == 1:
            world.fail(
                Violation(Property.NEXT_STEP, "backup fails at the reboot that it allowed", event.message)
            )
        if event.state is not StepState.DONE:
            self._started_keys.add(event.step)
        if event.state is not StepState.DONE or event.step not in self._started_keys:
            return
        self._started_keys.remove(event.step)
        names = statements.list_nodes_that_can_go_down(event.message)
        for name in names:
            world.referee.check_instruction(self._run, name)
        if names and Trait.REBOOTS in world.traits and not self._has_decided:
            self._has_decided = True
            world.call_later(world.random.choice(_DELAYS), partial(self._reboot, world.random.choice(names)))

    def _reboot(self, name):
        self._has_rebooted = True
        apply_event(self._world, "host-reboots", self._world.cluster.hosts[name].number)
