"""Comparison of the voters' key hashes at the lowest revision that all of them have."""

from collections.abc import Collection, Sequence
from typing import Protocol

from etcdtui.errors import EtcdTuiError
from etcdtui.etcd.commands import ClientAccess
from etcdtui.model.cluster.storage.key_hashes import (
    HashComparison,
    HashResponse,
    HashVerdict,
    compare_key_hashes,
)
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.members import Member
from etcdtui.remote.etcdctl_client import EtcdctlClient, EtcdctlFailed
from etcdtui.remote.runner import Runner

MAX_ATTEMPTS = 3  # attempts, because a compaction may pass the chosen revision


class EtcdQueryAccess(Protocol):
    """The part of ClusterAccess that the comparison needs."""

    def view(self) -> ClusterView: ...
    def runner(self, host: str) -> Runner: ...
    def find_etcdctl(self, avoid: str = "") -> tuple[str, ClientAccess]: ...


def compare_hashes(cluster: EtcdQueryAccess, excluded_ids: Collection[int] = ()) -> HashComparison:
    """Compare the key hashes of all voters except those in ``excluded_ids``.

    Blocks. Raises Unreachable if no host can query etcd.
    """
    member_list = cluster.view().members.value
    members = member_list.members if member_list else ()
    voters = [member for member in members if not member.learner and member.id not in excluded_ids]
    learners = [member.label for member in members if member.learner]
    host, access = cluster.find_etcdctl()
    etcdctl = EtcdctlClient(cluster.runner(host), access)
    comparison = compare_key_hashes(0, (), learners)  # replaced by the first attempt
    for _ in range(MAX_ATTEMPTS):
        revision, failed_answers = _find_lowest_revision(etcdctl, voters)
        hashes = [
            failed_answers.get(member.id) or _fetch_member_hash(etcdctl, member, revision)
            for member in voters
        ]
        comparison = compare_key_hashes(revision, hashes, learners)
        hit_compaction = any(answer.revision_was_compacted for answer in hashes)
        should_retry = comparison.verdict is HashVerdict.UNKNOWN and hit_compaction
        if not should_retry:
            break
    return comparison


def _find_lowest_revision(
    etcdctl: EtcdctlClient, voters: Sequence[Member]
) -> tuple[int, dict[int, HashResponse]]:
    """Return the lowest revision among the responding members, and an error for each of the others."""
    revisions: list[int] = []
    failed_answers: dict[int, HashResponse] = {}
    for member in voters:
        if not member.client_urls:
            failed_answers[member.id] = HashResponse(member.label, error="it never started")
            continue
        try:
            revisions.append(etcdctl.read_status(member.client_urls[0], ignore_exit_code=True).revision)
        except EtcdTuiError as error:
            failed_answers[member.id] = HashResponse(member.label, error=_describe_failure(error))
    return min(revisions, default=0), failed_answers


def _fetch_member_hash(etcdctl: EtcdctlClient, member: Member, revision: int) -> HashResponse:
    try:
        key_hash = etcdctl.read_key_hash(member.client_urls[0], revision)
    except EtcdTuiError as error:
        return HashResponse(
            member.label,
            error=_describe_failure(error),
            revision_was_compacted=isinstance(error, EtcdctlFailed) and error.is_revision_compacted,
        )
    return HashResponse(member.label, key_hash.hash, key_hash.compacted)


def _describe_failure(error: EtcdTuiError) -> str:
    """Return why a member gave no answer, as a clause that follows its name."""
    if not isinstance(error, EtcdctlFailed):
        return error.message
    if error.is_revision_compacted:
        return "it has already compacted that revision"
    if "future revision" in error.stderr:
        return "it has not reached that revision yet"
    return error.reason
