"""Run the benchmarks and print the results. The exit code is 0 even if a goal is missed."""

import argparse
import sys
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path

from etcdtui.lab.demo import Lab
from tests.bench import (
    archive,
    dashboard_keys,
    demo,
    explorer,
    extract,
    fault_detection,
    fleet,
    history,
    host_overhead,
    idle_cpu,
    logs,
    must_gather,
    outage,
    refresh,
    replacement,
    restore_end,
    soak,
    startup,
    transfer,
    verification,
)
from tests.bench.report import Result, describe_load
from tests.bench.vpn import monitoring, oc_starts, transfers

LAB_PARTS = (
    "refresh",
    "start",
    "watched",
    "keys",
    "noticed",
    "follow",
    "fleet",
)  # parts that need a running control plane
VPN_PARTS = {
    "vpn-backup": transfers.measure_backups,
    "vpn-large": transfers.measure_large_database,
    "vpn-nodes": monitoring.run_benchmark,
    "vpn-oc": oc_starts.run_benchmark,
}
PARTS = (
    "vpn",  # all of the next
    *VPN_PARTS,
    *LAB_PARTS,
    "cpu",
    "transfer",
    "history",
    "proof",
    "explorer",
    "extract",
    "logs",
    "must-gather",
    "archive",
    *outage.PARTS,
    replacement.PART,
    restore_end.PART,
    *demo.PARTS,
)


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.bench", description=__doc__)
    parts_help = f"{', '.join(PARTS)} (default: all of these), or {soak.PART}, which takes an hour"
    parser.add_argument("parts", nargs="*", metavar="PART", help=parts_help)
    parser.add_argument("--quick", action="store_true", help="run fewer rounds, as a smoke test")
    parser.add_argument("--nodes", type=int, default=9, help="members of the large lab in 'cpu'")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="keep the snapshots in DIR for later runs")
    options = parser.parse_args()
    parts = options.parts or PARTS
    if unknown := set(parts) - {*PARTS, soak.PART}:
        parser.error(f"no such part: {', '.join(sorted(unknown))}")
    print(f"Python {sys.version.split()[0]}, {describe_load()}", flush=True)
    for result in _run_benchmarks(parts, options):
        print("\n".join(result.format_lines()), flush=True)
    return 0


def _run_benchmarks(parts: Sequence[str], options: argparse.Namespace) -> Iterator[Result]:
    with tempfile.TemporaryDirectory(prefix="etcdtui-bench-") as name:
        directory, quick = Path(name), options.quick
        for part, measure in VPN_PARTS.items():
            if {part, "vpn"} & set(parts):
                yield from measure(directory, quick)
        if set(parts) & set(LAB_PARTS):
            with Lab() as lab:
                if "refresh" in parts:
                    yield from refresh.run_benchmark(lab, quick)
                if "start" in parts:
                    yield from startup.run_benchmark(lab, directory, quick)
                if "watched" in parts:
                    yield from host_overhead.run_benchmark(lab, directory, quick)
                if "keys" in parts:
                    yield from dashboard_keys.run_benchmark(lab, directory, quick)
                if "noticed" in parts:
                    yield from fault_detection.run_benchmark(lab, directory, quick)
                if "follow" in parts:
                    yield from logs.measure_following(lab, directory, quick)
                if "fleet" in parts:
                    yield from fleet.run_benchmark(lab, directory, quick)
        if "logs" in parts:
            yield from logs.measure_saved_logs(directory, quick)
        if "must-gather" in parts:
            yield from must_gather.run_benchmark(directory, quick)
        if "archive" in parts:
            yield from archive.run_benchmark(directory, quick)
        if "cpu" in parts:
            yield from idle_cpu.run_benchmark(directory, sorted({3, options.nodes}), quick)
        if "transfer" in parts:
            yield from transfer.run_benchmark(directory, quick)
        if "history" in parts:
            yield from history.run_benchmark(directory, quick)
        if "proof" in parts:
            yield from verification.run_benchmark(options.keep or directory / "snapshots", quick)
        if "explorer" in parts:
            yield from explorer.run_benchmark(directory, quick)
        if "extract" in parts:
            yield from extract.run_benchmark(options.keep or directory / "snapshots", quick)
        if set(parts) & set(outage.PARTS):
            yield from outage.run_benchmark(parts, quick)
        if replacement.PART in parts:
            yield from replacement.run_benchmark(quick)
        if restore_end.PART in parts:
            yield from restore_end.run_benchmark(directory)
        if set(parts) & set(demo.PARTS):
            yield from demo.run_benchmark(parts, directory, quick)
        if soak.PART in parts:
            yield from soak.run_benchmark(directory, quick)


if __name__ == "__main__":
    sys.exit(main())
