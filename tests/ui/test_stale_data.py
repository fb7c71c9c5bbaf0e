"""Stale data is dimmed and shows its age."""

from dataclasses import replace

import pytest

from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.ui.members.details import make_member_document
from etcdtui.ui.rendering.styled_text import Paragraph, Role, to_plain_text
from etcdtui.ui.rendering.symbols import format_age_if_stale
from etcdtui.ui.screen_state import ScreenState
from tests.support.ui import fakes
from tests.support.ui.driver import drive_app


def test_age_is_shown_only_for_a_stale_reading() -> None:
    assert format_age_if_stale(Reading("x", 90.0), 100.0, 35.0) == ""
    assert format_age_if_stale(Reading("x", 60.0), 100.0, 35.0) == "40 s ago"
    assert format_age_if_stale(Reading(), 100.0, 35.0) == "", "an empty reading has no age"


async def test_pods_are_dimmed_and_show_their_age_when_the_api_is_down() -> None:
    async with drive_app() as driver:
        assert "4/4 " in driver.text and "ago" not in driver.text
        await driver.show_view(fakes.make_stale_view())
        assert driver.text.count("4/4 4 min ago") == 3
        row = driver.app.dashboard.members.current.row
        assert row is not None
        assert driver.app.dashboard.members._format_pods_cell(row)[1] is Role.MUTED
        await driver.show_view(fakes.make_healthy_view())
        assert "ago" not in driver.text


@pytest.mark.tier("ci")
async def test_backups_on_an_unreachable_host_show_when_they_were_last_listed() -> None:
    async with drive_app(size=(100, 24)) as driver:
        await driver.press("3")
        await driver.show_view(fakes.make_stale_view())
        lines = [line for line in driver.text.splitlines() if "02:00" in line]
        assert [("seen 4 min ago" in line) for line in lines] == ["masternode1" in line for line in lines]
        await driver.show_view(fakes.make_healthy_view())
        assert "seen" not in driver.text


def _get_roles(paragraphs: tuple[Paragraph, ...], title: str) -> set[Role]:
    (paragraph,) = [p for p in paragraphs if to_plain_text(p.line).startswith(title)]
    return {role for _, role in paragraph.line}


def test_stale_facts_are_dimmed_in_the_member_details() -> None:
    view = fakes.make_stale_view()
    state = ScreenState(view, assess_cluster_health(view))
    first, second = (make_member_document(state, 0xA1 + n) for n in (0, 1))
    assert first is not None and second is not None
    assert _get_roles(first.paragraphs, "Data disk") == {Role.MUTED}
    assert Role.PLAIN in _get_roles(second.paragraphs, "Data disk")
    assert _get_roles(first.paragraphs, "Ready") == {Role.MUTED}
    assert Role.PLAIN in _get_roles(first.paragraphs, "Version"), "etcd's own data is current"
    recovered = replace(view, api=Reading(view.api.value, view.now))
    refreshed = make_member_document(ScreenState(recovered, assess_cluster_health(recovered)), 0xA1)
    assert refreshed is not None and Role.PLAIN in _get_roles(refreshed.paragraphs, "Ready")


def test_member_details_describe_a_tls_failure_and_its_duration() -> None:
    problem = SourceFailure(Fault.TLS, "the certificate is not signed by the authority we were given")
    silent = fakes.with_unresponsive_member(fakes.make_healthy_view(), 1)
    view = fakes.with_endpoint(silent, 1, status=Reading(None, None, problem, silent.now - 12))
    document = make_member_document(ScreenState(view, assess_cluster_health(view)), 0xA2)
    assert document is not None
    assert "Status  TLS failing for 12 s" in [to_plain_text(p.line) for p in document.paragraphs]
