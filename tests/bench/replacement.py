"""The replacement of a lost host on the rig, beside a script of the documented commands. Needs root."""

import json
import os
from collections.abc import Iterator

from tests.bench.report import Result, describe_load, median
from tests.bench.rigs import run_on_new_rig

PART = "outage-replace"
METHODS = ("script", "etcdtui")
# Until the new host boots. A script's outages cost it no time if they are over by then, as with a real host.
DELIVERY_SECONDS = 600
# The figure, its title, and its highest ratio to the script's
GOALS = (
    ("without quorum", "time without quorum in the replacement of a lost host", 0.0),
    ("run", "from the start of that replacement until the cluster has settled", 1.0),
)


def run_benchmark(quick: bool) -> Iterator[Result]:
    if os.geteuid():
        yield Result("the replacement of a lost host", "not measured: the rig needs root", "", None)
        return
    runs: dict[str, list[dict[str, float]]] = {method: [] for method in METHODS}
    raw = []
    for method in METHODS * (1 if quick else 3):
        seconds = json.loads(run_on_new_rig("tests.rig.timed_replacement", method, str(DELIVERY_SECONDS)))
        runs[method].append(seconds)
        figures = ", ".join(f"{figure} {value:g} s" for figure, value in seconds.items())
        raw.append(f"{method}: {figures}; {describe_load()}")
    for figure, title, max_ratio in GOALS:
        script, own = (median([seconds[figure] for seconds in runs[method]]) for method in METHODS)
        if script:
            yield Result.from_ratio(title, own / script, "script", max_ratio, raw)
        else:
            yield Result(title, f"{own:g} s, and the script had no outage to compare with", "0 s", None, raw)
