"""The keys and certificates of a kubeconfig end with the process that uses them."""

import base64
import sys
from pathlib import Path

import pytest
import yaml
from kubernetes import client

from etcdtui.remote.kubernetes.kubeconfig_loader import load_settings


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux can open an unnamed file again")
def test_killed_command_can_leave_no_key_behind(tmp_path, monkeypatch):
    data = {
        f"client-{part}-data": base64.b64encode(part.encode()).decode() for part in ("certificate", "key")
    }
    kubeconfig = {
        "current-context": "a",
        "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
        "clusters": [
            {"name": "a", "cluster": {"server": "https://a.invalid", "insecure-skip-tls-verify": True}}
        ],
        "users": [{"name": "a", "user": data}],
    }
    (tmp_path / "kubeconfig").write_text(yaml.safe_dump(kubeconfig))
    (tmp_path / "temporary").mkdir()
    monkeypatch.setenv("TMPDIR", str(tmp_path / "temporary"))
    settings = client.Configuration()
    load_settings(settings, str(tmp_path / "kubeconfig"), None, None)
    assert [Path(path).read_text() for path in (settings.cert_file, settings.key_file)] == [
        "certificate",
        "key",
    ]
    assert not any((tmp_path / "temporary").iterdir())
