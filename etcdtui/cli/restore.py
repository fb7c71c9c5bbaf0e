"""Shows the plan of a restore without the user interface: state, advice, steps. Nothing is run."""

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
    """``etcdtui restore``."""
    command = commands.add_parser(
        "restore",
        parents=[shared.where, shared.json],
        description="Shows whether a restore is needed, what to do instead, and the plan.",
        codes="0 the plan is ready, 1 a risk must be accepted by typing, 2 no restore is possible",
    )
    command.add_argument("--dry-run", action="store_true", help="show the plan; the cluster is not changed")
    command.add_argument("--steps", action="store_true", help="show every step with its command, too")
    command.add_argument(
        "--backup",
        metavar="STAMP|PATH",
        help="as etcdtui backups shows it; else the newest verified. A PATH (folder, archive, file) is "
        "copied into the local backup folder, even with --read-only",
    )
    command.add_argument("--host", metavar="NAME", help="run it there instead of on the best host")
    command.add_argument(
        "--quorum",
        action="store_true",
        help="without a backup: continue with the data of one member (OpenShift 4.18 and newer)",
    )
    command.set_defaults(run=_run)


def _run(options: argparse.Namespace) -> int:
    if not options.dry_run:
        raise ConfigError(
            "A restore runs on the screen only: it asks for decisions.",
            f"Run {name_command()}, and type :restore there. To see the plan: {WriteKey.RESTORE}",
        )
    if options.quorum and options.backup:
        raise ConfigError(
            "A quorum restore needs no backup: it uses the data of a surviving member.",
            "Either --quorum or --backup.",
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
    """Exit codes 0: the plan is ready; 1: a risk must be accepted by typing; 2: no plan, with the reason."""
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
                copied = f"Copied to {folder} and verified: :restore in the dashboard offers it as {backup}."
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
        print("\nEvery step with its command: --steps")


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
