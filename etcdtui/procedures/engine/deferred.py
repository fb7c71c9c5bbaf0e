"""Decorators for functions that get their arguments from a plan and their context later, from the engine.

For example, ``prechecks=(check_host(node),)`` later runs ``check_host(context, node)``.
"""

from collections.abc import Callable
from dataclasses import replace
from typing import Concatenate

from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.procedures.engine.procedure import Check, Reporter, StepContext, Work


def deferred[**P, T](
    function: Callable[Concatenate[StepContext, P], T],
) -> Callable[P, Callable[[StepContext], T]]:
    """Decorate a check or a gate factory, so that calling it binds every argument except the context."""

    def bind(*args: P.args, **kwargs: P.kwargs) -> Callable[[StepContext], T]:
        return lambda context: function(context, *args, **kwargs)

    return bind


def deferred_work[**P](
    function: Callable[Concatenate[StepContext, Reporter, P], CheckResult],
) -> Callable[P, Work]:
    """Decorate local work like ``deferred``. The engine also passes it a reporter for its progress."""

    def bind(*args: P.args, **kwargs: P.kwargs) -> Work:
        return lambda context, report: function(context, report, *args, **kwargs)

    return bind


def precheck[**P](
    code: Refusal,
) -> Callable[[Callable[Concatenate[StepContext, P], CheckResult]], Callable[P, Check]]:
    """Decorate a check like ``deferred``, and give its refusals ``code`` unless they have their own."""

    def add_code(result: CheckResult) -> CheckResult:
        if result.allowed or result.code is not Refusal.UNSPECIFIED:
            return result
        return replace(result, code=code)

    def decorate(function: Callable[Concatenate[StepContext, P], CheckResult]) -> Callable[P, Check]:
        def bind(*args: P.args, **kwargs: P.kwargs) -> Check:
            return lambda context: add_code(function(context, *args, **kwargs))

        return bind

    return decorate
