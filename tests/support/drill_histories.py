"""The sources of each drill's history, as ``tests.tools.play_drills`` has stored them."""

import gzip
import json
import re
from dataclasses import replace
from pathlib import Path

import msgspec

from etcdtui.model.cluster.alerts import Alert
from etcdtui.model.cluster.measurements.history import MetricHistory
from etcdtui.model.cluster.measurements.log_review import LogReview
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.monitoring.gather.view_file import decode_view, encode_view
from etcdtui.procedures.reports.history.entry import HistoryEntry
from etcdtui.procedures.reports.timeline import FindingEvent

DIRECTORY = Path(__file__).parents[1] / "data" / "drills"
OWNER = "ann@desk"
# The history reads no other field of a finding.
_PLAIN_FIELDS = ("key", "summary", "subject", "member_id", "harms_clients")
_ENUM_BY_FIELD = {"code": FindingCode, "severity": Severity, "cause": Cause, "alert": Alert}


def store_history_sources(drill, state):
    """Probes and the profile are left out, because they name the addresses and processes of this machine."""
    history = MetricHistory(events=state.view.history.events)
    view = replace(state.view, history=history, profile=None, probes={})
    sources = {
        "view": json.loads(encode_view(view)),
        "changes": [_encode_change(change) for change in state.finding_events],
        "logs": replace(state.past, warnings=(), faults=()),
        "runs": [replace(entry, run=replace(entry.run, owner=OWNER)) for entry in state.runs],
    }
    content = re.sub(rb"/[\w/]*/etcdtui-[0-9a-f]{8}", b"/srv/lab", msgspec.json.encode(sources))
    DIRECTORY.mkdir(exist_ok=True)
    (DIRECTORY / f"{drill}.json.gz").write_bytes(gzip.compress(content, mtime=0))


def load_history_sources(drill):
    """Return the arguments of ``build_cluster_history``."""
    sources, losses = json.loads(gzip.decompress((DIRECTORY / f"{drill}.json.gz").read_bytes())), []
    view = decode_view(json.dumps(sources["view"]).encode(), losses.append)
    assert not losses
    changes = tuple(map(_decode_change, sources["changes"]))
    runs = msgspec.convert(sources["runs"], tuple[HistoryEntry, ...])
    return view, changes, msgspec.convert(sources["logs"], LogReview), runs


def _encode_change(change):
    finding = change.finding
    fields = {name: getattr(finding, name) for name in (*_PLAIN_FIELDS, *_ENUM_BY_FIELD, "effect_of")}
    return change.at, change.appeared, fields, change.is_solved


def _decode_change(stored):
    at, appeared, fields, is_solved = stored
    finding = Finding(
        **{name: fields[name] for name in _PLAIN_FIELDS},
        **{name: fields[name] and enum(fields[name]) for name, enum in _ENUM_BY_FIELD.items()},
        effect_of=tuple(fields["effect_of"]),
    )
    return FindingEvent(at, appeared, finding, is_solved)
