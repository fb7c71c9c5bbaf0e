"""A diagnosis as paragraphs: cause, next step, command to copy, then layers and evidence."""

from __future__ import annotations

from etcdtui.model.cluster.measurements.profile import Audit
from etcdtui.model.cluster.probe import Probe
from etcdtui.model.diagnosis.report import Advice, Case, Cause, Examination, Layer, Outcome, Sure
from etcdtui.model.write_keys import WriteKey
from etcdtui.text import age, clean, grouped
from etcdtui.ui.rendering.document_rows import heading
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, fit
from etcdtui.way_on import WayKind, WayOn

ACCOUNTS = 20
NAMES = 12  # width of a layer's symbol and name, in cells
_SIGNS = {
    Outcome.OK: ("✓", Role.GOOD),
    Outcome.BAD: ("✗", Role.BAD),
    Outcome.UNKNOWN: ("?", Role.WARN),
    Outcome.NOT_ASKED: ("·", Role.MUTED),
}
_ROLES = {
    Advice.WAIT: Role.WARN,
    Advice.RESTART: Role.BAD,
    Advice.REPAIR: Role.BAD,
    Advice.REPLACE: Role.BAD,
    Advice.REMOVE: Role.BAD,
    Advice.LEAVE: Role.WARN,
}
_STATES = {
    Cause.NOTHING: ("●", Role.GOOD),
    Cause.ASKING: ("…", Role.MUTED),
    Cause.WAITS: ("▲", Role.WARN),
    Cause.STARTING: ("…", Role.WARN),
    # These causes have not made the member fail yet.
    **dict.fromkeys((Cause.EXPIRES, Cause.CLOCK_ALONE, Cause.DISK_FILLS), ("▲", Role.WARN)),
}
_KEYS = {WayKind.REPAIR: WriteKey.REPAIR, WayKind.REPLACE: WriteKey.REPLACE}
_SURE = {
    Sure.CERTAIN: "confirmed",
    Sure.LIKELY: "likely",
    Sure.UNSURE: "not certain",
}


def examined(seen: Examination, way: WayOn | None, *, read_only: bool = False) -> list[Paragraph]:
    """Render the complete diagnosis. ``next_step`` is None while the diagnosis is preliminary."""
    return [*verdict(seen, way, read_only), Paragraph(()), *_layers(seen.layers), *_evidence(seen)]


def verdict(seen: Examination, way: WayOn | None, read_only: bool) -> list[Paragraph]:
    """Render the cause, the next step, its command on a line of its own, and the confidence."""
    key = _KEYS.get(way.kind) if way is not None and way.member_id == seen.member_id else None
    sign, role = _STATES.get(seen.cause, ("✗", _ROLES[seen.advice]))
    out = [Paragraph(((f"{sign} ", role), (clean(seen.trouble, 1000), Role.STRONG)), 2)]
    if seen.cause is Cause.ASKING:
        return out
    step: Line = (("  → ", Role.KEY), (clean(seen.step, 1000), Role.PLAIN))
    if key is not None and not read_only:
        step += (("  Press ", Role.MUTED), (key.key, Role.KEY), (" for the plan.", Role.MUTED))
    elif key is not None and not seen.command:
        step += (("  See ", Role.MUTED), (f":help {key.page}", Role.KEY))
    out.append(Paragraph(step, 4))
    if seen.command:
        where = f"    on {clean(seen.host, 100)}" if seen.host else ""
        command = ("    $ ", Role.MUTED), (clean(seen.command, 1000), Role.STRONG), (where, Role.MUTED)
        out.append(Paragraph(command, 6))
    why = f" · {clean(seen.because[0], 300)}" if seen.because else ""
    sure = _SURE[seen.sure] if seen.complete else "still checking"
    out.append(Paragraph(((f"  {sure}{why}", Role.MUTED),), 2))
    return out


def log_lines(probe: Probe | None, pod: str) -> list[Paragraph]:
    """Render the last lines of the newest etcd container's log, or explain that it could not be read."""
    container = probe.own.container if probe is not None and probe.own is not None else None
    if container is not None and container.last_lines:
        return [Paragraph(((clean(line, 1000), Role.PLAIN),), 2) for line in container.last_lines]
    if probe is None or not probe.complete:
        return [Paragraph((("Reading the log…", Role.MUTED),))]
    by_hand = f"oc logs -n openshift-etcd {clean(pod, 200)} -c etcd --tail 50"
    return [
        Paragraph((("The log could not be read on the member's host. Read it with oc:", Role.PLAIN),)),
        Paragraph((("$ ", Role.MUTED), (by_hand, Role.STRONG)), 2),
    ]


def list_accounts(audit: Audit | None, now: float) -> list[Paragraph]:
    """Render the list and write requests that took the API servers the most time, with their accounts."""
    if audit is None:
        return [Paragraph((("Reading the audit logs…", Role.MUTED),))]
    title = f"Lists and writes in {age(audit.span)} of the audit logs, read {age(now - audit.at)} ago"
    out = [Paragraph(((title if audit.requests else "The audit logs show no requests", Role.STRONG),))]
    out += [Paragraph((("? ", Role.WARN), (clean(why, 300), Role.PLAIN)), 2) for why in audit.unread]
    for one in audit.requests[:ACCOUNTS]:
        share = f"{grouped(one.count):>6} × {one.verb} {one.resource}, {one.seconds:.1f} s in total"
        out += [Paragraph(((share, Role.PLAIN),), 9), Paragraph(((f"{'':9}{one.account}", Role.KEY),), 9)]
    return out


def _layers(layers: tuple[Layer, ...]) -> list[Paragraph]:
    out = []
    for layer in layers:
        sign, role = _SIGNS[layer.outcome]
        words = Role.PLAIN if layer.outcome in (Outcome.OK, Outcome.BAD) else Role.MUTED
        line: Line = (
            (f"{sign} ", role),
            (fit(layer.name, NAMES - 2), Role.MUTED),
            (clean(layer.sentence, 600), words),
        )
        out.append(Paragraph(line, NAMES))
    return out


def _evidence(seen: Examination) -> list[Paragraph]:
    """Render the further reasons, then the evidence of each layer, failed layers first."""
    out: list[Paragraph] = []
    reasons = list(seen.because[1:])
    if seen.case is not Case.NONE:
        reasons.append(f"OpenShift's documentation calls this case: {seen.case.value}")
    if reasons:
        out += heading("Reasons")
        out += [Paragraph((("  ", Role.PLAIN), (clean(why, 1000), Role.PLAIN)), 4) for why in reasons]
    layers = sorted((la for la in seen.layers if la.evidence), key=lambda la: la.outcome is not Outcome.BAD)
    if layers:
        out += heading("Evidence")
    for layer in layers:
        for number, line in enumerate(layer.evidence):
            name = fit(f"  {layer.name}" if number == 0 else "", NAMES)
            out.append(Paragraph(((name, Role.MUTED), (clean(line, 1000), Role.PLAIN)), NAMES))
    return out
