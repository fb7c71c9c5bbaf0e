"""Run procedures on the simulated cluster while things happen to it, and check that they stay safe."""

import argparse
import functools
import random
import time
from collections import Counter, defaultdict
from contextlib import closing
from dataclasses import replace

from tests.search.case import parse_case
from tests.search.conduct.drawing import CONDUCT_SHARE, draw_conduct
from tests.search.coverage import count_checks, format_coverage
from tests.search.events import EVENTS
from tests.search.generation import draw_case, draw_unprepared_case, list_sweep_cases, shrink
from tests.search.report import format_failure, format_summary
from tests.search.starts import STARTS
from tests.search.workers import get_trials, make_work_directory, parse_count, run_in_workers

DEFAULT_RUNS = 200
_CONDUCT_SHARES = {"never": 0.0, "sometimes": CONDUCT_SHARE, "always": 1.0}


def main(argv=None):
    options = _build_parser().parse_args(argv)
    with make_work_directory() as directory:
        if not options.replay:
            return _search(options, directory)
        result = get_trials(directory).run(options.replay)
        print(*result.timeline, f"{result.outcome} {result.signature}", result.detail, sep="\n")
        return int(bool(result.signature))


def _build_parser():
    parser = argparse.ArgumentParser("python -m tests.search", description=__doc__)
    add = parser.add_argument
    add("--seed", type=int, metavar="N", help="the seed of the first run (default: a new one)")
    add("--runs", type=parse_count, metavar="N", help=f"default: {DEFAULT_RUNS}, or the whole sweep")
    add("--seconds", type=parse_count, metavar="N", help="start no more runs after this time")
    add("--jobs", type=parse_count, metavar="N", default=1, help="processes (default: 1)")
    for flag, names in (("--procedure", STARTS), ("--event", EVENTS)):
        select = functools.partial(_select_names, names)
        add(flag, type=select, default=list(names), metavar="PREFIX,...", help=f"of: {', '.join(names)}")
    add("--prepared", action="store_true", help="draw only the faults, for a user who has everything")
    add(
        "--conduct",
        choices=_CONDUCT_SHARES,
        help="how often users leave a run or mix up clusters (default: sometimes)",
    )
    add("--sweep", action="store_true", help="run each event before each step, in place of sequences")
    add("--coverage", action="store_true", help="report which conditions and refusals the runs reached")
    add("--keep-going", action="store_true", help="do not stop at the first violation; show one of each kind")
    add("--no-shrink", action="store_true", help="do not look for a simpler case with the same violation")
    add("--replay", type=parse_case, metavar="CASE", help="run one case, and show its whole timeline")
    return parser


def _select_names(names, text):
    prefixes = tuple(text.split(","))
    for prefix in prefixes:
        if not any(name.startswith(prefix) for name in names):
            raise argparse.ArgumentTypeError(
                f"no name starts with {prefix!r}; choose from {', '.join(names)}"
            )
    return [name for name in names if name.startswith(prefixes)]


def _search(options, directory):
    seed = random.randrange(10**9) if options.seed is None else options.seed
    trials, names = get_trials(directory), (options.procedure, options.event)
    if options.sweep:
        cases = list_sweep_cases(trials, seed, *names)[: options.runs]
    else:
        draw = draw_case if options.prepared else draw_unprepared_case
        cases = [draw(seed + index, *names) for index in range(options.runs or DEFAULT_RUNS)]
        share = _CONDUCT_SHARES[options.conduct or ("never" if options.prepared else "sometimes")]
        cases = [draw_conduct(case, share) for case in cases]
    print(f"{len(cases)} runs from seed {seed}", flush=True)
    results, failures, started_at, cpu_seconds = [], defaultdict(list), time.monotonic(), 0.0
    reached = Counter()
    with closing(run_in_workers(_run_case, cases, directory, options.jobs)) as outcomes:
        for result, seconds in outcomes:
            reached.update(result.reached)
            results.append(replace(result, reached=frozenset()))
            cpu_seconds += seconds
            if result.signature:
                failures[result.signature].append(result)
                print(f"run {len(results)}: {result.signature}: {result.case}", flush=True)
            elif result.correct_refusal:
                print(
                    f"run {len(results)}: correct refusal: {result.correct_refusal}: {result.case}",
                    flush=True,
                )
            is_overdue = options.seconds and time.monotonic() - started_at > options.seconds
            if is_overdue or (failures and not options.keep_going):
                break
    summary = format_summary(results, time.monotonic() - started_at, cpu_seconds)
    for _, group in sorted(failures.items()):
        shortest = min(group, key=lambda result: len(result.timeline))
        print(format_failure(shortest if options.no_shrink else shrink(trials, shortest), len(group)))
    if options.coverage:
        print(format_coverage(reached))
    print(summary)
    return int(bool(failures))


def _run_case(trials, case):
    with count_checks(counts := Counter()):
        result = replace(trials.run(case), reached=frozenset(counts))
    return result if result.signature else replace(result, timeline=())
