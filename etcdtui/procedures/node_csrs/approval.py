"""Approves certificate requests after a confirmation. Requests that do not match are listed and left alone.

Only requests that were shown are approved. Later ones are shown in the next round. The exception is the
serving certificate of a node that the user has admitted in the same run.
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial

from etcdtui.advice_text import Advice
from etcdtui.config.operator_process import get_current_process
from etcdtui.errors import Cancelled, Conflict, EtcdTuiError, NotFound
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import format_key
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.openshift import csrs
from etcdtui.openshift.csrs import CertificateRequest, CsrState
from etcdtui.openshift.permissions import CSR_APPROVAL_PERMISSIONS
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.effects import Effect
from etcdtui.procedures.engine.procedure import (
    INCOMPLETE_FACT,
    Check,
    Gate,
    KubernetesApi,
    LocalWork,
    Reporter,
    Step,
    StepContext,
)
from etcdtui.procedures.engine.remaining_tasks import build_task_facts
from etcdtui.procedures.engine.retry import retry_while_unreachable
from etcdtui.procedures.states import GateKind
from etcdtui.text import format_count, format_duration, join_with_and, sanitize

REQUESTS_PER_ROUND = 3  # few enough that each can be read completely
POLL_INTERVAL = 2.0  # seconds
LONG_LIST_POLL_INTERVAL = 15.0
MAX_LISTED_OBJECTIONS = 3  # requests that cannot be approved and are explained in a message
ADMITTED_FACT = "admitted"  # the nodes whose client certificates a step has approved


@dataclass(slots=True)
class _ApprovalState:
    """The last shown requests (name, uid), those approved so far, and whether more are waiting."""

    displayed: frozenset[tuple[str, str]] = frozenset()
    approved: list[str] = field(default_factory=list)
    admitted_nodes: set[str] = field(default_factory=set)
    tried_without_question: set[tuple[str, str]] = field(default_factory=set)
    has_more: bool = False


@dataclass(slots=True)
class _LastPoll:
    """The pending requests of a long list, which a wait reuses until ``expires_at`` (monotonic)."""

    pending: Sequence[CertificateRequest] = ()
    expires_at: float | None = None


@dataclass(frozen=True, slots=True)
class WaitCondition:
    """A condition to wait for after the approval, for at most ``timeout`` seconds.

    New requests are shown in the meantime. ``alternatives`` tells the user what to do after a timeout.
    """

    check: Check
    timeout: float
    alternatives: str


@dataclass(frozen=True, slots=True)
class CsrApprover:
    """The criteria and texts for approving requests. All functions raise the API's errors.

    ``get_expected_nodes`` returns the nodes with their known names and addresses. ``nodes_description`` is
    how messages refer to those nodes. ``make_question`` returns what the user is asked about the displayed
    requests. A node whose client certificate was approved in one of the ``admitting_steps`` gets its serving
    certificate without a question. If ``get_expected_nodes`` is given names, it may leave out other nodes.
    """

    get_expected_nodes: Callable[[KubernetesApi, Collection[str]], Mapping[str, Collection[str]]]
    get_api_path: Callable[[KubernetesApi], str]
    nodes_description: str
    make_question: Callable[[Sequence[CertificateRequest]], str]
    admitting_steps: Collection[str] = ()
    _last_poll: _LastPoll = field(default_factory=_LastPoll, compare=False)

    def list_approvable(self, api: KubernetesApi) -> list[CertificateRequest]:
        """Return the pending requests that match completely, oldest first."""
        return self._select_approvable(api, self.list_pending(api))

    def poll_approvable(self, context: StepContext) -> list[CertificateRequest]:
        """Like ``list_approvable``, for a wait."""
        return self._select_approvable(context.get_api_client(), self.poll_pending(context))

    def _select_approvable(
        self, api: KubernetesApi, pending: Sequence[CertificateRequest]
    ) -> list[CertificateRequest]:
        if not pending:
            return []
        expected_nodes = self.get_expected_nodes(api, {request.node for request in pending})
        return [request for request in pending if csrs.check_approvable(request, expected_nodes).allowed]

    def list_pending(self, api: KubernetesApi) -> list[CertificateRequest]:
        """Return all undecided requests, oldest first."""
        self._last_poll.expires_at = None
        return list(csrs.parse_csrs(csrs.fetch_pending_requests(api.get_list, self.get_api_path(api)).items))

    def poll_pending(self, context: StepContext) -> Sequence[CertificateRequest]:
        """Like ``list_pending``, for a wait, which reads a long list less often."""
        api, last = context.get_api_client(), self._last_poll
        if last.expires_at is None or context.runtime.monotonic() >= last.expires_at:
            found = csrs.fetch_pending_requests(api.get_list, self.get_api_path(api))
            last.pending, last.expires_at = csrs.parse_csrs(found.items), None
            if found.is_list_long:
                last.expires_at = context.runtime.monotonic() + LONG_LIST_POLL_INTERVAL
        return last.pending

    def describe_unapprovable(self, api: KubernetesApi) -> list[str]:
        """Return a message for each pending request that does not match."""
        pending = self.list_pending(api)
        if len(self._select_approvable(api, pending)) == len(pending):
            return []
        expected_nodes = self.get_expected_nodes(api, ())  # a message may name them all
        verdicts = [csrs.check_approvable(request, expected_nodes) for request in pending]
        return [verdict.reason for verdict in verdicts if not verdict.allowed]

    @property
    def pending_request_check(self) -> Check:
        """A check that passes while an approvable request is pending."""

        def check(context: StepContext) -> CheckResult:
            requests = self.list_approvable(context.get_api_client())
            if requests:
                return CheckResult(True, requests[0].describe(context.now()))
            return CheckResult(False, f"No request from {self.nodes_description} is pending.")

        return check

    def make_step(self, key: str, title: str, why: str, until: WaitCondition | None = None) -> Step:
        """Build a step that shows matching requests and approves them. It is skipped if there are none."""
        state = _ApprovalState()
        return Step(
            key=key,
            title=title,
            explanation=why,
            action=LocalWork(
                partial(self._approve_displayed, state, until),
                argv=("oc", "adm", "certificate", "approve", "…"),
                repeat_if=lambda context: CheckResult(
                    state.has_more, "More requests are pending." if state.has_more else "No more are pending."
                ),
            ),
            gate=Gate(GateKind.CONFIRM, prompt="Each request is shown before it is approved."),
            make_gate=partial(self._build_gate, state),
            may_need_no_input=True,
            effects=Effect.ADMITS_NODE,
            permissions=CSR_APPROVAL_PERMISSIONS,
            already_done=partial(self._check_nothing_to_approve, until),
            changes=(StepChange("the certificate requests that you approve let nodes into the cluster"),),
        )

    def _check_nothing_to_approve(self, until: WaitCondition | None, context: StepContext) -> CheckResult:
        """Check whether the step is already done: nothing can be approved, and ``until``, if given, holds."""
        waiting = self.list_approvable(context.get_api_client())
        if waiting:
            return CheckResult(False, f"{format_count(len(waiting), 'request')} can be approved.")
        if until is not None:
            return until.check(context)
        message = f"No request from {self.nodes_description} is pending.{self._describe_skipped(context)}"
        return CheckResult(True, message, self._note_pending(context))

    def _note_pending(self, context: StepContext) -> dict[str, str]:
        """Return the fact that keeps a run that approved nothing from counting as complete."""
        return {INCOMPLETE_FACT: "requests still pending"} if self._describe_skipped(context) else {}

    def _build_gate(self, state: _ApprovalState, context: StepContext) -> Gate:
        """Build the gate that shows the next few approvable requests, and record them in ``state``."""
        state.displayed = frozenset()
        try:
            waiting = self.list_approvable(context.get_api_client())
        except EtcdTuiError as exc:
            return Gate(
                GateKind.CONFIRM, prompt=Advice(str(exc), "Try again? You see each request before approval.")
            )
        if not waiting:
            return Gate()
        displayed = waiting[:REQUESTS_PER_ROUND]
        state.displayed = frozenset((request.name, request.uid) for request in displayed)
        # If such an approval fails, ask, so that it is not repeated endlessly.
        is_first_try = state.tried_without_question.isdisjoint(state.displayed)
        if is_first_try and all(
            self._is_from_admitted_node(request, state, context) for request in displayed
        ):
            state.tried_without_question |= state.displayed
            return Gate()
        remaining = len(waiting) - len(displayed)
        more = f", {remaining} more after that" if remaining else ""
        return Gate(
            GateKind.CONFIRM,
            prompt=f"Approve {format_count(len(displayed), 'certificate request')}{more}? "
            f"{self.make_question(displayed)}",
            facts=tuple((sanitize(request.name, 40), request.summary) for request in displayed),
            command=f"oc adm certificate approve {' '.join(sanitize(request.name) for request in displayed)}",
            action="Approve",
        )

    def _is_from_admitted_node(
        self, request: CertificateRequest, state: _ApprovalState, context: StepContext
    ) -> bool:
        """Return whether an approvable request is for the serving certificate of an admitted node."""
        if not self.admitting_steps or request.signer == csrs.CLIENT_SIGNER:
            return False
        earlier = (context.get_fact(key, ADMITTED_FACT) or () for key in self.admitting_steps)
        return request.node in state.admitted_nodes.union(*earlier)

    def _approve_displayed(
        self, state: _ApprovalState, until: WaitCondition | None, context: StepContext, report: Reporter
    ) -> CheckResult:
        """Approve the requests that the user has confirmed, then wait for further ones or for ``until``."""
        api = retry_while_unreachable(report, context.get_api_client)
        for request in retry_while_unreachable(report, lambda: self.list_approvable(api)):
            if (request.name, request.uid) not in state.displayed:
                continue
            if retry_while_unreachable(
                report, partial(self._approve_request, api, request, context.now(), report)
            ):
                report.log(f"approved: {request.describe(context.now())}")
                state.approved.append(sanitize(request.name))
                if request.signer == csrs.CLIENT_SIGNER:
                    state.admitted_nodes.add(request.node)
        state.displayed = frozenset()
        wait_result = self._wait_for_more(state, until, context, report)
        if not wait_result.allowed:
            return wait_result
        if state.approved:
            message = f"Approved: {join_with_and(state.approved)}."
        else:
            message = "No request was left to approve."
        if wait_result.reason:
            message = Advice(message, wait_result.reason)
        message += self._describe_skipped(context)
        if not state.approved and until is None:
            return CheckResult(True, message, self._note_pending(context))
        must_run_again = until is None and state.admitted_nodes and not state.has_more
        next_step = (
            "Each node will request its serving certificate in a minute or two. "
            f"Approve that too: {format_key(WriteKey.CERTIFICATE_REQUESTS)}"
        )
        facts = build_task_facts(next_step) if must_run_again else {}
        if self.admitting_steps:
            facts[ADMITTED_FACT] = sorted(state.admitted_nodes)
        return CheckResult(True, message, facts)

    def _wait_for_more(
        self, state: _ApprovalState, until: WaitCondition | None, context: StepContext, report: Reporter
    ) -> CheckResult:
        """Wait for a new request that has not been shown, or for the condition."""
        deadline = context.runtime.monotonic() + (until.timeout if until else 0.0)
        last_reason = ""
        while True:
            state.has_more = bool(retry_while_unreachable(report, lambda: self.poll_approvable(context)))
            if state.has_more or until is None:
                return CheckResult(True, "")
            result = retry_while_unreachable(report, lambda: until.check(context))
            if result.allowed:
                if self._last_poll.expires_at is not None:  # a request may have come since
                    state.has_more = bool(
                        retry_while_unreachable(
                            report, lambda: self.list_approvable(context.get_api_client())
                        )
                    )
                return result
            if result.reason != last_reason:
                last_reason = result.reason
                report.log(last_reason)
            if context.runtime.monotonic() > deadline:
                return CheckResult(
                    False,
                    Advice(last_reason, f"Waited for {format_duration(until.timeout)}.", until.alternatives),
                )
            if report.cancelled.wait(POLL_INTERVAL):
                raise Cancelled("Stopped while waiting.")

    def _approve_request(
        self, api: KubernetesApi, displayed: CertificateRequest, now: float, report: Reporter
    ) -> bool:
        """Approve a request. Return False if it has changed since it was shown, so that it is shown again."""
        path = self.get_api_path(api)
        try:
            document = api.get(f"{path}/{displayed.name}")
            request = csrs.parse_csr(document)
            if request is None or request.uid != displayed.uid:
                return False
            if request.state in {CsrState.APPROVED, CsrState.ISSUED}:
                return True  # by an earlier attempt whose response was lost
            if not csrs.check_approvable(request, self.get_expected_nodes(api, [request.node])).allowed:
                return False
            report.check_before_change()
            api.put(
                csrs.build_approval_path(path, displayed.name),
                csrs.build_approval(document, now, str(get_current_process())),
            )
        except NotFound, Conflict:
            return False
        return True

    def _describe_skipped(self, context: StepContext) -> str:
        """Return why pending requests stay unapproved, after a leading space. May be empty."""
        try:
            reasons = self.describe_unapprovable(context.get_api_client())
        except EtcdTuiError:
            return ""
        return f" {' '.join(reasons[:MAX_LISTED_OBJECTIONS])}" if reasons else ""
