"""A recovery starts from the newest backup, and skips none because it is not on this machine."""

from dataclasses import replace

import pytest

from etcdtui.errors import NeedsFetch, NotAllowed
from etcdtui.guidance.current_hints import use_hint_style
from etcdtui.guidance.refusals import Refusal
from etcdtui.procedures.recover import plan
from tests.support.clusters.views import make_healthy_view
from tests.support.ui.fake_backups import NEW_STAMP, OLD_STAMP, make_view_with_backups


def test_newer_backup_on_a_host_is_fetched_instead_of_using_a_local_one(tmp_path):
    with pytest.raises(NeedsFetch) as refusal:
        plan.RecoverRequest("", "shop")._search_backups(make_view_with_backups(tmp_path))
    assert refusal.value.stamp > NEW_STAMP


@pytest.mark.parametrize(("options", "step"), [(None, ":backups"), ((), "etcdtui fetch 2026-11-22_120000")])
def test_search_through_older_backups_stops_at_the_first_that_is_not_here(tmp_path, options, step):
    view = make_view_with_backups(tmp_path)
    view = replace(view, hosts=(make_healthy_view().hosts[0], *view.hosts[1:]))
    with use_hint_style(options), pytest.raises(NotAllowed) as refusal:
        plan.RecoverRequest("", "shop")._search_backups(view)
    assert refusal.value.code is Refusal.DATA_MISSING
    assert step in refusal.value.hint and OLD_STAMP not in str(refusal.value)
