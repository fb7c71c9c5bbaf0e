"""Approval of certificate requests after a confirmation; requests that do
not match are listed and left alone.

Only requests that were shown are approved: later ones are shown in the next round.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial

from etcdtui.config.operator_process import myself
from etcdtui.errors import Cancelled, Conflict, EtcdTuiError, NotFound
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.write_keys import WriteKey
from etcdtui.openshift import csrs
from etcdtui.openshift.csrs import CertificateRequest, CsrState
from etcdtui.procedures.engine.changes import Change
from etcdtui.procedures.engine.patience import patiently
from etcdtui.procedures.engine.procedure import (
    NEXT_STEPS,
    Check,
    Gate,
    KubernetesApi,
    LocalWork,
    Reporter,
    Step,
    StepContext,
)
from etcdtui.procedures.states import GateKind
from etcdtui.text import age, clean, counted, listed

ROUND = 3  # requests shown at a time, so that each can be read completely
PAUSE = 2.0  # seconds between two polls


@dataclass(slots=True)
class _Round:
    """The last shown requests (name, uid), those approved so far, and whether more are waiting."""

    shown: frozenset[tuple[str, str]] = frozenset()
    approved: list[str] = field(default_factory=list)
    clients: bool = False  # a client certificate was among them
    more: bool = False


@dataclass(frozen=True, slots=True)
class Until:
    """A condition to wait for after the approval, at most ``patience`` seconds; ``ways`` are the alternatives
    to waiting. New requests are shown meanwhile."""

    check: Check
    patience: float
    ways: str


@dataclass(frozen=True, slots=True)
class Approving:
    """Criteria and texts for the approval of requests. All functions raise the API's errors.

    ``awaited``: expected nodes with their known names and addresses. ``path``: API path of requests.
    ``whom``: the nodes as named in sentences. ``question``: asked about the shown requests.
    """

    awaited: Callable[[KubernetesApi], Mapping[str, Collection[str]]]
    path: Callable[[KubernetesApi], str]
    whom: str
    question: Callable[[Sequence[CertificateRequest]], str]

    def approvable(self, api: KubernetesApi) -> list[CertificateRequest]:
        """Pending requests that match completely, oldest first."""
        pending = self.pending(api)
        if not pending:
            return []
        awaited = self.awaited(api)
        return [r for r in pending if csrs.may_approve(r, awaited).allowed]

    def pending(self, api: KubernetesApi) -> list[CertificateRequest]:
        """All undecided requests, oldest first."""
        requests = csrs.parse_all(api.get_list(self.path(api)))
        return [r for r in requests if r.state is CsrState.PENDING]

    def unapproved(self, api: KubernetesApi) -> list[str]:
        """Sentences about pending requests that do not match."""
        awaited = self.awaited(api)
        verdicts = [csrs.may_approve(r, awaited) for r in self.pending(api)]
        return [verdict.reason for verdict in verdicts if not verdict.allowed]

    @property
    def waits(self) -> Check:
        """Whether an approvable request is waiting."""

        def check(world: StepContext) -> CheckResult:
            found = self.approvable(world.objects())
            if found:
                return CheckResult(True, found[0].sentence(world.now()))
            return CheckResult(False, f"No request of {self.whom} waits.")

        return check

    def step(self, key: str, title: str, why: str, until: Until | None = None) -> Step:
        """A step that shows matching requests and approves them; skipped if there are none."""
        asked = _Round()
        return Step(
            key=key,
            title=title,
            why=why,
            action=LocalWork(
                partial(self._work, asked, until),
                argv=("oc", "adm", "certificate", "approve", "…"),
                repeat_if=lambda world: CheckResult(
                    asked.more, "More requests wait." if asked.more else "No more requests wait."
                ),
            ),
            gate=Gate(GateKind.CONFIRM, prompt="Each request is shown before it is approved."),
            ask=partial(self._ask, asked),
            already_done=partial(self._nothing, until),
            changes=(Change("the certificate requests that you approve let nodes into the cluster"),),
        )

    def _nothing(self, until: Until | None, world: StepContext) -> CheckResult:
        waiting = self.approvable(world.objects())
        if waiting:
            return CheckResult(False, f"{counted(len(waiting), 'request')} can be approved.")
        if until is not None:
            return until.check(world)
        return CheckResult(True, f"No request of {self.whom} waits for approval.{self._others(world)}")

    def _ask(self, asked: _Round, world: StepContext) -> Gate:
        asked.shown = frozenset()
        try:
            waiting = self.approvable(world.objects())
        except EtcdTuiError as exc:
            return Gate(GateKind.CONFIRM, prompt=f"{exc} Try again? Nothing is approved unseen.")
        if not waiting:
            return Gate()
        shown = waiting[:ROUND]
        asked.shown = frozenset((r.name, r.uid) for r in shown)
        left = len(waiting) - len(shown)
        more = f", {left} more after that" if left else ""
        return Gate(
            GateKind.CONFIRM,
            prompt=f"Approve {counted(len(shown), 'certificate request')}{more}? {self.question(shown)}",
            facts=tuple((clean(r.name, 40), r.wanted) for r in shown),
            command=f"oc adm certificate approve {' '.join(clean(r.name) for r in shown)}",
            action="Approve",
        )

    def _work(self, asked: _Round, until: Until | None, world: StepContext, report: Reporter) -> CheckResult:
        api = patiently(report, world.objects)
        for request in patiently(report, lambda: self.approvable(api)):
            if (request.name, request.uid) not in asked.shown:
                continue
            if patiently(report, partial(self._approve, api, request, world.now(), report)):
                report.say(f"approved: {request.sentence(world.now())}")
                asked.approved.append(clean(request.name))
                asked.clients = asked.clients or request.signer == csrs.CLIENT
        asked.shown = frozenset()
        found = self._more(asked, until, world, report)
        if not found.allowed:
            return found
        said = f"Approved: {listed(asked.approved)}." if asked.approved else "No request was left to approve."
        told = f"{said}{' ' if found.reason else ''}{found.reason}{self._others(world)}"
        again = until is None and asked.clients and not asked.more
        then = f"In a minute or two each node requests its serving certificate: {WriteKey.REQUESTS} again"
        return CheckResult(True, told, {NEXT_STEPS: [then]} if again else {})

    def _more(self, asked: _Round, until: Until | None, world: StepContext, report: Reporter) -> CheckResult:
        """Wait for a new request that has not been shown, or for the condition."""
        end, seen = time.monotonic() + (until.patience if until else 0.0), ""
        while True:
            asked.more = bool(patiently(report, lambda: self.approvable(world.objects())))
            if asked.more or until is None:
                return CheckResult(True, "")
            found = patiently(report, lambda: until.check(world))
            if found.allowed:
                return found
            if found.reason != seen:
                seen = found.reason
                report.say(seen)
            if time.monotonic() > end:
                return CheckResult(False, f"{seen} Waited for {age(until.patience)}. {until.ways}")
            if report.cancelled.wait(PAUSE):
                raise Cancelled("Stopped while waiting.")

    def _approve(self, api: KubernetesApi, shown: CertificateRequest, now: float, report: Reporter) -> bool:
        """Approve a request; returns False if it changed since it was shown, so that it is shown again."""
        path = self.path(api)
        try:
            document = api.get(f"{path}/{shown.name}")
            request = csrs.parse(document)
            if request is None or request.uid != shown.uid:
                return False
            if request.state in {CsrState.APPROVED, CsrState.ISSUED}:
                return True  # by an earlier attempt whose answer was lost
            if not csrs.may_approve(request, self.awaited(api)).allowed:
                return False
            report.before_change()
            api.put(csrs.approval_path(path, shown.name), csrs.approval(document, now, str(myself())))
        except (NotFound, Conflict):
            return False
        return True

    def _others(self, world: StepContext) -> str:
        try:
            left = self.unapproved(world.objects())
        except EtcdTuiError:
            return ""
        return f" Not approved: {' '.join(left[:3])}" if left else ""
