"""A text above the limit is named with that limit, wherever it is."""

import gzip
import io
import shutil
import sys
from pathlib import Path

import pytest

from etcdtui.errors import ConfigError
from etcdtui.monitoring.saved import pastes
from etcdtui.monitoring.saved.loading import load_saved_cluster, load_saved_logs

REPORT = b"2 of 3 members are available, cp-b is unhealthy\n"
LONG_TEXT = (b"The terminal showed nothing of interest, again and again." * 20 + b"\n") * 1000 + REPORT
REFUSAL = "exceeds the limit of 1 MiB for a text, so it was not read. Pass only the part"


@pytest.fixture(autouse=True)
def ticket(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("ticket").mkdir()
    Path("ticket/long.txt").write_bytes(LONG_TEXT)


@pytest.mark.parametrize("path", ["ticket/long.txt", "ticket", "long.gz", "-"])
def test_long_text_is_refused_with_the_limit(monkeypatch, path):
    Path("long.gz").write_bytes(gzip.compress(LONG_TEXT))
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(LONG_TEXT)))
    with pytest.raises(ConfigError, match=REFUSAL) as refusal:
        load_saved_cluster([Path(path)])
    assert refusal.value.message.partition(" ")[2].startswith(REFUSAL)


@pytest.mark.parametrize("archive_format", ["", "zip", "gztar"])
def test_long_text_beside_a_paste_is_named_as_not_read(archive_format):
    Path("ticket/short.txt").write_text("etcd-cp-c   3/4   CrashLoopBackOff   14   9d\n")
    path = shutil.make_archive("case", archive_format, "ticket") if archive_format else "ticket"
    (sentence,) = load_saved_cluster([Path(path)]).view.origin.left_out
    assert f"long.txt {REFUSAL}" in sentence


def test_end_of_a_long_text_is_read_as_the_refusal_says(monkeypatch):
    monkeypatch.setattr(pastes, "MAX_PASTE_BYTES", 2000)
    with pytest.raises(ConfigError, match="tail -c 2000"):
        load_saved_cluster([Path("ticket")])
    Path("end").write_bytes(LONG_TEXT[-2000:])
    assert load_saved_cluster([Path("end")]).view.platform.etcd_report.member_report.available == 2


def test_text_beyond_the_limit_for_all_texts_is_named(monkeypatch):
    monkeypatch.setattr(pastes, "MAX_SPLIT_BYTES", len(REPORT))
    paths = [Path("a"), Path("b")]
    for path in paths:
        path.write_bytes(REPORT)
    (sentence,) = load_saved_cluster(paths).view.origin.left_out
    assert sentence.startswith("b exceeds") and "all texts together" in sentence


def test_long_text_can_still_be_opened_as_a_log():
    assert load_saved_logs([Path("ticket/long.txt")])
