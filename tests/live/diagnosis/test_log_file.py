"""The log file of runs with real credentials records what happened and contains no credential."""

import base64
import json
from pathlib import Path

import pytest

from tests.live.backup_lab import BackupLab
from tests.live.labs import Lab
from tests.live.store_servers import LOGIN, make_certificate, serve_nexus
from tests.support.waiting import poll_until

pytestmark = pytest.mark.live

NEXUS = """
[[clusters.lab.stores]]
kind = "nexus"
name = "nexus"
url = "{url}"
ca = "{ca}"
user_env = "NEXUS_WHO"
password_env = "NEXUS_WORD"
"""
# The libraries log everything, so their output would show up if the log file included it.
ENABLE_DEBUG_LOGGING = "import logging; logging.getLogger().setLevel(logging.DEBUG)"
SECRET_VALUE = "sample-password-of-shop-production"


def encode_base64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def test_log_records_connections_and_commands_but_no_secret(tmp_path: Path) -> None:
    log, certificate = tmp_path / "log", make_certificate(tmp_path)
    with Lab(keys=200) as lab, serve_nexus(certificate) as (url, _):
        backup_lab = BackupLab(lab, tmp_path, NEXUS.format(url=url, ca=certificate / "crt"))
        backup_lab.cluster.close()
        backup_lab.environment |= {
            "NEXUS_WHO": LOGIN[0],
            "NEXUS_WORD": LOGIN[1],
            "ETCDTUI_LOG_FILE": str(log),
        }
        kubeconfig = lab.directory / "kubeconfig"
        login = json.loads(kubeconfig.read_text())
        token = login["users"][0]["user"]["token"]

        def run(*args: str) -> str:
            result = backup_lab.run_etcdtui(*args, child=ENABLE_DEBUG_LOGGING)
            assert result.returncode != 70, result.stderr
            return result.stdout

        def run_status_until(logged: str) -> None:
            poll_until(lambda: run("status") and logged in log.read_text())

        assert json.loads(run("backup", "--json").splitlines()[-1])["ending"] == "done"
        (directory,) = (path for path in backup_lab.local_directory.iterdir() if path.is_dir())
        assert encode_base64(SECRET_VALUE) in run("extract", str(directory), "secrets", "--with-secrets")
        lab.run_action("stop-ssh", "masternode3")
        run_status_until("connected to masternode3 through the API")

        login["clusters"][0]["cluster"]["proxy-url"] = url.replace("https://", "http://me:word-of-the-proxy@")
        kubeconfig.write_text(json.dumps(login))
        run_status_until("through the proxy")
        # The parser's error quotes the token
        kubeconfig.write_text(f"users: [{{user: {{token: *{token}")
        run_status_until("is not valid YAML")
        key = (lab.directory / "operator_ed25519").read_text().splitlines()[1:-1]

    written = log.read_text()
    expected = ("SSH to masternode1: connected", "exit=0", "nexus")
    assert [args for args in expected if args not in written] == []
    secrets = (
        token,
        LOGIN[1],
        encode_base64(":".join(LOGIN)),
        "word-of-the-proxy",
        SECRET_VALUE,
        encode_base64(SECRET_VALUE),
        *key,
    )
    assert [line for line in written.splitlines() if any(secret in line for secret in secrets)] == []
    assert "DEBUG" not in written and log.stat().st_mode & 0o777 == 0o600
