"""Turn a shared record into a plan and journal entries for this machine."""

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace

from etcdtui.errors import EtcdTuiError
from etcdtui.model.cluster.view import ClusterView
from etcdtui.monitoring import Cluster
from etcdtui.procedures import registry
from etcdtui.procedures.engine.history import build_history
from etcdtui.procedures.engine.jobs.job_follower import is_job_of_run, make_job
from etcdtui.procedures.engine.jobs.unfinished_jobs import QUERY_TIMEOUT
from etcdtui.procedures.engine.locking.shared_record import SharedRecord
from etcdtui.procedures.engine.procedure import ApiWrites, HostCommand, HostJob, LocalWork, Procedure, Step
from etcdtui.procedures.journal.reader import SCHEMA_VERSION, JournalEntry, PlannedStep, RunHeader
from etcdtui.procedures.kinds import get_kind
from etcdtui.procedures.takeover.local_decision import DecisionAdapter, require_plain_file_names
from etcdtui.remote import background_jobs
from etcdtui.remote.background_jobs import MAX_JOB_ID_CHARS

MAX_EPOCH_SECONDS = 1e11


@dataclass(frozen=True, slots=True)
class ImportedRun:
    """Another machine's run. ``procedure`` has today's steps, and its header those that began it."""

    procedure: Procedure
    version: str
    steps: tuple[PlannedStep, ...]

    @property
    def id(self) -> str:
        return self.procedure.id

    def make_header(self) -> RunHeader:
        return replace(self.procedure.make_header(), version=self.version, steps=self.steps)


def match_hosts(record: SharedRecord, view: ClusterView) -> dict[str, str]:
    """Return this machine's name for each of the record's hosts. An unknown one would get its node's."""
    names = {}
    for name, (node, address) in record.hosts.items():
        at_address = [host for host in view.hosts if host.address == address and not (node and host.node)]
        host = view.find_host(node or name) or (at_address[0] if len(at_address) == 1 else None)
        names[name] = host.name if host else node or name
    return names


def rebuild_shared_run(
    record: SharedRecord, run_id: str, cluster: Cluster
) -> tuple[ImportedRun, list[JournalEntry]]:
    """Raises EtcdTuiError, and ``registry.DAMAGED_RECORD_ERRORS``."""
    if not get_kind(record.kind).attended or record.schema != SCHEMA_VERSION:
        raise ValueError("its format is unknown")
    require_plain_file_names([record.parameters, *(entry.facts for entry in record.entries)])
    # This plan has the other machine's commands, so only the keys and kinds of its steps are used.
    original = registry.build_from_parameters(record.kind, record.run, cluster.name, record.parameters)
    history = build_history(record.entries)
    names = match_hosts(record, cluster.view())
    decision = DecisionAdapter(cluster, names).adapt(original.decision)
    procedure = registry.load_builder(record.kind)(run_id, cluster.view().name, decision)
    steps = _match_steps(original, procedure, names)
    former_keys = set(record.step_keys) - {step.key for step in original.steps}
    entries = []
    for entry in (*record.entries, *_assume_start(record, steps, cluster)):
        step = steps.get(entry.step)
        if entry.kind == "watched":  # it belongs to no step
            entries.append(entry)
        elif step and (not step.local_until or history.get_step(step.local_until).is_settled):
            entries.append(_adapt_entry(entry, step, record.run))
        elif step is None and entry.step in former_keys:
            entries.append(replace(entry, step=_rename_key(entry.step, names)))
    planned = procedure.make_header().steps
    if tuple(step.key for step in original.steps) != tuple(record.step_keys):
        planned = tuple(_describe_step(key, steps.get(key), names) for key in record.step_keys)
    return ImportedRun(procedure, record.version, planned), entries


def _describe_step(key: str, step: Step | None, names: Mapping[str, str]) -> PlannedStep:
    """The record has only the key. Without its command, the step can never pass for one of today."""
    if step is None:
        return PlannedStep(_rename_key(key, names), _rename_key(key, names))
    return PlannedStep(step.key, step.title, step.host)


def _rename_key(key: str, names: Mapping[str, str]) -> str:
    return " ".join(names.get(word, word) for word in key.split(" "))


def _match_steps(original: Procedure, local: Procedure, names: Mapping[str, str]) -> dict[str, Step]:
    """Return the local steps by their original keys, which may contain the name of a host."""
    unmatched, steps = {step.key: step for step in local.steps}, {}
    for key in (step.key for step in original.steps):
        if step := unmatched.pop(_rename_key(key, names), None) or unmatched.pop(key, None):
            steps[key] = step
    if unmatched:
        raise ValueError(f"it lacks the step “{next(iter(unmatched))}”")
    return steps


def _assume_start(
    record: SharedRecord, steps: Mapping[str, Step], cluster: Cluster
) -> Iterator[JournalEntry]:
    """Announce the action that may have followed the record, so that it is looked for and not repeated."""
    key, step = record.acting, steps.get(record.acting)
    history = build_history(record.entries).get_step(key)
    if step is None or history.is_settled or history.announced:
        return
    at = record.entries[-1].at if record.entries else cluster.now()
    if isinstance(step.action, HostJob):
        job = make_job(record.run, replace(step, key=key), history.attempt)
        with suppress(EtcdTuiError):
            if (
                background_jobs.poll_job(cluster.runner(step.host), job, timeout=QUERY_TIMEOUT).state
                == "absent"
            ):
                return
        yield JournalEntry("", at, "command", key, {"job": job.id})
    elif isinstance(step.action, HostCommand | LocalWork | ApiWrites):
        yield JournalEntry("", at, step.action.kind, key)


def _adapt_entry(entry: JournalEntry, step: Step, run_id: str) -> JournalEntry:
    if not 0 <= entry.at < MAX_EPOCH_SECONDS:  # the journal would drop it, and its step would be repeated
        raise ValueError("it has an invalid time")
    facts = dict(entry.facts)
    if entry.kind == "command":
        facts |= {"host": step.host, "argv": list(step.argv)}
        if isinstance(step.action, HostJob):
            if not is_job_of_run(entry.get_text("job"), run_id):
                raise ValueError("it names a job of another run")
            if not re.fullmatch(rf"[a-z0-9-]{{1,{MAX_JOB_ID_CHARS}}}", entry.get_text("job")):
                raise ValueError("it has an invalid job ID")
            facts["directory"] = step.action.directory
    return replace(entry, step=step.key, facts=facts)
