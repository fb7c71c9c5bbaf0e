"""Defragmentation and the NOSPACE repair over SSH and the API, including unknown outcomes and refusals."""

from dataclasses import replace

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.run_access import find_access_step
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.registry import rebuild_for_resume
from etcdtui.procedures.repair.defragment_plan import DefragmentRequest
from etcdtui.procedures.repair.nospace_plan import NospaceRequest
from etcdtui.procedures.run_needs import read_run_needs
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.console import YesFlag
from tests.sim.faults import inject, start_node_deletion, start_node_update
from tests.sim.sweeps import complete_with_kills
from tests.sim.user import User
from tests.support.tiers import parametrize_by_tier

KIB, MIB = 1 << 10, 1 << 20
ALL_NODES = [NODE_1, NODE_2, NODE_3]
REQUESTS = {"defragment": DefragmentRequest(), "nospace": NospaceRequest()}
DEFRAGMENTATION = ["defrag", "defrag", "move-leader", "defrag"]
COMMANDS = {"defragment": DEFRAGMENTATION, "nospace": ["compaction", *DEFRAGMENTATION, "alarm", "put", "del"]}
each_kind = pytest.mark.parametrize("kind", REQUESTS)
each_transport = pytest.mark.parametrize("ssh", [False, True], ids=["api", "ssh"])


@pytest.fixture
def fragmented(simulate):
    """Return a cluster whose databases of 100 MiB can shrink to 48 KiB, which a simulated snapshot holds."""

    def start(kind, **options):
        cluster, etcdtui = simulate(**options)
        history = 16 * KIB if kind == "nospace" else 0
        cluster.set_database_size(live=48 * KIB, history=history, free=100 * MIB - 48 * KIB - history)
        if kind == "nospace":
            cluster.etcd.quota = 100 * MIB
            cluster.raise_alarm("NOSPACE")
        return cluster, etcdtui

    return start


def list_commands(cluster):
    return [change[2] for change in cluster.list_changes("etcdctl")]


def assert_shrunk(cluster, kind):
    assert list_commands(cluster) == COMMANDS[kind]
    assert [change[3] for change in cluster.list_changes("defrag")] == [NODE_2, NODE_3, NODE_1]
    assert {host.data.file_bytes for host in cluster.hosts.values()} == {48 * KIB}
    assert (cluster.voting_hosts, cluster.state.alarms, cluster.lock_holders) == (ALL_NODES, (), {})


@each_kind
@each_transport
@pytest.mark.parametrize("version", ["3.5.14", pytest.param("3.4.14", marks=pytest.mark.tier("ci"))])
def test_databases_shrink_one_at_a_time_and_the_leader_is_last(fragmented, kind, ssh, version):
    cluster, etcdtui = fragmented(kind, ssh=ssh)
    cluster.etcd.version = version
    pods = set()
    cluster.observers.append(lambda: pods.update(*(host.debug_pods for host in cluster.hosts.values())))
    plan = etcdtui.plan(REQUESTS[kind])
    etcdtui.complete(plan, YesFlag(plan))
    assert_shrunk(cluster, kind)
    assert etcdtui.user.last_line.count("100M → 48K") == 3
    assert bool(cluster.started_jobs) is ssh, "the etcd pod cannot run jobs"
    assert bool(pods) is (kind == "defragment" and not ssh), "no pod can be stored under the alarm"
    assert (("manifest", StepState.DONE) in etcdtui.user.states) is (kind == "nospace" and ssh)


@pytest.mark.tier("ci")
@each_kind
@each_transport
def test_run_killed_at_every_step_runs_each_command_once(fragmented, kind, ssh):
    cluster, etcdtui = fragmented(kind, ssh=ssh)
    assert "defragment a1" in complete_with_kills(etcdtui, etcdtui.plan(REQUESTS[kind]), User)
    assert_shrunk(cluster, kind)
    assert len(cluster.list_changes("cluster-backup.sh")) == (kind == "nospace" and ssh)


def test_defrag_through_the_api_takes_host_locks_and_has_a_longer_timeout_than_etcdctl(fragmented):
    plan = fragmented("defragment", ssh=False)[1].plan(DefragmentRequest())
    step = plan.get_step("defragment a2")
    assert plan.needs_locks and "--command-timeout=1800s" in step.argv and step.action.timeout > 1800


@each_kind
def test_run_that_was_planned_without_ssh_does_not_ask_for_it_to_be_resumed(fragmented, kind):
    _, etcdtui = fragmented(kind, ssh=False)
    plan = etcdtui.plan(REQUESTS[kind])
    etcdtui.run(plan, User().leave_at("defragment a2", StepState.RUNNING))
    needs = read_run_needs(etcdtui.journal.read_run(plan.id))
    assert needs.hosts and find_access_step(etcdtui.wait(10), needs, "procedure") is None


def test_nospace_repair_without_ssh_warns_that_there_is_no_backup_and_no_lock(fragmented):
    _, etcdtui = fragmented("nospace", ssh=False)
    plan = etcdtui.plan(NospaceRequest())
    assert plan.steps[0].key == "compact" and not plan.needs_locks
    for values in map(dict, (plan.summary, plan.steps[0].gate.facts)):
        assert values["Backup"].startswith("none: it needs SSH") and values["Lock"].startswith("none")
    etcdtui.run(plan, User().leave_at("compact", StepState.RUNNING))
    assert not rebuild_for_resume(etcdtui.journal.read_run(plan.id)).needs_locks


@pytest.mark.parametrize("name", ALL_NODES)
def test_nospace_repair_takes_a_backup_and_host_locks_if_any_host_has_ssh(fragmented, name):
    cluster, etcdtui = fragmented("nospace")
    for other in set(ALL_NODES) - {name}:
        cluster.hosts[other].ssh_fault = "login"
    plan = etcdtui.plan(NospaceRequest())
    assert (plan.steps[0].key, plan.steps[0].host, plan.needs_locks) == ("take", name, True)


@each_transport
def test_run_stops_after_a_failed_defragmentation(fragmented, ssh):
    cluster, etcdtui = fragmented("defragment", ssh=ssh)
    cluster.command_failures["defrag"] = "context deadline exceeded"
    plan = etcdtui.plan(DefragmentRequest())
    assert etcdtui.run(plan, YesFlag(plan)).ending is Ending.FAILED
    assert [step for step, state in etcdtui.user.states if state is StepState.RUNNING][-1] == "defragment a2"
    assert etcdtui.user.last_line.startswith("failed")
    assert etcdtui.user.last_line.endswith("No member is known to have been defragmented.")


@parametrize_by_tier("kind", REQUESTS, quick=[0])
def test_run_stops_on_a_dropped_exec_and_resumes_once_the_member_responds(fragmented, kind):
    cluster, etcdtui = fragmented(kind, ssh=False)
    plan = etcdtui.plan(REQUESTS[kind])
    host, third = cluster.hosts[plan.get_step("defragment a3").host], cluster.hosts[NODE_3].etcd
    user = YesFlag(plan).at("defragment a3", StepState.RUNNING, lambda: setattr(host, "lost_requests", 1))
    assert etcdtui.run(plan, user).ending is Ending.STOPPED
    assert f"Defragmented: {NODE_2} (1 of 3)." in user.last_line
    changes, third.stall = list(cluster.changes), "hung"
    assert (etcdtui.resume(plan, YesFlag(plan)).ending, cluster.changes) == (Ending.STOPPED, changes)
    third.stall = ""
    etcdtui.wait(10)
    assert etcdtui.resume(plan, YesFlag(plan)).ending is Ending.DONE
    assert_shrunk(cluster, kind)


def test_run_waits_for_pages_to_be_freed_after_an_earlier_compaction(fragmented):
    cluster, etcdtui = fragmented("nospace", ssh=False)
    plan, quorum = etcdtui.plan(NospaceRequest()), cluster.etcd.quorum
    quorum.commit(compacted=plan.decision.revision)
    etcdtui.run(plan, User().leave_at("compacted", StepState.DONE))
    assert cluster.changes == [] and "The members are still freeing pages." in etcdtui.user.awaited


def test_defrag_without_exec_permission_is_refused_and_names_the_permission(simulate):
    _, etcdtui = simulate(ssh=False)
    problem = SourceFailure(
        Fault.PERMISSION, "ann lacks the right to get pods/exec.", "Ask an administrator."
    )
    view = etcdtui.wait(10)
    hosts = tuple(replace(host, link=Reading(problem=problem)) for host in view.hosts)
    with pytest.raises(NotAllowed, match="get pods/exec") as refusal:
        etcdtui.operations.plan(DefragmentRequest(), replace(view, hosts=hosts, endpoints=()))
    assert (refusal.value.code, refusal.value.hint) == (Refusal.NO_HOST, problem.hint)


FAULTS_BY_REASON = {
    "masternode3 is down": lambda cluster: inject(cluster, "stopped", NODE_3, settle_seconds=1),
    "is the leader": lambda cluster: setattr(cluster.etcd.quorum, "leader_id", 0xA2),
    "no longer raised": lambda cluster: cluster.etcd.quorum.commit(alarms=()),
    "clears all alarms at once": lambda cluster: cluster.raise_alarm("CORRUPT", NODE_2),
    "Not enough space was freed": lambda cluster: setattr(cluster.etcd, "quota", 100 * MIB),
    "is being updated": lambda cluster: start_node_update(cluster, NODE_2),
    "not reporting its database size": lambda cluster: inject(cluster, "stopped", NODE_3, settle_seconds=1),
}
REFUSALS = [
    ("defragment", "check", "masternode3 is down"),
    *((kind, key, "masternode3 is down") for kind in REQUESTS for key in ("lead a1", "defragment a2")),
    *((kind, "defragment a2", "is the leader") for kind in REQUESTS),
    *(("defragment", key, "is being updated") for key in ("check", "lead a1", "defragment a2")),
    ("nospace", "compact", "masternode3 is down"),
    ("nospace", "compact", "no longer raised"),
    ("nospace", "disarm", "clears all alarms at once"),
    ("nospace", "disarm", "Not enough space was freed"),
    ("nospace", "disarm", "not reporting its database size"),
]


@parametrize_by_tier("kind", REQUESTS, quick=[0])
@parametrize_by_tier("ssh", [False, True], ids=["api", "ssh"], quick=[0])
def test_step_is_refused_with_the_reason_if_the_cluster_changed_after_planning(fragmented, kind, ssh):
    plan = fragmented(kind, ssh=ssh)[1].plan(REQUESTS[kind])
    for key, reason in (case[1:] for case in REFUSALS if case[0] == kind):
        cluster, etcdtui = fragmented(kind, ssh=ssh)
        FAULTS_BY_REASON[reason](cluster)
        etcdtui.wait(0)
        step = plan.get_step(key)
        finished = etcdtui.run(replace(plan, steps=(step,), lockless=True))
        assert (finished.ending, cluster.changes) == (Ending.REFUSED, []) and reason in finished.message


def test_defragmentation_waits_without_a_question_for_a_member_that_restarts(fragmented):
    cluster, etcdtui = fragmented("defragment")
    user = User().at("defragment a2", StepState.DONE, lambda: cluster.hosts[NODE_2].end_etcd(0))
    etcdtui.complete(etcdtui.plan(DefragmentRequest()), user)
    assert [question.step for question in user.questions] == ["check"]
    assert_shrunk(cluster, "defragment")


def test_defragmentation_goes_no_further_after_a_member_has_crashed(fragmented):
    cluster, etcdtui = fragmented("defragment")
    user = User().at("defragment a2", StepState.DONE, lambda: cluster.hosts[NODE_2].end_etcd(1))
    assert etcdtui.run(etcdtui.plan(DefragmentRequest()), user).ending is not Ending.DONE
    assert len(cluster.list_changes("defrag")) == 1


each_disturbance = parametrize_by_tier(
    ("disturb", "code"),
    [
        (
            lambda cluster: cluster.operators.other_conditions.update(etcd="Progressing"),
            Refusal.ROLLOUT_RUNNING,
        ),
        (lambda cluster: start_node_update(cluster, NODE_2), Refusal.UPDATE_RUNNING),
        (lambda cluster: start_node_update(cluster, NODE_2, "Degraded"), Refusal.UPDATE_RUNNING),
        (lambda cluster: start_node_deletion(cluster, NODE_2), Refusal.NODE_DELETING),
    ],
    ids=["rollout", "update", "failed update", "deletion"],
    quick=[0],
)


@each_disturbance
def test_rollout_or_node_update_only_causes_a_warning_in_a_nospace_repair(simulate, disturb, code):
    cluster, etcdtui = simulate(ssh=False)
    disturb(cluster)
    cluster.fill_database()
    plan = etcdtui.plan(NospaceRequest())
    assert "Caution" in dict(plan.summary)
    etcdtui.complete(plan, YesFlag(plan))


@each_disturbance
def test_defrag_during_a_rollout_or_update_needs_a_typed_phrase_even_with_the_yes_flag(
    fragmented, disturb, code
):
    cluster, etcdtui = fragmented("defragment")
    disturb(cluster)
    plan = etcdtui.plan(DefragmentRequest())
    assert [risk.key for risk in plan.decision.accept] == [code]
    assert (etcdtui.run(plan, YesFlag(plan)).ending, cluster.changes) == (Ending.CANCELLED, [])
    assert etcdtui.user.last_line.endswith("type :defrag in the dashboard: etcdtui")
    assert rebuild_for_resume(etcdtui.journal.read_run(plan.id)).decision.accept == plan.decision.accept
    etcdtui.complete(etcdtui.plan(DefragmentRequest()))


@pytest.mark.parametrize(
    ("change", "code"),
    [
        (lambda cluster: start_node_update(cluster, NODE_3), Refusal.UPDATE_RUNNING),
        (lambda cluster: start_node_deletion(cluster, NODE_2), Refusal.NODE_DELETING),
        (lambda cluster: inject(cluster, "stopped", NODE_2, settle_seconds=1), Refusal.QUORUM_AT_RISK),
    ],
)
def test_accepting_an_update_risk_does_not_cover_later_risks(fragmented, change, code):
    cluster, etcdtui = fragmented("defragment")
    start_node_update(cluster, NODE_2)
    plan = etcdtui.plan(DefragmentRequest())
    change(cluster)
    assert (etcdtui.run(plan).code, cluster.changes) == (code, [])


@pytest.mark.parametrize("version", ["3.5.4", pytest.param("3.5.1", marks=pytest.mark.tier("ci"))])
def test_defrag_on_an_etcd_version_with_a_known_bug_needs_a_fresh_backup_and_a_typed_phrase(
    fragmented, version
):
    cluster, etcdtui = fragmented("defragment", has_operator=False)  # two hours pass faster without it
    cluster.has_backup_script = True
    cluster.etcd.version = version
    with pytest.raises(NotAllowed) as refusal:
        etcdtui.plan(DefragmentRequest())
    assert refusal.value.code is Refusal.NO_BACKUP
    etcdtui.take_backup()
    plan, late_plan = (etcdtui.plan(DefragmentRequest()) for _ in range(2))
    assert etcdtui.run(plan, YesFlag(plan)).ending is Ending.CANCELLED
    etcdtui.kill()
    cluster.advance(7200)
    etcdtui.start()
    assert (etcdtui.run(late_plan).code, list_commands(cluster)) == (Refusal.NO_BACKUP, [])
    etcdtui.take_backup()
    etcdtui.complete(etcdtui.plan(DefragmentRequest()))


@parametrize_by_tier(("quota", "prompts"), [(54, False), (53, True)], quick=[1])
def test_disarming_the_alarm_prompts_only_if_a_database_is_above_90_percent_of_the_quota(
    fragmented, quota, prompts
):
    cluster, etcdtui = fragmented("nospace", ssh=False)
    cluster.etcd.quota = quota * KIB
    etcdtui.complete(etcdtui.plan(NospaceRequest()))
    assert any(question.step == "disarm" for question in etcdtui.user.questions) is prompts


@parametrize_by_tier(
    ("version", "command"), [("3.5.6", "etcdctl del"), ("3.5.7", "oc delete events")], quick=[1]
)
def test_nospace_repair_that_frees_too_little_fails_and_the_next_plan_uses_a_newer_revision(
    fragmented, version, command
):
    cluster, etcdtui = fragmented("nospace", ssh=False)
    cluster.etcd.quota, cluster.etcd.version = 48 * KIB, version
    first = etcdtui.plan(NospaceRequest())
    finished = etcdtui.run(first)
    assert (finished.ending, finished.code) == (
        Ending.FAILED,
        Refusal.DATABASE_FULL,
    ) and command in finished.message
    assert not any(UserChoice.RETRY in question.choices for question in etcdtui.user.questions)
    assert not etcdtui.operations.can_resume(first.id)
    cluster.put("/events", None)
    assert etcdtui.plan(NospaceRequest()).decision.revision == first.decision.revision + 1


def test_defragmentation_is_refused_if_a_removal_has_made_every_vote_necessary(fragmented):
    cluster, etcdtui = fragmented("defragment")
    cluster.hosts[NODE_3].data.file_bytes = 48 * KIB
    plan = etcdtui.plan(DefragmentRequest())
    cluster.remove_member(NODE_3)
    cluster.hosts[NODE_3].kubelet = "inactive"  # otherwise the operator adds it again
    assert etcdtui.run(plan).code is Refusal.QUORUM_AT_RISK and not list_commands(cluster)
    assert plan.outage is None
