"""How often a replacement and a restore start oc on a lab's hosts, by SSH alone."""

import json
import shlex
import shutil
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

from etcdtui.lab import paths
from etcdtui.lab.demo import Lab
from tests.bench.report import Result
from tests.bench.vpn.link import SlowLink
from tests.support.terminal import make_environment

RUN_TIMEOUT = 1800.0
PLAYER = Path(__file__).with_name("ssh_player.py")


def run_benchmark(directory: Path, quick: bool) -> Iterator[Result]:
    for procedure, count in count_starts(directory / "oc-starts", quick).items():
        yield Result.from_figure(f"starts in a {procedure}", f"{count['oc']} of oc, {count['curl']} of curl")


def count_starts(directory: Path, quick: bool) -> dict[str, Counter[str]]:
    """Return the starts of each program, from the planning of each procedure to its end."""
    starts_file, result_file = directory / "starts", directory / "result.json"
    with Lab(keys=300, pace=0.2 if quick else 1.0, release="4.19") as lab, SlowLink() as link:
        config = link.write_config(lab.config, directory)
        for node in lab.nodes_directory.iterdir():
            record_starts(node / paths.BIN_DIR.lstrip("/"), starts_file)
        with (directory / "steps.log").open("w") as log:
            subprocess.run(
                [sys.executable, "-u", PLAYER, config, lab.directory, starts_file, result_file],
                env=make_environment(directory),
                stdout=log,
                timeout=RUN_TIMEOUT,
                check=True,
            )
    return {procedure: Counter(names) for procedure, names in json.loads(result_file.read_text()).items()}


def record_starts(bin_directory: Path, starts_file: Path) -> None:
    """Make a host's oc and curl append their names to the file."""
    programs = {"oc": (bin_directory / "oc").rename(bin_directory / "lab-oc"), "curl": shutil.which("curl")}
    for name, program in programs.items():
        if program:
            record = f"echo {name} >>{shlex.quote(str(starts_file))}"
            (bin_directory / name).write_text(f'#!/bin/sh\n{record}\nexec {shlex.quote(str(program))} "$@"\n')
            (bin_directory / name).chmod(0o755)
