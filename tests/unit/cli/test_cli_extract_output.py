"""How ``extract`` streams its output, and how it ends when the output fails or it is interrupted."""

import os
import pty
import resource
import signal
import subprocess
import sys
import tracemalloc

import pytest
import yaml

from etcdtui.cli.main import main
from etcdtui.local_files import PartialFile
from tests.support.backups.object_encoding import encode_value
from tests.support.objects import write_backup
from tests.support.proc import read_terminal

OBJECT_COUNT, OBJECT_BYTES = 50, 50_000


def write_snapshot(directory, object_count):
    body = {"apiVersion": "v1", "kind": "ConfigMap", "data": {"a": "x" * OBJECT_BYTES}}
    values = {
        f"/kubernetes.io/configmaps/shop/{n:03}": encode_value({**body, "metadata": {"name": f"c{n}"}})
        for n in reversed(range(object_count))
    }
    return str(write_backup(directory, values)[0])


@pytest.fixture(scope="module")
def snapshot(tmp_path_factory):
    return write_snapshot(tmp_path_factory.mktemp("backup"), OBJECT_COUNT)


def start(*args, stderr=subprocess.PIPE, **options):
    command = [sys.executable, "-m", "etcdtui", "extract", *args]
    return subprocess.Popen(command, stderr=stderr, env={**os.environ, "TERM": "xterm"}, **options)


def limit_file_size():
    resource.setrlimit(resource.RLIMIT_FSIZE, (1 << 20, 1 << 20))


@pytest.mark.tier("ci")
def test_memory_does_not_grow_with_the_output(tmp_path):
    snapshot = write_snapshot(tmp_path, 400)
    assert main(["extract", snapshot, "cm/000", f"--file={tmp_path}/first"]) == 0  # imports the modules
    tracemalloc.start()
    try:
        assert main(["extract", snapshot, f"--file={tmp_path}/all"]) == 0
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak < 400 * OBJECT_BYTES / 2
    names = [line for line in (tmp_path / "all").read_text().splitlines() if "name:" in line]
    assert names == [f"  name: c{number}" for number in range(400)]


@pytest.mark.tier("ci")
def test_closed_pipe_ends_the_command_silently(snapshot):
    with start(snapshot, stdout=subprocess.PIPE) as process:
        assert process.stdout.readline() == b"apiVersion: v1\n"
        process.stdout.close()
        assert (process.stderr.read(), process.wait()) == (b"", 141)


def test_failed_write_to_the_file_is_reported_and_leaves_nothing(snapshot, tmp_path):
    with start(snapshot, f"--file={tmp_path}/out", preexec_fn=limit_file_size) as process:
        assert b"cannot be written" in process.stderr.read()
    assert (process.returncode, os.listdir(tmp_path)) == (2, [])


@pytest.mark.tier("ci")
def test_failed_write_to_standard_output_is_reported(snapshot, tmp_path):
    with (
        (tmp_path / "out").open("w") as file,
        start(snapshot, stdout=file, preexec_fn=limit_file_size) as process,
    ):
        assert process.stderr.read().startswith(b"etcdtui: cannot write to standard output")
    assert process.returncode == 70


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
def test_signal_while_writing_leaves_no_file(snapshot, tmp_path, monkeypatch, number):
    write = PartialFile.write

    def write_and_signal(file, block):
        write(file, block)
        assert signal.getsignal(number) is not signal.SIG_DFL
        signal.raise_signal(number)

    monkeypatch.setattr(PartialFile, "write", write_and_signal)
    previous = signal.signal(
        number, signal.default_int_handler if number == signal.SIGINT else signal.SIG_DFL
    )
    try:
        with pytest.raises(SystemExit) as raised:
            sys.exit(main(["extract", snapshot, f"--file={tmp_path}/out"]))
    finally:
        signal.signal(number, previous)
    assert (raised.value.code, os.listdir(tmp_path)) == (128 + number, [])


def test_no_file_is_created_if_nothing_matches(snapshot, tmp_path):
    assert main(["extract", snapshot, "pods", f"--file={tmp_path}/out"]) == 1
    assert os.listdir(tmp_path) == []


def run_in_terminal(*args, stdout=None):
    """Return what a terminal receives. Without ``stdout``, that includes the standard output."""
    primary, secondary = pty.openpty()
    with (
        start(*args, stdout=stdout or secondary, stderr=secondary) as process,
        open(primary, "rb", 0) as terminal,
    ):
        os.close(secondary)
        received = read_terminal(terminal)
        assert process.wait() == 0
    return received


@pytest.mark.tier("ci")
def test_progress_is_shown_and_erased_while_the_output_goes_to_a_file(snapshot, tmp_path):
    with (tmp_path / "out").open("w") as file:
        shown = run_in_terminal(snapshot, stdout=file)
    assert f"of {OBJECT_COUNT} objects" in shown and shown.endswith("\r\x1b[K")
    assert "\x1b" not in (tmp_path / "out").read_text()


@pytest.mark.tier("ci")
def test_progress_ends_before_the_first_document_on_a_terminal(snapshot):
    progress, _, documents = run_in_terminal(snapshot, "cm/007").rpartition("\r\x1b[K")
    assert "verified" in progress and "apiVersion" not in progress
    assert yaml.safe_load(documents)["metadata"] == {"name": "c7"}
