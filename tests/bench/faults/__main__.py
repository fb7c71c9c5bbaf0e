"""Real faults on real etcd under ordinary load. Needs root, sshd, FUSE, loop devices and the cpu cgroup (v1).

    python -m tests.bench.faults [PATTERN] [--keep DIR]   diagnose each case, and print the table
    python -m tests.bench.faults --hold CASE              hold one case (or "none") until Ctrl-C
    python -m tests.bench.faults --quiet [MINUTES]        only bursts and a backup: list every warning

A case is called FAULT-ROLE-DEGREE, such as flushes-leader-mild; --list prints them all. Faults that end in
at-times come and go. PATTERN is a regular expression. While a case is held, enter the name of another case to
heal the current fault and inject that one.

In the table, ✓ is the right cause, ~ admits the slowness without a cause, and ✗ is wrong or late. "clients"
is the mean and the longest time of ordinary requests in ms. etcd's logs are emptied before each case.

The hosts have their own processes and disks, but share the cores: /proc/stat, /proc/pressure, the load
average and the memory are the machine's, and even a healthy etcd waits for a core now and then.
Only peer ports are delayed, and not their TCP handshake.
"""

import argparse
import itertools
import json
import os
import re
import signal
import subprocess
import sys
import time
from collections import deque
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from functools import partial
from pathlib import Path

from etcdtui.errors import EtcdTuiError
from etcdtui.lab.members import MemberGateway
from tests.bench.faults import clients
from tests.bench.faults.cases import CASES, Case, FaultTarget
from tests.bench.faults.hosts import ControlPlane, run_control_plane
from tests.bench.faults.scoring import MAX_DIAGNOSIS_SECONDS, score_diagnoses
from tests.bench.report import describe_load
from tests.support.terminal import make_environment

BURST_INTERVAL = 40.0  # seconds
HEALTHY_SECONDS = 5.0  # how long all members must respond quickly before the next fault
_ROW_FORMAT = "{:1} {:34}{:13}{:20}{:20}{:10}{:>5} {:>9}  {}"
_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


def main() -> int:
    parser = argparse.ArgumentParser(
        "python -m tests.bench.faults", description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    parser.add_argument("pattern", nargs="?", default="", type=re.compile, metavar="PATTERN")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="save the JSON of each case in DIR")
    parser.add_argument("--hold", choices=["none", *(case.name for case in CASES)], metavar="CASE")
    parser.add_argument("--quiet", nargs="?", type=float, const=10.0, metavar="MINUTES")
    parser.add_argument("--list", action="store_true", help="print the names of the matching cases")
    options = parser.parse_args()
    cases = [case for case in CASES if options.pattern.search(case.name)]
    if not cases:
        parser.error("no case matches the pattern")
    if options.list:
        print("\n".join(case.name for case in cases))
        return 0
    if os.geteuid():
        parser.error("root is required for namespaces, loop devices and a cgroup")
    for number in _SIGNALS:
        signal.signal(number, _interrupt)
    with suppress(KeyboardInterrupt), run_control_plane() as plane:
        clients.store_secrets(plane.hosts[0].node)
        with clients.run_ordinary_load(plane) as durations:
            if options.hold:
                return _hold_fault(plane, options.hold)
            if options.quiet:
                _wait_until_healthy(plane)
                return _watch_for_warnings(plane, options.quiet)
            return _print_table(plane, cases, durations, options.keep or Path(f"{plane.directory}-results"))
    return 130


def _interrupt(*_: object) -> None:
    for number in _SIGNALS:  # a second one would cut the cleanup short
        signal.signal(number, lambda *_: None)
    raise KeyboardInterrupt


def _wait_until_healthy(plane: ControlPlane, timeout: float = 120.0) -> None:
    started = last_error_at = time.monotonic()
    with ExitStack() as stack:
        gateways = [stack.enter_context(closing(MemberGateway(host.node, 0.5))) for host in plane.hosts]
        while time.monotonic() - last_error_at < HEALTHY_SECONDS:
            if last_error_at - started > timeout:
                raise TimeoutError(f"The cluster is not healthy after {timeout:g} s.")
            try:
                for gateway in gateways:
                    gateway.post("/v3/kv/range", {"key": "AA=="})
            except OSError:
                last_error_at = time.monotonic()
            time.sleep(0.5)


def _empty_logs(plane: ControlPlane) -> None:
    """Keep the previous case out of the next diagnosis, which looks back over minutes."""
    for host in plane.hosts:
        for container in plane.lab.fleet.get_host(host.node.name).kubelet.list_containers("etcd"):
            if container.name == "etcd":
                os.truncate(container.log, 0)


@contextmanager
def _inject_fault(plane: ControlPlane, case: Case) -> Iterator[tuple[str, list[str]]]:
    """Inject the fault of ``case``. Yield the affected member and the expected culprits."""
    _wait_until_healthy(plane)
    _empty_logs(plane)
    leader = plane.find_leader()
    followers = [host for host in plane.hosts if host is not leader]
    host = leader if case.on_leader else followers[case.severe]
    with ExitStack() as cleanup:
        yield host.node.name, case.fault.inject(FaultTarget(plane, host, case.severe, cleanup))


def _build_command(plane: ControlPlane, *args: str) -> list[str]:
    return [sys.executable, "-m", "etcdtui", *args, "--config", str(plane.lab.layout.config_file)]


def _hold_fault(plane: ControlPlane, name: str) -> int:
    print(" ".join(_build_command(plane, "diagnose")))
    while True:
        with ExitStack() as stack:
            case = next((case for case in CASES if case.name == name), None)
            held = f"{name} on {stack.enter_context(_inject_fault(plane, case))[0]}" if case else "no fault"
            print(f"Holding {held}. Enter another case, or press Ctrl-C to stop.", flush=True)
            while not (name := sys.stdin.readline().strip()):
                time.sleep(0.5)


def _watch_for_warnings(plane: ControlPlane, minutes: float) -> int:
    env = make_environment(plane.directory)
    # Take a backup first, because a cluster without one gets a warning.
    take_backup = partial(
        subprocess.run, _build_command(plane, "backup", "--yes"), env=env, stdout=subprocess.DEVNULL
    )
    take_backup()
    args = [
        sys.executable,
        "-m",
        "tests.bench.faults.false_alarms",
        str(plane.lab.layout.config_file),
        str(minutes),
    ]
    nodes = itertools.cycle(host.node for host in plane.hosts)
    with (
        clients.repeat_in_thread(lambda: clients.send_burst(next(nodes)), BURST_INTERVAL),
        clients.repeat_in_thread(take_backup, minutes * 60 * 0.55),  # once
    ):
        return subprocess.run(args, env=env).returncode


def _print_table(
    plane: ControlPlane, cases: Sequence[Case], durations: deque[float], output_directory: Path
) -> int:
    output_directory.mkdir(parents=True, exist_ok=True)
    env, command = make_environment(plane.directory), _build_command(plane, "diagnose", "--json")
    subprocess.run(_build_command(plane, "status"), env=env, capture_output=True)  # compiles, as pip does
    print(
        _ROW_FORMAT.format(
            "", "case", "on", "expected", "diagnosed", "certainty", "s", "clients", "culprits"
        ),
        flush=True,
    )
    correct_count = wrong_count = inconclusive_count = 0
    for case in cases:
        with _inject_fault(plane, case) as (member, culprits):
            durations.clear()
            time.sleep(case.fault.settle_seconds)
            started = time.monotonic()
            completed = subprocess.run(["timeout", "60", *command], env=env, capture_output=True, text=True)
            seconds, waits = time.monotonic() - started, list(durations) or [0.0]
        (output_directory / f"{case.name}.json").write_text(completed.stdout)
        try:
            diagnoses = json.loads(completed.stdout)["diagnoses"]
        except ValueError, KeyError:
            diagnoses = []
        verdict = score_diagnoses(case.fault, member, culprits, diagnoses)
        met, diagnosis = verdict.is_correct and seconds <= MAX_DIAGNOSIS_SECONDS, verdict.diagnosis
        correct_count, wrong_count = correct_count + met, wrong_count + bool(verdict.confidently_wrong)
        is_inconclusive = not met and verdict.is_inconclusive and seconds <= MAX_DIAGNOSIS_SECONDS
        inconclusive_count += is_inconclusive
        symbol = "~" if is_inconclusive else "✗"
        harm = f"{sum(waits) / len(waits) * 1000:.0f}/{max(waits) * 1000:.0f}"
        culprit_names = ", ".join(
            f"{culprit['kind']} {culprit['name']}" for culprit in diagnosis.get("culprits", ())
        )
        row = (
            case.name,
            member,
            case.fault.cause,
            diagnosis.get("cause", "-"),
            diagnosis.get("certainty", "-"),
        )
        print(
            _ROW_FORMAT.format(
                "✓" if met else symbol,
                *row,
                f"{seconds:.1f}",
                harm,
                culprit_names or completed.stderr[-200:].strip(),
            )
        )
        for other in verdict.confidently_wrong:
            print(f"    confidently wrong: {other['member']} {other['cause']} ({other['certainty']})")
        sys.stdout.flush()
    print(
        f"{correct_count} of {len(cases)} correct within {MAX_DIAGNOSIS_SECONDS:g} s, "
        f"{inconclusive_count} inconclusive, {wrong_count} confidently wrong; "
        f"{describe_load()}; JSON in {output_directory}"
    )
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (OSError, EtcdTuiError) as error:
        sys.exit(f"The benchmark failed: {error}")
