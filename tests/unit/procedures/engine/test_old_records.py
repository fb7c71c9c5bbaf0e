"""Records of the first release have a step's facts only in its message, from which they are parsed."""

import pytest

from etcdtui.openshift.watches import WatchResult
from etcdtui.procedures.engine.history import build_history
from etcdtui.procedures.journal.reader import JournalEntry


def parse_fact(message: str, name: str) -> object:
    entry = JournalEntry("run", 0.0, "state", "step", {"state": "done", "sentence": message})
    return build_history([entry]).get_step("step").facts.get(name)


@pytest.mark.parametrize(
    ("message", "name", "value"),
    [
        (
            "etcd of m1 is alone, revision 18\u202f442\u202f107, all 12 keys.",
            "revision",
            18_442_107,
        ),
        ("The data of m1 is kept in /var/lib/a, revision 7.", "revision", 7),
        ("The data of m1 is kept in /var/lib/a, revision 7.", "paths", ["/var/lib/a"]),
        (
            "The data of m1 is kept as /var/lib/etcd/member-1.",
            "paths",
            ["/var/lib/etcd/member-1"],
        ),
        ("etcd of m1 answers, and has 3 members already.", "revision", None),
        ("There is no data of etcd on m1.", "no_data", True),
        ("There is no data of etcd on m1 to be copied.", "no_data", True),
        ("The data of m1 is kept as /a/b.", "no_data", None),
        ("Passed over: nothing lives.", "not_needed", True),
        ("Skipped: no time.", "not_needed", None),
        ("A watch from revision 10\u202f400 was answered with 410 Gone.", "answer", WatchResult.GONE.name),
        ("A watch from revision 9 stayed silent for 3 s.", "answer", WatchResult.SILENT.name),
        (
            "A watch from revision 9 was told of changes, and not to list anew.",
            "answer",
            WatchResult.CHANGES.name,
        ),
        ("A watch from revision 9 was answered with an error (500: no).", "answer", WatchResult.ERROR.name),
        (
            "A watch from before was not tried out: no revision is known.",
            "answer",
            WatchResult.UNTRIED.name,
        ),
    ],
)
def test_step_results_are_parsed_from_the_message_of_an_old_journal_entry(
    message: str, name: str, value: object
) -> None:
    assert parse_fact(message, name) == value


def test_message_is_not_parsed_when_the_journal_entry_has_structured_results() -> None:
    fields = {"state": "done", "sentence": "It is at revision 7.", "facts": {"revision": 9}}
    assert build_history([JournalEntry("run", 0.0, "state", "step", fields)]).get_step("step").facts == {
        "revision": 9
    }
