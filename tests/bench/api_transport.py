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
from tests.bench.launch import FOOTER_TEXT, make_environment, start_dashboard
from tests.bench.refresh import Refresher, time_call
from tests.bench.report import Result, describe_load, format_milliseconds, median
from tests.bench.transfer import (
    SCRIPT_TIMEOUT,
    format_rates,
    run_alternately,
    run_python,
    write_random_snapshot,
)

HOST = "masternode1"
SNAPSHOT_BYTES = 256 << 20  # bytes
MAX_VERDICT_RATIO, MIN_REFRESH_SPEEDUP, MIN_DOWNLOAD_SPEEDUP = 3.0, 5.0, 1.5

# Last row of the latency pane, with at least two numbers.
_LATENCY_ROW_PATTERN = re.compile(r"masternode3 [ ▁▂▃▄▅▆▇█×]*\d[\d.]* +\d")

# In a separate process, so that it can be killed: the library may copy all received data for each new piece.
_CAT_SCRIPT = """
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


def run_benchmark(directory: Path, quick: bool) -> Iterator[Result]:
    with Lab(ssh="none", keys=300) as lab:
        yield _measure_first_verdict(lab, directory, 3 if quick else 10)
        api = ApiClient(str(lab.directory / "kubeconfig"))
        api.load()

        def make_runner() -> NodeRunner:
            return NodeRunner(HOST, lambda: HOST, "/var/tmp/etcdtui", lambda: api)

        try:
            yield _measure_refresh(make_runner(), 5 if quick else 20)  # closes it
            with closing(make_runner()) as node:
                yield _measure_download(lab, node, directory, 1 if quick else 3)
        finally:
            api.close()


def _measure_first_verdict(lab: Lab, directory: Path, rounds: int) -> Result:
    """Measure the time to the verdict. Every start is a first start, without saved state."""
    frames, verdicts, output_tail = [], [], ""
    for number in range(rounds + 1):
        env = {**make_environment(directory), "XDG_STATE_HOME": str(directory / f"state-{number}")}
        kubeconfig = lab.directory / "kubeconfig"
        with start_dashboard(kubeconfig, env, option="--kubeconfig", columns=80, lines=24) as program:
            frame = program.wait_for_text(FOOTER_TEXT, timeout=20)
            verdict = program.wait_for_text(re.compile("HEALTHY|WARNING"), _LATENCY_ROW_PATTERN, timeout=20)
            output_tail = program.get_output_tail()
        if number and frame and verdict:  # the first start compiles the modules
            frames.append(frame - program.started_at)
            verdicts.append(verdict - frame)
    name, goal = (
        "first frame to verdict with latencies through the API, at 80×24",
        f"≤ {MAX_VERDICT_RATIO:g} ×",
    )
    if len(verdicts) < rounds:
        return Result(
            name, f"{rounds - len(verdicts)} of {rounds} without a verdict: {output_tail}", goal, False
        )
    ratio = median(verdicts) / median(frames)
    raw = [
        format_milliseconds("verdict", verdicts),
        format_milliseconds("first frame", frames),
        describe_load(),
    ]
    return Result(name, f"{ratio:.2f} × the time to the first frame", goal, ratio <= MAX_VERDICT_RATIO, raw)


def _measure_refresh(runner: NodeRunner, rounds: int) -> Result:
    refresher = Refresher(runner, HOST, etcd_pod.build_pod_layout(etcd_pod.format_pod_name(HOST)))
    try:
        for _ in range(5):
            refresher.refresh()
        refresher.refresh_with_etcdctl()
        session_times, etcdctl_times = [], []
        for _ in range(rounds):
            session_times += [time_call(refresher.refresh) for _ in range(3)]
            etcdctl_times.append(time_call(refresher.refresh_with_etcdctl))
    finally:
        refresher.close()
    ratio = median(etcdctl_times) / median(session_times)
    return Result(
        "refresh of three endpoints through the API, persistent sessions against one exec per query",
        f"{ratio:.1f} × faster",
        f"≥ {MIN_REFRESH_SPEEDUP:g} ×",
        ratio >= MIN_REFRESH_SPEEDUP,
        [
            format_milliseconds("sessions", session_times),
            format_milliseconds("exec of etcdctl", etcdctl_times),
            describe_load(),
        ],
    )


def _measure_download(lab: Lab, runner: NodeRunner, directory: Path, rounds: int) -> Result:
    """The product hashes the file, verifies its digest and syncs it; the library only writes it."""
    file = lab.directory / "nodes" / HOST / "var/tmp/snapshot_2026-11-23_020000.db"
    write_random_snapshot(file, SNAPSHOT_BYTES)
    size, local_directory = file.stat().st_size, directory / "here"
    runner.allow_debug_pod()
    runner.run(("true",), timeout=60)

    def time_our_download() -> float:
        shutil.rmtree(local_directory, ignore_errors=True)
        started = perf_counter()
        download_from_host(runner, [HostFileSpec(f"/var/tmp/{file.name}", size)], local_directory)
        return perf_counter() - started

    def time_library_download() -> float:
        args = (str(lab.directory / "kubeconfig"), str(file), str(directory / "theirs"), str(size))
        try:
            return float(run_python(_CAT_SCRIPT, *args))
        except subprocess.TimeoutExpired:
            return math.inf

    our_times, library_times = run_alternately(rounds, time_our_download, time_library_download)
    runner.remove_debug_pod()
    ratio = median(library_times) / median(our_times)
    return Result(
        f"verified download of {size >> 20} MiB through the API, against the library reading from cat",
        f"{ratio:.1f} × faster" if ratio < math.inf else f"the library took more than {SCRIPT_TIMEOUT:g} s",
        f"≥ {MIN_DOWNLOAD_SPEEDUP:g} ×",
        ratio >= MIN_DOWNLOAD_SPEEDUP,
        [
            format_rates("ours", size, our_times),
            format_rates("the library", size, library_times),
            describe_load(),
        ],
    )
