"""Access through the Kubernetes API: time from first frame to verdict, a refresh compared with etcdctl by
``exec``, and a snapshot compared with the Kubernetes library's ``cat``.

The lab's API server is also written in Python and shares the cores.
"""

from __future__ import annotations

import math
import re
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from time import perf_counter

from etcdtui.lab.demo import Lab
from etcdtui.openshift import etcd_pod
from etcdtui.remote.host_download import HostFileSpec, download_from_host
from etcdtui.remote.kubernetes.api_client import ApiClient
from etcdtui.remote.kubernetes.node_runner import NodeRunner
from tests.bench.program import dashboard, environment
from tests.bench.refresh import Talk, timed
from tests.bench.report import Result, load, median, milliseconds
from tests.bench.transfer import STUCK, python, rates, snapshot, turns

HOST = "masternode1"
SIZE = 256 << 20  # bytes
VERDICT, FASTER, TRANSFER = 3.0, 5.0, 1.5

# Last row of the latency pane, with at least two numbers.
_LATENCIES = re.compile(r"masternode3 [ ▁▂▃▄▅▆▇█×]*\d[\d.]* +\d")

# In a separate process, so that it can be killed: the library may copy all received data for each new piece.
_CAT = """
import sys, time
from kubernetes import client, config, stream
kubeconfig, source, target, size = sys.argv[1:]
config.load_kube_config(kubeconfig)
start, received = time.perf_counter(), 0
reader = stream.stream(
    client.CoreV1Api().connect_get_namespaced_pod_exec, "etcd-masternode1", "openshift-etcd",
    container="etcdctl", command=["cat", source], stdout=True, _preload_content=False, binary=True,
)
with open(target, "wb") as file:
    while reader.is_open():
        reader.update(timeout=1)
        received += file.write(reader.read_stdout())
assert received == int(size)
print(time.perf_counter() - start)
"""


def measure(folder: Path, quick: bool) -> Iterator[Result]:
    with Lab(ssh="none", keys=300) as lab:
        yield _verdict(lab, folder, 3 if quick else 10)
        api = ApiClient(str(lab.directory / "kubeconfig"))
        api.load()

        def runner() -> NodeRunner:
            return NodeRunner(HOST, lambda: HOST, "/var/tmp/etcdtui", lambda: api)

        try:
            yield _refresh(runner(), 5 if quick else 20)  # closes it
            with closing(runner()) as node:
                yield _snapshot(lab, node, folder, 1 if quick else 3)
        finally:
            api.close()


def _verdict(lab: Lab, folder: Path, rounds: int) -> Result:
    """Measure the time to the verdict. Every start is a first start, without saved state."""
    frames, verdicts, said = [], [], ""
    for number in range(rounds + 1):
        env = {**environment(folder), "XDG_STATE_HOME": str(folder / f"state-{number}")}
        kubeconfig = lab.directory / "kubeconfig"
        with dashboard(kubeconfig, env, option="--kubeconfig", columns=80, lines=24) as program:
            frame = program.when("1 Members", timeout=20)
            verdict = program.when("HEALTHY", _LATENCIES, timeout=20)
            said = program.last_words()
        if number and frame and verdict:  # the first start compiles the modules
            frames.append(frame - program.began)
            verdicts.append(verdict - frame)
    name, goal = "first frame to verdict with latencies through the API, at 80×24", f"≤ {VERDICT:g} s"
    if len(verdicts) < rounds:
        return Result(name, f"{rounds - len(verdicts)} of {rounds} without a verdict: {said}", goal, False)
    took = median(verdicts)
    raw = [milliseconds("verdict", verdicts), milliseconds("first frame", frames), load()]
    return Result(name, f"{took:.2f} s", goal, took <= VERDICT, raw)


def _refresh(runner: NodeRunner, rounds: int) -> Result:
    talking = Talk(runner, HOST, etcd_pod.build_pod_layout(etcd_pod.format_pod_name(HOST)))
    try:
        for _ in range(5):
            talking.refresh()
        talking.by_etcdctl()
        pipes, tools = [], []
        for _ in range(rounds):
            pipes += [timed(talking.refresh) for _ in range(3)]
            tools.append(timed(talking.by_etcdctl))
    finally:
        talking.close()
    ratio = median(tools) / median(pipes)
    return Result(
        "refresh of three endpoints through the API, persistent sessions against one exec per query",
        f"{ratio:.1f} × faster",
        f"≥ {FASTER:g} ×",
        ratio >= FASTER,
        [milliseconds("sessions", pipes), milliseconds("exec of etcdctl", tools), load()],
    )


def _snapshot(lab: Lab, runner: NodeRunner, folder: Path, rounds: int) -> Result:
    """The product hashes the file, verifies its digest and syncs it; the library only writes it."""
    file = lab.directory / "nodes" / HOST / "var/tmp/snapshot_2026-11-23_020000.db"
    snapshot(file, SIZE)
    size, here = file.stat().st_size, folder / "here"
    runner.allow_debug_pod()
    runner.run(("true",), timeout=60)

    def ours() -> float:
        shutil.rmtree(here, ignore_errors=True)
        began = perf_counter()
        download_from_host(runner, [HostFileSpec(f"/var/tmp/{file.name}", size)], here)
        return perf_counter() - began

    def theirs() -> float:
        words = (str(lab.directory / "kubeconfig"), str(file), str(folder / "theirs"), str(size))
        try:
            return float(python(_CAT, *words))
        except subprocess.TimeoutExpired:
            return math.inf

    mine, library = turns(rounds, ours, theirs)
    runner.remove_debug_pod()
    ratio = median(library) / median(mine)
    return Result(
        f"verified download of {size >> 20} MiB through the API, against the library reading from cat",
        f"{ratio:.1f} × faster" if ratio < math.inf else f"the library took more than {STUCK:g} s",
        f"≥ {TRANSFER:g} ×",
        ratio >= TRANSFER,
        [rates("ours", size, mine), rates("the library", size, library), load()],
    )
