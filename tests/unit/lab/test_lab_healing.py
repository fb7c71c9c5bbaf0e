"""The check that a healed lab is one cluster, with scripted member lists."""

from itertools import count
from types import SimpleNamespace

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.lab.faults import healing
from etcdtui.lab.members import LabMember, MemberPollResult

NODES = [SimpleNamespace(name=name, peer_url=f"https://{name}") for name in ("a", "b", "c")]


@pytest.fixture(autouse=True)
def fast_clock(monkeypatch):
    monkeypatch.setattr(healing, "time", SimpleNamespace(monotonic=count().__next__, sleep=lambda _: None))


def make_lab(*lists_of_first_node):
    """The first node returns these lists in turn, and then the last one. The others list all nodes."""
    remaining = list(lists_of_first_node)

    def get_last_result(node):
        names = "abc" if node != "a" else remaining.pop(0) if len(remaining) > 1 else remaining[0]
        return MemberPollResult(members=tuple(LabMember("1", n, f"https://{n}", False) for n in names))

    return SimpleNamespace(
        operator=SimpleNamespace(get_layout=lambda: SimpleNamespace(nodes=NODES)),
        monitor=SimpleNamespace(get_last_result=get_last_result),
        remaining=remaining,
    )


def test_healing_waits_for_a_member_list_that_is_late():
    lab = make_lab("ab", "", "abc")
    healing._wait_for_one_cluster(lab)
    assert lab.remaining == ["abc"]


@pytest.mark.parametrize("lists", [("a",), ("a", "", "a"), ("a", "")])
def test_split_is_reported_even_if_a_poll_fails(lists):
    with pytest.raises(NotAllowed, match="the member list of a lacks b and c"):
        healing._wait_for_one_cluster(make_lab(*lists))


def test_member_without_a_list_does_not_count_as_healed():
    with pytest.raises(NotAllowed, match="a has stopped responding"):
        healing._wait_for_one_cluster(make_lab(""))
