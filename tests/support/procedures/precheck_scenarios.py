"""A plan of every variant that has prechecks or conditions."""

from tests.support.prechecks import bare_metal, recovery, repair, replacement, restore, routine, space

SIMULATED_SCENARIOS = (
    *restore.SCENARIOS,
    *replacement.SCENARIOS,
    *bare_metal.SCENARIOS,
    *repair.SCENARIOS,
    *routine.SCENARIOS,
    *space.SCENARIOS,
)
ALL_SCENARIOS = (*SIMULATED_SCENARIOS, recovery.SCENARIO)
