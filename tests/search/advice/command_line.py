"""Take etcdtui's first next step until the simulated cluster is healthy, from many states."""

import argparse
import re
from collections import defaultdict
from functools import partial

from tests.search.advice.follower import follow_advice
from tests.search.advice.states import STATES, sample_states
from tests.search.workers import make_work_directory, parse_count, run_in_workers

MAX_EXAMPLES = 4


def main(argv=None):
    parser = _build_parser()
    options = parser.parse_args(argv)
    names = [name for name in STATES if options.filter.search(name)]
    if options.timeline:
        names = [name for name in STATES if name == options.timeline]
    if not names:
        parser.error("no state matches; --list shows their names")
    names = sample_states(names, options.sample or len(names))
    if options.list:
        print(*names, sep="\n")
        return 0
    failures, cpu_seconds = defaultdict(list), 0.0
    follow = partial(follow_advice, seed=options.seed)
    with make_work_directory() as directory:
        for result, seconds in run_in_workers(follow, names, directory, options.jobs):
            cpu_seconds += seconds
            if options.timeline:
                print(*result.timeline, result.detail, sep="\n")
            if result.signature:
                failures[result.signature].append(result.name)
                print(f"{result.name}  {result.signature}", flush=True)
    for signature, failed in sorted(failures.items()):
        print(f"\n{len(failed):5} {signature}\n      {' '.join(failed[:MAX_EXAMPLES])}")
    print(f"\n{sum(map(len, failures.values()))} of {len(names)} states failed ({cpu_seconds:.0f} s of CPU)")
    return int(bool(failures))


def _build_parser():
    parser = argparse.ArgumentParser("python -m tests.search.advice", description=__doc__)
    add = parser.add_argument
    add(
        "filter",
        nargs="?",
        type=parse_pattern,
        default="",
        help="a regular expression for the states' names",
    )
    add("--sample", type=parse_count, metavar="N", help="only this many of them, always the same ones")
    add("--jobs", type=parse_count, metavar="N", default=1, help="processes (default: 1)")
    add("--seed", type=int, metavar="N", default=0, help="varies the release and the timing (default: 0)")
    add("--list", action="store_true", help="only print the names of the states")
    add("--timeline", metavar="STATE", help="run one state, and show what happens")
    return parser


def parse_pattern(text):
    try:
        return re.compile(text)
    except re.error as error:
        raise argparse.ArgumentTypeError(f"not a regular expression: {error}") from error
