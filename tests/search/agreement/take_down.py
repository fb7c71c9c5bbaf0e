"""May this node go down? Every command and page must say what ``etcdtui maintenance`` says, and be right."""

import json
import re

from etcdtui.errors import EtcdTuiError
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.planning.node_maintenance import describe_refused_members
from etcdtui.procedures.maintenance.early_refusal import find_maintenance_refusal
from etcdtui.procedures.maintenance.one_node import MaintenanceRequest
from tests.search import statements, truth
from tests.search.agreement.cold_start import open_copy, open_dashboard, run_command
from tests.search.starts import KIB, MIB
from tests.sim.naming import list_node_names
from tests.sim.operators import DAY

_NO_REBOOT = re.compile(r"Do not reboot|do not reboot|reboot any node|Do not take another|restart no other")


def list_disagreements(cluster, directory):
    """The backup comes last, because it changes this machine's files and with them the answer."""
    allowed = _ask_maintenance(cluster, directory)
    yield from _compare_with_truth(cluster, allowed)
    yield from _compare_dashboard(cluster, directory, allowed)
    yield from _compare_restarts(cluster, directory)
    yield from _compare_backup(cluster, directory)


def _list_voters(cluster):
    return [member for member in (cluster.state or cluster.last_agreed_state).voters if member.name]


def _ask_maintenance(cluster, directory):
    """Return the nodes that can go down."""
    allowed = set()
    for member in _list_voters(cluster):
        with open_copy(cluster) as copy:
            if run_command(copy, directory, f"maintenance {member.hex_id}").exit_code == 0:
                allowed.add(member.name)
    return allowed


def _compare_with_truth(cluster, allowed):
    facts = truth.read_facts(cluster)
    for name in allowed:
        if 2 * len(facts.serving - facts.restarting - {name}) <= len(facts.voters):
            yield f"maintenance allows {name}, which quorum needs"
        if facts.api_servers == {name}:
            yield f"maintenance allows {name}, which has the last API server"


def _compare_dashboard(cluster, directory, allowed):
    for member in _list_voters(cluster):
        with open_copy(cluster) as copy, open_dashboard(copy, directory) as (view, _, operations):
            try:
                refusal = find_maintenance_refusal(view, member.id)
                is_allowed = not (refusal or operations.plan(MaintenanceRequest(member.id), view).warning)
            except EtcdTuiError:
                is_allowed = False
        if is_allowed != (member.name in allowed):
            yield f"the key m and maintenance differ about {member.name}"
    if not allowed:
        return
    refusals = describe_refused_members(view)
    refused = re.findall(r"Do not take (\S+) down|The same applies to ([^.]*)", refusals)
    if "No member can" in refusals or allowed.intersection(list_node_names(repr(refused))):
        yield "a backup's page withdraws a node that maintenance allows"
    for finding in assess_cluster(view).findings:
        if _NO_REBOOT.search(finding.next_step) and allowed - set(list_node_names(finding.summary)):
            yield f"status forbids a reboot that maintenance allows: {finding.summary}"


def _compare_restarts(cluster, directory):
    """Routine work that restarts every member is not planned if one of them cannot be spared."""
    facts = truth.read_facts(cluster)
    if not facts.serving or len(facts.serving - facts.restarting) == max(len(facts.voters), 3):
        return
    name = cluster.voting_hosts[0]
    for command in ("defrag", f"fix {name}"):
        with open_copy(cluster) as copy:
            copy.set_database_size(live=48 * KIB, free=100 * MIB)
            if certificate := copy.hosts[name].certificates.get("serving"):
                certificate.not_after = min(certificate.not_after, copy.now + 100 * DAY)
            events = _parse_events(run_command(copy, directory, f"{command} --dry-run --json"))
        for plan in (event for event in events if event["event"] == "plan"):
            if command == "defrag" or "expires in" in plan["summary"].get("Cause", ""):
                yield f"{command} is planned although a member cannot be spared"


def _compare_backup(cluster, directory):
    with open_copy(cluster) as copy:
        events = _parse_events(run_command(copy, directory, "backup --yes --second-node --json"))
        answers = {
            event["step"]: set(statements.list_nodes_that_can_go_down(event["sentence"]))
            for event in events
            if event.get("step") in ("answer", "verdict") and event["state"] == "done"
        }
        if truth.list_serving_hosts(copy) != truth.list_serving_hosts(cluster):
            answers.pop("answer", None)  # it may be about the earlier state
        allowed = _ask_maintenance(copy, directory) if answers else set()
    for step, names in answers.items():
        if names != allowed:
            yield f"the backup's {step} allows {sorted(names)}, and maintenance {sorted(allowed)}"


def _parse_events(output):
    return [json.loads(line) for line in output.stdout.splitlines()]
