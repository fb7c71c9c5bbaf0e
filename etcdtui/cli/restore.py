"""The restore command, which shows the cluster's state, the advice and the restore plan, but runs nothing."""

from __future__ import annotations

import argparse
import json
import os
import sys
from typing import TYPE_CHECKING, Any

from etcdtui.advice_text import Advice
from etcdtui.cli.backup.automatic_fetch import plan_after_fetch
from etcdtui.cli.backup.last_backup import LAST_BACKUP_HELP, resolve_last_to_stamp
from etcdtui.cli.cluster import load_cluster_config
from etcdtui.cli.name_fields import names_to_json, print_cluster_name
from etcdtui.cli.options import Commands, SharedOptions
from etcdtui.cli.runs.dry_run import (
    EXIT_PLAN_READY,
    EXIT_REFUSED,
    EXIT_RISK_TO_ACCEPT,
    add_dry_run_options,
    dry_run_to_json,
    print_lines,
    refusal_to_json,
    steps_to_json,
)
from etcdtui.cli.runs.plan_text import outage_to_json, print_plan
from etcdtui.cli.terminal_output import print_wrapped
from etcdtui.errors import ConfigError, EtcdTuiError, NotAllowed
from etcdtui.guidance.current_hints import format_cli_command, format_key
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey

if TYPE_CHECKING:
    from etcdtui.config.clusters import ClusterConfig
    from etcdtui.model.cluster.view import ClusterView
    from etcdtui.model.planning.restore_advice import RestoreAdvice
    from etcdtui.procedures.engine.procedure import Procedure
    from etcdtui.procedures.restore.surveying.survey import Survey


def register(commands: Commands, shared: SharedOptions) -> None:
    """Add the ``restore`` command."""
    command = commands.add_parser(
        "restore",
        parents=[shared.cluster, shared.json],
        description="Show whether a restore is needed, what the alternatives are, and the restore plan. "
        "To run the restore itself, use :restore in the dashboard.",
        examples=("etcdtui restore --dry-run", "etcdtui restore --dry-run --backup 2025-03-14_020000"),
        codes={
            0: "the plan is ready",
            1: "the plan has a risk that you must accept by typing a phrase",
            2: "no restore is possible",
        },
    )
    add_dry_run_options(command)
    command.add_argument(
        "--backup",
        metavar="STAMP|PATH",
        help=f"the backup to restore, or {LAST_BACKUP_HELP} (default: the one with the newest data, in any "
        "location, unless quorum is lost and a member has newer data). A directory, archive or file is "
        "copied into the local backup directory, even with --read-only",
    )
    command.add_argument("--host", metavar="NAME", help="restore on this host (default: the best one)")
    command.add_argument(
        "--quorum",
        action="store_true",
        help="continue from one member's data instead of a backup (the default without quorum, if that data "
        "is newer than the default backup)",
    )
    command.set_defaults(run=_run_restore_command)


def _run_restore_command(options: argparse.Namespace) -> int:
    if not options.dry_run:
        raise ConfigError(
            "A restore needs your decisions, so it only runs in the dashboard.",
            Advice(
                "Start etcdtui and type :restore there:",
                format_cli_command(),
                "To see the plan, run:",
                format_key(WriteKey.RESTORE),
            ),
        )
    if options.quorum and options.backup:
        raise ConfigError(
            "A quorum restore needs no backup: it uses the data of a surviving member.",
            "Use either --quorum or --backup.",
        )
    return show_restore_plan(
        load_cluster_config(options),
        backup=options.backup,
        host=options.host,
        as_json=options.json,
        quorum=options.quorum,
        steps=options.steps,
    )


def show_restore_plan(
    config: ClusterConfig,
    *,
    backup: str | None,
    host: str | None,
    as_json: bool,
    quorum: bool = False,
    steps: bool = False,
) -> int:
    """Print the advice and the restore plan, and return the exit code.

    0: the plan is ready. 1: a risk must be accepted by typing a phrase. 2: there is no plan, and the reason
    is printed.
    """
    from etcdtui.cli.session import open_cluster
    from etcdtui.local_files import LocalFileError
    from etcdtui.procedures.backup.adopt import adopt_backup
    from etcdtui.procedures.restore.advice import advise_on_survey
    from etcdtui.procedures.restore.decision import RestoreTargets
    from etcdtui.procedures.restore.plan import RestoreRequest
    from etcdtui.procedures.restore.quorum_plan import QuorumRequest
    from etcdtui.stores.search import STAMP_PATTERN

    with open_cluster(config) as (cluster, operations):
        print_cluster_name(cluster.view(), as_json)
        backup = backup and resolve_last_to_stamp(backup, cluster)
        backup_error = None  # reported later, together with the advice
        try:
            if backup and not STAMP_PATTERN.fullmatch(backup) and os.path.exists(os.path.expanduser(backup)):
                backup, directory = adopt_backup(backup, cluster.view(), cluster.backup_locations.directory)
                message = (
                    f"Copied to {directory} and verified. In the dashboard, :restore offers it as {backup}."
                )
                print_wrapped(message, sys.stderr)
        except EtcdTuiError as error:
            code = error.code if isinstance(error, NotAllowed) else Refusal.BAD_BACKUP
            if isinstance(error, LocalFileError) and error.disk_full:
                code = Refusal.DISK_FULL
            backup_error = NotAllowed(error.message, error.hint, code=code)
        surveys: list[Survey] = []

        def survey_and_plan() -> Procedure:
            """Unpacking a backup shows its revision, which may change the advice."""
            survey = operations.survey_for_restore()
            surveys.append(survey)
            if backup_error is not None:
                raise backup_error
            host_name = host and survey.view.resolve_host_name(host)
            if quorum or (backup is None and _is_survivor_proposed(advise_on_survey(survey), host_name)):
                return operations.plan(QuorumRequest(survey, host_name))
            return operations.plan(RestoreRequest(survey, backup, host_name))

        try:
            procedure = plan_after_fetch(operations, survey_and_plan)
        except NotAllowed as refusal:
            _print_restore_refusal(advise_on_survey(surveys[-1]), refusal, surveys[-1].view, as_json)
            return EXIT_REFUSED
        advice = advise_on_survey(surveys[-1])
        if as_json:
            print(json.dumps({**names_to_json(cluster.view()), **_plan_to_json(advice, procedure)}, indent=2))
        else:
            _print_advice(advice, details=steps)
            print_plan(procedure, steps=steps)
        return EXIT_RISK_TO_ACCEPT if procedure.get_decision(RestoreTargets).accept else EXIT_PLAN_READY


def _is_survivor_proposed(advice: RestoreAdvice, host: str | None) -> bool:
    """Return whether to continue from a survivor. On any other host, a backup is meant."""
    offer = advice.survivor_offer
    if offer is None or not advice.prefers_survivor:
        return False
    return host in (None, offer.survivor.host, offer.survivor.name)


def _print_advice(advice: RestoreAdvice, *, details: bool = False) -> None:
    from etcdtui.procedures.restore.text import format_advice_lines

    print_lines(format_advice_lines(advice, details=details))
    print()


def _print_restore_refusal(
    advice: RestoreAdvice, refusal: NotAllowed, view: ClusterView, as_json: bool
) -> None:
    from etcdtui.cli.session import print_unread_sources
    from etcdtui.procedures.plan_lines import format_refusal_lines

    if as_json:
        print(json.dumps(refusal_to_json(refusal, view) | _advice_to_json(advice), indent=2))
    else:
        if view.hosts:
            _print_advice(advice)
        print_lines(format_refusal_lines(refusal))
        print_unread_sources(view, str(refusal))


def _advice_to_json(advice: RestoreAdvice) -> dict[str, Any]:
    return {
        "first": advice.answer,
        "truth": [f"{label}: {fact}" for label, fact in advice.facts],
        "instead": [alternative.description for alternative in advice.alternatives],
        "survivors": [
            {
                "name": survivor.name,
                "host": survivor.host,
                "running": survivor.running,
                "term": survivor.position.term if survivor.position else None,
                "index": survivor.position.index if survivor.position else None,
                "revision": survivor.position.revision if survivor.position else None,
                "written": survivor.last_write_time,
                "foreign": survivor.foreign,
                "trouble": survivor.error or None,
                "sentence": description,
            }
            for survivor, description in zip(
                advice.ranked_survivors, advice.survivor_descriptions, strict=True
            )
        ],
        "backups": [
            {
                "stamp": gap.stamp,
                "seconds": gap.seconds,
                "revisions": gap.revisions,
                "sentence": gap.description,
            }
            for gap in advice.gaps
        ],
    }


def _plan_to_json(advice: RestoreAdvice, procedure: Procedure) -> dict[str, Any]:
    from etcdtui.procedures.restore.decision import RestoreDecision, RestoreTargets

    decision = procedure.get_decision(RestoreTargets)
    plan = {
        "title": procedure.title,
        "backup": None
        if decision.source.is_survivor
        else procedure.get_decision(RestoreDecision).backup.stamp,
        "host": decision.recovery.host,
        "api_identity": procedure.api_identity,
        "reasons": list(procedure.reasons),
        "accept": [
            {"key": risk.key, "sentence": risk.sentence, "phrase": risk.phrase} for risk in decision.accept
        ],
        "lost": decision.lost,
        "outage": outage_to_json(procedure),
        "steps": steps_to_json(procedure),
    }
    return dry_run_to_json(procedure, plan) | _advice_to_json(advice)
