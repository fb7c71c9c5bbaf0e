"""Approves certificate requests after a confirmation. Requests that do not match are listed and left alone.

Only requests that were shown are approved. Later ones are shown in the next round.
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

ROUND = 3  # few enough that each can be read completely
PAUSE = 2.0  # seconds


@dataclass(slots=True)
class _Round:
    """The last shown requests (name, uid), those approved so far, and whether more are waiting."""

    shown: frozenset[tuple[str, str]] = frozenset()
    approved: list[str] = field(default_factory=list)
    clients: bool = False
    more: bool = False


@dataclass(frozen=True, slots=True)
class Until:
    """A condition to wait for after the approval, for at most ``timeout`` seconds.

    New requests are shown in the meantime. ``alternatives`` tells the user what to do after a timeout.
    """

    check: Check
    patience: float
    ways: str


@dataclass(frozen=True, slots=True)
class Approving:
    """The criteria and texts for approving requests. All functions raise the API's errors.

    ``get_expected_nodes`` returns the nodes with their known names and addresses. ``nodes_description`` is
    how messages refer to those nodes. ``make_question`` returns what the user is asked about the displayed
    requests.
    """

    awaited: Callable[[KubernetesApi], Mapping[str, Collection[str]]]
    path: Callable[[KubernetesApi], str]
    whom: str
    question: Callable[[Sequence[CertificateRequest]], str]

    def approvable(self, api: KubernetesApi) -> list[CertificateRequest]:
        """Return the pending requests that match completely, oldest first."""
        pending = self.pending(api)
        if not pending:
            return []
        awaited = self.awaited(api)
        return [r for r in pending if csrs.may_approve(r, awaited).allowed]

    def pending(self, api: KubernetesApi) -> list[CertificateRequest]:
        """Return all undecided requests, oldest first."""
        requests = csrs.parse_all(api.get_list(self.path(api)))
        return [r for r in requests if r.state is CsrState.PENDING]

    def unapproved(self, api: KubernetesApi) -> list[str]:
        """Return a message for each pending request that does not match."""
        awaited = self.awaited(api)
        verdicts = [csrs.may_approve(r, awaited) for r in self.pending(api)]
        return [verdict.reason for verdict in verdicts if not verdict.allowed]

    @property
    def waits(self) -> Check:
        """A check that passes while an approvable request is pending."""

        def check(world: StepContext) -> CheckResult:
            found = self.approvable(world.objects())
            if found:
                return CheckResult(True, found[0].sentence(world.now()))
            return CheckResult(False, f"No request from {self.whom} is pending.")

        return check

    def step(self, key: str, title: str, why: str, until: Until | None = None) -> Step:
        """Build a step that shows matching requests and approves them. It is skipped if there are none."""
        asked = _Round()
        return Step(
            key=key,
            title=title,
            why=why,
            action=LocalWork(
                partial(self._work, asked, until),
                argv=("oc", "adm", "certificate", "approve", "…"),
                repeat_if=lambda world: CheckResult(
                    asked.more, "More requests are pending." if asked.more else "No more are pending."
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
        return CheckResult(True, f"No request from {self.whom} is pending.{self._others(world)}")

    def _ask(self, asked: _Round, world: StepContext) -> Gate:
        asked.shown = frozenset()
        try:
            waiting = self.approvable(world.objects())
        except EtcdTuiError as exc:
            return Gate(GateKind.CONFIRM, prompt=f"{exc} Try again? You see each request before approval.")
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
        if asked.approved:
            message = f"Approved: {listed(asked.approved)}."
        else:
            message = "No request was left to approve."
        if found.reason:
            message += f" {found.reason}"
        message += self._others(world)
        again = until is None and asked.clients and not asked.more
        then = (
            "Each node will request its serving certificate in a minute or two. "
            f"Approve that too: {WriteKey.REQUESTS}"
        )
        return CheckResult(True, message, {NEXT_STEPS: [then]} if again else {})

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
        """Approve a request. Return False if it has changed since it was shown, so that it is shown again."""
        path = self.path(api)
        try:
            document = api.get(f"{path}/{shown.name}")
            request = csrs.parse(document)
            if request is None or request.uid != shown.uid:
                return False
            if request.state in {CsrState.APPROVED, CsrState.ISSUED}:
                return True  # by an earlier attempt whose response was lost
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
        return f" {' '.join(left[:3])}" if left else ""
