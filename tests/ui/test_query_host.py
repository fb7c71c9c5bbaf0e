"""The screen shows which host queries etcd, and how. The run time of etcdctl is not shown as latency."""

from dataclasses import replace

import pytest

from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.readings import Reading
from etcdtui.ui.dashboard.header import render_header
from etcdtui.ui.dashboard.latency import render_latency_table
from etcdtui.ui.members.details import make_member_document
from etcdtui.ui.rendering.styled_text import to_plain_text
from etcdtui.ui.rendering.symbols import describe_query_host
from etcdtui.ui.screen_state import ScreenState
from tests.support.clusters.api_facts import (
    change_facts,
)
from tests.support.ui import fakes
from tests.support.ui.driver import Size, drive_app, in_tier


@pytest.mark.parametrize(
    ("indexes", "expected"),
    [
        ((), "via masternode1"),
        ((1,), "via masternode1, 1 of 3 using etcdctl"),
        ((0, 1, 2), "via masternode1, using etcdctl"),
    ],
)
def test_label_names_the_host_that_queries_etcd_and_says_when_etcdctl_is_used(
    indexes: tuple[int, ...], expected: str
) -> None:
    view = fakes.make_etcdctl_view(indexes)
    assert describe_query_host(view) == expected
    assert describe_query_host(replace(view, query_host="")) == ""


def test_query_host_label_omits_a_shared_domain() -> None:
    view = fakes.make_healthy_view([f"master-{n}.ocp4.example.com" for n in range(3)])
    assert describe_query_host(view) == "via master-0"


@pytest.mark.parametrize("size", [(80, 24), in_tier("ci", (160, 50))])
async def test_dashboard_shows_the_current_query_host(size: Size) -> None:
    async with drive_app(size=size) as driver:
        assert "via masternode1" in driver.text
        await driver.show_view(replace(fakes.make_healthy_view(), query_host="masternode2"))
        assert "via masternode2" in driver.text
        await driver.press("slash", *"node3", "enter")
        assert "1 of 3  via masternode2" in driver.text, "beside the filter"


@pytest.mark.parametrize("width", [45, 76, 140])
def test_latency_table_shows_no_numbers_for_a_member_queried_by_etcdctl(width: int) -> None:
    lines = [
        to_plain_text(line)
        for line in render_latency_table(
            assess_cluster_health(fakes.make_etcdctl_view((1,))), fakes.NOW, width
        )
    ]
    member_line = next(line for line in lines if line.startswith("masternode2"))
    assert "via etcdctl" in member_line
    assert not any(character.isdigit() for character in member_line.removeprefix("masternode2"))
    assert "latency is not measured" in " ".join(" ".join(lines).split())
    assert not any(
        "reconnects" in to_plain_text(line)
        for line in render_latency_table(assess_cluster_health(fakes.make_healthy_view()), fakes.NOW, width)
    )


def test_details_say_that_the_time_measured_with_etcdctl_includes_connection_setup() -> None:
    view = fakes.make_etcdctl_view()
    state = ScreenState(view, assess_cluster_health(view))
    member = make_member_document(state, 0xA1)
    assert member is not None
    text = "\n".join(to_plain_text(p.line) for p in member.paragraphs)
    assert text.count("43.1") == text.count("etcdctl took 43.1 ms including connection setup") > 0
    assert "there is no openssl" in text


def _with_operator_report(view: ClusterView, available: int) -> ClusterView:
    assert view.api.value is not None and view.api.value.etcd_operator.member_report is not None
    report = change_facts(view.api.value.etcd_operator.member_report, available=available)
    return replace(view, api=Reading(change_facts(view.api.value, member_report=report), view.now - 3))


@pytest.mark.parametrize(
    ("view", "expected"),
    [
        (fakes.make_healthy_view(), "· live\n"),
        (_with_operator_report(fakes.make_healthy_view(), 2), "· ▲ operator says 2/3"),
        (fakes.make_member_down_view(), "· ▲ operator says 3/3"),
        (fakes.make_stale_view(), "· live\n"),
        (fakes.make_api_only_view(), "NOT CHECKED  etcd operator: 3/3 available"),
        (replace(fakes.make_healthy_view(), api=Reading()), "· live\n"),
    ],
)
@pytest.mark.parametrize("width", [78, 118])
def test_header_shows_the_member_count_from_the_operator_only_when_it_adds_information(
    view: ClusterView, expected: str, width: int
) -> None:
    lines = render_header(ScreenState(view, assess_cluster_health(view)), width)
    assert expected in "".join(f"{to_plain_text(line).rstrip()}\n" for line in lines)


async def test_long_header_is_wrapped_instead_of_truncated() -> None:
    view = replace(fakes.make_no_quorum_view(), name="production-of-the-northern-region")
    async with drive_app(view, read_only=True) as driver:
        await driver.press("p")
        driver.time[0] += 4000
        await driver.show_view(view)
        for text in (
            "READ-ONLY",
            "PAUSED",
            "etcd 3.5.14",
            "NO QUORUM",
            "2 needed",
            "operator says 3/3 40 s ago",
        ):
            assert text in driver.words
