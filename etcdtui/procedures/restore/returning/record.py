"""What a run has recorded of the hosts that came back, and the sentences that report it. No I/O."""

import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any

import msgspec

from etcdtui.model.backups.revision_bump import format_revision_count, includes_revision_bump
from etcdtui.procedures.engine.history import RunHistory, StepHistory
from etcdtui.procedures.engine.procedure import StepContext
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import ControlPlaneNode, RestoreTargets
from etcdtui.procedures.restore.script_output import may_have_started_etcd
from etcdtui.procedures.restore.step_facts import get_safety_copy
from etcdtui.text import join_with_and, sanitize

Records = Mapping[ControlPlaneNode, "ReturnedHost"]


@dataclass(frozen=True, slots=True)
class ReturnedHost:
    """A stored format, in the journal and beside the lock."""

    problem: str = ""  # why its data cannot be read or moved
    has_old_data: bool = False  # where etcd looks for it
    is_moving: bool = False  # recorded before the command
    moved_to: str = ""  # by this run
    is_running: bool = False  # etcd, on the old data
    has_run: bool = False  # since the run started, or it cannot be ruled out
    has_joined: bool = False  # the restored cluster, so the data in etcd's directory is new
    used_path: str = ""  # of the data on which it has
    had_quorum: bool = False  # as seen, or as the data shows
    revision: int = 0  # of the old data; 0 if it was not read
    voters: int = 0
    last_write_time: float = 0.0

    @property
    def is_harmless(self) -> bool:
        return not (self.problem or self.has_old_data or self.is_running)


def name_subject(node: ControlPlaneNode) -> str:
    """The node's name is the same for whoever takes the run over."""
    return node.node or node.host


def read_records(decision: RestoreTargets, watched: Mapping[str, Mapping[str, Any]]) -> Records:
    records = {}
    for node in decision.powered_off_others:
        with suppress(KeyError, msgspec.ValidationError):
            records[node] = msgspec.convert(watched[name_subject(node)], ReturnedHost)
    return records


def list_cleared_nodes(
    decision: RestoreTargets, watched: Mapping[str, Mapping[str, Any]]
) -> list[ControlPlaneNode]:
    """List the hosts that need not be off any more, because their old data is out of use."""
    records = read_records(decision, watched).items()
    return [node for node, record in records if (record.moved_to or record.has_joined) and record.is_harmless]


def describe_returns(decision: RestoreTargets, run: StepContext | RunHistory) -> str:
    """Return what the screen, the result, the report and the history say, or "" if no host came back."""
    if isinstance(run, RunHistory):
        watched, script = run.watched, run.steps.get(step_keys.SCRIPT) or StepHistory()
    else:
        watched, script = run.get_watched(), run.get_step_history(step_keys.SCRIPT)
    records, is_restored = read_records(decision, watched), may_have_started_etcd(script)
    known_revision = max(decision.highest_revision, get_safety_copy(run).revision)
    # Fewer hosts cannot form the old cluster, and the operator adds them even so.
    advice = " Power it off." if _are_majority_off(decision) else ""
    problems = (
        f"{node.host} is on, and may start its old etcd. {sanitize(record.problem, 300)}{advice}"
        for node, record in records.items()
        if record.problem
    )
    old_members = _list_old_members(decision, records)
    sentences = (
        *problems,
        _describe_old_cluster(old_members, known_revision, is_restored=is_restored),
        _describe_hosts(records, old_members, is_restored=is_restored),
        "" if old_members else _describe_newer_data(records, known_revision),
    )
    return " ".join(filter(None, sentences))


def has_old_cluster_run(decision: RestoreTargets, context: StepContext) -> bool:
    """Return whether it has or may have, since the run started."""
    return bool(_list_old_members(decision, read_records(decision, context.get_watched())))


def list_hosts_that_could_serve(decision: RestoreTargets, context: StepContext) -> list[ControlPlaneNode]:
    """List the hosts that came back with old data, if they are enough for a quorum."""
    records = read_records(decision, context.get_watched())
    records = {node: replace(r, has_run=r.has_run or r.has_old_data) for node, r in records.items()}
    return list(_list_old_members(decision, records))


def describe_unwatched_time(decision: RestoreTargets, context: StepContext) -> str:
    """Return a sentence if the old cluster can have run during an interruption, without a trace here."""
    records = read_records(decision, context.get_watched())
    unseen = [node for node in decision.powered_off_others if node not in records]
    is_possible = unseen and _are_majority_off(decision) and not _list_old_members(decision, records)
    if not is_possible or not context.get_step_history(name_first_confirmation(decision)).resumed_at:
        return ""
    return (
        f"If {_join_hosts(decision.powered_off_others)} were on while this run was interrupted, restart the "
        "API's clients. The restored cluster lacks whatever the old one accepted then."
    )


def name_first_confirmation(decision: RestoreTargets) -> str:
    """Return the key of the step from which the hosts are watched."""
    return step_keys.name_off_confirmation(decision.powered_off_others[0].host)


def _are_majority_off(decision: RestoreTargets) -> bool:
    return 2 * len(decision.powered_off_others) > 1 + len(decision.others)


def _list_old_members(decision: RestoreTargets, records: Records) -> Records:
    """Return the hosts on which etcd has run or may have, if they were enough for a quorum."""
    started = {node: record for node, record in records.items() if record.has_run or record.problem}
    voters = min((record.voters for record in started.values() if record.voters), default=0)
    could_serve = 2 * len(started) > (voters or decision.cluster_size)
    return started if could_serve or any(record.had_quorum for record in started.values()) else {}


def _describe_old_cluster(members: Records, known_revision: int, *, is_restored: bool) -> str:
    if not members:
        return ""
    is_certain = any(record.had_quorum for record in members.values())
    hosts = _join_hosts(list(members))
    if any(record.is_running for record in members.values()):
        state = f"The old cluster {'is' if is_certain else 'may be'} running again on {hosts}."
    else:
        last_write = max(record.last_write_time for record in members.values())
        until = (
            time.strftime(" until %H:%M:%S", time.localtime(last_write)) if is_certain and last_write else ""
        )
        state = f"The old cluster {'ran' if is_certain else 'may have run'} again on {hosts}{until}."
    if not is_restored:
        return f"{state} Whatever it writes is lost if the restore continues."
    node, newest = max(members.items(), key=lambda item: item[1].revision)
    count = newest.revision - known_revision
    is_counted = known_revision and all(r.revision and not r.is_running for r in members.values())
    amount = "an unknown number of writes"
    if is_counted and count > 0 and not includes_revision_bump(count):
        amount = f"up to about {format_revision_count(count)}"
    location = f" They are in {sanitize(newest.used_path)} on {node.host}." if newest.used_path else ""
    return f"{state} The restored cluster lacks whatever it accepted, which is {amount}.{location}"


def _describe_hosts(records: Records, old_members: Records, *, is_restored: bool) -> str:
    moved = [node for node, record in records.items() if record.moved_to and record.is_harmless]
    others = [
        node
        for node, record in records.items()
        if not (node in moved or node in old_members or record.problem)
    ]
    sentences = []
    if moved:
        hosts, pronoun = _join_hosts(moved), "Its" if len(moved) == 1 else "Their"
        if any(records[node].has_run for node in moved):
            sentences.append(f"The old etcd on {hosts} has stopped, and its data was moved aside.")
        else:
            sentences.append(
                f"{hosts} came back. {pronoun} old data was moved aside before etcd could start."
            )
    if others:
        moment = "" if is_restored else " before anything was restored"
        sentences.append(f"{_join_hosts(others)} came back{moment}.")
    return " ".join(sentences)


def _describe_newer_data(records: Records, known_revision: int) -> str:
    """The plan could only say that these hosts may have newer writes."""
    node, newest = max(records.items(), key=lambda item: item[1].revision, default=(None, ReturnedHost()))
    count = newest.revision - known_revision
    if node is None or not known_revision or count <= 0 or includes_revision_bump(count):
        return ""
    return f"The data of {node.host} has {format_revision_count(count)} that no other host had."


def _join_hosts(nodes: Sequence[ControlPlaneNode]) -> str:
    return join_with_and([node.host for node in nodes])
