"""Ask one question through every command and page, in many states, and show where the answers are wrong."""

import argparse

from tests.search.advice.command_line import parse_pattern
from tests.search.advice.states import sample_states
from tests.search.agreement.sweep import QUESTIONS, list_cases, run_case
from tests.search.workers import make_work_directory, parse_count, run_in_workers


def main(argv=None):
    parser = _build_parser()
    options = parser.parse_args(argv)
    cases = [case for question in QUESTIONS for case in list_cases(question, options.seed)]
    cases = [options.replay] if options.replay else list(filter(options.filter.search, cases))
    if not cases:
        parser.error("no case matches; --list shows their names")
    cases = sample_states(cases, options.sample or len(cases))
    if options.list:
        print(*cases, sep="\n")
        return 0
    failed_count, cpu_seconds = 0, 0.0
    with make_work_directory() as directory:
        for (case, disagreements), seconds in run_in_workers(run_case, cases, directory, options.jobs):
            cpu_seconds += seconds
            if disagreements:
                failed_count += 1
                print(case, *disagreements, sep="\n    ", flush=True)
    print(f"{failed_count} of {len(cases)} cases failed ({cpu_seconds:.0f} s of CPU)")
    return int(bool(failed_count))


def _build_parser():
    parser = argparse.ArgumentParser("python -m tests.search.agreement", description=__doc__)
    add = parser.add_argument
    add("filter", nargs="?", type=parse_pattern, default="", help="a regular expression for the cases' names")
    add("--sample", type=parse_count, metavar="N", help="only this many of them, always the same ones")
    add("--jobs", type=parse_count, metavar="N", default=1, help="processes (default: 1)")
    add("--seed", type=int, metavar="N", default=0, help="gives each state other backups (default: 0)")
    add("--list", action="store_true", help="only print the names of the cases")
    add("--replay", metavar="CASE", help="run one case, which may have any state and placement")
    return parser
