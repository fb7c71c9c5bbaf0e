"""Steps that read the API and write only what is still missing, so that they can be repeated at any point."""

from collections.abc import Callable, Iterable
from typing import Any

from etcdtui.guidance.check_result import CheckResult
from etcdtui.openshift.bare_metal.hosts import BareMetalHost, Document
from etcdtui.openshift.json_values import dict_at, text_at
from etcdtui.openshift.permissions import Permission
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.effects import Effect
from etcdtui.procedures.engine.procedure import (
    ApiWrites,
    Goal,
    KubernetesApi,
    LocalWork,
    Step,
    StepContext,
    Write,
)
from etcdtui.procedures.replace.checks import do_nothing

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
    return plan_object_patch(host.path, host.document, patch) if host else None


def plan_object_patch(path: str, document: Document, patch: Document) -> Write | None:
    if _is_applied(patch, document):
        return None
    version = text_at(document, "metadata", "resourceVersion")
    return Write(
        "patch", path, {**patch, "metadata": {**dict_at(patch, "metadata"), "resourceVersion": version}}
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
    effects: Effect,
    goal: Goal | None = None,
    other_permissions: tuple[Permission, ...] = (),
) -> Step:
    """Build a step that writes until nothing is missing. The plan shows ``shown`` as its command."""

    def check_written(context: StepContext) -> CheckResult:
        if find_write(context.get_api_client()):
            return CheckResult(False, f"“{title}” has not taken effect.")
        return CheckResult(True, change.message)

    def check_done(context: StepContext) -> CheckResult:
        written = check_written(context)
        return goal.check(context) if goal and written.allowed else written

    def list_missing(context: StepContext) -> Iterable[Write]:
        write = find_write(context.get_api_client())
        return (write,) if write else ()

    return Step(
        key,
        title,
        explanation,
        ApiWrites(list_missing, check_written, shown.argv, (*shown.permissions, *other_permissions)),
        effects=effects,
        already_done=check_done,
        goal=goal,
        changes=(change,),
        skippable=False,
    )


def make_wait_step(key: str, title: str, explanation: str, goal: Goal) -> Step:
    return Step(key, title, explanation, LocalWork(do_nothing), goal=goal, changes=(), skippable=False)
