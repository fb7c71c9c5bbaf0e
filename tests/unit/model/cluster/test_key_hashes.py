"""Comparing the key hashes of all members at the same revision."""

import json
from collections.abc import Callable

import pytest

from etcdtui.etcd.commands import ClientAccess
from etcdtui.model.cluster.storage.key_hashes import HashResponse, HashVerdict, compare_key_hashes
from etcdtui.procedures.member.compare_hashes import compare_hashes
from etcdtui.remote.runner import CommandResult
from tests.support.clusters.views import make_healthy_view
from tests.support.procedures.fakes import FakeContext, FakeRunner


def make_responses(*hashes: int | None, compacted: tuple[int, ...] = ()) -> list[HashResponse]:
    compact_revisions = compacted or (-1,) * len(hashes)
    return [HashResponse(f"m{n}", value, compact_revisions[n], "no answer") for n, value in enumerate(hashes)]


@pytest.mark.parametrize(
    ("responses", "expected", "text"),
    [
        (make_responses(7, 7, 7), HashVerdict.IDENTICAL, "All 3 members hold identical keys at revision 40"),
        (make_responses(7, 7, 8), HashVerdict.DIFFERENT, "m0 and m1 00000007; m2 00000008"),
        (make_responses(7, None, 8), HashVerdict.DIFFERENT, "DIFFER"),
        (make_responses(7, None, 7), HashVerdict.UNKNOWN, "m1: no answer"),
        (
            make_responses(7, 9, 7, compacted=(5, 6, 5)),
            HashVerdict.UNKNOWN,
            "compacted at different revisions",
        ),
        (make_responses(7, 9, 8, compacted=(5, 6, 5)), HashVerdict.DIFFERENT, "m2 00000008"),
        (make_responses(7), HashVerdict.UNKNOWN, "Nothing to compare"),
    ],
)
def test_hashes_are_compared_as_identical_different_or_unknown(responses, expected, text):
    result = compare_key_hashes(40, responses)
    assert result.verdict is expected and text in result.message


def test_result_says_that_learners_were_not_compared():
    assert compare_key_hashes(40, make_responses(7, 7), ["m9"]).message.endswith(
        "m9 is a learner and was not compared."
    )


class FakeEtcdctlHost(FakeRunner):
    """A host whose etcdctl responds to status and hashkv for each endpoint."""

    def __init__(self, respond_to_hashkv: Callable[[str, int], CommandResult]) -> None:
        super().__init__()
        self.respond_to_hashkv = respond_to_hashkv
        self.hash_requests: list[tuple[str, int]] = []

    def run(self, argv, *, timeout, stdin=b""):
        url = next(arg.partition("=")[2] for arg in argv if arg.startswith("--endpoints="))
        if "hashkv" in argv:
            revision = int(next(arg.partition("=")[2] for arg in argv if arg.startswith("--rev=")))
            self.hash_requests.append((url, revision))
            return self.respond_to_hashkv(url, revision)
        number = int(url.split(".")[3].split(":")[0])
        header = {"member_id": number, "revision": 30 + number}
        status = {"header": header, "version": "3.5.1", "leader": 1}
        return CommandResult(tuple(argv), 0, json.dumps([{"Endpoint": url, "Status": status}]).encode(), b"")


def make_hashkv_result(url: str, value: int) -> CommandResult:
    entry = {"Endpoint": url, "HashKV": {"header": {"revision": 99}, "hash": value, "compact_revision": -1}}
    return CommandResult((), 0, json.dumps([entry]).encode(), b"")


def make_context(host: FakeEtcdctlHost) -> FakeContext:
    context = FakeContext(make_healthy_view(), host)
    context.find_etcdctl = lambda: (host.host, ClientAccess())
    return context


def test_hashes_are_requested_at_the_lowest_revision_of_all_members():
    host = FakeEtcdctlHost(lambda url, revision: make_hashkv_result(url, 7))
    result = compare_hashes(make_context(host))
    assert result.verdict is HashVerdict.IDENTICAL and {r for _, r in host.hash_requests} == {40}
    assert len(host.hash_requests) == 3


def test_hashes_are_requested_again_after_a_compaction():
    is_compacted = iter([True, False, False, False, False, False])

    def respond_to_hashkv(url: str, revision: int) -> CommandResult:
        if next(is_compacted):
            return CommandResult((), 1, b"", b"mvcc: required revision has been compacted")
        return make_hashkv_result(url, 7)

    host = FakeEtcdctlHost(respond_to_hashkv)
    assert (
        compare_hashes(make_context(host)).verdict is HashVerdict.IDENTICAL and len(host.hash_requests) == 6
    )


def test_hash_comparison_is_inconclusive_and_names_the_member_that_does_not_respond():
    def respond_to_hashkv(url: str, revision: int) -> CommandResult:
        if url.endswith(".11:2379"):
            return CommandResult((), 1, b"", b"context deadline exceeded")
        return make_hashkv_result(url, 7)

    result = compare_hashes(make_context(FakeEtcdctlHost(respond_to_hashkv)))
    assert result.verdict is HashVerdict.UNKNOWN and "masternode2: " in result.message
