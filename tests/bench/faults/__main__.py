"""Real faults on real etcd under ordinary load. Needs root, FUSE, loop devices and the cpu cgroup (v1).

    python -m tests.bench.faults [PATTERN] [--keep DIR]   diagnose each case, and print the table
    python -m tests.bench.faults --hold CASE              hold one case (or "none") until Ctrl-C
    python -m tests.bench.faults --quiet [MINUTES]        no fault: list every warning that appears

A case is called FAULT-ROLE-DEGREE: flushes, neighbour, cpu, link, lists or writes; follower or leader; mild
or severe. PATTERN is a regular expression. While a case is held, enter the name of another case to heal the
current fault and inject that one.

The hosts have their own processes and disks, but share the cores: /proc/stat, /proc/pressure, the load
average and the memory are the machine's, and even a healthy etcd waits for a core now and then.
Only peer ports are delayed, and not their TCP handshake.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from pathlib import Path

from etcdtui.errors import EtcdTuiError
from etcdtui.lab.members import MemberGateway
from tests.bench.faults import clients
from tests.bench.faults.cases import CASES, Case, Scene
from tests.bench.faults.hosts import ControlPlane, run_control_plane
from tests.bench.faults.verdict import LIMIT, mark
from tests.bench.program import environment
from tests.bench.report import load

ACTS = 8.0  # from injecting the fault to the diagnosis
RESTS = 5.0  # how long all members must respond quickly before the next fault
_ROW = "{:1} {:26}{:13}{:20}{:20}{:10}{:>5}  {}"
_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


def main() -> int:
    parser = argparse.ArgumentParser(
        "python -m tests.bench.faults", description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    parser.add_argument("pattern", nargs="?", default="", type=re.compile, metavar="PATTERN")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="save the JSON of each case in DIR")
    parser.add_argument("--hold", choices=["none", *(case.name for case in CASES)], metavar="CASE")
    parser.add_argument("--quiet", nargs="?", type=float, const=10.0, metavar="MINUTES")
    options = parser.parse_args()
    cases = [case for case in CASES if options.pattern.search(case.name)]
    if not cases:
        parser.error("no case matches the pattern")
    if os.geteuid():
        parser.error("root is required for namespaces, loop devices and a cgroup")
    for number in _SIGNALS:
        signal.signal(number, _interrupt)
    with suppress(KeyboardInterrupt), run_control_plane() as plane:
        clients.store_secrets(plane.hosts[0].node)
        with clients.run_ordinary_load(plane):
            if options.hold:
                return _hold(plane, options.hold)
            if options.quiet:
                _await_health(plane)
                return _watch(plane, options.quiet)
            return _print_table(plane, cases, options.keep or Path(f"{plane.folder}-results"))
    return 130


def _interrupt(*_: object) -> None:
    for number in _SIGNALS:  # a second one would cut the cleanup short
        signal.signal(number, lambda *_: None)
    raise KeyboardInterrupt


def _await_health(plane: ControlPlane, patience: float = 120.0) -> None:
    began = troubled = time.monotonic()
    with ExitStack() as stack:
        gateways = [stack.enter_context(closing(MemberGateway(host.node, 0.5))) for host in plane.hosts]
        while time.monotonic() - troubled < RESTS:
            if troubled - began > patience:
                raise TimeoutError(f"The cluster is not healthy after {patience:g} s.")
            try:
                for gateway in gateways:
                    gateway.post("/v3/kv/range", {"key": "AA=="})
            except OSError:
                troubled = time.monotonic()
            time.sleep(0.5)


@contextmanager
def _make(plane: ControlPlane, case: Case) -> Iterator[tuple[str, list[str]]]:
    """Inject the fault of ``case``. Yield the affected member and the expected culprits."""
    _await_health(plane)
    leader = plane.find_leader()
    followers = [host for host in plane.hosts if host is not leader]
    host = leader if case.on_leader else followers[case.severe]
    with ExitStack() as healing:
        yield host.node.name, case.fault.make(Scene(plane, host, case.severe, healing))


def _build_command(plane: ControlPlane, *words: str) -> list[str]:
    return [sys.executable, "-m", "etcdtui", *words, "--config", str(plane.lab.layout.config_file)]


def _hold(plane: ControlPlane, name: str) -> int:
    print(" ".join(_build_command(plane, "diagnose")))
    while True:
        with ExitStack() as stack:
            case = next((case for case in CASES if case.name == name), None)
            held = f"{name} on {stack.enter_context(_make(plane, case))[0]}" if case else "no fault"
            print(f"Holding {held}. Enter another case, or press Ctrl-C to stop.", flush=True)
            while not (name := sys.stdin.readline().strip()):
                time.sleep(0.5)


def _watch(plane: ControlPlane, minutes: float) -> int:
    env = environment(plane.folder)
    # Take a backup first, because a cluster without one gets a warning.
    subprocess.run(_build_command(plane, "backup", "--yes"), env=env, stdout=subprocess.DEVNULL)
    words = [
        sys.executable,
        "-m",
        "tests.bench.faults.quiet",
        str(plane.lab.layout.config_file),
        str(minutes),
    ]
    return subprocess.run(words, env=env).returncode


def _print_table(plane: ControlPlane, cases: Sequence[Case], keep: Path) -> int:
    keep.mkdir(parents=True, exist_ok=True)
    env, command = environment(plane.folder), _build_command(plane, "diagnose", "--json")
    subprocess.run(_build_command(plane, "status"), env=env, capture_output=True)  # compiles, as pip does
    print(_ROW.format("", "case", "on", "expected", "diagnosed", "certainty", "s", "culprits"), flush=True)
    right = wrong = 0
    for case in cases:
        with _make(plane, case) as (member, culprits):
            time.sleep(ACTS)
            began = time.monotonic()
            done = subprocess.run(["timeout", "60", *command], env=env, capture_output=True, text=True)
            seconds = time.monotonic() - began
        (keep / f"{case.name}.json").write_text(done.stdout)
        try:
            diagnoses = json.loads(done.stdout)["diagnoses"]
        except (ValueError, KeyError):
            diagnoses = []
        verdict = mark(case.fault, member, culprits, diagnoses)
        met, said = verdict.right and seconds <= LIMIT, verdict.said
        right, wrong = right + met, wrong + bool(verdict.wrong_and_sure)
        named = ", ".join(f"{culprit['kind']} {culprit['name']}" for culprit in said.get("culprits", ()))
        row = (case.name, member, case.fault.cause, said.get("cause", "-"), said.get("certainty", "-"))
        print(_ROW.format("✓" if met else "✗", *row, f"{seconds:.1f}", named or done.stderr[-200:].strip()))
        for other in verdict.wrong_and_sure:
            print(f"    confidently wrong: {other['member']} {other['cause']} ({other['certainty']})")
        sys.stdout.flush()
    print(
        f"{right} of {len(cases)} correct within {LIMIT:g} s, {wrong} confidently wrong; "
        f"{load()}; JSON in {keep}"
    )
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (OSError, EtcdTuiError) as error:
        sys.exit(f"The benchmark failed: {error}")
