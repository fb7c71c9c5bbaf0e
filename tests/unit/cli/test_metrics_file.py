"""The metrics file tells the truth however a run ends, and whatever runs beside it."""

import signal
import subprocess
import sys

import pytest

from etcdtui.cli.backup.prometheus_metrics import (
    BACKUP_START_METRIC,
    MetricsFile,
    format_failed_rehearsal_metrics,
)

SUCCESS, FAILURE = "success 1\n", "success 0\n"
RUN_UNTIL_SIGNAL = f"""
import signal, sys
from pathlib import Path
from etcdtui.cli.backup.prometheus_metrics import MetricsFile
signal.signal(signal.SIGHUP, signal.SIG_DFL)
with MetricsFile(Path(sys.argv[1]), {FAILURE!r}) as metrics:
    metrics.record_start({BACKUP_START_METRIC!r}, "prod")
    signal.raise_signal(int(sys.argv[2]))
"""


@pytest.fixture
def path(tmp_path):
    (tmp_path / "etcdtui.prom").write_text(SUCCESS)
    return tmp_path / "etcdtui.prom"


def end_run_with(number, path):
    return subprocess.run([sys.executable, "-c", RUN_UNTIL_SIGNAL, path, str(number)], check=False).returncode


@pytest.mark.parametrize("number", [signal.SIGHUP, signal.SIGTERM])
def test_terminated_run_is_a_failure(path, number):
    assert (end_run_with(number, path), path.read_text()) == (128 + number, FAILURE)


def test_start_of_a_killed_run_stays_beside_the_last_result_until_a_run_ends(path):
    end_run_with(signal.SIGKILL, path)
    text = path.read_text()
    assert f'{BACKUP_START_METRIC}{{cluster="prod"}} ' in text and text.endswith(SUCCESS)
    with MetricsFile(path, FAILURE) as metrics:
        metrics.record_start(BACKUP_START_METRIC, "prod")
        assert path.read_text() == text
    assert path.read_text() == FAILURE


def test_second_run_that_fails_leaves_the_file_to_the_first(path):
    with MetricsFile(path, FAILURE) as first:
        first.record_start(BACKUP_START_METRIC, "prod")
        text = path.read_text()
        with MetricsFile(path, FAILURE) as second:
            second.record_start(BACKUP_START_METRIC, "prod")
        assert second.has_other_writer and not first.has_other_writer and path.read_text() == text


def test_labels_have_no_control_characters():
    text = format_failed_rehearsal_metrics("a\x1b[2J\x07\x9b\r\udcff")
    assert text.replace("\n", "").isprintable()
