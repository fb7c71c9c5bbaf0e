"""The archive's file is whole or absent, and nothing from the cluster chooses its paths or is a Secret."""

import errno
import json
import os
from dataclasses import replace

import pytest

from etcdtui.cli.main import main
from etcdtui.errors import NotAllowed
from etcdtui.etcd import etcdctl_output
from etcdtui.etcd.json_fields import MemberAlarm
from etcdtui.local_files import LocalFileError
from etcdtui.model.logs.request import LogSource
from etcdtui.openshift.must_gather.written_layout import format_log_path, lay_out_objects, parse_api_path
from etcdtui.openshift.objects.sharing import may_share_resource, remove_private_values
from etcdtui.procedures.gather.archive import write_archive
from etcdtui.procedures.gather.etcd_info import collect_etcd_info
from tests.support.archives import read_archive
from tests.support.ui.fakes import make_healthy_view


@pytest.mark.parametrize(
    ("error", "raised"),
    [(KeyboardInterrupt(), KeyboardInterrupt), (OSError(errno.ENOSPC, "full"), LocalFileError)],
)
def test_interrupted_or_failed_write_leaves_no_file(tmp_path, monkeypatch, error, raised):
    def fail(descriptor):
        raise error

    monkeypatch.setattr(os, "fsync", fail)
    with pytest.raises(raised):
        write_archive(tmp_path / "a.tar.gz", "top", {"README": "text"}, 0.0)
    assert list(tmp_path.iterdir()) == []


def test_file_that_appeared_meanwhile_is_not_overwritten(tmp_path):
    (tmp_path / "a.tar.gz").write_text("mine")
    with pytest.raises(NotAllowed):
        write_archive(tmp_path / "a.tar.gz", "top", {"README": "text"}, 0.0)
    assert [path.read_text() for path in tmp_path.iterdir()] == ["mine"]


@pytest.mark.parametrize(("name", "message"), [("taken", "already exists"), ("no/", "cannot be written")])
def test_unusable_target_is_refused_before_any_connection(tmp_path, monkeypatch, capsys, name, message):
    monkeypatch.setattr("etcdtui.cli.gather.make_cluster", pytest.fail)
    (tmp_path / "taken").touch()
    assert main(["gather", "--ssh", "core@node.invalid", "--file", f"{tmp_path}/{name}"]) == 2
    assert message in capsys.readouterr().err


def test_share_without_file_modes_gets_no_archive(tmp_path, monkeypatch):
    monkeypatch.setattr(os, "fchmod", lambda fd, _: os.chmod(fd, 0o644))
    with pytest.raises(NotAllowed, match="others could read"):
        write_archive(tmp_path / "a.tar.gz", "top", {"README": "text"}, 0.0)
    assert list(tmp_path.iterdir()) == []


def test_control_characters_in_a_log_are_made_visible(tmp_path):
    write_archive(tmp_path / "a.tar.gz", "top", {"a.log": "a\x1b[2J\n\tb\ud800\n"}, 0.0)
    assert read_archive(tmp_path / "a.tar.gz") == {"a.log": "a\\x1b[2J\n\tb\ufffd\n"}


def test_names_from_the_cluster_stay_in_their_directory():
    files = lay_out_objects(parse_api_path("/api/v1/nodes"), [{"metadata": {"name": "../../x"}}])
    assert list(files) == ["cluster-scoped-resources/core/nodes/_._.._x.yaml"]
    assert "/pods/etcd-.._x/" in format_log_path("../x", LogSource.ETCD)


def test_secrets_and_other_config_maps_are_never_shared():
    assert may_share_resource("configmaps", "etcd-endpoints-7")
    resources = [("secrets", ""), ("secrets", "a"), ("configmaps", ""), ("configmaps", "etcd-pod")]
    assert not any(may_share_resource(*resource) for resource in resources)


def test_settings_of_etcd_and_references_to_secrets_are_kept():
    pod = {
        "metadata": {"annotations": {"machineconfiguration.openshift.io/state": "Done"}},
        "env": [{"name": "ETCD_QUOTA_BACKEND_BYTES", "value": "8589934592"}],
        "volumes": [{"secret": {"secretName": "etcd-client"}}],
    }
    assert remove_private_values(pod) == pod
    hidden = remove_private_values({"env": [{"name": "ETCDCTL_PASSWORD", "value": "a"}]})
    assert hidden["env"][0]["value"] == "…"


def test_alarms_are_listed_from_the_errors_of_the_members():
    view = make_healthy_view()
    endpoint = view.endpoints[0]
    status = replace(endpoint.status.value, errors=("memberID:12 alarm:NOSPACE", "alarm:CORRUPT"))
    view = replace(view, endpoints=(replace(endpoint, status=endpoint.status.with_value(status, view.now)),))
    alarms = json.dumps(collect_etcd_info(view).files["etcd_info/alarm_list.json"])
    assert set(etcdctl_output.parse_alarm_list(alarms)) == {
        MemberAlarm(12, "NOSPACE"),
        MemberAlarm(0, "CORRUPT"),
    }
