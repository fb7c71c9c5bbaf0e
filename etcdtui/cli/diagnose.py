"""The diagnose command, which reports what is wrong with each member and why, even if it is only slow."""

from __future__ import annotations

import argparse
import json
from collections.abc import Iterator
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from etcdtui.cli.cluster import cluster_config, cluster_of
from etcdtui.cli.options import UNKNOWN, Commands, Shared
from etcdtui.cli.session import GOOD, LONGEST, SETTLE, SHORT, await_sources, list_members, member_called
from etcdtui.model.hints import name_command
from etcdtui.terminal_output import fitted
from etcdtui.text import clean, listed

if TYPE_CHECKING:
    from etcdtui.model.cluster.view import ClusterView
    from etcdtui.model.diagnosis.report import Examination


def register(commands: Commands, shared: Shared) -> None:
    """Add the ``diagnose`` command."""
    command = commands.add_parser(
        "diagnose",
        parents=[shared.where, shared.json],
        description="Find out why a member is down or slow, and show the evidence and the next step.",
        examples=("etcdtui diagnose", "etcdtui diagnose masternode3"),
        codes={0: "no problem was found", 1: "a problem was found", 3: "the state is unknown"},
    )
    command.add_argument("node", metavar="NODE", nargs="?", help="the node to diagnose (default: all)")
    command.add_argument(
        "--audit", action="store_true", help="read the audit log to find the account behind large requests"
    )
    command.set_defaults(run=_run, error_exit_code=UNKNOWN)


def _run(options: argparse.Namespace) -> int:
    from etcdtui.model.cluster.member_state import member_rows
    from etcdtui.model.cluster.probe import Probe
    from etcdtui.model.diagnosis.bottlenecks import find_bottlenecks
    from etcdtui.model.diagnosis.report import Cause, Sure, examine
    from etcdtui.monitoring.diagnoses import diagnose_members

    cluster = cluster_of(cluster_config(options))
    cluster.start()
    try:
        await_sources(cluster, SETTLE, LONGEST)
        view = cluster.view()
        members = [member_called(view, options.node)] if options.node else list_members(view)
        # Profile first, because the processes of the other probes would show up as load.
        cluster.profile()
        if options.audit:
            cluster.read_audit()
        view = cluster.view()
        explained = {
            member_id
            for member_id, bottleneck in find_bottlenecks(view).items()
            if bottleneck.sure is not Sure.UNSURE
        }
        # A slow cluster is slow to answer probes, so skip them if the profile explains every symptom.
        if not explained or not all(row.well or row.member.id in explained for row in member_rows(view)):
            view = diagnose_members(cluster, also=[member.id for member in members])
    finally:
        cluster.close()
    unprobed = Probe(began=view.profile.at if view.profile else view.now, took=0.0)
    view = replace(view, probes={**{member.id: unprobed for member in members}, **view.probes})
    found = [examine(view, member.id, view.probes[member.id]) for member in members]
    found = [_doubt_unmeasured(view, one) for one in found]
    found.sort(key=lambda one: (not one.ails, one.cause is Cause.WAITS, one.name))
    if options.json:
        print(
            json.dumps({"cluster": view.name, "diagnoses": [_encode(view, one) for one in found]}, indent=2)
        )
    else:
        for line in (line for one in found for line in _describe(view, one)):
            print(fitted(clean(line, 1000)))
    if any(one.ails and one.cause not in (Cause.ASKING, Cause.UNASKED) for one in found):
        return SHORT
    return UNKNOWN if any(one.ails or one.sure is Sure.UNSURE for one in found) else GOOD


def _doubt_unmeasured(view: ClusterView, seen: Examination) -> Examination:
    """Mark a healthy diagnosis as unsure if the member's performance could not be measured."""
    from etcdtui.model.diagnosis.causes import Sure

    profile = view.profile.member(seen.member_id) if view.profile else None
    if seen.ails or profile is None or profile.problem is None:
        return seen
    what = f"{seen.name} is responding, but its speed could not be measured"
    return replace(seen, what=what, sure=Sure.UNSURE, because=(profile.problem.message,))


def _word_step(view: ClusterView, seen: Examination) -> str:
    from etcdtui.model.advice.next_step import advise_member
    from etcdtui.model.cluster.health import judge
    from etcdtui.model.diagnosis.causes import BY_CLIENTS, word_step
    from etcdtui.way_on import WayKind

    health = judge(view)
    row = health.member(seen.member_id)
    if row is None or not seen.ails:
        return ""
    if seen.cause in BY_CLIENTS and view.audit is None:
        return word_step(seen.cause)
    way = advise_member(view, health, row)
    if way.kind is WayKind.REPAIR and (first := health.member(way.member_id or 0)) is row:
        return f"{seen.step}. To see the plan, run: {name_command('fix', first.member.label, '--dry-run')}"
    return way.sentence


def _encode(view: ClusterView, seen: Examination) -> dict[str, Any]:
    return {
        "member": seen.name,
        "id": format(seen.member_id, "x"),
        "cause": seen.cause,
        "certainty": seen.sure,
        "summary": seen.trouble,
        "evidence": seen.because,
        "culprits": [{"kind": one.kind, "name": one.name} for one in seen.culprits],
        "rivals": seen.rivals,
        "next_step": _word_step(view, seen),
    }


def _describe(view: ClusterView, seen: Examination) -> Iterator[str]:
    from etcdtui.model.diagnosis.causes import Sure

    if not seen.ails:
        yield f"? {seen.trouble}: {seen.because[0]}" if seen.sure is Sure.UNSURE else f"● {seen.trouble}"
        return
    yield f"✗ {seen.trouble} ({seen.sure})"
    yield f"  → {_word_step(view, seen)}"
    yield from (f"    {why}" for why in seen.because)
    if seen.rivals:
        yield f"    not ruled out: {listed([cause.words for cause in seen.rivals])}"
