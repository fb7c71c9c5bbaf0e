"""Retry API calls during an outage. Every rollout of the API server causes one.

tenacity is not used, because the waits must follow the run's clock and its cancellation.
"""

from collections.abc import Callable

from etcdtui.errors import Cancelled, DatabaseFull, Unreachable
from etcdtui.procedures.engine.procedure import Reporter

RETRY_INTERVAL = 2.0  # seconds between two attempts


def retry_while_unreachable[T](
    report: Reporter,
    call: Callable[[], T],
    service_name: str = "the API",
    *,
    has_time: Callable[[], bool] = lambda: True,
) -> T:
    """Retry ``call`` while the service is unreachable, and report the outage once.

    Raises Cancelled, or the last error once ``has_time`` returns False.

    Plain writes to the API belong in ``ApiWrites``. Any other ``call`` that changes something must first read
    the current state, which waits out any outage, and then call ``report.check_before_change``.
    """
    reported = False
    while True:
        try:
            return call()
        except DatabaseFull:
            raise  # this does not clear by itself
        except Unreachable as exc:
            if not has_time():
                raise
            report.note_outage()
            if not reported:
                report.log(f"{exc.message} Waiting for {service_name}; no progress is lost.")
                reported = True
        if report.cancelled.wait(RETRY_INTERVAL):
            raise Cancelled(f"Stopped while waiting for {service_name}.")
    raise AssertionError("unreachable")
