"""Steps that read the API and write only what is still missing, so that they can be repeated at any point."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, Literal

from etcdtui.errors import Conflict, NotFound
from etcdtui.guidance.check_result import CheckResult
from etcdtui.openshift.bare_metal.hosts import BareMetalHost, Document
from etcdtui.openshift.json_values import dict_at, text_at
from etcdtui.openshift.oc_command import build_oc_command
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.procedure import (
    Goal,
    KubernetesApi,
    LocalWork,
    Reporter,
    Step,
    StepContext,
)
from etcdtui.procedures.engine.retry import retry_while_unreachable
from etcdtui.procedures.replace.checks import do_nothing

MAX_WRITES_PER_STEP = 20


@dataclass(frozen=True, slots=True)
class Write:
    verb: Literal["create", "patch", "delete"]
    path: str
    body: Document = field(default_factory=dict, repr=False)

    def send(self, api: KubernetesApi) -> None:
        with suppress(Conflict, NotFound):  # the caller reads the object again
            match self.verb:
                case "create":
                    api.create(self.path, self.body, strict=True)
                case "patch":
                    api.patch(self.path, self.body)
                case "delete":
                    api.delete(self.path, self.body)


WriteFinder = Callable[[KubernetesApi], Write | None]
"""Returns the next write of a step, or None once it is done. Raises NotAllowed."""


def plan_deletion(collection: str, document: Document) -> Write | None:
    metadata = dict_at(document, "metadata")
    if not metadata or metadata.get("deletionTimestamp"):
        return None
    preconditions = {key: metadata[key] for key in ("uid", "resourceVersion")}
    return Write("delete", f"{collection}/{metadata['name']}", {"preconditions": preconditions})


def plan_patch(host: BareMetalHost | None, patch: Document) -> Write | None:
    """Return the patch if it changes anything. It applies only to the host as it was read."""
    if host is None or _is_applied(patch, host.document):
        return None
    version = text_at(host.document, "metadata", "resourceVersion")
    return Write(
        "patch", host.path, {**patch, "metadata": {**dict_at(patch, "metadata"), "resourceVersion": version}}
    )


def _is_applied(patch: Any, current: Any) -> bool:
    if isinstance(patch, dict):
        return all(_is_applied(value, dict_at(current).get(key)) for key, value in patch.items())
    return bool(patch == current)


def make_write_step(
    key: str,
    title: str,
    explanation: str,
    find_write: WriteFinder,
    shown: Write,
    change: StepChange,
    goal: Goal | None = None,
) -> Step:
    """Build a step that writes until nothing is missing. The plan shows ``shown`` as its command."""

    def check_written(context: StepContext) -> CheckResult:
        if find_write(context.get_api_client()):
            return CheckResult(False, f"“{title}” has not taken effect.")
        return CheckResult(True, change.message)

    def check_done(context: StepContext) -> CheckResult:
        written = check_written(context)
        return goal.check(context) if goal and written.allowed else written

    def write_all(context: StepContext, report: Reporter) -> CheckResult:
        api = context.get_api_client()
        for _ in range(MAX_WRITES_PER_STEP):
            write = find_write(api)
            if write is None:
                return CheckResult(True, change.message)
            report.check_before_change()
            write.send(api)
        return check_written(context)

    def run(context: StepContext, report: Reporter) -> CheckResult:
        return retry_while_unreachable(report, lambda: write_all(context, report))

    action = LocalWork(run, build_oc_command(shown.verb, shown.path, shown.body))
    return Step(
        key,
        title,
        explanation,
        action,
        already_done=check_done,
        goal=goal,
        changes=(change,),
        skippable=False,
    )


def make_wait_step(key: str, title: str, explanation: str, goal: Goal) -> Step:
    return Step(key, title, explanation, LocalWork(do_nothing), goal=goal, changes=(), skippable=False)
