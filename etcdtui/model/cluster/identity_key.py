"""Caching for values that are too expensive to compare."""

from collections.abc import Callable
from functools import lru_cache, wraps


class IdentityKey[T]:
    """Compares an immutable value by identity. Holding a reference prevents its id() from being reused."""

    __slots__ = ("value",)

    def __init__(self, value: T) -> None:
        self.value = value

    def __hash__(self) -> int:
        return id(self.value)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, IdentityKey) and self.value is other.value


def cache_per_view[T, R](evaluate: Callable[[T], R]) -> Callable[[T], R]:
    """Make a pure function of a view run once for each view, however many rules and panes ask for it."""

    @lru_cache(maxsize=16)
    def evaluate_key(key: IdentityKey[T]) -> R:
        return evaluate(key.value)

    return wraps(evaluate)(lambda view: evaluate_key(IdentityKey(view)))
