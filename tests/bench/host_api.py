"""CPU time on a host while the dashboard reads the API through its oc, for which a real kubectl stands in."""

from __future__ import annotations

import json
import shlex
import shutil
import time
from collections.abc import Iterator
from pathlib import Path

from etcdtui.lab import paths
from etcdtui.lab.demo import Lab
from tests.bench.baseline import CURRENT, SETTLE_SECONDS, run_version
from tests.bench.host_overhead import measure_shares
from tests.bench.report import Result
from tests.bench.startup import HEALTHY_VERDICT

NAME = "CPU on the host whose oc reads the API"


def run_benchmark(directory: Path, quick: bool) -> Iterator[Result]:
    """Compare the busiest host's SSH server and its children without a kubeconfig and with one."""
    kubectl = shutil.which("kubectl")
    if kubectl is None:
        yield Result(NAME, "not measured: no kubectl", "", None)
        return
    span = 60.0 if quick else 120.0
    with Lab() as lab:
        etcd_pids = {
            node: host["pid"] for node, host in json.loads(lab.run_action("status"))["nodes"].items()
        }
        for node in etcd_pids:
            oc = lab.directory / "nodes" / node / paths.BIN_DIR.lstrip("/") / "oc"
            oc.write_text(f'#!/bin/sh\nexec {shlex.quote(kubectl)} "$@"\n')
        ssh_only = lab.config.with_name("ssh-only.toml")
        lines = lab.config.read_text().splitlines()
        ssh_only.write_text("\n".join(line for line in lines if not line.startswith("kubeconfig")))
        shares = []
        for config in (ssh_only, lab.config):
            with run_version(CURRENT, directory, config) as program:
                if program.wait_for_text(*HEALTHY_VERDICT, timeout=20) is None:
                    yield Result(NAME, f"no verdict: {program.get_output_tail()}", "", None)
                    return
                time.sleep(SETTLE_SECONDS)
                shares.append(max(ssh for ssh, _ in measure_shares(lab, etcd_pids, span).values()))
    through_host, with_login = shares
    yield Result(NAME, f"{through_host:.1%} of a core; {with_login:.1%} with a login", "", None)
