"""A step that runs local work, for tests of the engine."""

from etcdtui.procedures.engine.procedure import (
    LocalWork,
    Step,
    Work,
)
from tests.support.procedures.fakes import make_step


def make_work_step(work: Work, **changes: object) -> Step:
    return make_step(LocalWork(work), **{"key": "bring", "title": "Bring it off", **changes})
