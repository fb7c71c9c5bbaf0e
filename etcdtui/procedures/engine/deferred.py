"""Decorators for functions that a plan binds to its decisions, and the engine calls with the cluster.

``prechecks=(right_host(master),)`` later runs ``right_host(world, master)``.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Concatenate, ParamSpec, TypeVar

from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.procedures.engine.procedure import Check, Reporter, StepContext, Work
from etcdtui.refusals import Refusal

P = ParamSpec("P")
T = TypeVar("T")


def deferred(function: Callable[Concatenate[StepContext, P], T]) -> Callable[P, Callable[[StepContext], T]]:
    """For checks and gates."""
    return lambda *bound, **named: lambda world: function(world, *bound, **named)


def deferred_work(
    function: Callable[Concatenate[StepContext, Reporter, P], CheckResult],
) -> Callable[P, Work]:
    """For local work, which also reports its progress."""
    return lambda *bound, **named: lambda world, report: function(world, report, *bound, **named)


def precheck(
    code: Refusal,
) -> Callable[[Callable[Concatenate[StepContext, P], CheckResult]], Callable[P, Check]]:
    """As ``deferred``, for a check whose refusals have ``code`` unless they name their own."""

    def add_code(result: CheckResult) -> CheckResult:
        return (
            result if result.allowed or result.code is not Refusal.UNSPECIFIED else replace(result, code=code)
        )

    return lambda function: lambda *bound, **named: lambda world: add_code(function(world, *bound, **named))
