"""Finds out when files were collected."""

import re
from collections.abc import Iterable, Iterator
from typing import Any

from etcdtui.etcd.logs.line_formats import MAX_EPOCH_SECONDS
from etcdtui.openshift.json_values import dicts_at, parse_timestamp, value_at
from etcdtui.openshift.must_gather.saved_api import SavedApi

_GO_TIME_PATTERN = re.compile(r"^(\d{4}-\d\d-\d\d \d\d:\d\d:\d\d)(?:\.\d+)? ([+-]\d{4})", re.MULTILINE)
_CONDITION_TIMES = ("lastHeartbeatTime", "lastTransitionTime")
_RESOURCES_WITH_TIMES = ("clusterversions", "etcds", "machineconfigpools", "pods")


def parse_timestamp_file(text: str) -> float | None:
    """Return the last of the times at which the parts of a must-gather were started and finished."""
    times = (parse_timestamp(moment + zone) for moment, zone in _GO_TIME_PATTERN.findall(text))
    return max(filter(_is_plausible, filter(None, times)), default=None)


def estimate_collection_time(api: SavedApi) -> float | None:
    """Return the newest time that the objects record. The collection cannot have been earlier."""
    operators_time = max(_iter_times(api.list_objects("clusteroperators")), default=0.0)
    nodes = api.list_objects("nodes")
    created_times = [
        parse_timestamp(value_at(node, "metadata", "creationTimestamp")) or 0.0 for node in nodes
    ]
    # The operators run on the nodes. If no node is as old as their last change, it is of another cluster.
    are_nodes_foreign = 0 < operators_time < min(created_times, default=0.0)
    others = [item for resource in _RESOURCES_WITH_TIMES for item in api.list_objects(resource)]
    if are_nodes_foreign:
        return max([operators_time, *_iter_times(api.list_objects("clusterversions"))])
    return max([operators_time, *_iter_times([*others, *nodes])]) or None


def _iter_times(objects: Iterable[Any]) -> Iterator[float]:
    for item in objects:
        conditions = dicts_at(item, "status", "conditions")
        values = [condition.get(key) for condition in conditions for key in _CONDITION_TIMES]
        values.append(value_at(item, "metadata", "creationTimestamp"))
        yield from filter(_is_plausible, filter(None, map(parse_timestamp, values)))


def _is_plausible(time: float) -> bool:
    return 0 < time < MAX_EPOCH_SECONDS
