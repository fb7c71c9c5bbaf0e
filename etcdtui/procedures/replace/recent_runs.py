"""Takes the size of the control plane from a recent replacement, where the cluster no longer shows it.

``runs`` are this machine's replacements, newest first.

Nothing in the cluster records the place of a deleted node, so an open run keeps the size with its lock. Once
it has ended, another machine may count the node that an exchange has added to four as a fifth, or take a new
node for the successor of the next one that fails. A plan therefore states its size, and names :retire.
"""

from collections.abc import Sequence
from dataclasses import replace
from itertools import takewhile

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.control_plane_size import RecentRun
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.journal.reader import RunRecord
from etcdtui.procedures.registry import read_decision
from etcdtui.procedures.replace.decision import Replacement
from etcdtui.procedures.states import Ending


def list_recent_runs(runs: Sequence[RunRecord]) -> list[RecentRun]:
    """List those that are done, and the newest ones if they were abandoned."""
    done_runs = (run for run in runs if run.ending is Ending.DONE)
    recent_runs = [RecentRun(run.first_started_at, run.updated_at) for run in done_runs]
    for run in takewhile(lambda run: run.abandon_reason, runs):
        if decision := read_decision(run, Replacement):
            size = decision.members[0].platform.lasting_size
            recent_runs.append(RecentRun(run.first_started_at, run.updated_at, size))
    return recent_runs


def reopen_abandoned_place(
    view: ClusterView, runs: Sequence[RunRecord], name: str
) -> tuple[ClusterView, str]:
    """Let the user ask again for a node that an abandoned run deleted, although nothing else misses it.

    Return the view to plan with, and the name that the node has there.
    """
    known_names = {node.name for node in assess_cluster(view).nodes}
    if name in known_names:
        return view, name
    for run in runs:
        decision = read_decision(run, Replacement) if run.abandon_reason else None
        if decision and any(member.target.name == name for member in decision.members):
            view = replace(view, planned_voters=decision.members[0].platform.lasting_size)
            names = {node.name for node in assess_cluster(view).nodes} - known_names
            # The place may have no name, or that of a later attempt.
            return view, min(names) if names and name not in names else name
    return view, name
