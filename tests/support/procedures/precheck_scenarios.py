"""A plan of every variant that has prechecks."""

from tests.support.prechecks import recovery, repair, replacement, restore, routine

SIMULATED_SCENARIOS = (*restore.SCENARIOS, *replacement.SCENARIOS, *repair.SCENARIOS, *routine.SCENARIOS)
ALL_SCENARIOS = (*SIMULATED_SCENARIOS, recovery.SCENARIO)
