"""Runs the cases of a scene."""

import logging
from collections import Counter
from contextlib import contextmanager
from dataclasses import dataclass, field, replace

from tests.search.trial import describe_crash
from tests.search.unread import cases
from tests.search.unread.cases import Case, Effort
from tests.search.unread.commands import (
    Command,
    add_maintenance_verdicts,
    get_dashboard_view,
    get_reference,
    needs_all_probes,
    run_command,
)
from tests.search.unread.rules import Breach, Rule, list_breaches
from tests.search.unread.scenes import record_scene
from tests.sim.withholding import Source

THOROUGH_EFFORT = Effort(all_ways=True, sets=10, status=5, plans=4, restore=4)
# The pairs of faults are many and alike. The states that were made for this search are few.
EFFORT_BY_PREFIX = {
    ("same/", "two/"): Effort(sets=1, status=0.5, plans=0.2, restore=0.15),
    ("one/", "all/", "incident/"): Effort(all_ways=True, sets=6, status=3, plans=2, restore=1),
    ("healthy/", "election/", "node-update/", "in-turn/", "restarts/"): THOROUGH_EFFORT,
}


@dataclass(frozen=True)
class Failure:
    case: Case
    breach: Breach

    @property
    def signature(self):
        sources = sorted(
            {item.subject if item.source is Source.PART else item.source for item in self.case.withheld}
        )
        cause = f"without {' and '.join(sources)}" if sources else "with all sources"
        return f"{self.breach.rule}: {self.breach.summary}, {cause}"


@dataclass
class Result:
    state_count: int = 0
    case_counts: Counter = field(default_factory=Counter)  # by command
    skipped_count: int = 0  # cases whose view is that of another
    failures: list[Failure] = field(default_factory=list)


def search_scene(trials, scene, seed=0, *, is_thorough=False):
    """Return the scene's result. A thorough search gives it as many cases as the rarest states get."""
    efforts = (effort for prefixes, effort in EFFORT_BY_PREFIX.items() if scene.startswith(prefixes))
    effort, result = THOROUGH_EFFORT if is_thorough else next(efforts, Effort()), Result()
    with _catch_crashes() as crashes:
        snapshots = record_scene(trials, scene, seed)
    if crashes:
        return Result(failures=[Failure(Case(scene, Command.STATUS, ()), crashes[0])])
    for snapshot in snapshots:
        result.state_count += 1
        _search_state(snapshot, effort, cases.make_chance(snapshot.name, seed), result)
    return result


def _search_state(snapshot, effort, chance, result):
    with _catch_crashes() as crashes:
        get_reference(snapshot.earlier, Command.VIEW)
        view = get_dashboard_view(snapshot)
        never_skipped = (Source.PROBE, Source.LOG) if needs_all_probes(snapshot) else ()
    if crashes:
        result.failures.append(Failure(Case(snapshot.name, Command.STATUS, ()), crashes[0]))
        return
    seen_views = {}  # by source
    for case in cases.generate_single_cases(snapshot.name, view, effort, chance):
        answer = run_command(snapshot, case.command, case.withheld)
        # Two views are equal whatever the age of the API's parts, but then their platforms are not.
        content = (answer.view, answer.view.platform)
        others = seen_views.setdefault(case.withheld[0].subject, [])
        if content in [(view, view.platform), *others] and case.withheld[0].source not in never_skipped:
            result.skipped_count += 1
            continue
        others.append(content)
        result.case_counts[case.command] += 1
        result.failures += (Failure(case, breach) for breach in check_case(snapshot, case, answer))
    for case in cases.generate_seeded_cases(snapshot, view, effort, chance):
        result.case_counts[case.command] += 1
        result.failures += (_shrink(snapshot, case, breach) for breach in check_case(snapshot, case))


def check_case(snapshot, case, answer=None):
    """Return the case's breaches of the rules."""
    with _catch_crashes() as breaches:
        answer = answer or run_command(snapshot, case.command, case.withheld)
        if case.command is Command.VIEW:
            add_maintenance_verdicts(snapshot, answer, case.withheld)
        found = list_breaches(
            snapshot, case.command, case.withheld, answer, get_reference(snapshot, case.command)
        )
        if found and case.command is not Command.VIEW:
            # The case has waited for longer than the reference, and some advice depends on the time.
            later = run_command(snapshot, case.command, delay=answer.seconds)
            confirmed = list_breaches(snapshot, case.command, case.withheld, answer, later)
            found = [breach for breach in found if breach.summary in {other.summary for other in confirmed}]
        breaches += found
    return list({breach.summary: breach for breach in breaches}.values())


def _shrink(snapshot, case, breach):
    """Give back each source that the breach does not depend on."""
    for item in case.withheld:
        smaller = replace(case, withheld=tuple(other for other in case.withheld if other != item))
        if smaller.withheld and breach.summary in {other.summary for other in check_case(snapshot, smaller)}:
            case = smaller
    return Failure(case, breach)


@contextmanager
def _catch_crashes():
    """Yield a list of breaches, which gets each exception that etcdtui raises, or logs and survives."""
    breaches, handler, logger = [], logging.Handler(logging.ERROR), logging.getLogger("etcdtui")

    def add_crash(error):
        violation = describe_crash(error)
        breaches.append(Breach(Rule.NO_CRASH, str(violation).partition(": ")[2], violation.detail))

    handler.handle = lambda record: record.exc_info and add_crash(record.exc_info[1])
    logger.addHandler(handler)
    try:
        yield breaches
    except Exception as error:
        add_crash(error)
    finally:
        logger.removeHandler(handler)
