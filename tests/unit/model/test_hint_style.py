"""The model words its hints in the style of its view, whatever the style of the process is."""

from __future__ import annotations

import ast
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from etcdtui.guidance.current_hints import use_hint_style
from etcdtui.guidance.hints import DASHBOARD_HINTS, HintStyle
from etcdtui.model.advice.open_items import advise_on_unready_node
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from tests.support.clusters.views import make_healthy_view

PACKAGE = Path(__file__).parents[3] / "etcdtui"


def test_advice_uses_the_hint_style_of_the_cluster_view_not_the_global_one() -> None:
    with use_hint_style(()):
        assert "(X)" in advise_on_unready_node(make_healthy_view(), "masternode1")
    command_line_view = replace(make_healthy_view(), hints=HintStyle(()))
    assert "(:replace in the dashboard)" in advise_on_unready_node(command_line_view, "masternode1")


def test_each_cluster_view_gets_the_hint_style_in_effect_when_it_is_created() -> None:
    state = ClusterState(ClusterSettings("prod", read_only=False, api_configured=False))
    with use_hint_style(["--cluster", "west"]):
        assert state.view().hints == HintStyle(("--cluster", "west"))
    assert state.view().hints == DASHBOARD_HINTS


def list_keys_used_as_text(source: str) -> Iterator[str]:
    """Yield each key that is passed directly to an f-string, to ``str`` or to ``format``."""
    for node in ast.walk(ast.parse(source)):
        values: list[ast.expr] = []
        if isinstance(node, ast.FormattedValue):
            values = [node.value]
        elif isinstance(node, ast.Call) and ast.unparse(node.func).split(".")[-1] in ("str", "format"):
            values = [*node.args, *(keyword.value for keyword in node.keywords)]
        for value in values:
            if isinstance(value, ast.Attribute) and ast.unparse(value.value) in ("ReadKey", "WriteKey"):
                yield ast.unparse(value)


def test_source_code_never_formats_a_key_binding_without_a_hint_style() -> None:
    """Such a key would appear as "WriteKey.RESUME", which the type checker does not notice."""
    assert len(list(list_keys_used_as_text('f"{WriteKey.RESUME}", text.format(logs=ReadKey.LOGS)'))) == 2
    unstyled_keys = [
        (file.name, key)
        for file in PACKAGE.rglob("*.py")
        for key in list_keys_used_as_text(file.read_text(encoding="utf-8"))
    ]
    assert unstyled_keys == []
