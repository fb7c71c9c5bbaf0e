"""The restore command, which shows the cluster's state, the advice and the restore plan, but runs nothing."""

from __future__ import annotations

import argparse
import json
import os
import sys
from typing import TYPE_CHECKING, Any

from etcdtui.cli.cluster import cluster_config
from etcdtui.cli.options import Commands, Shared
from etcdtui.errors import ConfigError, EtcdTuiError, NotAllowed
from etcdtui.model.hints import name_command
from etcdtui.model.write_keys import WriteKey
from etcdtui.refusals import Refusal
from etcdtui.terminal_output import fitted, tell

if TYPE_CHECKING:
    from etcdtui.config.clusters import ClusterConfig
    from etcdtui.model.advice.restore import Advice
    from etcdtui.procedures.engine.procedure import Procedure

STANDS, ACCEPT, REFUSED = 0, 1, 2


def register(commands: Commands, shared: Shared) -> None:
    """Add the ``restore`` command."""
    command = commands.add_parser(
        "restore",
        parents=[shared.where, shared.json],
        description="Show whether a restore is needed, what the alternatives are, and the restore plan. "
        "To run the restore itself, use :restore in the dashboard.",
        examples=("etcdtui restore --dry-run", "etcdtui restore --dry-run --backup 2025-03-14_020000"),
        codes={
            0: "the plan is ready",
            1: "the plan has a risk that you must accept by typing a phrase",
            2: "no restore is possible",
        },
    )
    command.add_argument(
        "--dry-run", action="store_true", help="show the plan without changing the cluster (required)"
    )
    command.add_argument("--steps", action="store_true", help="also show every step and its command")
    command.add_argument(
        "--backup",
        metavar="STAMP|PATH",
        help="the backup to restore (default: the newest verified one). A directory, archive or file is "
        "copied into the local backup directory, even with --read-only",
    )
    command.add_argument("--host", metavar="NAME", help="restore on this host (default: the best one)")
    command.add_argument(
        "--quorum",
        action="store_true",
        help="restore quorum from one member's data instead of a backup (OpenShift 4.18 and newer)",
    )
    command.set_defaults(run=_run)


def _run(options: argparse.Namespace) -> int:
    if not options.dry_run:
        raise ConfigError(
            "A restore needs your decisions, so it only runs in the dashboard.",
            f"Start {name_command()} and type :restore there. To see the plan, run: {WriteKey.RESTORE}",
        )
    if options.quorum and options.backup:
        raise ConfigError(
            "A quorum restore needs no backup: it uses the data of a surviving member.",
            "Use either --quorum or --backup.",
        )
    return dry_run(
        cluster_config(options),
        backup=options.backup,
        host=options.host,
        as_json=options.json,
        quorum=options.quorum,
        steps=options.steps,
    )


def dry_run(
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
    from etcdtui.cli.session import opened
    from etcdtui.local_files import LocalFault
    from etcdtui.model.advice.restore import advise
    from etcdtui.procedures.backup.adopt import adopt
    from etcdtui.procedures.restore.plan import RestoreRequest
    from etcdtui.procedures.restore.quorum_plan import QuorumRequest
    from etcdtui.stores.search import STAMP

    with opened(config) as (cluster, operations):
        unusable = None
        try:
            if backup and not STAMP.fullmatch(backup) and os.path.exists(os.path.expanduser(backup)):
                backup, folder = adopt(backup, cluster.view(), cluster.backup_locations.folder)
                copied = f"Copied to {folder} and verified. In the dashboard, :restore offers it as {backup}."
                tell(copied, sys.stderr)
        except EtcdTuiError as error:
            code = error.code if isinstance(error, NotAllowed) else Refusal.BAD_BACKUP
            if isinstance(error, LocalFault) and error.full:
                code = Refusal.DISK_FULL
            unusable = NotAllowed(error.message, error.hint, code=code)
        looked = operations.look_for_restore()
        advice = advise(looked.view, looked.survivors, looked.view.known_backups, looked.quorum_hosts)
        try:
            if unusable is not None:
                raise unusable
            if quorum:
                made = operations.plan(QuorumRequest(looked, host))
            else:
                made = operations.plan(RestoreRequest(looked, backup, host))
        except NotAllowed as refusal:
            _refused(advice, refusal, as_json)
            return REFUSED
        if as_json:
            print(json.dumps(_as_json(advice, made), indent=2))
        else:
            _print(advice, made, steps=steps)
        return ACCEPT if made.decided.accept else STANDS


def _print(advice: Advice, made: Procedure, *, steps: bool) -> None:
    from etcdtui.procedures.restore.text import LineKind, TextLine, advice_lines, plan_lines, whole

    lines = whole(made, advice) if steps else (*advice_lines(advice), TextLine(), *plan_lines(made))
    for line in lines:
        print(line.line if line.sort is LineKind.COMMAND else fitted(line.line))
    if not steps:
        print("\nAdd --steps to see every step and its command.")


def _refused(advice: Advice, refusal: NotAllowed, as_json: bool) -> None:
    from etcdtui.procedures.restore.text import TextLine, advice_lines, refused_lines

    if as_json:
        told = {
            "plan": None,
            "refused": refusal.message,
            "hint": refusal.hint,
            "code": refusal.code,
            **_advice_json(advice),
        }
        print(json.dumps(told, indent=2))
        return
    for line in (*advice_lines(advice), TextLine(), *refused_lines(refusal)):
        print(fitted(line.line))


def _advice_json(advice: Advice) -> dict[str, Any]:
    return {
        "first": advice.answer,
        "truth": [f"{label}: {fact}" for label, fact in advice.facts],
        "instead": [way.sentence for way in advice.ways],
        "survivors": [
            {
                "name": s.name,
                "host": s.host,
                "running": s.running,
                "term": s.position.term if s.position else None,
                "index": s.position.index if s.position else None,
                "revision": s.position.revision if s.position else None,
                "written": s.written,
                "foreign": s.foreign,
                "trouble": s.trouble or None,
                "sentence": sentence,
            }
            for s, sentence in zip(advice.ranked, advice.survivors, strict=True)
        ],
        "backups": [
            {"stamp": g.stamp, "seconds": g.seconds, "revisions": g.revisions, "sentence": g.sentence}
            for g in advice.gaps
        ],
    }


def _as_json(advice: Advice, made: Procedure) -> dict[str, Any]:
    from etcdtui.procedures.restore.decision import RestoreDecision

    decided = made.decided
    steps = [
        {
            "key": step.key,
            "title": step.title,
            "why": step.why,
            "action": step.action.word if step.action else "check",
            "host": step.host,
            "argv": list(step.argv),
            "gate": step.gate.kind.value,
            "phrase": step.gate.phrase,
            "seconds": step.duration,
        }
        for step in made.steps
    ]
    plan = {
        "title": made.title,
        "backup": decided.backup.stamp if isinstance(decided, RestoreDecision) else None,
        "host": decided.recovery.host,
        "reasons": list(made.reasons),
        "accept": [{"key": a.key, "sentence": a.sentence, "phrase": a.phrase} for a in decided.accept],
        "lost": decided.lost,
        "steps": steps,
    }
    return {"plan": plan, "refused": None, **_advice_json(advice)}
