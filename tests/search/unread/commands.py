"""What a new process of etcdtui says about a snapshot, after it has waited as the real commands do."""

import random
from dataclasses import dataclass, field, replace
from enum import StrEnum
from functools import partial

from etcdtui.config.clusters import ClusterConfig
from etcdtui.errors import EtcdTuiError
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.planning.node_maintenance import check_take_down
from etcdtui.model.sources.wait_limits import DIAGNOSIS_TIMEOUT
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.monitoring.first_view import collect_status_view, wait_before_deciding
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.repair.defragment_plan import DefragmentRequest
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.restore.plan import RestoreRequest
from etcdtui.procedures.restore.quorum_plan import QuorumRequest
from etcdtui.procedures.service import Operations
from etcdtui.stores.backup_locations import BackupLocations, ConfiguredStore
from etcdtui.stores.directory import DirectoryStore
from tests.sim.withheld_views import withhold
from tests.sim.withholding_monitor import WithholdingMonitor


class Command(StrEnum):
    VIEW = "view"  # a copy of the view without the sources, and without waiting, as on the dashboard
    STATUS = "status"
    PLANS = "plans"  # the maintenance check, and the planners other than the restore's
    RESTORE = "restore"


@dataclass(frozen=True)
class Decision:
    """A maintenance verdict, a plan or a refusal, and the view on which it rests."""

    result: object
    view: ClusterView

    @property
    def is_refused(self):
        return isinstance(self.result, EtcdTuiError) or not getattr(self.result, "allowed", True)


@dataclass
class Answer:
    view: ClusterView
    decisions: dict = field(default_factory=dict)  # by what was asked
    options: object = None  # of a restore
    all_probes: dict = field(default_factory=dict)  # by member ID, as the maintenance check has them
    seconds: float = 0.0  # that it took


def get_reference(snapshot, command):
    """Return the answer with all sources, and after any election."""
    command = Command.STATUS if command is Command.VIEW else command
    if command not in snapshot.references:
        snapshot.references[command] = run_command(snapshot, command)
    return snapshot.references[command]


def run_command(snapshot, command, withheld=None, *, delay=0.0):
    """Without ``withheld``, this is a reference. It then watches the cluster for ``delay`` seconds first."""
    if command is Command.VIEW:
        return _withhold_from_view(snapshot, withheld)
    with snapshot.open_copy() as cluster:
        if withheld is not None:
            cluster.etcd.election_ends_at = cluster.now + snapshot.election_seconds
        monitor = _start_monitor(snapshot, cluster, withheld or ())
        if delay:
            monitor.wait(lambda view: False, delay)
        if command is Command.STATUS:
            answer = Answer(collect_status_view(monitor))
            if withheld is None:
                answer.all_probes = _probe_all_members(monitor).probes
                answer.decisions = _check_maintenance(replace(answer.view, probes=answer.all_probes))
        else:
            answer = Answer(wait_before_deciding(monitor))
            operations = Operations(monitor, snapshot.directory)
            if command is Command.PLANS:
                _ask_planners(answer, monitor, operations, _choose_questions(snapshot, withheld))
            else:
                _ask_restore(answer, operations)
        answer.seconds = cluster.now - snapshot.cluster.now
        return answer


def _start_monitor(snapshot, cluster, withheld):
    nas = snapshot.directory / "nas"
    stores = (ConfiguredStore("nas", partial(DirectoryStore, "nas", nas)),) if nas.exists() else ()
    locations = BackupLocations("prod", snapshot.directory / "backups", stores=stores)
    config = ClusterConfig("prod", kubeconfig="kubeconfig")
    earlier = get_reference(snapshot.earlier, Command.STATUS).view if withheld else None
    return WithholdingMonitor(
        cluster, cluster.scheduler.start_process(), config, locations, withheld, earlier
    )


# -- Copies of a view


def _withhold_from_view(snapshot, withheld):
    earlier = get_reference(snapshot.earlier, Command.VIEW).view
    return Answer(withhold(snapshot.cluster, get_dashboard_view(snapshot), withheld, earlier))


def get_dashboard_view(snapshot):
    """Return the view with all sources. If there is an election, it is one from the middle of that."""
    if not snapshot.election_seconds:
        return get_reference(snapshot, Command.STATUS).view
    if Command.VIEW not in snapshot.references:
        with snapshot.open_copy() as cluster:
            monitor = _start_monitor(snapshot, cluster, ())
            probes = collect_status_view(monitor).probes
            cluster.etcd.election_ends_at = cluster.now + snapshot.election_seconds
            monitor.runtime.sleep(snapshot.election_seconds * 0.6)
            snapshot.references[Command.VIEW] = replace(monitor.view(), probes=probes)
    return snapshot.references[Command.VIEW]


def needs_all_probes(snapshot):
    """Return whether only the probe of a member that looks healthy keeps another from going down."""
    reference = get_reference(snapshot, Command.VIEW)
    refused_ids = (
        member_id for (_, member_id), decision in reference.decisions.items() if decision.is_refused
    )
    return any(check_take_down(reference.view, member_id).allowed for member_id in refused_ids)


def add_maintenance_verdicts(snapshot, answer, withheld):
    """Ask a copy of a view about one of the members that are refused for each set of reasons."""
    reference = get_reference(snapshot, Command.VIEW)
    questions = {
        frozenset(reason.code for reason in decision.result.blockers): question
        for question, decision in reference.decisions.items()
        if decision.is_refused
    }
    for question in questions.values():
        # Most stay refused even without the probes of healthy members, whose assessment takes time.
        if check_take_down(answer.view, question[1]).allowed:
            probed = replace(get_dashboard_view(snapshot), probes=reference.all_probes)
            earlier = get_reference(snapshot.earlier, Command.VIEW).view
            view = withhold(snapshot.cluster, probed, withheld, earlier)
            answer.decisions[question] = Decision(check_take_down(view, question[1]), view)


# -- Questions

_REQUESTS = {
    "repair": RepairRequest,
    "replace": lambda target: (
        ReplaceRequest(node=target) if isinstance(target, str) else ReplaceRequest(target)
    ),
    "exchange": partial(ReplaceRequest, exchange=True),
    "defragment": lambda target: DefragmentRequest(),
    "backup": lambda target: BackupRequest(),
}


def _choose_questions(snapshot, withheld):
    """A case asks what its reference refused, in a seeded order, because late answers arrive meanwhile."""
    if withheld is not None:
        decisions = get_reference(snapshot, Command.PLANS).decisions
        refused = (key for key, decision in decisions.items() if decision.is_refused)
        questions = list(
            dict.fromkeys(key if key[0] in _REQUESTS else ("maintenance", "") for key in refused)
        )
        random.Random(str([*map(str, withheld)])).shuffle(questions)
        return questions
    assessment = assess_cluster(get_reference(snapshot, Command.STATUS).view)
    rows = random.Random(snapshot.name).sample(assessment.health.members, len(assessment.health.members))
    unhealthy = [row.member.id for row in rows if not row.is_healthy]
    healthy = [row.member.id for row in rows if row.is_healthy]
    memberless = [node.name for node in assessment.nodes if node.row is None and node.name]
    return [
        ("maintenance", ""),
        *(("repair", member_id) for member_id in (unhealthy + healthy)[:2]),
        *(("replace", target) for target in (*unhealthy[:2], *healthy[:1], *memberless[:1])),
        *(("exchange", member_id) for member_id in healthy[:1]),
        ("defragment", ""),
        ("backup", ""),
    ]


def _ask_planners(answer, monitor, operations, questions):
    for kind, target in questions:
        if kind == "maintenance":
            monitor.refresh_backup_listings()
            answer.decisions |= _check_maintenance(_probe_all_members(monitor))
        else:
            answer.decisions[kind, target] = _plan(operations, _REQUESTS[kind](target), monitor.view())


def _ask_restore(answer, operations):
    answer.options = operations.load_restore_options(None)
    survey = answer.options.survey
    answer.view = survey.view
    answer.decisions["restore", ""] = _plan(operations, RestoreRequest(survey), survey.view)
    answer.decisions["quorum-restore", ""] = _plan(operations, QuorumRequest(survey), survey.view)


def _plan(operations, request, view):
    try:
        return Decision(operations.plan(request, view), view)
    except EtcdTuiError as refusal:
        return Decision(refusal, view)


def _list_member_ids(view):
    return [member.id for member in view.members.value.members]


def _probe_all_members(monitor):
    return diagnose_members(monitor, DIAGNOSIS_TIMEOUT, _list_member_ids(monitor.view()))


def _check_maintenance(view):
    return {
        ("maintenance", member_id): Decision(check_take_down(view, member_id), view)
        for member_id in _list_member_ids(view)
    }
