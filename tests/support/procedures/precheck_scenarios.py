"""All precheck scenarios, and an instance of each."""

from tests.support.prechecks import recovery, repair, replacement, restore, routine

ALL_SCENARIOS = (
    *restore.SCENARIOS,
    *replacement.SCENARIOS,
    *repair.SCENARIOS,
    *routine.SCENARIOS,
    *recovery.SCENARIOS,
)
SCENARIO_INSTANCES = {scenario_class: scenario_class() for scenario_class in ALL_SCENARIOS}
