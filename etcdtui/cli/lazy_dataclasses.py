"""Makes dataclasses compile their methods on first use, which takes about a third off the start-up time.

Before Python 3.13, ``dataclass`` compiles up to six methods for each class while its module is imported. Most
of them are never called. Newer versions compile them in one go and are left alone. This is the only place
that uses a private name of ``dataclasses``, and the two affected versions get only security fixes.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Callable
from functools import partial
from typing import Any

Method = Callable[..., Any]


def defer_dataclass_methods() -> None:
    """Defer the methods of all dataclasses that are defined from now on. Call this only once."""
    create_method = vars(dataclasses).get("_create_fn")
    if create_method is not None:
        vars(dataclasses)["_create_fn"] = partial(_make_placeholder, create_method)


def _make_placeholder(create_method: Callable[..., Method], name: str, *source: Any, **scope: Any) -> Method:
    """Return a method that compiles the real one when it is first called, and puts it in its own place."""
    method: Method | None = None

    def placeholder(instance: object, /, *args: Any, **kwargs: Any) -> Any:
        nonlocal method
        if method is None:  # if two threads get here, they compile the same method
            method = create_method(name, *source, **scope)
            method.__qualname__ = placeholder.__qualname__
            for owner in type(instance).__mro__:
                if vars(owner).get(name) is placeholder:
                    setattr(owner, name, method)
        return method(instance, *args, **kwargs)

    placeholder.__name__ = name
    return placeholder
