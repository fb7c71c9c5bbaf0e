"""A pane says "none" only about what was read."""

from __future__ import annotations

from dataclasses import replace

import pytest

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.nodes import ClusterNode
from etcdtui.model.cluster.platform import MachineFacts
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.sources.readings import Reading
from etcdtui.ui.backups.absence import describe_missing_backups
from etcdtui.ui.members.summary import render_node_parts
from etcdtui.ui.screen_state import ScreenState
from tests.support.clusters.api_facts import with_facts, without_parts
from tests.support.ui import fakes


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
    assert "the hosts could not be listed" in describe_missing_backups(replace(view, hosts=()))
