"""The init command, which adds a cluster to clusters.toml, checks it, and prints its nightly backup."""

from __future__ import annotations

import argparse
import os
import sys
from contextlib import redirect_stdout
from pathlib import Path
from typing import TYPE_CHECKING

from etcdtui.advice_text import Advice
from etcdtui.cli.options import EXIT_UNKNOWN, Commands, SharedOptions, list_cluster_options, parse_local_path
from etcdtui.cli.terminal_output import print_error, print_wrapped
from etcdtui.errors import ConfigError
from etcdtui.guidance.current_hints import format_cli_command, use_hint_style
from etcdtui.text import sanitize

if TYPE_CHECKING:
    from etcdtui.config.clusters import ClusterConfig
    from etcdtui.model.cluster.view import ClusterView
    from etcdtui.procedures.doctor.results import DoctorResult

EXIT_CHECK_FAILED = 1


def register(commands: Commands, shared: SharedOptions) -> None:
    """Add the ``init`` command."""
    command = commands.add_parser(
        "init",
        parents=[shared.cluster],
        description="Add the cluster to clusters.toml with retention rules, unless it has an entry, and "
        "check it as doctor does. Nothing in the file is ever changed or removed.",
        examples=(
            "etcdtui init --ssh core@masternode1 --name prod --store /mnt/nas/etcd",
            "etcdtui init --cluster prod --timer > nightly.sh && sudo sh nightly.sh",
            "etcdtui init --cluster prod --cronjob example.com/etcdtui > nightly.yaml",
        ),
        codes={
            0: "the entry has passed its checks, or the nightly backup was printed",
            1: "a check failed; a missing or old backup does not count",
            3: "the cluster or a check did not answer, or the file cannot be written",
        },
    )
    command.add_argument("--name", type=_parse_name, help="name the new entry (default: the cluster's name)")
    command.add_argument(
        "--store", type=_parse_directory, metavar="DIR", help="let the new entry also copy backups to DIR"
    )
    schedule = command.add_mutually_exclusive_group()
    schedule.add_argument(
        "--timer",
        action="store_true",
        help="print a script that installs a nightly backup on this machine, with its alert rules",
    )
    schedule.add_argument(
        "--cronjob",
        type=_parse_image,
        metavar="IMAGE",
        help="print a CronJob with its alert rules; see etcdtui help schedule for the image",
    )
    command.set_defaults(run=_run_init_command, error_exit_code=EXIT_UNKNOWN)


def _parse_name(argument: str) -> str:
    from etcdtui.monitoring.hosts.own_names import keep_valid_name

    if not keep_valid_name(argument):
        raise argparse.ArgumentTypeError("use letters and digits, with '.', '_' or '-' between them")
    return argument


def _parse_directory(argument: str) -> Path:
    directory = parse_local_path(argument).absolute()
    if not argument or not os.path.isdir(directory):
        raise argparse.ArgumentTypeError(
            f"there is no directory {sanitize(argument)!r}. Create or mount it. For S3 or Nexus, see "
            "etcdtui help stores"
        )
    return directory


def _parse_image(argument: str) -> str:
    if not argument.isprintable() or argument.split() != [argument]:
        raise argparse.ArgumentTypeError("name an image, such as registry.example.com/etcdtui")
    return argument


def _run_init_command(options: argparse.Namespace) -> int:
    from etcdtui.cli.setup.entry import find_or_add_entry
    from etcdtui.config.user import get_config_path
    from etcdtui.procedures.doctor.results import choose_exit_code

    path = vars(options).get("config") or get_config_path()
    output = sys.stdout
    with redirect_stdout(sys.stderr if options.timer or options.cronjob else output):
        config = find_or_add_entry(path, options)
        if config is None:
            return EXIT_UNKNOWN
        selection = argparse.Namespace(cluster=config.name)
        if "config" in options:
            selection.config = path
        with use_hint_style(list_cluster_options(selection)):
            if options.timer or options.cronjob:
                exit_code, text = _make_schedule(config, path, selection, options.cronjob)
                output.write(text)
                if text and options.timer:
                    print_wrapped("The script is ready. To install it, save it and run: sudo sh FILE")
                return exit_code
            _, results = _check_entry(config, selection)
            exit_code = choose_exit_code(results)
            if exit_code == 0:
                command = format_cli_command("init", "--timer")
                print_wrapped(sanitize(Advice("For a script that installs a nightly backup, run:", command)))
            return exit_code


def _check_entry(
    config: ClusterConfig, selection: argparse.Namespace
) -> tuple[ClusterView, list[DoctorResult]]:
    from etcdtui.cli.doctor import check_cluster, format_results
    from etcdtui.procedures.doctor.checkup import list_all_hosts
    from etcdtui.procedures.doctor.results import Topic

    view, results = check_cluster(config, selection)
    for line in format_results(view.name, results, list_all_hosts(view)):
        print(line)
    # A new entry has no backup yet, and the nightly one is the cure for an old one.
    return view, [result for result in results if result.topic not in (Topic.BACKUP, Topic.REHEARSAL)]


def _make_schedule(
    config: ClusterConfig, path: Path, selection: argparse.Namespace, image: str | None
) -> tuple[int, str]:
    """Return the exit code and the text to install, which is empty if the backup could not work."""
    from etcdtui.cli.setup import cronjob, timer
    from etcdtui.config.clusters import read_cluster_tables

    if config.read_only:
        raise ConfigError(
            f"{config.name} is read-only, so a nightly backup would be refused.",
            f"Remove read_only from its entry in {path}.",
        )
    if image:  # The job has a login of its own, so the checks of this machine say nothing about it.
        return 0, cronjob.format_cronjob(config, read_cluster_tables(path)[config.name], image)
    os.environ.pop("SSH_AUTH_SOCK", None)  # a timer has no agent
    view, results = _check_entry(config, selection)
    if obstacle := timer.explain_unusable_login(config, view) or timer.explain_failed_checks(view, results):
        print_error(sanitize(obstacle, 2000))
        return EXIT_CHECK_FAILED, ""
    return 0, timer.format_install_script(config, timer.inspect_machine(config, path, view))
