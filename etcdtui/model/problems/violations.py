"""The next step for each violated invariant. The findings and maintenance give the same one."""

from etcdtui.advice_text import Advice, ShellCommand, punctuate
from etcdtui.guidance.hints import ReadKey
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.invariants.checks import Invariant, InvariantCheck, list_removed_alarm_members
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import DISARM_COMMAND, Cause, format_default_step
from etcdtui.model.diagnosis.invariant_rules import advise_repeating_restore, advise_stopping_old_cluster
from etcdtui.model.problems.ordering import list_problems


def advise_on_violation(view: ClusterView, health: ClusterHealth, violation: InvariantCheck) -> str:
    hashes = view.hints.format_key(ReadKey.HASHES)
    match violation.invariant:
        case Invariant.ONE_CLUSTER if violation.old_members:
            return advise_stopping_old_cluster(view, violation)
        case Invariant.ONE_CLUSTER:
            return Advice(
                "Decide which cluster has the data to keep. Stop the other before clients write to "
                "both, and move its data aside. See",
                view.hints.format_help_command("health"),
            )
        case Invariant.NO_ALARM if list_removed_alarm_members(health.members):
            return Advice(
                f"Compare the members ({hashes}). If they agree, disarm the alarm:",
                ShellCommand(DISARM_COMMAND, is_held=True),
            )
        case Invariant.NO_ALARM:
            return "Clear it first (see the findings)."
        case Invariant.WRITES_COMMIT:
            return "Check that large packets pass between the hosts (MTU), then their disks. Do not restore."
        case Invariant.SAME_REVISION:
            if step := advise_repeating_restore(view, health):
                return step
            return Advice(
                f"Compare the members ({hashes}), and save a snapshot of each. Then:",
                view.hints.format_help_command("replace"),
            )
        case Invariant.API_CURRENT:
            step = format_default_step(Cause.API_STALE, view.hints)
            return Advice(punctuate(step), "See", view.hints.format_help_command("health"))
        case Invariant.PEERS_REACHABLE:
            for problem in list_problems(view):
                if problem.cause is Cause.WRONG_PEER_URL:
                    return Advice(f"{problem.summary}.", problem.step.message)
            return "Open the peer port in the hosts' firewalls, both ways. Do not reboot any node until then."
