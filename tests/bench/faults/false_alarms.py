"""``python -m tests.bench.faults.false_alarms CONFIG MINUTES``: watch as the dashboard does, and list all
warnings.

It runs in its own process, so that it does not share the interpreter lock with the load.
"""

import sys
import time
from pathlib import Path

from etcdtui.cli.cluster import make_cluster
from etcdtui.config.clusters import load_config
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.monitoring.first_view import wait_for_sources


def _is_about_slowness(finding: Finding) -> bool:
    """Return whether it is advice about a cause or about harm, which is printed but not counted."""
    has_harm = finding.cause is not None or finding.code is FindingCode.REQUESTS_SLOW
    return finding.severity is Severity.ADVICE and has_harm


def watch_for_warnings(config: Path, minutes: float) -> int:
    cluster = make_cluster(load_config(config).get_cluster(None))
    cluster.start()
    cluster.start_diagnosing()
    started, count, previous = time.monotonic(), 0, dict[str, str]()
    previous_advice: dict[str, str] = {}
    try:
        wait_for_sources(cluster)
        while (seconds := time.monotonic() - started) < minutes * 60:
            view = cluster.view()
            health = assess_cluster_health(view)
            findings = collect_findings(view, health)
            warnings = {
                f"{finding.code} {finding.key}": finding.summary
                for finding in findings
                if finding.severity in (Severity.CRITICAL, Severity.WARNING)
            }
            advice = {finding.key: finding.summary for finding in findings if _is_about_slowness(finding)}
            for key in advice.keys() - previous_advice.keys():
                print(f"{seconds:4.0f} s  (advice) {advice[key]}", flush=True)
            previous_advice = advice
            if health.level is not HealthLevel.HEALTHY:
                warnings["verdict"] = health.level.name
            for key in warnings.keys() - previous.keys():
                count += 1
                print(f"{seconds:4.0f} s  {key}: {warnings[key]}", flush=True)
            previous = warnings
            time.sleep(0.5)
    finally:
        cluster.close()
    print(f"{count} warnings in {minutes:g} minutes")
    return int(count > 0)


if __name__ == "__main__":
    sys.exit(watch_for_warnings(Path(sys.argv[1]), float(sys.argv[2])))
