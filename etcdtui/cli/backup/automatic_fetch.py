"""Fetches the backup that a command was given, if it is on a host or in a store."""

from __future__ import annotations

import argparse
import os
import sys
from contextlib import suppress
from typing import TYPE_CHECKING

from etcdtui.advice_text import Advice
from etcdtui.cli.cluster import find_cluster_config, find_unselected_backup, list_backup_directories
from etcdtui.cli.session import LIST_LOCATIONS_TIMEOUT, open_cluster
from etcdtui.cli.terminal_output import print_wrapped
from etcdtui.errors import ConfigError, DamagedBackup, NeedsFetch, NotAllowed
from etcdtui.guidance.current_hints import format_cli_command
from etcdtui.guidance.refusals import Refusal
from etcdtui.text import sanitize

if TYPE_CHECKING:
    from collections.abc import Callable

    from etcdtui.procedures.service import Operations


def fetch_if_missing(reference: str, options: argparse.Namespace) -> None:
    """Connect to the cluster only if ``reference`` is a time stamp that this machine lacks.

    Raises ConfigError, DamagedBackup, and NotAllowed if the fetch fails for another reason.
    """
    from etcdtui.local_files import PART_SUFFIX
    from etcdtui.stores.search import STAMP_PATTERN, find_local_backups

    if not STAMP_PATTERN.fullmatch(reference) or os.path.exists(reference):
        return
    if backup := find_unselected_backup(reference, options):
        print_wrapped(f"etcdtui: Using {sanitize(str(backup), 4000)}.", sys.stderr)
        return
    if (config := find_cluster_config(options)) is None:
        return  # the command's own search says what is missing
    print_wrapped(f"etcdtui: Using {reference} of {sanitize(config.name)}.", sys.stderr)
    with suppress(ConfigError):
        matches = find_local_backups(reference, lambda: list_backup_directories(options, reference))
        if not all(any(match.directory.glob(f"*{reference}*{PART_SUFFIX}")) for match in matches):
            return  # otherwise, a download was interrupted
    with open_cluster(config) as (cluster, operations):
        cluster.refresh_backup_listings(LIST_LOCATIONS_TIMEOUT)
        try:
            _run_fetch(reference, operations)
        except NotAllowed as refusal:
            if refusal.code is Refusal.NO_BACKUP:
                raise ConfigError(refusal.message, refusal.hint) from refusal
            raise


def plan_after_fetch[T](operations: Operations, plan: Callable[[], T]) -> T:
    """Make a plan, and first fetch its backup if it asks for that. Raises NotAllowed.

    Once it is read, a backup may turn out to be another cluster's, and the plan may then ask for the next.
    """
    fetched: set[str] = set()
    while True:
        try:
            return plan()
        except NeedsFetch as refusal:
            if refusal.stamp in fetched:
                raise
            fetched.add(refusal.stamp)
            _run_fetch(refusal.stamp, operations)


def _run_fetch(stamp: str, operations: Operations) -> None:
    """Progress goes to standard error, because standard output belongs to the command."""
    from etcdtui.cli.runs.headless import Console, run_headless
    from etcdtui.monitoring.state_directory.verification_records import find_record
    from etcdtui.procedures.backup.downloads.fetch_plan import FetchRequest
    from etcdtui.procedures.backup.downloads.fetch_steps import FetchDecision
    from etcdtui.procedures.states import Ending

    procedure = operations.plan(FetchRequest(stamp))
    if procedure.debug_pods:  # a dry run or a command that only reads must not create one
        raise NotAllowed(
            f"Without SSH, downloading the backup {stamp} needs a debug pod.",
            Advice("To start one and download it, run:", format_cli_command("fetch", stamp)),
            code=Refusal.NO_ACCESS,
        )
    finished = run_headless(
        Console(procedure, out=sys.stderr, advise=operations.advise_after_run), operations.run
    )
    decision = procedure.decision
    assert isinstance(decision, FetchDecision)
    record = find_record(decision.files)
    if finished.ending is Ending.FAILED and record and record.damage and record.files == decision.files:
        raise DamagedBackup(decision.source, record.damage)
    if finished.ending is not Ending.DONE:
        raise NotAllowed(
            f"The backup {stamp} was not fetched.",
            "Try again, or use another backup.",
            code=finished.code or Refusal.UNSPECIFIED,
        )
