"""Text from a log loses its secrets before it becomes evidence."""

from etcdtui.etcd.log_signatures import find_signatures
from etcdtui.etcd.logs.citations import find_cited_entry
from etcdtui.etcd.logs.parser import LogParser
from etcdtui.etcd.logs.quotes import quote_log_text
from tests.support.logs.sample_lines import make_line

NOW = 1_700_000_000.0


def test_password_at_the_cut_is_not_shown_in_part():
    assert quote_log_text("dial https://root:hunter2@host failed", 24) == "dial https://…@host fai…"


def test_password_in_a_coloured_line_is_redacted():
    assert quote_log_text("\x1b[36mpassword\x1b[0m=hunter2") == "password=…"


def test_control_sequence_that_is_no_colour_is_shown_as_text():
    assert quote_log_text("a\x1b[2Jb") == "a\\x1b[2Jb"


def test_line_with_a_redacted_password_is_still_found_in_the_log():
    error = "wal: crc mismatch password=hunter2 again"
    line = make_line(NOW, "fatal", "failed to read WAL, cannot be repaired", error=error)
    (signature,) = find_signatures([line], running=False, now=NOW, exit_code=1)
    (entry,) = LogParser("cp-a", NOW).parse([line], is_last=True)
    assert "password=… again" in signature.line
    assert find_cited_entry([entry], signature) is entry


def test_lines_that_differ_only_after_a_secret_are_told_apart():
    lines = [
        make_line(NOW + seconds, "fatal", "failed to start", error=f"password=hunter2 {reason}")
        for seconds, reason in enumerate(("permission denied", "no space left on device"))
    ]
    (signature,) = find_signatures(lines[1:], running=False, now=NOW + 1, exit_code=1)
    other, cited = LogParser("cp-a", NOW).parse(lines, is_last=True)
    assert find_cited_entry([other, cited], signature) is cited
    assert find_cited_entry([other], signature) is None
