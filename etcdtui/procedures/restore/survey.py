"""Surveys all hosts and their data in parallel before a restore is planned. Changes nothing."""

from __future__ import annotations

import threading
import time
from collections.abc import Mapping
from dataclasses import dataclass
from urllib.parse import urlsplit

from etcdtui.errors import EtcdTuiError
from etcdtui.model.advice.surviving_data import Survivor
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.openshift.host.host_output import script_failed
from etcdtui.openshift.paths import Layout
from etcdtui.openshift.restore_scripts import (
    HostReport,
    parse_report,
    report_script,
    restores_quorum,
    runs_pacemaker,
)
from etcdtui.procedures.engine.procedure import ClusterAccess
from etcdtui.procedures.restore.survey_data import (
    Hear,
    SurveyProgress,
    gather,
    member_of,
    unheard,
    why_unread,
)
from etcdtui.remote.runner import Runner

PATIENCE = 30.0  # seconds for all hosts together
ASK = 20.0  # seconds for one host


@dataclass(frozen=True, slots=True)
class Survey:
    """``reports`` maps each host to its report, or to the reason why there is none."""

    view: ClusterView
    survivors: tuple[Survivor, ...]
    reports: Mapping[str, HostReport | str]

    @property
    def pacemaker(self) -> bool:
        """Whether Pacemaker is set up on any host."""
        return any(isinstance(r, HostReport) and runs_pacemaker(r) for r in self.reports.values())

    @property
    def quorum_hosts(self) -> frozenset[str]:
        """The hosts that have quorum-restore.sh."""
        return frozenset(
            host
            for host, host_report in self.reports.items()
            if isinstance(host_report, HostReport) and restores_quorum(host_report)
        )


def look(world: ClusterAccess, hear: Hear = unheard) -> Survey:
    """Query every host in parallel.

    Blocks for two rounds of at most half a minute each. ``on_progress`` receives the progress of each host.
    """
    view, survivors = gather(world, PATIENCE, hear)
    reports: dict[str, HostReport | str] = {}

    def ask(host: HostView) -> None:
        hear(SurveyProgress(host.name, "Reading its scripts, certificates and disks."))
        try:
            reports[host.name] = report(world, host)
        except EtcdTuiError as exc:
            said = why_unread(host, exc)
            reports[host.name] = said
            hear(SurveyProgress(host.name, said, over=True, trouble=True))
        else:
            hear(SurveyProgress(host.name, "Data, scripts, certificates and disks were read.", over=True))

    threads = [threading.Thread(target=ask, args=(host,), daemon=True) for host in view.hosts]
    for thread in threads:
        thread.start()
    end = time.monotonic() + PATIENCE
    for thread in threads:
        thread.join(max(0.0, end - time.monotonic()))
    found = {host.name: reports.get(host.name, "it did not respond in time.") for host in view.hosts}
    return Survey(view, survivors, found)


def report(world: ClusterAccess, host: HostView) -> HostReport:
    """Return the report of one host. Raises the errors of the Runner and of ``parse_report``."""
    return ask_report(world.runner(host.name), world.layout_of(host.name), world.view(), host)


def ask_report(runner: Runner, layout: Layout, view: ClusterView, host: HostView) -> HostReport:
    node, address = node_of(view, host), address_of(view, host)
    done = runner.run(report_script(layout, node, address), timeout=ASK)
    if not done.ok:
        raise script_failed(host.name, done.status, done.err())
    return parse_report(done.out())


def node_of(view: ClusterView, host: HostView) -> str:
    """Return the host's node name, or the best available guess."""
    member = member_of(view, host)
    told = host.facts.value.hostname if host.facts.value else ""
    return host.node or (member.name if member else "") or told or host.name


def client_url_of(view: ClusterView, host: HostView) -> str:
    """Return the client URL of the host's member, or "" if it is unknown."""
    member = member_of(view, host)
    return member.client_urls[0] if member and member.client_urls else ""


def address_of(view: ClusterView, host: HostView) -> str:
    return urlsplit(client_url_of(view, host)).hostname or ""
