"""Which records of replacements a poll of the API reads."""

import json
from unittest.mock import Mock

from etcdtui.config.clusters import ClusterConfig
from etcdtui.procedures.journal import writer
from etcdtui.procedures.replace import recent_runs
from etcdtui.procedures.replace.recent_run_reader import RecentRunReader


def test_reader_rereads_only_the_changed_record_and_forgets_a_deleted_one(tmp_path, monkeypatch):
    monkeypatch.setattr(writer, "read_record", read_record := Mock(wraps=writer.read_record))
    monkeypatch.setattr(recent_runs, "list_recent_runs", lambda runs: [run.id for run in runs])
    plan = {"procedure": "replace", "cluster": "prod", "title": "", "parameters": {}, "steps": []}
    header = {"at": 1, "kind": "header", "user": "ann", "host": "desk", "pid": 1, **plan}
    old, new = tmp_path / "replace-1.jsonl", tmp_path / "replace-2.jsonl"
    for path in (old, new):
        path.write_text(json.dumps(header) + "\n")
    reader = RecentRunReader(tmp_path, ClusterConfig("prod"), lambda: 3)
    assert not reader.read()
    read_record.reset_mock()
    new.write_text(new.read_text() + json.dumps({"at": 2, "kind": "abandoned", "reason": "no host"}))
    assert reader.read() == ["replace-2", "replace-1"]
    old.unlink()
    assert reader.read() == ["replace-2"]
    read_record.assert_called_once_with(new)
