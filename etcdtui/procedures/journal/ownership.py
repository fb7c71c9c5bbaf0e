"""Decide which runs belong to a cluster, even if they were recorded under a name that several shared."""

import re
import shlex
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

from etcdtui.advice_text import ShellCommand
from etcdtui.config.clusters import ClusterConfig
from etcdtui.guidance.current_hints import choose_wording, format_cli_command
from etcdtui.model.backups.origin import Origin
from etcdtui.model.membership.members import MemberList
from etcdtui.procedures.journal.reader import JournalError, RunRecord
from etcdtui.procedures.journal.writer import Journal

_ID_FIELDS = frozenset({"cluster_id", "id", "member", "leader", "to"})
_URL_PATTERN = re.compile(r"https?://(?:\[[0-9a-fA-F:]+\]|[\w.-]+):\d+")


class ClusterJournal(Journal):
    """The journal as one cluster sees it.

    A run under one of the cluster's former names is claimed if its record contains the ID of a member. The
    claim is saved, because a restore changes all IDs.
    """

    def __init__(
        self, directory: Path, config: ClusterConfig, get_members: Callable[[], MemberList | None]
    ) -> None:
        super().__init__(directory)
        self._config = config
        self._get_members = get_members

    def may_belong_to_cluster(self, run: RunRecord) -> bool:
        """Return whether the run is under a former name, and nothing shows that it is another cluster's."""
        return self.has_former_name(run) and self._identify(run) is not Origin.OTHER

    def has_former_name(self, run: RunRecord) -> bool:
        return run.cluster != self._config.name and run.recorded_cluster in self._config.former_names

    def list_unattributed_runs(self) -> list[RunRecord]:
        """List the current runs that may be this cluster's and that no other has claimed, newest first."""
        return [
            run
            for run in self.list_current_runs()
            if run.cluster == run.recorded_cluster and self.may_belong_to_cluster(run)
        ]

    def claim(self, run: RunRecord) -> None:
        """Save the finding that the run belongs to this cluster.

        If that fails, for example on a full disk, the run is simply identified again next time.
        """
        with suppress(JournalError):
            self.assign_clusters(run.id, *self.read_assigned_clusters(run), self._config.name)

    def format_adopt_command(self, run: RunRecord) -> str:
        """Return the command that adopts the run.

        It includes the flags that select the cluster. The dashboard's hints normally have none, and the
        command would then go to the default cluster.
        """
        config = self._config
        flags = ["--cluster", config.name]
        if config.unqualified_name:
            flags = _list_flags(config)
        args = ("resume", run.id, "--adopt")
        return choose_wording(ShellCommand(shlex.join(("etcdtui", *flags, *args))), format_cli_command(*args))

    def _resolve_cluster_name(self, run: RunRecord) -> RunRecord:
        """Return the run under this cluster's name if it belongs to it, and else under its own cluster's.

        A run under a former name is claimed as soon as its record shows that it is this cluster's.
        """
        own_run = replace(run, cluster=self._config.name)
        assigned = self.read_assigned_clusters(run)
        if own_run.cluster in assigned:
            return own_run
        if run.cluster == own_run.cluster:
            belongs_to_other_cluster = bool(assigned) and self._identify(run) is Origin.OTHER
            if not belongs_to_other_cluster:
                return own_run
        if self.has_former_name(run) and self._identify(run) is Origin.THIS:
            self.claim(run)
            return own_run
        return super()._resolve_cluster_name(run)

    def _identify(self, run: RunRecord) -> Origin:
        return identify_run(run, self._get_members())


def _list_flags(config: ClusterConfig) -> list[str]:
    """List the flags that open a cluster without --cluster."""
    flags = []
    for host in config.hosts:
        user = f"{host.user}@" if host.user else ""
        address = f"[{host.address}]" if ":" in host.address else host.address
        port = f":{host.port}" if host.port else ""
        flags += ["--ssh", f"{user}{address}{port}"]
    if config.kubeconfig:
        flags += ["--kubeconfig", config.kubeconfig]
    if config.context:
        flags += ["--context", config.context]
    return flags


def identify_run(run: RunRecord, members: MemberList | None) -> Origin:
    """Compare the IDs and URLs in a run's plan with a cluster's members.

    Only an ID shows that it is this cluster, because another one may have the same addresses and host names.
    """
    if members is None or not members.members:
        return Origin.UNKNOWN
    ids, urls = _collect_evidence(run)
    live_ids = {member.id for member in members.members if member.listed}
    if live_ids and ids & (live_ids | {members.cluster_id}):
        return Origin.THIS
    live_urls = {url for member in members.members for url in (*member.client_urls, *member.peer_urls)}
    if urls and live_urls and urls.isdisjoint(live_urls):
        return Origin.OTHER
    return Origin.UNKNOWN


def _collect_evidence(run: RunRecord) -> tuple[set[int], set[str]]:
    """Return the etcd IDs and the URLs in a run's decision."""
    ids: set[int] = set()
    urls: set[str] = set()
    for field, value in _iterate_leaves("", run.parameters):
        if field in _ID_FIELDS and type(value) is int and value:  # isinstance would accept a bool
            ids.add(value)
        elif isinstance(value, str):
            urls.update(_URL_PATTERN.findall(value))
    return ids, urls


def _iterate_leaves(field: str, value: Any) -> Iterator[tuple[str, Any]]:
    """Yield each plain value in nested mappings and lists, with the name of the field that holds it."""
    if isinstance(value, Mapping):
        for name, inner in value.items():
            yield from _iterate_leaves(name, inner)
    elif isinstance(value, list | tuple):
        for inner in value:
            yield from _iterate_leaves(field, inner)
    else:
        yield field, value
