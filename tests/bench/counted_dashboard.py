"""Runs etcdtui, and writes a line to the file in the first argument whenever it evaluates a view."""

from __future__ import annotations

import sys
from types import ModuleType
from typing import TextIO

from etcdtui.__main__ import start
from etcdtui.model.cluster import health_rules
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings import all_rules


def _record_calls(module: ModuleType, name: str, output: TextIO) -> None:
    evaluate = getattr(module, name)

    def record(view: ClusterView, *args: object) -> object:
        output.write(f"{name} {view.now!r}\n")  # by its time, so that a copy counts as the same view
        return evaluate(view, *args)

    setattr(module, name, record)


if __name__ == "__main__":
    with open(sys.argv.pop(1), "w", buffering=1) as calls:
        # These run behind the caches: one for the health, and one for the problems and findings.
        _record_calls(health_rules, "check_invariants", calls)
        _record_calls(all_rules, "collect_findings", calls)
        sys.exit(start())
