"""A pane says "none" only about what was read."""

from dataclasses import replace

import pytest

from etcdtui.errors import HostKeyUnknown
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.nodes import ClusterNode
from etcdtui.model.cluster.platform import MachineFacts
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.sources.readings import Reading
from etcdtui.remote.ssh.known_hosts import KnownHostsUnreadable
from etcdtui.ui.dashboard.backups import describe_missing_backups
from etcdtui.ui.members.summary import render_node_parts
from etcdtui.ui.screen_state import ScreenState
from tests.support.clusters.api_facts import with_facts, without_parts
from tests.support.ui import fakes
from tests.support.ui.driver import drive_app


@pytest.mark.parametrize(
    ("unread", "expected"),
    [
        ((), ["Node none", "Machine none"]),
        ((ApiPart.NODES,), ["Node unknown (no answer yet)", "Machine none"]),
        ((ApiPart.MACHINES,), ["Node none", "Machine unknown (no answer yet)"]),
    ],
)
def test_parts_of_a_node_that_were_not_read_are_unknown(unread, expected):
    view = without_parts(with_facts(fakes.make_healthy_view(), machines=(MachineFacts("other"),)), *unread)
    paragraphs = render_node_parts(ScreenState(view, assess_cluster(view).health), ClusterNode("new"))
    assert [" ".join("".join(text for text, _ in row.line).split()) for row in paragraphs] == expected


def test_empty_list_of_backups_names_the_hosts_that_were_not_listed():
    view = replace(fakes.make_healthy_view(), locations=())
    first, *others = view.hosts
    assert describe_missing_backups(view) == "No backup found."
    unread = replace(view, hosts=(replace(first, facts=Reading()), *others))
    assert describe_missing_backups(unread) == "No backup found, but masternode1 could not be listed."
    assert "no host could be listed" in describe_missing_backups(replace(view, hosts=()))


@pytest.mark.tier("ci")
@pytest.mark.parametrize(("can_trust", "screen"), [(False, "ErrorScreen"), (True, "HostKeyScreen")])
async def test_unreadable_known_hosts_is_named_and_trust_is_offered_only_if_it_helps(can_trust, screen):
    reason = "/k cannot be read: Permission denied."
    unknown = HostKeyUnknown("masternode1", 22, "ssh-ed25519", "SHA256:abc", "line")
    key = KnownHostsUnreadable(unknown, reason, can_trust=can_trust)
    async with drive_app(cluster=fakes.FakeCluster(fakes.make_unknown_key_view(key), keys=[key])) as driver:
        await driver.wait_for_screen(screen)
        assert reason in driver.words
        await driver.press("escape")
        assert driver.screen_name == "DashboardScreen" and f"✗ {reason}" in driver.words
