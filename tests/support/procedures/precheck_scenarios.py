"""A plan of every variant that has prechecks."""

from tests.support.prechecks import member_repair, recovery, replace, restore, routine

SIMULATED_SCENARIOS = (*restore.SCENARIOS, *replace.SCENARIOS, *member_repair.SCENARIOS, *routine.SCENARIOS)
ALL_SCENARIOS = (*SIMULATED_SCENARIOS, recovery.SCENARIO)
