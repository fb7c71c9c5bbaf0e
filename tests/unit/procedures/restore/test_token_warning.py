"""The warning about a token that the restore may roll back."""

from dataclasses import replace

import pytest

from etcdtui.model.cluster.api_route import ApiRoute
from tests.support.restore.builders import make_backup_copy, make_restore_plan, make_restore_survey

TOKEN = ApiRoute(allows_hosts=True, uses_token=True)


def plan_warning(route, offers_api):
    survey = make_restore_survey(make_backup_copy())
    hosts = tuple(replace(host, offers_api=offers_api) for host in survey.view.hosts)
    view = replace(survey.view, api_configured=True, api_route=route, hosts=hosts)
    return make_restore_plan(replace(survey, view=view)).warning


@pytest.mark.parametrize(
    ("route", "offers_api", "reason"),
    [
        (replace(TOKEN, allows_hosts=False), True, "host_api is false"),
        (replace(TOKEN, restriction="it impersonates"), True, "it impersonates"),
        (TOKEN, False, "none offers it"),
    ],
)
def test_plan_warns_about_a_token_if_no_host_can_stand_in(route, offers_api, reason):
    assert f"can stand in, because {reason}." in plan_warning(route, offers_api)


@pytest.mark.parametrize("route", [TOKEN, ApiRoute()])
def test_plan_does_not_warn_with_a_host_to_stand_in_or_a_client_certificate(route):
    assert "your login" not in plan_warning(route, True)
