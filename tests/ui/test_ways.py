"""The screen shows which host queries etcd, and how. The run time of etcdctl is not shown as latency."""

from __future__ import annotations

from dataclasses import replace

import pytest

from etcdtui.model.cluster.health import assess_cluster_health
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.readings import Reading
from etcdtui.ui.dashboard.latency import render_latency_table
from etcdtui.ui.members.details import make_latency_document, make_member_document
from etcdtui.ui.rendering.styled_text import to_plain_text
from etcdtui.ui.rendering.symbols import describe_query_host
from etcdtui.ui.screen_state import ScreenState
from tests.ui import fakes
from tests.ui.driving import driven


@pytest.mark.parametrize(
    ("places", "words"),
    [
        ((), "via masternode1"),
        ((1,), "via masternode1, 1 of 3 using etcdctl"),
        ((0, 1, 2), "via masternode1, using etcdctl"),
    ],
)
def test_who_is_asked_and_how(places: tuple[int, ...], words: str) -> None:
    view = fakes.by_etcdctl(places)
    assert describe_query_host(view) == words
    assert describe_query_host(replace(view, query_host="")) == ""


def test_a_shared_domain_is_left_out() -> None:
    view = fakes.healthy([f"master-{n}.ocp4.example.com" for n in range(3)])
    assert describe_query_host(view) == "via master-0"


@pytest.mark.parametrize("size", [(80, 24), (160, 50)])
async def test_the_dashboard_says_through_whom(size: tuple[int, int]) -> None:
    async with driven(size=size) as it:
        assert "via masternode1" in it.text
        await it.look(replace(fakes.healthy(), query_host="masternode2"))
        assert "via masternode2" in it.text
        await it.press("slash", *"node3", "enter")
        assert "1 of 3  via masternode2" in it.text, "beside the filter"


@pytest.mark.parametrize("width", [45, 76, 140])
def test_what_etcdctl_took_is_no_latency(width: int) -> None:
    shown = [
        to_plain_text(line)
        for line in render_latency_table(assess_cluster_health(fakes.by_etcdctl((1,))), width)
    ]
    mine = next(line for line in shown if line.startswith("masternode2"))
    assert "via etcdctl" in mine
    assert not any(character.isdigit() for character in mine.removeprefix("masternode2"))
    assert "latency is not measured" in " ".join(" ".join(shown).split())
    assert not any(
        "reconnects" in to_plain_text(line)
        for line in render_latency_table(assess_cluster_health(fakes.healthy()), width)
    )


def test_the_time_of_etcdctl_is_told_with_its_label() -> None:
    view = fakes.by_etcdctl()
    state = ScreenState(view, assess_cluster_health(view))
    member = make_member_document(state, 0xA1)
    assert member is not None
    for document in (member, make_latency_document(state)):
        told = "\n".join(to_plain_text(p.line) for p in document.paragraphs)
        assert told.count("43.1") == told.count("etcdctl took 43.1 ms including connection setup") > 0
        assert "there is no openssl" in told


def _with_word(view: ClusterView, available: int) -> ClusterView:
    assert view.api.value is not None and view.api.value.member_report is not None
    word = replace(view.api.value.member_report, available=available)
    return replace(view, api=Reading(replace(view.api.value, member_report=word), view.now - 3))


@pytest.mark.parametrize(
    ("view", "words"),
    [
        (fakes.healthy(), "· live\n"),
        (_with_word(fakes.healthy(), 2), "· ▲ operator says 2/3"),
        (fakes.one_down(), "· ▲ operator says 3/3"),
        (fakes.old_news(), "· live\n"),
        (fakes.only_api(), "NOT CHECKED  etcd operator: 3/3 available"),
        (replace(fakes.healthy(), api=Reading()), "· live\n"),
    ],
)
@pytest.mark.parametrize("size", [(80, 24), (120, 36)])
async def test_the_second_way_stands_beside_the_verdict(
    view: ClusterView, words: str, size: tuple[int, int]
) -> None:
    async with driven(view, size) as it:
        assert words in it.text


async def test_a_header_too_long_is_wrapped_not_cut() -> None:
    cluster = fakes.FakeCluster(replace(fakes.no_quorum(), name="production-of-the-northern-region"))
    cluster.read_only = True
    async with driven(cluster=cluster) as it:
        await it.press("p")
        it.time[0] += 4000
        it.app.update_state()
        await it.settle()
        top = " ".join(it.text.split())
        for words in (
            "READ-ONLY",
            "PAUSED",
            "etcd 3.5.14",
            "NO QUORUM",
            "2 needed",
            "operator says 3/3 40 s ago",
        ):
            assert words in top
