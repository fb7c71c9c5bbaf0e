"""Sends the writes of a step to the Kubernetes API. It waits out outages, and checks before each write."""

from collections.abc import Callable, Iterable
from dataclasses import replace
from functools import partial

from etcdtui.advice_text import Advice
from etcdtui.errors import Conflict, NotFound
from etcdtui.guidance.check_result import CheckResult
from etcdtui.openshift.oc_command import format_object_name
from etcdtui.procedures.engine.procedure import ApiWrites, KubernetesApi, Reporter, StepContext, Write
from etcdtui.procedures.engine.retry import retry_while_unreachable

MAX_WRITES_PER_STEP = 20
_PARTICIPLES = {"create": "created", "patch": "patched", "delete": "deleted"}


def run_api_writes(action: ApiWrites, context: StepContext, report: Reporter) -> CheckResult:
    """Send what is missing, and return the result of reading it back."""
    rejection = send_writes(context, report, action.list_missing)
    result = retry_while_unreachable(report, partial(action.read_back, context))
    return result if result.allowed else replace(result, reason=Advice(result.reason, rejection))


def send_writes(
    context: StepContext, report: Reporter, list_missing: Callable[[StepContext], Iterable[Write]]
) -> str:
    """Send writes until none is missing. Return why the API rejected the last one, or "".

    No write is sent twice, so that this does not fight with somebody who reverts it.
    """
    answered: list[Write] = []

    def find_next() -> Write | None:
        return next((write for write in list_missing(context) if write not in answered), None)

    def send_all() -> str:
        rejection = ""
        for _ in range(MAX_WRITES_PER_STEP):
            write = find_next()
            if write is None:
                break
            report.check_before_change()
            # That can take a while, and the API would accept a second object with another name.
            if write.verb == "create" and find_next() != write:
                continue
            rejection = _send(context.get_api_client(), write, report)
            answered.append(write)
        return rejection

    return retry_while_unreachable(report, send_all)


def _send(api: KubernetesApi, write: Write, report: Reporter) -> str:
    try:
        match write.verb:
            case "create":
                api.create(write.path, write.body, strict=True)
            case "patch":
                api.patch(write.path, write.body)
            case "delete":
                api.delete(write.path, write.body or None)
    except (Conflict, NotFound) as exc:  # the object has changed, so it is read again
        return exc.message
    report.log(f"{format_object_name(write.path, write.body)}: {_PARTICIPLES[write.verb]}")
    return ""
