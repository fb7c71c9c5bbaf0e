"""The maintenance check when the voters of the etcd operator's latest revision cannot be read."""

from typing import Any

import pytest

from etcdtui.errors import EtcdTuiError, Forbidden, NotFound, TimedOut
from etcdtui.model.planning.node_maintenance import MaintenanceVerdict, check_take_down
from etcdtui.model.sources.readings import Reading
from etcdtui.openshift.api_objects import ETCD_PATH
from etcdtui.openshift.operator_activity import build_endpoints_path
from tests.support.clusters.api_facts import (
    read_platform_facts,
)
from tests.support.clusters.maintenance_views import (
    list_messages,
    make_maintenance_ready_view,
    make_operators,
)
from tests.support.clusters.views import make_api_reading

REVISION = 7
FOLLOWER_ID = 0xA2
UNKNOWN_ROLLOUT = "unknown whether an etcd rollout is pending"
NO_ROLLOUT = "No rollout is running."


def check_maintenance(
    config_map: dict[str, Any] | EtcdTuiError, *progressing: str, etcd_error: EtcdTuiError | None = None
) -> MaintenanceVerdict:
    """Check a healthy cluster whose API answers the request for the ConfigMap with ``config_map``."""

    def get(path: str) -> dict[str, Any]:
        if path == ETCD_PATH and etcd_error is not None:
            raise etcd_error
        if path == ETCD_PATH:
            return {"status": {"latestAvailableRevision": REVISION}}
        if path != build_endpoints_path(REVISION):
            return {}
        if isinstance(config_map, EtcdTuiError):
            raise config_map
        return config_map

    facts = read_platform_facts(lambda *_: (), get)
    reading = make_api_reading(
        operators=make_operators(*progressing),
        revision_voters=facts.revision_voters,
    )
    return check_take_down(make_maintenance_ready_view(api=reading), FOLLOWER_ID)


@pytest.mark.parametrize(
    ("error", "cause"),
    [
        (Forbidden("Forbidden.", permission="get configmaps"), "lacks the permission “get configmaps”"),
        (TimedOut("The API did not respond."), "The API did not respond"),
        (EtcdTuiError(""), "latest revision"),
    ],
)
def test_unreadable_config_map_warns_that_a_rollout_may_be_pending(error, cause):
    verdict = check_maintenance(error)
    (warning,) = (text for text in list_messages(verdict.warnings) if UNKNOWN_ROLLOUT in text)
    assert verdict.allowed
    assert cause in warning
    assert NO_ROLLOUT not in verdict.passed_checks


def test_unreadable_operator_status_warns_that_a_rollout_may_be_pending():
    verdict = check_maintenance({}, etcd_error=Forbidden("Forbidden.", permission="get etcds"))
    (warning,) = (text for text in list_messages(verdict.warnings) if UNKNOWN_ROLLOUT in text)
    assert "get etcds" in warning
    assert NO_ROLLOUT not in verdict.passed_checks


@pytest.mark.parametrize(
    "config_map",
    [
        pytest.param(NotFound("Not found."), id="no ConfigMap"),
        pytest.param({"data": {"MTkyLjE2OC41MC4x": "192.168.50.1"}}, id="older release without member IDs"),
        pytest.param({"data": {"a1": "", "a2": "", "a3": ""}}, id="same voters"),
    ],
)
def test_maintenance_is_allowed_if_the_config_map_is_absent_or_shows_no_change_of_voters(config_map):
    verdict = check_maintenance(config_map)
    assert verdict.allowed
    assert NO_ROLLOUT in verdict.passed_checks


def test_changed_voters_block_maintenance_as_a_pending_rollout():
    verdict = check_maintenance({"data": {"a1": "", "a2": ""}})
    assert list_messages(verdict.blockers) == ("An etcd rollout is pending. Wait until it has finished.",)


def test_running_rollout_is_reported_instead_of_the_unreadable_config_map():
    (message,) = list_messages(check_maintenance(Forbidden("Forbidden."), "etcd").blockers)
    assert "is rolling out" in message


def test_cluster_without_an_api_still_allows_maintenance():
    assert check_take_down(
        make_maintenance_ready_view(api=Reading(), api_configured=False), FOLLOWER_ID
    ).allowed
