"""Advice on the command line names a command, never a key."""

import shlex

import pytest

from etcdtui.cli.main import COMMANDS, build_parser, main
from etcdtui.cli.options import list_cluster_options
from etcdtui.guidance.current_hints import format_cli_command, format_key, get_hint_style, use_hint_style
from etcdtui.guidance.hints import ReadKey
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.ui.commands import find_command_by_name


@pytest.mark.parametrize("key", [*ReadKey, *WriteKey])
def test_every_dashboard_key_maps_to_an_existing_command_on_the_command_line(key):
    with use_hint_style(()):
        first, second, *_ = format_key(key).split()
    assert second in COMMANDS if first == "etcdtui" else find_command_by_name(first.removeprefix(":"))


@pytest.mark.parametrize(
    ("advise", "dashboard", "command_line"),
    [
        (
            lambda: get_hint_style().advise_repair("start etcd", False, "m-1.example"),
            "Press F on m-1.example to start etcd.",
            "To start etcd, run: etcdtui fix m-1.example",
        ),
        (
            lambda: get_hint_style().advise_repair("start etcd", True, "m2"),
            "Press Enter on m2 to see how to start etcd.",
            "To see how to start etcd, run: etcdtui diagnose m2",
        ),
        (
            lambda: get_hint_style().advise_diagnosis("m2", "Do not remove it."),
            "Press Enter on m2 to diagnose it. Do not remove it.",
            "Do not remove it. To see why, run: etcdtui diagnose m2",
        ),
        (
            lambda: get_hint_style().advise_diagnosis("m2 (10.0.0.2)"),
            "Press Enter on m2 (10.0.0.2) to diagnose it.",
            "To see why, run: etcdtui diagnose 'm2 (10.0.0.2)'",
        ),
        (
            lambda: get_hint_style().format_instruction(WriteKey.BACKUP, "take one", False),
            "Press b to take one.",
            "To take one, run: etcdtui backup",
        ),
        (
            lambda: get_hint_style().format_instruction(WriteKey.BACKUP, "take one", True),
            "Run :help backup to see how to take one.",
            "To see how to take one, run: etcdtui help backup",
        ),
        (lambda: format_key(WriteKey.ABANDON), ":resume", ":resume in the dashboard"),
    ],
)
def test_advice_names_a_key_in_the_dashboard_and_a_command_on_the_command_line(
    advise, dashboard, command_line
):
    with use_hint_style(()):
        assert advise() == command_line
        with use_hint_style(None):
            assert advise() == dashboard
    assert advise() == dashboard


@pytest.mark.parametrize(
    "cluster_options",
    [
        ("--config", "/my clusters.toml", "--cluster", "west"),
        ("--ssh", "core@m1"),
        ("--kubeconfig", "k", "--context", "west"),
    ],
)
@pytest.mark.parametrize(
    "advise",
    [
        lambda: get_hint_style().advise_repair("start etcd", False, "m2"),
        lambda: get_hint_style().advise_diagnosis("m2"),
        lambda: get_hint_style().format_instruction(WriteKey.BACKUP, "take one", False),
        lambda: f"Read it: {format_key(ReadKey.JOURNAL)}",
        lambda: f"Continue it: {format_cli_command('resume', 'run-1')}",
    ],
)
def test_suggested_command_targets_the_selected_cluster(advise, cluster_options):
    with use_hint_style(cluster_options):
        args = shlex.split(advise().partition(": etcdtui ")[2])
    assert list_cluster_options(build_parser(args).parse_args(args)) == cluster_options
    assert cluster_options[0] not in advise()


def test_usage_error_repeats_the_cluster_options_in_its_suggestions(capsys):
    assert main(["restore", "--cluster", "west"]) == 64
    stderr = capsys.readouterr().err
    assert "etcdtui --cluster west restore --dry-run" in stderr and "$ etcdtui --cluster west\n" in stderr
