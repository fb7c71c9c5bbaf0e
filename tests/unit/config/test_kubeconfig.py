"""A kubeconfig is read however it was saved. kubectl 1.33 gives the same results, unless a test says so."""

import json

import pytest

from etcdtui.config.kube_contexts import find_server
from etcdtui.config.kubeconfig import read_kubeconfig
from etcdtui.errors import ConfigError
from etcdtui.remote.kubernetes.api_client import ApiClient

DOCUMENT = {
    "current-context": "x",
    "contexts": [{"name": "x", "context": {"cluster": "c", "user": "u"}}],
    "clusters": [{"name": "c", "cluster": {"server": "https://api.invalid:6443"}}],
    "users": [{"name": "u", "user": {"token": "secret"}}],
}
TEXT = """current-context: x
contexts:
- name: x
  context: {cluster: c, user: u}
clusters:
- name: c
  cluster:
    server: https://api.invalid:6443
users:
- name: u
  user:
    token: secret
"""
SAVED_FORMS = {
    "UTF-8 with a mark": TEXT.encode("utf-8-sig"),
    "UTF-16 from PowerShell": TEXT.replace("\n", "\r\n").encode("utf-16"),
    "big-endian UTF-16": f"\ufeff{TEXT}".encode("utf-16-be"),
    "JSON with tabs": json.dumps(DOCUMENT, indent="\t").encode(),
    "tabs at line ends": TEXT.replace("\n", "\t\n").encode(),
    "tabs after colons": TEXT.replace(": ", ":\t").encode(),
    "last line of dashes": f"{TEXT}---\n".encode(),
    "broken second document": f"{TEXT}---\n[[ '".encode(),
    "tag of Python 2": TEXT.replace("secret", "!!python/unicode 'secret'").encode(),
    "binary": TEXT.replace("secret", "!!binary c2VjcmV0").encode(),
    "merged alias": (
        "a: &a {token: secret}\n" + TEXT.replace("token: secret", "<<: [*a, {token: b}]")
    ).encode(),
    "empty values": f"{TEXT}    exec: null\n    auth-provider:\n    client-key: ''\n".encode(),
}


def read(tmp_path, text):
    (tmp_path / "config").write_text(text)
    return read_kubeconfig([str(tmp_path / "config")])


@pytest.mark.parametrize("form", SAVED_FORMS)
def test_saved_form_gives_the_same_server_and_token(tmp_path, form):
    path = tmp_path / "api.invalid:6443"  # a colon separates files only in KUBECONFIG
    path.write_bytes(SAVED_FORMS[form])
    context, server = find_server(str(path), None)
    assert (context, server.url) == ("x", "https://api.invalid:6443")
    api = ApiClient(str(path))
    api.load()
    assert (api.server, list(api.settings.api_key.values())) == ("api.invalid:6443", ["Bearer secret"])
    api.close()


@pytest.mark.parametrize("token", ["2024-01-01", "12:30", "=", "1.10", "007", "no", "True"])
def test_unquoted_text_keeps_its_spelling(tmp_path, token):
    """kubectl refuses the last four."""
    config = read(tmp_path, TEXT.replace("secret", token).replace(": x\n", f": {token}\n"))
    assert config.users["u"].values == {"token": token}
    assert [config.current_context, *config.contexts] == [token, token]


@pytest.mark.parametrize(
    ("word", "expected"), [("n", False), ("False", False), ("'false'", False), ("y", True), ("true", True)]
)
def test_boolean_is_read_in_each_spelling(tmp_path, word, expected):
    text = TEXT.replace("6443\n", f"6443\n    insecure-skip-tls-verify: {word}\n")
    assert read(tmp_path, text).clusters["c"].values["insecure-skip-tls-verify"] is expected


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (TEXT.replace("6443\n", "6443\n    insecure-skip-tls-verify: maybe\n"), "must be true or false"),
        (TEXT.replace("    ", "\t"), "line 8: .* spaces instead of tabs"),
        (f"{TEXT}\0", "control characters"),
        ("users: *secret", "line 1: found an undefined alias"),
        ("users: [secret]", "users are not a list of named entries"),
        ("secret", "structure of a kubeconfig"),
        ("[" * 100_000, "nested more than 100|nesting depth"),  # newer versions of libyaml have a limit
        (
            "".join(f"x{n}: &a{n + 1} [*a{n}]\n" for n in range(200)).replace("*a0", "a"),
            "nested more than 100",
        ),
        (
            "".join(f"x{n}: &a{n + 1} [*a{n},*a{n}]\n" for n in range(40)).replace("*a0", "a"),
            "aliases repeat",
        ),
        ("current-context: [secret]", "current-context is not a name"),
    ],
    ids=range(10),
)
def test_invalid_file_is_refused_with_the_cause_and_without_its_content(tmp_path, text, expected):
    with pytest.raises(ConfigError, match=expected) as caught:
        read(tmp_path, text)
    assert "secret" not in str(caught.value)
