"""Dataclasses whose methods are compiled on first use behave like ordinary ones."""

from __future__ import annotations

import copy
import dataclasses
import sys
from dataclasses import FrozenInstanceError, dataclass, field, replace

import msgspec
import pytest

from etcdtui.cli.lazy_dataclasses import defer_dataclass_methods


@pytest.fixture(autouse=True)
def compiled_names(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Defer the methods for one test, and return the names of those that get compiled."""
    names: list[str] = []
    if create_method := vars(dataclasses).get("_create_fn"):

        def record(name: str, *source: object, **scope: object) -> object:
            names.append(name)
            return create_method(name, *source, **scope)

        monkeypatch.setattr(dataclasses, "_create_fn", record)
    defer_dataclass_methods()
    return names


def define_classes() -> tuple[type, type]:
    @dataclass(frozen=True, slots=True, order=True)
    class Parent:
        instance: int
        args: tuple[int, ...] = field(default_factory=tuple)
        kwargs: str = field(default="", kw_only=True, compare=False)

    class Child(Parent):
        def __init__(self) -> None:
            super().__init__(7)

    return Parent, Child


@pytest.mark.skipif(sys.version_info >= (3, 13), reason="newer versions are left alone")
def test_only_the_methods_that_are_called_get_compiled_and_only_once(compiled_names):
    parent, _ = define_classes()
    assert compiled_names == []
    placeholder = parent.__init__
    assert parent(1) == parent(1) != parent(2)
    assert compiled_names == ["__init__", "__eq__"]
    assert parent.__init__ is not placeholder


def test_deferred_methods_compare_hash_freeze_and_print_as_usual():
    parent, _ = define_classes()
    value = parent(instance=1, kwargs="a")
    assert repr(value).endswith("Parent(instance=1, args=(), kwargs='a')")
    assert len({value, parent(1), copy.deepcopy(value)}) == 1
    assert value < replace(value, instance=2)
    assert msgspec.json.decode(msgspec.json.encode(value), type=parent) == value
    with pytest.raises(FrozenInstanceError):
        value.instance = 2
    with pytest.raises(FrozenInstanceError):
        del value.instance
    with pytest.raises(TypeError, match=r"Parent\.__init__\(\) missing 1 required"):
        parent()


def test_first_call_through_a_subclass_leaves_its_own_method_in_place():
    parent, child = define_classes()
    assert (child().instance, child().instance, parent(1).instance) == (7, 7, 1)
