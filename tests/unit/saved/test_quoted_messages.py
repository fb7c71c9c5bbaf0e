"""Known messages in text that no reader takes, such as a ticket."""

import json
import re

import pytest

from etcdtui.cli.health.status_text import format_status, status_to_json
from etcdtui.cli.main import main
from etcdtui.errors import ConfigError
from etcdtui.etcd import stderr_causes
from etcdtui.etcd.logs.catalogue import KNOWN_MESSAGES
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.alerts import ALERTS_BY_NAME
from etcdtui.model.cluster.operators.degraded_conditions import GUARD_MESSAGES, MEANINGS
from etcdtui.monitoring.saved.loading import load_saved_cluster
from etcdtui.openshift.pastes import known_messages
from etcdtui.openshift.script_errors import BACKUP_SCRIPT_ERRORS, RESTORE_SCRIPT_ERRORS
from tests.support.logs.sample_lines import make_line
from tests.support.must_gather import NOW
from tests.support.pattern_examples import list_examples

WRAPPINGS = (
    "{}",
    "Since Monday, each try ends with this error: {} and nobody knows why.",
    'We keep seeing "{}" there.',
    "> `{}`",
    "E0506 09:00:00.100000       1 etcd.go:218] {}",
    "May 06 09:00:00 cp-a bash[7]: {}",
    "2025-05-06T09:00:00.000000000Z stderr F {}",
    f"{'word ' * 300}: {{}}",
)
LOG_PATTERNS = [
    known.pattern
    for known in KNOWN_MESSAGES
    if (known.category or (known.symptom and known.symptom.is_harmful)) and "denied" not in known.pattern
]
MESSAGES = {
    "log": [text for pattern in LOG_PATTERNS for text in list_examples(pattern)],
    "crash": [
        "panic: freepages: failed to get all reachable pages (page 9: out of bounds: 4)",
        "walpb: crc mismatch",
        "failed to open database: invalid database",
        "open /var/lib/etcd/member/snap/db: permission denied",
        "cannot access data directory: permission denied",
        "open /var/lib/etcd/member/wal/0.tmp: operation not permitted",
    ],
    "condition": [
        *(f"{prefix}Degraded: it is broken" for meaning in MEANINGS for prefix in meaning.prefixes),
        *(f"etcd: {message}" for message in GUARD_MESSAGES),
    ],
    "alert": list(ALERTS_BY_NAME),
    "client": [text for cause in stderr_causes._CAUSES for text in list_examples(cause.pattern.pattern)],
    "script": [
        *RESTORE_SCRIPT_ERRORS,
        *(
            text
            for pattern, _ in BACKUP_SCRIPT_ERRORS
            for text in list_examples(pattern.replace("{script}", r"cluster-backup\.sh"))
        ),
    ],
}
# A line with a time is taken for a log, and a bare alarm for the output of etcdctl.
EXPLAINING_CODES = ("quoted-message", "logged-harm", "alarm-nospace", "alarm-corrupt")
HARMLESS_TEXTS = (
    "The cluster feels slow: could it be etcd?",
    "The project has no leader since May, and the leader changed twice before.",
    "We are not out of memory, and the old API is deprecated. My badge has expired.",
    "Question: does the WAL have a checksum? I failed to find that in the manual.",
    "core@192.0.2.1: Permission denied (publickey).",
    "    Type:    EtcdMembersDegraded",
    "EtcdMembersDegraded: No unhealthy members found",
    "NodeControllerDegraded: All master nodes are ready",
    'Degraded message changed from "StaticPodsDegraded: waiting" to "NodeControllerDegraded: All master '
    'nodes are ready"',
    "cat: /etc/kubernetes/manifests/etcd-pod.yaml: Permission denied",
    "TLS: enabled",
    "We are waiting on etcd",
    'Available message changed from "2 of 3 members are available, cp-b is unhealthy" to "3 members are '
    'available"',
    "We run a single node, which is not fault tolerant.",
    "False NodeInstallerDegraded AsExpected",
    'Degraded changed from True to False ("StaticPodsDegraded: it was waiting")',
    "sshd[1]: Connection closed by 192.0.2.1",
    "OAuthServerDeploymentDegraded: 1 of 3 requested instances are unavailable",
)


@pytest.fixture
def assess(tmp_path):
    def assess_text(text):
        (path := tmp_path / "ticket").write_text(f"{text}\n")
        return assess_cluster(load_saved_cluster([path]).view)

    return assess_text


def list_quotes(assessment):
    return [finding for finding in assessment.findings if finding.code == "quoted-message"]


@pytest.mark.tier("ci")
@pytest.mark.parametrize("table", MESSAGES)
@pytest.mark.parametrize("wrapping", WRAPPINGS, ids=range(len(WRAPPINGS)))
def test_every_known_message_is_found_and_gives_no_verdict_or_irreversible_step(assess, table, wrapping):
    missed = []
    for message in MESSAGES[table]:
        text = wrapping.format(f"{message}x" if message.endswith(" ") else message)
        assessment = assess(f"**Problem**\n{text}\nThe pager has etcdNoLeader.")
        explained = [finding for finding in assessment.findings if finding.code in EXPLAINING_CODES]
        missed += [message] if len(explained) < 2 and message != "etcdNoLeader" else []
        steps = " ".join(finding.next_step for finding in list_quotes(assessment))
        assert not re.search(r"(?<!not )[Rr]eplace |[Rr]estore (?:a|the) (?:backup|cluster)", steps), message
        assert assessment.headline[0] == "UNKNOWN" or assessment.view.origin.pasted, message
    assert not missed


@pytest.mark.parametrize("text", HARMLESS_TEXTS)
def test_text_without_a_fault_is_refused_with_the_commands_that_would_help(assess, text):
    with pytest.raises(ConfigError, match="etcdctl member list") as refusal:
        assess(f"**Problem**\n{text}")
    assert "valid YAML" not in str(refusal.value)


def test_healthy_log_with_the_errors_of_its_start_script_has_no_finding(assess):
    lines = [make_line(NOW + second, "info", "finished scheduled compaction") for second in range(5)]
    assessment = assess("\n".join(["failed to create etcd client: context deadline exceeded", *lines]))
    assert [finding.code for finding in assessment.findings if finding.severity == "warning"] == [
        "state-unknown"
    ]


@pytest.mark.parametrize("command", ["status", "diagnose"])
def test_answer_begins_with_the_message_and_ends_with_the_missing_verdict(tmp_path, capsys, command):
    (path := tmp_path / "ticket").write_text('Help!\nAll deployments end with "database space exceeded".\n')
    assert main([command, "--from", str(path)]) == 3
    first, second, *rest = capsys.readouterr().out.splitlines()
    assert "database at its quota" in first and "disarm the NOSPACE alarm" in second
    assert len(rest) == 5 and "UNKNOWN" in rest[2]


def test_operators_log_is_not_taken_for_etcds_own(assess):
    message = "EtcdMembersDegraded: 2 of 3 members are available, cp-b is unhealthy"
    assessment = assess(
        f'I0506 09:00:00.100000       1 status_controller.go:218] diff {{"message":"{message}"}}'
    )
    assert "cp-b" in list_quotes(assessment)[0].evidence_text and assessment.view.log_review is None


def test_failed_handshakes_in_the_text_format_are_a_fault_although_their_level_is_info(assess):
    line = '2021-05-06 09:00:10.000000 I | embed: rejected connection from "a" (error "tls: bad certificate")'
    assert "TLS failure" in assess(line).findings[0].summary


def test_log_in_a_ticket_is_not_named_after_the_file(assess):
    assessment = assess(f"Please help\n{make_line(NOW, 'warn', 'etcdserver: no space')}")
    assert assessment.findings[0].summary == "The log of this member shows: database at its quota."


def test_part_of_an_object_in_a_ticket_is_no_syntax_error(assess):
    text = "".join(format_status(assess("We get etcdNoLeader with\n```\nkind: Pod\n  a: [\n```")))
    assert "Alert etcdNoLeader" in text and "only a part of an object" in text and "valid YAML" not in text


def test_quote_has_no_secret_or_control_character(assess):
    assessment = assess(
        "https://root:hunter2@a:2379 \x9b token=sha256~abcdefghijklmnopqrstuvwx: slow fdatasync"
    )
    output = json.dumps(status_to_json(assessment))
    assert "slow fdatasync" in output and not re.search(r"hunter2|abcdefgh|\\u009b", output)


@pytest.mark.parametrize("option", ["--password", "-p"])
def test_quote_that_begins_inside_a_command_has_no_password(assess, option):
    command = f"oc login -u kubeadmin {option} hunter2 --server https://api.example.com:6443 -n default"
    output = json.dumps(status_to_json(assess(f"{command} gave this error: connection refused")))
    assert "nothing is listening" in output and "hunter2" not in output


def test_event_is_explained_although_another_of_its_conditions_has_ended(assess):
    event = 'Degraded changed from False to True ("NodeInstallerDegraded: 1 nodes are failing"),Progressing'
    assert "revision" in list_quotes(assess(f'{event} changed from True to False ("done")'))[0].summary


def test_log_of_another_program_without_a_known_message_gets_no_reassurance(assess):
    assessment = assess("E0506 09:00:00.100000       1 a.go:1] dial tcp 192.0.2.1:6443: connection refused")
    assert assessment.headline[0] == "UNKNOWN" and not list_quotes(assessment)
    assert "level of a warning" not in "".join(
        format_status(assessment, log_review=assessment.view.log_review)
    )


def test_repeated_message_is_explained_once_and_further_kinds_are_named(assess):
    *explained, others = list_quotes(assess("\n".join(MESSAGES["alert"] * 2)))
    assert len(explained) + len(others.evidence) == len(ALERTS_BY_NAME)
    assert all("2 times" in finding.evidence_text for finding in explained)


def test_long_line_is_searched_in_parts_whose_total_length_is_linear(monkeypatch):
    lengths = []
    monkeypatch.setattr(stderr_causes, "list_matches", lambda text: lengths.append(len(text)) or ())
    assert known_messages.find_error("open x " * 3000, is_of_script=False) is None
    assert max(lengths) <= 600 and sum(lengths) <= 2 * 21_000
