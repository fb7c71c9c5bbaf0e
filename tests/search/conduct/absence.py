"""From the owner's departure until somebody has dealt with what was left."""

from contextlib import suppress

from etcdtui.errors import EtcdTuiError
from etcdtui.procedures.engine.procedure import ManualTask
from etcdtui.procedures.restore.undo.undo_plan import UndoRequest
from tests.search import by_hand, truth
from tests.search.case import Departure, Kubeconfig, LaterFault, Person
from tests.search.conduct import other_cluster
from tests.search.conduct.later_faults import give_later_fault
from tests.search.conduct.responder import Responder
from tests.sim.etcd import EtcdError

MANUAL_WORK_SECONDS = 3000.0


def play_absence(world, owner, case):
    """Return the run if it is still this user's to finish."""
    conduct, open_run = case.conduct, world.open_run
    if conduct.leaves is Departure.FOR_UNDO:
        _abandon_for_undo(world, open_run)
    world.cluster.advance(30)
    if not owner.is_run_alive:
        owner.quit()
    if conduct.leaves is Departure.BY_HAND:
        with suppress(EtcdError):
            _finish_by_hand(world, open_run.run)
    _let_rollout_finish(world)
    world.pass_time(conduct.hours * 3600.0)
    open_run.is_fault_present = give_later_fault(world, conduct.later)

    world.log(f"the {conduct.returns} starts etcdtui")
    if open_run.is_routine:  # its lock is broken, because nobody can take it over
        world.runs_of_absent_colleagues.add(open_run.run.procedure.id)
    if conduct.returns is Person.COLLEAGUE:
        world.move_to_machine("colleague")
    world.etcdtui = None  # an unattended one goes on
    # The API reaches only hosts that work.
    world.uses_ssh |= conduct.later is not LaterFault.NONE or not world.cluster.api.is_up
    responder = Responder(world, owner, conduct)
    if conduct.kubeconfig is Kubeconfig.OTHER_AT_RESUME:
        other_cluster.use_other_kubeconfig(world, case)
        responder.resume()
        other_cluster.correct_kubeconfig(world)
    else:
        world.restart_etcdtui()
    responder.follow_advice()
    return responder.claim_run()


def _abandon_for_undo(world, open_run):
    try:
        world.etcdtui.plan(UndoRequest(open_run.run.procedure.id, abandon=True))
    except EtcdTuiError as error:
        world.log(f"refused: {error}")
    else:
        open_run.rejection = "abandoned"


def _finish_by_hand(world, run):
    """Take the last steps of OpenShift's procedures. Hosts that a restore has left out stay out."""
    cluster = world.cluster
    cluster.advance(400)
    if not cluster.api.is_up:
        return
    world.log("by hand: finish the run")
    world.is_finished_by_hand, world.disturbed_at = True, cluster.now
    with world.referee.outages.watch_injection():
        cluster.set_quorum_guard(off=True)
        for pod in by_hand.OPERATOR_BY_POD if run.is_restore else ("etcd",):
            by_hand.redeploy(cluster, by_hand.OPERATOR_BY_POD[pod])
    is_member_missing = not truth.has_all_voters(cluster, world.size)
    if run.procedure.kind == "replace":  # a voter that is being restarted needs no new host
        is_member_missing = len(cluster.state.voters) < world.size
    for step in run.procedure.steps:
        if isinstance(step.action, ManualTask) and is_member_missing:
            by_hand.do_manual_task(world, run, step.key)
    deadline = cluster.now + MANUAL_WORK_SECONDS
    while cluster.now < deadline and truth.explain_ill_health(cluster, world.size):
        world.disturbed_at = cluster.now
        by_hand.approve_requests(cluster)
        cluster.advance(60)
    _let_rollout_finish(world)
    cluster.set_quorum_guard(off=False)


def _let_rollout_finish(world):
    """Time may be skipped only once nothing is left to happen."""
    cluster, started_at = world.cluster, world.cluster.now
    while cluster.now - started_at < MANUAL_WORK_SECONDS:
        cluster.advance(200)
        if cluster.now - world.referee.quorum_changed_at > 300:
            return
