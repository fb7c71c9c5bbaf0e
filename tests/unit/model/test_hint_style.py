"""The model words its hints in the style of its view, whatever the style of the process is."""

from dataclasses import replace

from etcdtui.guidance.current_hints import use_hint_style
from etcdtui.guidance.hints import DASHBOARD_HINTS, HintStyle
from etcdtui.model.cluster.operators.open_items import advise_on_unready_node
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from tests.support.clusters.views import make_healthy_view


def test_advice_uses_the_hint_style_of_the_cluster_view_not_the_global_one():
    with use_hint_style(()):
        assert "(X)" in advise_on_unready_node(make_healthy_view(), "masternode1")
    command_line_view = replace(make_healthy_view(), hints=HintStyle(()))
    assert "(:replace in the dashboard)" in advise_on_unready_node(command_line_view, "masternode1")


def test_each_cluster_view_gets_the_hint_style_in_effect_when_it_is_created():
    state = ClusterState(ClusterSettings("prod", read_only=False, has_login=False))
    with use_hint_style(["--cluster", "west"]):
        assert state.view().hints == HintStyle(("--cluster", "west"))
    assert state.view().hints == DASHBOARD_HINTS
