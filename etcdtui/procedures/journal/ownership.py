"""Which runs are of a cluster, also among those recorded under a name that several clusters shared."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

from etcdtui.model.backups.origin import Origin
from etcdtui.model.members import MemberList
from etcdtui.monitoring import Cluster
from etcdtui.procedures.journal.reader import SCHEMA, RunRecord
from etcdtui.procedures.journal.writer import Journal

_ID_FIELDS = frozenset({"cluster_id", "id", "member", "leader", "to"})
_URL = re.compile(r"https?://(?:\[[0-9a-fA-F:]+\]|[\w.-]+):\d+")


class ClusterJournal(Journal):
    """The journal as one cluster sees it. A run under one of its former names reads as its own if the record
    names its members."""

    def __init__(self, directory: Path, cluster: Cluster) -> None:
        super().__init__(directory)
        self._cluster = cluster

    def may_own(self, run: RunRecord) -> bool:
        """Whether the run is under a former name, and nothing shows that it is of another cluster."""
        return self.has_former_name(run) and self._identify(run) is not Origin.OTHER

    def has_former_name(self, run: RunRecord) -> bool:
        return run.cluster != self._cluster.name and run.recorded_cluster in self._cluster.config.former_names

    def _attribute(self, run: RunRecord) -> RunRecord:
        run = super()._attribute(run)
        if self.has_former_name(run) and self._identify(run) is Origin.THIS:
            return replace(run, cluster=self._cluster.name)
        return run

    def _identify(self, run: RunRecord) -> Origin:
        return identify_run(run, self._cluster.view().members.value)


def identify_run(run: RunRecord, members: MemberList | None) -> Origin:
    """Compare the IDs and URLs in a run's plan with a cluster's members. Host names prove nothing.

    Equal URLs count only where no IDs can be compared: with other IDs, the run is from before a restore or
    of another cluster with the same addresses. Pure.
    """
    if members is None or not members.members:
        return Origin.UNKNOWN
    ids, urls = _collect_evidence(run)
    live_ids = {member.id for member in members.members if member.listed}
    if live_ids and ids & (live_ids | {members.cluster_id}):
        return Origin.THIS
    live_urls = {url for member in members.members for url in (*member.client_urls, *member.peer_urls)}
    if urls & live_urls:
        return Origin.UNKNOWN if ids and live_ids else Origin.THIS
    if urls and live_urls:
        return Origin.OTHER
    # The plan of a backup names only a host, but etcdctl prints the endpoint of the snapshot.
    if not ids and _find_printed_urls(run) & live_urls:
        return Origin.THIS
    return Origin.UNKNOWN


def _find_printed_urls(run: RunRecord) -> set[str]:
    outputs = (e.text(stream) for e in run.entries if e.kind == "ended" for stream in ("stdout", "stderr"))
    return {url for output in outputs for url in _URL.findall(output)}


def _collect_evidence(run: RunRecord) -> tuple[set[int], set[str]]:
    from etcdtui.procedures.journal.migration import migrate_parameters  # not needed at most starts

    try:
        decision = run.parameters if run.schema >= SCHEMA else migrate_parameters(run.kind, run.parameters)
    except (AttributeError, LookupError, TypeError, ValueError):
        return set(), set()
    ids: set[int] = set()
    urls: set[str] = set()
    for field, value in _walk("", decision):
        if field in _ID_FIELDS and type(value) is int and value:
            ids.add(value)
        elif isinstance(value, str):
            urls.update(_URL.findall(value))
    return ids, urls


def _walk(field: str, value: Any) -> Iterator[tuple[str, Any]]:
    if isinstance(value, Mapping):
        for name, inner in value.items():
            yield from _walk(name, inner)
    elif isinstance(value, list | tuple):
        for inner in value:
            yield from _walk(field, inner)
    else:
        yield field, value
