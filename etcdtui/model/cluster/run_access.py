"""The step for a run that cannot go on, because what it needs is out of reach or it cannot be resumed."""

from dataclasses import replace

from etcdtui.advice_text import Advice, punctuate
from etcdtui.guidance.hints import HintStyle, cite_hint
from etcdtui.guidance.next_step import NextStep, NextStepKind
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.backups.locations import LocationKind
from etcdtui.model.cluster.access_advice import NETWORK_ADVICE, is_network_down
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.lock import RunNeeds
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.sources.failures import NO_RESPONSE_FAULTS, Fault
from etcdtui.text import join_with_and, sanitize

_SILENT_FAULTS = NO_RESPONSE_FAULTS | {Fault.KUBELET}


def find_access_step(view: ClusterView, needs: RunNeeds, noun: str) -> NextStep | None:
    """Return how to reach what the run needs, or None if nothing is seen to be out of reach."""
    hosts = [host for host in map(view.find_host, needs.hosts) if host is not None]
    if silent := [host for host in hosts if host.link.problem and host.link.problem.fault in _SILENT_FAULTS]:
        return _make_silent_hosts_step(view, silent, noun)
    for host in hosts:
        name, problem = sanitize(host.name), host.link.problem
        if problem is not None and problem.fault is not Fault.NO_POD:  # the run may have stopped that pod
            cure = problem.hint or "Restore access to it."
            return _make_step(Advice(f"The {noun} needs {name}.", punctuate(problem.message), cure), host)
        if host.access_method is AccessMethod.API and not (host.awaits_ssh or needs.has_debug_pods):
            message = f"The {noun} needs SSH to {name}, which only the API reaches now. Restore SSH access."
            return _make_step(message, host)
    for listing in view.locations:
        location, problem = listing.location, listing.copies.problem
        if location.kind is LocationKind.STORE and location.name in needs.stores and problem is not None:
            cure = problem.hint or "Check the store and the network to it."
            return _make_step(Advice(f"The store “{sanitize(location.name)}” is unavailable.", cure))
    return None


def _make_silent_hosts_step(view: ClusterView, hosts: list[HostView], noun: str) -> NextStep:
    names = join_with_and([sanitize(host.name) for host in hosts])
    verb, owner = ("does", "its") if len(hosts) == 1 else ("do", "their")
    cure = f"Check {owner} power and network."
    if is_network_down(view):
        cure = NETWORK_ADVICE
    elif any(host.access_method is not AccessMethod.SSH for host in hosts) and view.api.problem:
        cure = f"The API does not answer either, so check {owner} power and your SSH access."
    return _make_step(f"The {noun} needs {names}, which {verb} not answer. {cure}", hosts[0])


def _make_step(message: str, host: HostView | None = None) -> NextStep:
    return NextStep(NextStepKind.MANUAL, message, node=(host.node or host.name) if host else "")


def describe_resuming(noun: str) -> str:
    """The pod that restores a backup cannot start again after a reboot, which shows only afterwards."""
    caveat = ", unless etcdtui then advises an undo" if noun == "restore" else ""
    return f"Then resume the {noun}{caveat}"


def add_later_step(step: NextStep, later: str, fallback: NextStep | None) -> NextStep:
    """Complete an access step with what follows it, and with the fallback if access cannot be restored."""
    return replace(step, message=Advice(step.message, later), fallback=fallback)


def make_abandon_step(hints: HintStyle, read_only: bool, noun: str) -> NextStep:
    dialog = hints.format_write_key(WriteKey.ABANDON, read_only)
    message = cite_hint(f"Abandon the {noun}", dialog, ", and take the cluster's next step.")
    if noun == "restore":
        message = Advice(message, "Abandoning it starts nothing that it has stopped.")
    return NextStep(NextStepKind.ABANDON, message, command=hints.format_command(WriteKey.ABANDON))


def make_step_instead_of_resuming(hints: HintStyle, read_only: bool, noun: str, key: WriteKey) -> NextStep:
    """Return the step for an open run that this version cannot resume."""
    undo = hints.format_write_key(WriteKey.UNDO_RESTORE, read_only)
    dialog = hints.format_write_key(WriteKey.ABANDON, read_only)
    message: str
    if key is WriteKey.UNDO_RESTORE:
        message = Advice(
            cite_hint("Undo the restore", undo),
            cite_hint("If that is refused, or you want to keep the restored data, abandon it", dialog),
        )
        return NextStep(NextStepKind.UNDO, message, command=hints.format_command(key))
    if noun == "undo":
        message = Advice(cite_hint("Abandon the undo", dialog), cite_hint("Then plan it again", undo))
    else:
        message = cite_hint(f"Abandon the {noun}", dialog, ", and take the cluster's next step.")
    return NextStep(NextStepKind.ABANDON, message, command=hints.format_command(key))
