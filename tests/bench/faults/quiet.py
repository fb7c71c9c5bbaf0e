"""``python -m tests.bench.faults.quiet CONFIG MINUTES``: watch as the dashboard does, and list all warnings.

A process of its own, so that it does not share the interpreter lock with the load.
"""

from __future__ import annotations

import sys
import time
from pathlib import Path

from etcdtui.cli.cluster import cluster_of
from etcdtui.cli.session import LONGEST, SETTLE, await_sources
from etcdtui.config.clusters import load
from etcdtui.model.cluster.health import Level, judge
from etcdtui.model.findings.all_rules import find
from etcdtui.model.findings.finding import Severity


def watch(config: Path, minutes: float) -> int:
    cluster = cluster_of(load(config).cluster(None))
    cluster.start()
    cluster.keep_diagnosing()
    began, count, before = time.monotonic(), 0, dict[str, str]()
    try:
        await_sources(cluster, SETTLE, LONGEST)
        while (seconds := time.monotonic() - began) < minutes * 60:
            view = cluster.view()
            health = judge(view)
            now = {
                f"{finding.code} {finding.key}": finding.sentence
                for finding in find(view, health)
                if finding.severity in (Severity.CRITICAL, Severity.WARNING)
            }
            if health.level is not Level.HEALTHY:
                now["verdict"] = health.level.name
            for key in now.keys() - before.keys():
                count += 1
                print(f"{seconds:4.0f} s  {key}: {now[key]}", flush=True)
            before = now
            time.sleep(0.5)
    finally:
        cluster.close()
    print(f"{count} warnings in {minutes:g} minutes")
    return int(count > 0)


if __name__ == "__main__":
    sys.exit(watch(Path(sys.argv[1]), float(sys.argv[2])))
