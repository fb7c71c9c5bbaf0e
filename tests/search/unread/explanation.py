"""Shows one case: the true state, and what etcdtui says with and without the sources."""

from etcdtui.errors import EtcdTuiError
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.unread_sources import describe_unread_sources
from etcdtui.model.sources.unknown import describe_unknown
from tests.search import truth
from tests.search.unread.commands import Command, add_maintenance_verdicts, get_reference, run_command


def explain_case(snapshot, case):
    answer = run_command(snapshot, case.command, case.withheld)
    if case.command is Command.VIEW:
        add_maintenance_verdicts(snapshot, answer, case.withheld)
    withheld = ", ".join(map(str, case.withheld)) or "nothing"
    sections = {
        "The true state": _describe_truth(snapshot.cluster),
        "With all sources": _describe_answer(get_reference(snapshot, case.command), answer.decisions),
        f"Withheld: {withheld} (after {answer.seconds:.0f} s)": _describe_answer(answer, answer.decisions),
    }
    return "\n".join("\n  ".join((title, *lines)) for title, lines in sections.items())


def _describe_truth(cluster):
    state = cluster.state or cluster.last_agreed_state
    members = (f"{m.name or m.hex_id}{' (learner)' if m.learner else ''}" for m in state.members)
    yield f"OpenShift {cluster.release.openshift_version}; members: {', '.join(members)}"
    yield f"voting: {', '.join(cluster.voting_hosts) or 'none'}"
    yield f"the API is {'up' if cluster.api.is_up else 'down'}"
    for host in cluster.hosts.values():
        facts = [host.power.name.lower(), *(truth.list_host_faults(cluster, host) if host.is_on else ())]
        facts += [f"revision {host.data.state.revision}", host.data.damage] if host.data else ["no data"]
        facts.append(host.lock and f"locked by {host.lock.run}")
        yield f"{host.name}: {', '.join(filter(None, facts))}"


def _describe_answer(answer, questions):
    assessment = assess_cluster(answer.view)
    yield f"{assessment.headline[0]}: {assessment.health.summary}"
    yield f"not read: {describe_unread_sources(answer.view) or 'nothing'}"
    for finding in assessment.findings:
        yield f"{finding.severity} {finding.code}: {finding.summary}"
    for step in assessment.next_steps:
        yield f"next: {step.kind} {step.problem} {step.node}: {step.message}"
    if answer.options:
        yield f"restore needed: {answer.options.advice.answer}"
        yield from answer.options.advice.backup_descriptions
    for (kind, target), decision in answer.decisions.items():
        if (kind, target) in questions:
            name = f"{target:x}" if isinstance(target, int) else target
            yield f"{kind} {name}: {_describe_decision(decision.result)}"


def _describe_decision(result):
    if isinstance(result, EtcdTuiError):
        return f"refused: {result.message}"
    if hasattr(result, "allowed"):
        return result.message
    unread = describe_unknown(source.unknown for source in result.unread) or "nothing"
    return " | ".join((result.title, *(": ".join(row) for row in result.summary), f"not read: {unread}"))
