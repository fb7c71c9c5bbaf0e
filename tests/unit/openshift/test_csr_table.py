"""Among thousands of certificate requests, the pending ones are found through the server's table."""

import json
from unittest.mock import Mock

import pytest

from etcdtui.lab.api.selectors import matches_selectors, select_page
from etcdtui.openshift.csrs import V1_PATH, fetch_pending_requests
from etcdtui.openshift.tables import TABLE_OPTION
from etcdtui.procedures.node_csrs.approval import LONG_LIST_POLL_INTERVAL
from etcdtui.procedures.node_csrs.csr_plan import make_known_node_approver
from etcdtui.remote.kubernetes.base_client import BaseApiClient

APPROVED = {"conditions": [{"type": "Approved"}]}


class Api(BaseApiClient):
    server = "api"

    def __init__(self, pending_count, has_tables=True):
        super().__init__(None, read_only=True)
        statuses = [APPROVED] * (1000 - pending_count) + [{}] * pending_count
        self.items = [{"metadata": {"name": f"csr-{n:03}"}, "status": s} for n, s in enumerate(statuses)]
        self.has_tables, self.sent_count = has_tables, 0

    def _request_body(self, method, request, query, content_type=""):
        matching = [item for item in self.items if matches_selectors(item, dict(query))]
        items, metadata = select_page(matching, dict(query))
        if self.has_tables and TABLE_OPTION in query:
            rows = [
                {"cells": [i["metadata"]["name"], "Approved" if i["status"] else "Pending"]} for i in items
            ]
            columns = [{"name": "Name"}, {"name": "Condition"}]
            return json.dumps(
                {"kind": "Table", "columnDefinitions": columns, "rows": rows, "metadata": metadata}
            )
        self.sent_count += len(items)
        return json.dumps({"items": items, "metadata": metadata})


def test_few_pending_requests_are_found_without_reading_the_others():
    api = Api(2)
    found = fetch_pending_requests(api.get_list, V1_PATH, may_sample=True)
    assert (list(found.items), found.is_sample, api.sent_count) == (api.items[-2:], False, 2)


@pytest.mark.parametrize(("count", "has_tables"), [(2, False), (50, True)])
def test_without_a_useful_table_requests_are_all_read_or_marked_as_a_sample(count, has_tables):
    api = Api(count, has_tables)
    assert len(fetch_pending_requests(api.get_list, V1_PATH).items) == count
    assert fetch_pending_requests(api.get_list, V1_PATH, may_sample=True).is_sample


def test_wait_reuses_a_long_list_briefly_but_an_approval_does_not():
    api, approver = Api(0), make_known_node_approver()
    context = Mock(get_api_client=lambda: api, runtime=Mock(monotonic=lambda: 0.0))
    assert not approver.poll_pending(context)
    api.items[0]["status"] = {}
    assert not approver.poll_pending(context)
    context.runtime.monotonic = lambda: LONG_LIST_POLL_INTERVAL
    assert len(approver.poll_pending(context)) == 1
    api.items[1]["status"] = {}
    assert len(approver.list_pending(api)) == 2
