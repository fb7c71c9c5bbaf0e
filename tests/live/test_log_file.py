"""The log file of runs with real credentials records what happened and contains no credential."""

from __future__ import annotations

import base64
import json
from pathlib import Path

import pytest

from tests.live.backing import Ground
from tests.live.labs import Lab
from tests.live.storing import LOGIN, make_certificate, nexus_serving
from tests.waiting import until

pytestmark = [pytest.mark.live, pytest.mark.long]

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
TALKATIVE = "import logging; logging.getLogger().setLevel(logging.DEBUG)"
VALUE = "sample-password-of-shop-production"


def encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def test_the_log_tells_of_connections_and_commands_and_has_no_secret(tmp_path: Path) -> None:
    log, certificate = tmp_path / "log", make_certificate(tmp_path)
    with Lab(keys=200) as lab, nexus_serving(certificate) as (url, _):
        ground = Ground(lab, tmp_path, NEXUS.format(url=url, ca=certificate / "crt"))
        ground.cluster.close()
        ground.environment |= {"NEXUS_WHO": LOGIN[0], "NEXUS_WORD": LOGIN[1], "ETCDTUI_LOG_FILE": str(log)}
        kubeconfig = lab.directory / "kubeconfig"
        login = json.loads(kubeconfig.read_text())
        token = login["users"][0]["user"]["token"]

        def run(*words: str) -> str:
            done = ground.etcdtui(*words, child=TALKATIVE)
            assert done.returncode != 70, done.stderr
            return done.stdout

        def run_status_until(logged: str) -> None:
            until(lambda: run("status") and logged in log.read_text())

        assert json.loads(run("backup", "--json").splitlines()[-1])["ending"] == "done"
        (folder,) = (path for path in ground.here.iterdir() if path.is_dir())
        assert encode(VALUE) in run("extract", str(folder), "secrets", "--with-secrets")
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
    happened = ("SSH to masternode1: connected", "exit=0", "nexus")
    assert [words for words in happened if words not in written] == []
    secrets = (token, LOGIN[1], encode(":".join(LOGIN)), "word-of-the-proxy", VALUE, encode(VALUE), *key)
    assert [line for line in written.splitlines() if any(secret in line for secret in secrets)] == []
    assert "DEBUG" not in written and log.stat().st_mode & 0o777 == 0o600
