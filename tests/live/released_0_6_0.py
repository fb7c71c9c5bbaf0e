"""As ``released_0_5_0.py``, for release 0.6.0. It ends if another run's lock refuses its plan."""

import runpy
import sys

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.procedures.service import Operations

if __name__ == "__main__":
    plan = Operations.plan

    def plan_unless_locked(operations, request):
        try:
            return plan(operations, request)
        except NotAllowed as refusal:
            if refusal.code is not Refusal.LOCKED:
                raise
            sys.modules["released_0_3_0"].print_event(ending="locked", sentence=str(refusal))
            sys.exit()

    Operations.plan = plan_unless_locked
    runpy.run_module("released_0_5_0", run_name="__main__")
