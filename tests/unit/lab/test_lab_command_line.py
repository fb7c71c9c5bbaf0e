"""The lab's command line and its error messages, and the sample data and scripts that a lab starts with."""

import subprocess
from pathlib import Path

import pytest

from etcdtui.child_processes import etcd_binaries
from etcdtui.cli import main as cli
from etcdtui.errors import ConfigError, NotAllowed
from etcdtui.lab import __main__, control, sample_keys, up
from etcdtui.lab.api.selectors import matches_selectors
from etcdtui.lab.faults import actions


def test_unknown_action_is_refused_with_a_list_of_known_actions():
    with pytest.raises(NotAllowed, match=r"no lab action 'explode'.*freeze.*wrong-cert"):
        actions.validate_action("explode", None)


@pytest.mark.parametrize(("action", "node"), [("freeze", None), ("api-down", "masternode1")])
def test_action_with_a_missing_or_unexpected_node_is_refused(action, node):
    with pytest.raises(NotAllowed, match=r"needs a node|applies to the whole lab"):
        actions.validate_action(action, node)


def test_every_action_has_a_help_text():
    assert len(actions.ACTIONS) > 20
    for action in actions.ACTIONS.values():
        assert action.help.endswith("."), action.name


def test_action_without_a_running_lab_exits_with_a_usage_error(tmp_path, capsys):
    assert __main__.main(["do", str(tmp_path), "status"]) == 64
    assert "There is no running lab" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("args", "code", "expected"),
    [
        (["do", "DIR", "nonsense"], 64, "no lab action 'nonsense'"),
        (["do", "DIR", "stop"], 64, "stop needs a node"),
        (["do", "DIR", "stop", "masternode1"], 1, "is not responding"),
        (["up", "DIR", "--nodes", "many"], 64, "invalid int value"),
        (["up", "DIR", "--nodes", "0"], 64, "1 to 9 nodes"),
        (["up", "DIR", "--release", "4.4"], 64, "invalid choice: '4.4'"),
        (["sideways"], 64, "invalid choice"),
        ([], 64, "required"),
        (["--help"], 0, "64 bad arguments"),
        (["do", "--help"], 0, "freeze"),
    ],
)
def test_lab_module_and_lab_subcommand_give_the_same_exit_code_and_message(
    tmp_path, capsys, args, code, expected
):
    (tmp_path / "lab.json").write_text('{"port": 1, "token": "x", "pid": 1}')
    args = [str(tmp_path) if arg == "DIR" else arg for arg in args]
    for main, argv in ((__main__.main, args), (cli.main, ["lab", *args])):
        try:
            exit_code: object = main(argv)
        except SystemExit as exc:
            exit_code = exc.code or 0
        captured = capsys.readouterr()
        assert exit_code == code
        assert expected in " ".join((captured.out + captured.err).split())


def test_lab_does_not_start_in_a_directory_with_unrelated_files(tmp_path):
    (tmp_path / "thesis.tex").write_text("")
    messages: list[str] = []
    assert up.run_lab(tmp_path, report=messages.append) == 64
    assert messages == [f"{tmp_path} is not empty and is not a lab. Use a new or empty directory."]
    assert (tmp_path / "thesis.tex").exists()


@pytest.mark.parametrize("options", [{"nodes": 0}, {"nodes": 10}, {"ssh": "telnet"}, {"keys": -1}])
def test_invalid_lab_options_are_rejected(tmp_path, options):
    valid = {"nodes": 3, "ssh": "auto", "keys": 0}
    with pytest.raises(ConfigError):
        up.validate_options(tmp_path, **{**valid, **options})


def test_missing_etcd_binaries_error_names_the_directory(tmp_path):
    with pytest.raises(ConfigError, match=str(tmp_path)):
        etcd_binaries.find_binaries(tmp_path)


def test_wrapper_scripts_are_not_accepted_as_etcd_binaries(tmp_path):
    for name in ("etcd", "etcdctl"):
        (tmp_path / name).write_text("#!/usr/bin/python\n")
    with pytest.raises(ConfigError):
        etcd_binaries.find_binaries(tmp_path)


def test_action_sent_to_a_lab_that_has_exited_fails(tmp_path):
    (tmp_path / "lab.json").write_text('{"port": 1, "token": "x", "pid": 1}')
    with pytest.raises(Exception, match="is not responding"):
        control.send_action(tmp_path, "status")


def test_sample_keys_are_realistic_and_reproducible():
    first, again = list(sample_keys.generate_entries(500)), list(sample_keys.generate_entries(500))
    assert first == again
    assert len({key for key, _ in first}) == 500
    assert all(key.startswith("/kubernetes.io/") and value.startswith(b"k8s\x00") for key, value in first)
    assert 300 < sum(len(value) for _, value in first) / 500 < 4000


@pytest.mark.parametrize(
    ("query", "expected"),
    [
        ({}, True),
        ({"labelSelector": "k8s-app=etcd"}, True),
        ({"labelSelector": "app==etcd,k8s-app!=guard"}, True),
        ({"labelSelector": "app in (etcd, guard),revision"}, False),
        ({"labelSelector": "!revision"}, True),
        ({"labelSelector": "app notin (etcd)"}, False),
        ({"fieldSelector": "metadata.name=etcd-masternode1"}, True),
        ({"fieldSelector": "spec.nodeName=masternode2"}, False),
    ],
)
def test_label_and_field_selectors_match_as_in_kubernetes(query, expected):
    item = {
        "metadata": {"name": "etcd-masternode1", "labels": {"app": "etcd", "k8s-app": "etcd"}},
        "spec": {"nodeName": "masternode1"},
    }
    assert matches_selectors(item, query) is expected


def test_lab_shell_scripts_have_valid_syntax():
    files = Path(sample_keys.__file__).parent / "files"
    for script in sorted(files.iterdir()):
        if script.is_file() and script.suffix != ".py":
            shell = "bash" if script.suffix == ".sh" else "/bin/sh"
            subprocess.run([shell, "-n", script], check=True)
