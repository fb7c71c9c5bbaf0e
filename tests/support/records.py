"""Run records, as the journal returns them."""

import json
from pathlib import Path

import msgspec

from etcdtui.advice_text import encode_as_text
from etcdtui.config.operator_process import OperatorProcess
from etcdtui.procedures.journal.reader import RunRecord
from etcdtui.procedures.registry import rebuild_procedure

RELEASED = Path(__file__).parents[1] / "data" / "released"


def serialize_decision(decision):
    """Return a decision as the parameters of a journal header."""
    return json.loads(json.dumps(msgspec.to_builtins(decision, enc_hook=encode_as_text)))


def make_record(
    kind, parameters, entries=(), *, run_id="restore-1", title="Restore prod", steps=(), schema=2
):
    process, path = OperatorProcess("kim", "laptop", 1), Path("/nowhere")
    return RunRecord(
        run_id, kind, "prod", title, parameters, steps, 1.0, process, "1", tuple(entries), path, 0, schema
    )


def record_plan(plan, entries=()):
    header = plan.make_header()
    return make_record(
        plan.kind,
        serialize_decision(header.parameters),
        entries,
        run_id=plan.id,
        title=plan.title,
        steps=header.steps,
    )


def rebuild_from_record(plan, *, without=()):
    """Return the plan as rebuilt from the journal. ``without`` lists fields that an older version lacked."""
    run = record_plan(plan)
    for name in without:
        del run.parameters[name]
    return rebuild_procedure(run)


def read_released_headers(release):
    lines = (RELEASED / f"journal-{release}.jsonl").read_text("utf-8").splitlines()
    return [json.loads(line) for line in lines]
