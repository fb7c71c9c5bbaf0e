"""The scripts for a host's oc in a real shell, and what the client concludes from oc's messages."""

import json
import os
from pathlib import Path
from types import SimpleNamespace

import pytest

from etcdtui import errors
from etcdtui.monitoring.command_log import CommandLog, LoggedRunner
from etcdtui.openshift.paths import Layout
from etcdtui.remote.host_api_client import HostApiClient
from etcdtui.remote.local import LocalRunner
from tests.support.procedures.fakes import FakeRunner

SECRETS = "/api/v1/namespaces/shop/secrets"
SECRET = {"metadata": {"name": "db"}, "data": {"password": "c2VjcmV0"}}
PRINT_ARGUMENTS = """echo 'Warning: deprecated' >&2; printf '{"arguments": "%s"}' "$*" """


@pytest.fixture
def host(tmp_path, monkeypatch):
    layout, log = Layout(root=str(tmp_path), sudo=()), CommandLog()
    kubeconfigs = Path(layout.node_kubeconfigs)
    kubeconfigs.mkdir(parents=True)
    (kubeconfigs / "localhost.kubeconfig").touch()
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")

    def install_oc(script):
        (tmp_path / "oc").write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / "oc").chmod(0o755)

    api = HostApiClient(LoggedRunner(LocalRunner("m0"), log), layout, log)
    return SimpleNamespace(api=api, log=log, kubeconfigs=kubeconfigs, install_oc=install_oc)


def test_batch_is_one_command_and_each_answer_serves_its_own_path_once(host):
    host.install_oc(PRINT_ARGUMENTS)
    paths = [f"/path{number}" for number in range(6)]
    host.api.prefetch([(path, None) for path in paths])
    assert [host.api.get(path)["arguments"].rpartition("=")[2] for path in paths] == paths
    (record,) = host.log.records()
    assert record.is_read_only
    host.api.get(paths[0])
    assert len(host.log.records()) == 2


def test_recovery_kubeconfig_is_preferred(host):
    host.install_oc(PRINT_ARGUMENTS)
    assert "/localhost.kubeconfig " in host.api.get("/version")["arguments"]
    (host.kubeconfigs / "localhost-recovery.kubeconfig").touch()
    assert "/localhost-recovery.kubeconfig " in host.api.get("/version")["arguments"]


def test_body_goes_through_standard_input_and_not_into_the_log_even_if_an_error_quotes_it(host):
    host.install_oc("cat")
    assert host.api.create(SECRETS, SECRET) == SECRET
    host.install_oc("""echo "The Secret \\"db\\" is invalid: data: Invalid value: $(cat)" >&2; exit 1""")
    with pytest.raises(errors.InvalidObject):
        host.api.create(SECRETS, SECRET)
    assert "c2VjcmV0" not in repr(host.log.records())
    assert not any(record.is_read_only for record in host.log.records())


def test_dry_run_of_a_deletion_is_in_its_body(host):
    host.install_oc("cat")
    assert host.api.delete(f"{SECRETS}/db", dry_run=True)["dryRun"] == ["All"]


@pytest.mark.parametrize(
    ("message", "expected"),
    [
        ("Error from server: etcdserver: mvcc: database space exceeded", errors.DatabaseFull),
        ("Error from server: etcdserver: request timed out", errors.WriteUnconfirmed),
        ('Error from server: admission webhook "a.b" denied the request: no', errors.InvalidObject),
        ('Error from server (InternalError): failed calling webhook "a.b": EOF', errors.WebhookFailed),
        ("Unable to connect to the server: context deadline exceeded", errors.WriteUnconfirmed),
        ("Unable to connect to the server: x509: certificate has expired", errors.TlsFailed),
        ("The connection to the server localhost:6443 was refused - did you", errors.ConnectionRefused),
        ("Killed", errors.WriteUnconfirmed),
    ],
)
def test_failed_write_is_unconfirmed_unless_the_message_rules_out_an_effect(host, message, expected):
    host.install_oc(f"echo '{message}' >&2; exit 1")
    with pytest.raises(errors.EtcdTuiError) as raised:
        host.api.create(SECRETS, SECRET)
    assert type(raised.value) is expected


def test_ready_server_without_etcd_is_not_used(host):
    host.install_oc('case "$*" in */readyz) ;; *) echo "Error from server (InternalError)" >&2; exit 1; esac')
    with pytest.raises(errors.Unreachable, match="cannot use etcd"):
        host.api.require_ready()


def test_server_that_is_not_ready_is_described_by_its_failed_checks(host):
    report = json.dumps("[+]ping ok\n[-]etcd failed: reason withheld\n")
    host.install_oc(f"printf '%s' 'Error from server (InternalError): an error ({report})' >&2; exit 1")
    with pytest.raises(errors.Unreachable, match="not ready: etcd failed"):
        host.api.require_ready()


@pytest.mark.parametrize(
    ("error", "expected"),
    [
        (errors.ConnectionDropped("Reset."), errors.WriteUnconfirmed),
        (errors.AuthFailed("No."), errors.Unreachable),
    ],
)
def test_failure_of_ssh_is_an_outage_and_not_an_answer_of_the_api(error, expected):
    runner = FakeRunner()
    runner.on("sh", raises=error)
    with pytest.raises(errors.EtcdTuiError) as raised:
        HostApiClient(runner, Layout()).create(SECRETS, SECRET)
    assert type(raised.value) is expected
