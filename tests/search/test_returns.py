"""The search notices a restore that ignores the hosts that come back."""

import pytest

from etcdtui.procedures.restore import step_order
from etcdtui.procedures.restore.returning import watch
from etcdtui.procedures.restore.steps import returned_hosts
from etcdtui.remote.ssh import pool
from tests.search.case import parse_case
from tests.search.properties import Property
from tests.search.report import format_failure

pytestmark = pytest.mark.tier("ci")

SECOND_OUTAGE = (
    "restore-quorum,4.19,3,ssh,resume,0,power-cut,members-return:0:end-restore-pod:before:running:0"
)
UNKNOWN_KEYS, SLOW_BOOT, REFUSED_KEY = (
    f"{SECOND_OUTAGE},off-hosts-{event}:0:0:planning:running:0"
    for event in ("unknown", "boot-slowly", "refuse-key")
)
UNOBSERVED = (
    "restore-outage,4.16,3,ssh,resume,1,power-cut,members-return:0:guard-off:before:away:0,"
    "member-freezes:-1:guard-off:before:away:120"
)


def watch_nothing(monkeypatch):
    monkeypatch.setattr(step_order, "make_watch", lambda decision: None)


def report_nothing(monkeypatch):
    monkeypatch.setattr(returned_hosts, "describe_returns", lambda decision, run: "")


def accept_no_first_key(monkeypatch):
    monkeypatch.setattr(watch, "pin_first_key", lambda *_: False)


def take_boot_for_refused_key(monkeypatch):
    monkeypatch.setattr(pool, "NOT_READY_DELAY", pool.AUTH_FAILURE_DELAY)


@pytest.mark.parametrize(
    ("case", "break_product", "summary"),
    [
        (SECOND_OUTAGE, watch_nothing, "able to start"),
        (UNOBSERVED, report_nothing, "did not say"),
        (UNKNOWN_KEYS, accept_no_first_key, "able to start"),
        (SLOW_BOOT, take_boot_for_refused_key, "able to start"),
        (REFUSED_KEY, report_nothing, "did not name"),
    ],
    ids=["second outage", "unobserved", "unknown keys", "slow boot", "refused key"],
)
def test_case_fails_only_without_its_rule(trials, monkeypatch, case, break_product, summary):
    result = trials.run(parse_case(case))
    assert not result.signature, format_failure(result)
    break_product(monkeypatch)
    signature = trials.run(parse_case(case)).signature
    assert signature.startswith(Property.WATCHED) and summary in signature
