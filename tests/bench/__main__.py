"""Run the benchmarks and print the results. The exit code is 0 even if a goal is missed."""

from __future__ import annotations

import argparse
import sys
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path

from etcdtui.lab.demo import Lab
from tests.bench import (
    api_reach,
    both_ways,
    extract,
    graphs,
    growth,
    noticed,
    proof,
    refresh,
    shelf,
    space,
    start,
    steady,
    transfer,
    watched,
)
from tests.bench.report import Result, load

LAB = ("refresh", "start", "watched", "graphs", "keys", "noticed")  # parts that need a running control plane
PARTS = (*LAB, "api", "ways", "crowd", "transfer", "shelf", "proof", "space", "extract", "growth")


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.bench", description=__doc__)
    parser.add_argument("parts", nargs="*", metavar="PART", help=f"{', '.join(PARTS)} (default: all)")
    parser.add_argument("--quick", action="store_true", help="run fewer rounds, as a smoke test")
    parser.add_argument("--nodes", type=int, default=9, help="number of members for the part 'crowd'")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="keep the snapshots in DIR for later runs")
    options = parser.parse_args()
    wanted = options.parts or PARTS
    if unknown := set(wanted) - set(PARTS):
        parser.error(f"no such part: {', '.join(sorted(unknown))}")
    print(f"Python {sys.version.split()[0]}, {load()}", flush=True)
    results = []
    for result in _measure(wanted, options):
        results.append(result)
        print("\n".join(result.lines()), flush=True)
    print(f"\n{sum(r.met is True for r in results)} of {len(results)} goals met; {load()}")
    return 0


def _measure(wanted: Sequence[str], options: argparse.Namespace) -> Iterator[Result]:
    with tempfile.TemporaryDirectory(prefix="etcdtui-bench-") as name:
        folder, quick = Path(name), options.quick
        if set(wanted) & set(LAB):
            with Lab() as lab:
                if "refresh" in wanted:
                    yield from refresh.measure(lab, quick)
                if "start" in wanted:
                    yield from start.measure(lab, folder, quick)
                if "watched" in wanted:
                    yield from watched.measure(lab, folder, quick)
                if "graphs" in wanted:
                    yield from graphs.measure(lab, folder, quick)
                if "keys" in wanted:
                    yield from steady.measure_keys(lab, folder, quick)
                if "noticed" in wanted:
                    yield from noticed.measure(lab, folder, quick)
        if "api" in wanted:
            yield from api_reach.measure(folder, quick)
        if "ways" in wanted:
            yield from both_ways.measure(folder, quick)
        if "crowd" in wanted:
            yield from steady.measure_crowd(folder, options.nodes, quick)
        if "transfer" in wanted:
            yield from transfer.measure(folder, quick)
        if "shelf" in wanted:
            yield from shelf.measure(folder, quick)
        if "proof" in wanted:
            yield from proof.measure(options.keep or folder / "snapshots", quick)
        if "space" in wanted:
            yield from space.measure(options.keep or folder / "snapshots", quick)
        if "extract" in wanted:
            yield from extract.measure(options.keep or folder / "snapshots", quick)
        if "growth" in wanted:
            yield from growth.measure(folder, quick)


if __name__ == "__main__":
    sys.exit(main())
