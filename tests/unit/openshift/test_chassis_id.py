"""The chassis ID, which shows that a Node is that of a former host, as a real shell reads it."""

import subprocess

from etcdtui.openshift.host.host_clock import RequestTimes
from etcdtui.openshift.host.host_output import parse_full_probe
from etcdtui.openshift.host.host_scripts import build_full_probe_script
from etcdtui.openshift.paths import Layout


def read_chassis_id(root):
    result = subprocess.run(build_full_probe_script(Layout(root=str(root), sudo=())), capture_output=True)
    return parse_full_probe(result.stdout, RequestTimes(0.0, 0.0)).chassis_id


def test_probe_reads_the_id_once_open_vswitch_has_stored_one(tmp_path):
    assert read_chassis_id(tmp_path) == ""
    path = tmp_path / "etc/openvswitch/system-id.conf"
    path.parent.mkdir(parents=True)
    path.write_text("0c5a3f4e-7d1b-4a52-9e0f-3b6d8a1c2e47\n")
    assert read_chassis_id(tmp_path) == "0c5a3f4e-7d1b-4a52-9e0f-3b6d8a1c2e47"
