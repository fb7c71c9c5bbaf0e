"""What the pages of a restore show in addition on a large screen. Nothing here queries the cluster."""

from etcdtui.model.findings.finding import URGENT_SEVERITIES
from etcdtui.procedures.engine.phases import group_into_phases
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.restore.options import BackupOption, RestoreOptions, list_host_options
from etcdtui.text import sanitize
from etcdtui.ui.backups.backup_text import render_details
from etcdtui.ui.dashboard.events import (
    describe_log_verdict,
    list_recent_events,
    render_event,
    render_log_gaps,
)
from etcdtui.ui.finding_text import render_finding_facts
from etcdtui.ui.procedure.steps import describe_user_input
from etcdtui.ui.rendering.document_rows import make_heading
from etcdtui.ui.rendering.styled_text import Paragraph, Role, muted_line
from etcdtui.ui.restore.text import render_host_offer
from etcdtui.ui.screen_state import ScreenState

MAX_EVENTS = 12


def render_findings(state: ScreenState) -> list[Paragraph]:
    """Render what is wrong at the moment, with the evidence. The next steps name keys of the dashboard."""
    findings = (finding for finding in state.findings if finding.severity in URGENT_SEVERITIES)
    return [paragraph for finding in findings for paragraph in render_finding_facts(finding)]


def render_recent_events(state: ScreenState) -> list[Paragraph]:
    """Render faults and backups in the order of time, which shows the backups from before a fault."""
    events = [render_event(event, state.view.now) for event in list_recent_events(state, MAX_EVENTS)]
    if state.past is None:
        events.append(Paragraph(((describe_log_verdict(state), Role.MUTED),)))
    return [*events, *render_log_gaps(state)]


def render_backup_details(offer: RestoreOptions, backup_offer: BackupOption) -> list[Paragraph]:
    return render_details(offer.survey.view, backup_offer.backup, has_key_hints=False)


def render_possible_hosts(offer: RestoreOptions, backup_offer: BackupOption) -> list[Paragraph]:
    """Render the hosts that the next page offers for this backup, if it can be restored."""
    if backup_offer.refusal is not None or backup_offer.needs_fetch:
        return []
    hosts = list_host_options(offer.survey, backup_offer.backup)
    return [paragraph for host in hosts for paragraph in render_host_offer(host)]


def render_plan_outline(procedure: Procedure) -> list[Paragraph]:
    """Render the phases of a plan, each with what the user has to do in it, and the reasons for the plan."""
    paragraphs = []
    for number, phase in enumerate(group_into_phases(procedure.steps), 1):
        user_input = describe_user_input(phase.steps)
        title = ((f"{number}  ", Role.MUTED), (sanitize(phase.title, 200), Role.PLAIN))
        paragraphs.append(Paragraph((*title, *muted_line(f"  {user_input}" if user_input else "")), 3))
    if procedure.reasons:
        paragraphs += make_heading("Why this plan")
        paragraphs += [
            Paragraph((("· ", Role.MUTED), (sanitize(reason, 1000), Role.PLAIN)), 2)
            for reason in procedure.reasons
        ]
    return paragraphs
