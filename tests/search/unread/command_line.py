"""Withhold etcdtui's sources in many states of the simulated cluster, and check that it gets no bolder."""

import argparse
from collections import Counter, defaultdict
from functools import partial

from tests.search.advice.command_line import parse_pattern
from tests.search.advice.states import sample_states
from tests.search.unread.cases import parse_case
from tests.search.unread.commands import Command
from tests.search.unread.explanation import explain_case
from tests.search.unread.scenes import SCENES, find_scene, record_scene
from tests.search.unread.search import check_case, search_scene
from tests.search.workers import get_trials, make_work_directory, parse_count, run_in_workers

MAX_EXAMPLES = 2


def main(argv=None):
    parser = _build_parser()
    options = parser.parse_args(argv)
    if options.replay:
        return _replay(parser, options.replay, options.seed)
    names = [name for name in SCENES if options.filter.search(name)]
    if not names:
        parser.error("no scene matches; --list shows their names")
    names = sample_states(names, options.sample or len(names))
    if options.list:
        print(*names, sep="\n")
        return 0
    return _search(names, options)


def _search(names, options):
    seed = options.seed
    search = partial(search_scene, seed=seed, is_thorough=options.thorough)
    failures, case_counts = defaultdict(list), Counter()
    state_count = skipped_count = cpu_seconds = 0
    with make_work_directory() as directory:
        for result, seconds in run_in_workers(search, names, directory, options.jobs):
            cpu_seconds += seconds
            state_count += result.state_count
            skipped_count += result.skipped_count
            case_counts += result.case_counts
            for failure in result.failures:
                failures[failure.signature].append(failure.case)
    for signature, cases in sorted(failures.items()):
        print(f"{len(cases):5} {signature}")
        for case in {case.state: case for case in cases[:: -max(1, len(cases) // MAX_EXAMPLES)]}.values():
            print(f"        --replay {case}" + (f" --seed {seed}" if seed else ""))
    failed = {case for cases in failures.values() for case in cases}
    counts = ", ".join(f"{case_counts[command]} {command}" for command in Command)
    print(f"\n{len(names)} scenes; cases: {counts}; {skipped_count} more were skipped for an identical view")
    print(
        f"{len(failed)} of {case_counts.total()} cases failed, in {len({case.state for case in failed})} of "
        f"{state_count} states ({cpu_seconds:.0f} s of CPU)"
    )
    return int(bool(failures))


def _replay(parser, case, seed):
    scene = find_scene(case.state)
    with make_work_directory() as directory:
        snapshots = record_scene(get_trials(directory), scene, seed) if scene else ()
        snapshot = next((snapshot for snapshot in snapshots if snapshot.name == case.state), None)
        if snapshot is None:
            parser.error(f"there is no state {case.state}")
        breaches = check_case(snapshot, case)
        for breach in breaches:
            print(f"{breach.rule}: {breach.summary}\n  {breach.detail}".rstrip())
        print(explain_case(snapshot, case))
    return int(bool(breaches))


def _build_parser():
    parser = argparse.ArgumentParser("python -m tests.search.unread", description=__doc__)
    add = parser.add_argument
    add(
        "filter", nargs="?", type=parse_pattern, default="", help="a regular expression for the scenes' names"
    )
    add("--sample", type=parse_count, metavar="N", help="only this many of them, always the same ones")
    add("--jobs", type=parse_count, metavar="N", default=1, help="processes (default: 1)")
    add(
        "--seed", type=int, metavar="N", default=0, help="varies the states and the seeded cases (default: 0)"
    )
    add(
        "--thorough",
        action="store_true",
        help="all four ways and more sets in every state (five times the cost)",
    )
    add("--list", action="store_true", help="only print the names of the scenes")
    add("--replay", type=parse_case, metavar="CASE", help="run one case, and explain it")
    return parser
