"""All precheck scenarios, and an instance of each."""

from tests.support.prechecks import recovery, repair, replacement, restore, routine

SCENES = (*restore.SCENES, *replacement.SCENES, *repair.SCENES, *routine.SCENES, *recovery.SCENES)
PLANS = {make: make() for make in SCENES}
