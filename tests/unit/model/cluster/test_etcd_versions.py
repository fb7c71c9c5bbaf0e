"""Each known etcd defect is reported for exactly the versions that have it."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdtui.model.cluster import etcd_versions

DEFECT_BOUNDARIES = [
    ("after an interrupted one", "3.4.3", "3.4.4"),
    ("leave other members", "3.5.21", "3.5.22"),
    ("leave other members", "3.6.0", "3.6.1"),
    ("leave learners", "3.5.24", "3.5.25"),
    ("leave learners", "3.6.5", "3.6.6"),
    ("killed under load", "3.5.2", "3.5.3"),
    ("members can diverge", "3.5.5", "3.5.6"),
    ("have been reported to diverge", "3.4.18", "3.4.19"),
    ("crash during defragmentation", "3.5.5", "3.5.6"),
    ("defragmenting a lagging member", "3.4.37", "3.4.38"),
    ("defragmenting a lagging member", "3.5.22", "3.5.23"),
    ("defragmenting a lagging member", "3.6.4", "3.6.5"),
    ("become learners", "3.5.19", "3.5.20"),
    ("removed members can return", "3.5.25", "3.5.26"),
    ("after a promotion", "3.6.3", "3.6.4"),
    ("learner that never started", "3.4.23", "3.4.24"),
    ("learner that never started", "3.5.6", "3.5.7"),
    ("on a learner promotes", "3.5.30", "3.5.31"),
    ("on a learner promotes", "3.6.11", "3.6.12"),
    ("stale", "3.5.27", "3.5.28"),
    ("stale", "3.6.8", "3.6.9"),
    ("applied partially", "3.5.16", "3.5.17"),
    ("decrease after a crash", "3.4.31", "3.4.32"),
    ("decrease after a crash", "3.5.13", "3.5.14"),
    ("reads can miss a deletion", "3.5.11", "3.5.12"),
    ("lose events", "3.5.12", "3.5.13"),
    ("deletion during a compaction", "3.4.35", "3.4.36"),
    ("deletion during a compaction", "3.5.17", "3.5.18"),
    ("back in time", "3.4.24", "3.4.25"),
    ("back in time", "3.5.7", "3.5.8"),
    ("revoked", "3.5.31", "3.5.32"),
    ("revoked", "3.6.12", "3.6.13"),
    ("restricted user", "3.5.32", "3.5.33"),
    ("restricted user", "3.6.13", "3.6.14"),
    ("wrong quota", "3.6.5", "3.6.6"),
    ("no longer maintained", "3.4.45", "3.5.0"),
]


def describe_defects(version: str) -> str:
    return "\n".join(defect.summary for defect in etcd_versions.list_known_defects(version))


@pytest.mark.parametrize(("summary", "last_affected", "first_fixed"), DEFECT_BOUNDARIES)
def test_defect_is_reported_for_the_last_affected_version_but_not_the_fixed_version(
    summary, last_affected, first_fixed
):
    assert summary in describe_defects(last_affected)
    assert summary not in describe_defects(first_fixed)


def test_defect_is_not_reported_before_the_version_that_introduced_it():
    assert "have been reported to diverge" not in describe_defects("3.4.17")
    assert "become learners" not in describe_defects("3.5.0")
    assert "killed under load" not in describe_defects("3.4.45")


def test_newest_versions_have_no_known_defects():
    for version in ("3.5.33", "3.6.14", "3.7.1"):
        assert etcd_versions.list_known_defects(version) == ()


def test_most_serious_defect_is_listed_first():
    assert "data inconsistency" in etcd_versions.list_known_defects("3.5.1")[0].summary
    assert "#13766" in etcd_versions.list_known_defects("3.5.1")[0].issue


@pytest.mark.parametrize(
    ("text", "number"),
    [
        ("3.5.14", (3, 5, 14)),
        ("v3.5.14", (3, 5, 14)),
        ("3.5.14-rc.1", (3, 5, 14)),
        ("3.5.14+git", (3, 5, 14)),
        (" 3.4.0 \n", (3, 4, 0)),
        ("3.5", None),
        ("", None),
        ("3.5.x", None),
        ("9" * 5000 + ".1.1", None),
    ],
)
def test_version_is_parsed_into_three_numbers_or_none_if_invalid(text, number):
    assert etcd_versions.parse_version(text) == number


@given(st.text(max_size=30))
def test_arbitrary_version_text_causes_no_error(text):
    etcd_versions.list_known_defects(text)


@given(st.tuples(*[st.integers(min_value=0, max_value=60)] * 3))
def test_every_defect_has_a_summary_and_advice(number):
    for defect in etcd_versions.list_known_defects(".".join(map(str, number))):
        assert defect.summary and defect.advice.endswith(".")
