"""The status of a lab does not tell its user to upgrade etcd."""

import pytest

from etcdtui.cli.health import status
from etcdtui.cli.main import main
from etcdtui.lab.paths import get_lab_file_path
from etcdtui.model.sources.readings import Reading
from tests.support.clusters.views import NOW, make_endpoint, make_healthy_view, make_member_status


@pytest.mark.parametrize("is_lab", [True, False])
def test_status_advises_an_update_of_an_old_etcd_only_outside_a_lab(is_lab, tmp_path, monkeypatch, capsys):
    old = Reading(make_member_status(1, version="3.5.1"), NOW - 0.5)
    view = make_healthy_view(endpoints=(make_endpoint(1, status=old), make_endpoint(2), make_endpoint(3)))
    monkeypatch.setattr(status, "_collect_live_view", lambda options: view)
    get_lab_file_path(tmp_path).write_text('{"port": 1, "token": "", "pid": 1}' if is_lab else '{"room": 1}')
    main(["--config", str(tmp_path / "clusters.toml"), "status"])
    output = capsys.readouterr().out
    assert ("Update OpenShift" in output, "The lab's etcd is old" in output) == (not is_lab, is_lab)
