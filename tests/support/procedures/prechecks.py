"""Shared by several test files: TODO describe (from test_prechecks.py)."""

from tests.support.prechecks import recovery, repair, replacement, restore, routine

SCENES = (*restore.SCENES, *replacement.SCENES, *repair.SCENES, *routine.SCENES, *recovery.SCENES)
PLANS = {make: make() for make in SCENES}
