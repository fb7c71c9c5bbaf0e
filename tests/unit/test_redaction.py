"""What counts as a secret in text, and what a diagnosis needs and must stay."""

import json

import pytest

from etcdtui.openshift.objects.sharing import remove_private_values
from etcdtui.redaction import make_redactor, redact_text

KEY_LINE = "MIIEvQIBADANBgkqhkiG9w0BAQEFAASCBKcwggSjAgEAAoIBAQhunter2C7VJTUt9"


@pytest.mark.parametrize(
    "text",
    [
        "password: hunter2 was refused",
        "DB_PASSWORD='a hunter2'",
        "token: hunter2",
        "client_secret=hunter2&a=b",
        "aws_secret_access_key = hunter2",
        "Authorization: Basic hunter2",
        "oc login --token hunter2",
        "mysql --password 'a hunter2'",
        "curl -k -u root:hunter2 https://bmc",
        "etcdctl --user root:hunter2 get a",
        "etcdctl --user=root:hunter2",
        "etcdctl --user 'root:a hunter2'",
        '["--user","root:hunter2"]',
        "ETCDCTL_USER=root:hunter2",
        "SECRET_KEY_BASE=hunter2",
        '{"passwordHash":"hunter2"}',
        'Authorization: Digest username="me", nc=1, response="hunter2"',
        "Authorization: Negotiate hunter2",
        '{"password":["hunter2","a hunter2"]}',
        "Cookie: a=b; session=hunter2",
        "password: correct hunter2 battery",
        "ipmitool -U root -P hunter2",
        "redfish://root:a/b@hunter2@bmc/1",
        "https://a:2379,https://me:hunter2@b:2379",
        "https://hunter2@git.example/a",
        "HTTPS_PROXY=me:hunter2@proxy:3128",
        "client-key-data: hunter2",
        'cmd=["mongosh","--password","hunter2"]',
        'cmd=["redis-cli","-a","hunter2"]',
        "cmd=[sh -c [ -f a ] && mysqladmin -phunter2]",
        'execCommand=["stop","hunter2"] containerName="db"',
        'output="command \\"redis-cli -a hunter2\\" timed out"',
        "&Container{Name:db,Command:[sh -c a\nb hunter2\n],} start failed in pod db",
        "oc login -u me -p hunter2",
        "https://store.example/a?sv=1&sig=hunter2",
        "HTTPHeader{Name:Authorization,Value:Basic hunter2,}",
        '{"auths":{"quay.io":{"auth":"hunter2"}}}',
        '{"password": "a\\"hunter2"}',
        '{"secret":{"token":"hunter2"}}',
        '{"name":"DB_PASSWORD","value":"hunter2"}',
        "Env:[]EnvVar{EnvVar{Name:DSN,Value:a,hunter2,ValueFrom:nil,}}",
        'key:"/kubernetes.io/secrets/a/b" value:"hunter2"',
        'key:"/openshift.io/oauth/accesstokens/hunter2" ',
        "-----BEGIN RSA PRIVATE KEY-----\nhunter2\n-----END RSA PRIVATE KEY-----",
        "-----BEGIN RSA PRIVATE KEY-----\nhunter2",
        f"2026-01-01T00:00:00Z {KEY_LINE}",
        "AAoIBAQhunter2C7VJTUt9A=",
    ],
)
def test_secret_is_removed_also_inside_a_json_log_line(text):
    assert "hunter2" not in redact_text(text)
    assert redact_text(redact_text(text)) == redact_text(text)
    assert "hunter2" not in json.loads(redact_text(json.dumps({"msg": text})))["msg"]


@pytest.mark.parametrize(
    "text",
    [
        'secret "etcd-all-certs" not found',
        "missing required resources: secrets: etcd-all-certs-3",
        "secret: etcd-peer-master-0 is invalid",
        "failed to fetch token: connection refused",
        "failed to fetch token: Unauthorized",
        "podman run --user 1000:1000 etcd",
        "sudo: a password is required",
        "Permission denied (publickey,password).",
        '{"automountServiceAccountToken":true,"serviceAccountToken":{"path":"token"}}',
        "--key-file=/etc/kubernetes/static-pod-certs/secrets/etcd-all-certs/etcd-serving-a.key",
        "ssh://core@node1 https://[fd00::1]:2379 https://10.0.0.1:2379/health",
        f"docker://quay.io:443/release@sha256:{'0a' * 32}",
        'key:"/kubernetes.io/secrets/shop/db" value_size:120',
        "SHA256:nThbg6kXUpJWGl7E1IGOCspRomTxdCARLviKw6E5SY8",
        "go.etcd.io/etcd/server/v3/etcdserver.NewServer(0xc000123456)",
    ],
)
def test_text_without_a_secret_is_unchanged(text):
    assert redact_text(text) == text


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ('"ExecSync failed" cmd=["a","[b] c"] pod="shop/db"', '"ExecSync failed" cmd=[…] pod="shop/db"'),
        ('cmd=["sh","-c","[ -f a ] && cut off\nnext', "cmd=[…\nnext"),
        (
            "&Container{Name:db,Args:[a} b],} start failed: no image",
            "&Container{Name:db,…} start failed: no image",
        ),
        ("&Container{Name:db,Args:[cut off\nnext", "&Container{Name:db,…\nnext"),
    ],
)
def test_command_line_of_another_program_is_dropped_whole_and_its_error_stays(text, expected):
    assert redact_text(text) == expected


def test_key_without_an_end_does_not_take_the_rest_of_the_log():
    assert redact_text("-----BEGIN EC PRIVATE KEY-----\nabc\nwalpb: crc mismatch") == "…\nwalpb: crc mismatch"


def test_secret_from_the_environment_is_removed_wherever_it_is(monkeypatch):
    monkeypatch.setenv("NEXUS_PASSWORD", "correct horse")
    assert make_redactor()("refused correct horse.") == "refused …."


def test_login_of_etcdctl_is_removed_from_a_shared_pod():
    container = {"env": [{"name": "ETCDCTL_USER", "value": "root:hunter2"}], "args": ["--user", "a:hunter2"]}
    assert "hunter2" not in json.dumps(remove_private_values(container))
