"""Which conditions and refusals a batch of runs has reached."""

import re
from collections import Counter
from contextlib import contextmanager
from pathlib import Path
from unittest import mock

from etcdtui import procedures
from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.procedures.engine import step_guard
from etcdtui.procedures.engine.checks import Checker
from etcdtui.procedures.engine.condition_watch import ConditionWatch
from etcdtui.procedures.engine.conditions import CheckState, evaluate_check, get_check_state
from etcdtui.procedures.service import Operations

_CONDITION_IN_JOURNAL = re.compile(r"condition “(.+)”")
_CONDITION_IN_SOURCE = re.compile(r'\b(?:Condition|require)\(\s*"([^"]+)"')
REFUSAL = "refusal"

# By the kind of procedure, or "" for one that the search never plans, and the condition's name.
CANNOT_REFUSE = {
    ("", "namespaces accept objects"): "it belongs to recover, which the simulated cluster does not run",
}


@contextmanager
def count_checks(counts):
    """Count (kind, condition, state) for each verdict, and (REFUSAL, code, None)."""
    names_by_check = {}
    record_result, plan, run, kinds = Checker.record_result, Operations.plan, Operations.run, {}

    def record_and_count(checker, step, check_name, result):
        if match := _CONDITION_IN_JOURNAL.fullmatch(check_name):
            counts[kinds[checker.context.runtime], match[1], get_check_state(result)] += 1
        if not result.allowed and (match or check_name in ("precheck", "lock")):
            counts[REFUSAL, result.code, None] += 1
        record_result(checker, step, check_name, result)

    def evaluate_and_count(check, context):
        """The verdicts between two changes of one step are not journaled."""
        result = evaluate_check(check, context)
        watch = getattr(check, "__self__", None)
        name = names_by_check[id(watch._check if isinstance(watch, ConditionWatch) else check)]
        counts[kinds[context.runtime], name, get_check_state(result)] += 1
        return result

    def plan_and_count(operations, *args):
        try:
            return plan(operations, *args)
        except NotAllowed as refusal:
            counts[REFUSAL, refusal.code, None] += 1
            raise

    def run_and_count(operations, procedure, emit):
        kinds[operations._cluster.runtime] = procedure.kind
        names_by_check.update((id(condition.check), condition.name) for condition in procedure.conditions)
        counts.update((procedure.kind, condition.name, None) for condition in procedure.conditions)
        return run(operations, procedure, emit)

    with (
        mock.patch.object(Checker, "record_result", record_and_count),
        mock.patch.object(step_guard, "evaluate_check", evaluate_and_count),
        mock.patch.multiple(Operations, plan=plan_and_count, run=run_and_count),
    ):
        yield


def format_coverage(counts):
    """Show in how many runs each condition held, was broken and was unknown, and each refusal was given."""
    conditions = {(kind, name) for kind, name, _ in counts if kind != REFUSAL}
    conditions |= {("", name) for name in list_condition_names() - {name for _, name in conditions}}
    lines = [f"{'procedure':16}{'condition':30}" + "".join(f"{s.name.lower():>9}" for s in CheckState)]
    tally = Counter()
    for kind, name in sorted(conditions):
        cells = [counts[kind, name, state] for state in CheckState]
        reason = CANNOT_REFUSE.get((kind, name), "")
        if any(cells[1:]):
            verdict, note = "refused", "listed as unable to refuse" if reason else ""
        else:
            verdict, note = ("cannot refuse", reason) if reason else ("never refused", "NEVER REFUSED")
        tally[verdict] += 1
        lines.append(f"{kind or '-':16}{name:30}{''.join(f'{cell:9}' for cell in cells)}  {note}".rstrip())
    given = {code: counts[REFUSAL, code, None] for code in Refusal}
    return "\n".join(
        (
            *lines,
            f"Of {len(conditions)} conditions, "
            + ", ".join(f"{n} {verdict}" for verdict, n in tally.items()),
            "Refusals: " + ", ".join(f"{code} {count}" for code, count in given.items() if count),
            "Never given: " + ", ".join(code for code, count in given.items() if not count),
            "",
        )
    )


def list_condition_names():
    """Return those that the source spells out, so that one that no run has planned is reported too."""
    sources = Path(procedures.__file__).parent.rglob("*.py")
    return {name for path in sources for name in _CONDITION_IN_SOURCE.findall(path.read_text())}
