"""Runs a measurement on a rig of its own."""

import os
import subprocess
import sys

from tests.support.releases import ROOT

RIG = str(ROOT / "tests/rig/run")


def run_on_new_rig(module: str, *args: str, **variables: str) -> str:
    """Return the module's output. A new rig is up sooner than the members of a restored one have joined."""
    with subprocess.Popen([RIG, "up"], env=os.environ | variables, stdout=subprocess.PIPE, text=True) as rig:
        try:
            if not any("Ctrl-C" in line for line in rig.stdout):
                sys.exit("The rig did not start.")
            return subprocess.check_output([RIG, "enter", "python", "-m", module, *args], text=True)
        finally:
            rig.terminate()
