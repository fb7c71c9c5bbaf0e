"""Comparison of the voters' key hashes at the lowest revision that all of them have."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Protocol

from etcdtui.errors import EtcdTuiError
from etcdtui.etcd import etcdctl_output, stderr_causes
from etcdtui.etcd.commands import ClientAccess, make_endpoint_hashkv_command, make_endpoint_status_command
from etcdtui.model.cluster.key_hashes import HashComparison, HashResponse, HashVerdict, compare_key_hashes
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.members import Member
from etcdtui.remote.runner import Runner
from etcdtui.text import sanitize

REQUEST_TIMEOUT = 20.0  # seconds for one request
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
    runner = cluster.runner(host)
    comparison = compare_key_hashes(0, (), learners)
    for _ in range(MAX_ATTEMPTS):
        revision, failed_answers = _find_lowest_revision(runner, access, voters)
        hashes = [
            failed_answers.get(member.id) or _fetch_member_hash(runner, access, member, revision)
            for member in voters
        ]
        comparison = compare_key_hashes(revision, hashes, learners)
        if comparison.verdict is not HashVerdict.UNKNOWN or not any(
            answer.revision_was_compacted for answer in hashes
        ):
            break
    return comparison


def _find_lowest_revision(
    runner: Runner, access: ClientAccess, voters: Sequence[Member]
) -> tuple[int, dict[int, HashResponse]]:
    """Return the lowest revision among the responding members, and an error for each of the others."""
    revisions: list[int] = []
    failed_answers: dict[int, HashResponse] = {}
    for member in voters:
        if not member.client_urls:
            failed_answers[member.id] = HashResponse(member.label, error="it never started")
            continue
        url = member.client_urls[0]
        try:
            result = runner.run(make_endpoint_status_command(access, [url]), timeout=REQUEST_TIMEOUT)
            status = (
                etcdctl_output.parse_endpoint_statuses(result.stdout_text()).get(url)
                if result.stdout.strip()
                else None
            )
        except EtcdTuiError as exc:
            failed_answers[member.id] = HashResponse(member.label, error=exc.message)
            continue
        if status is None:
            failed_answers[member.id] = HashResponse(
                member.label, error=_describe_etcdctl_error(result.stderr_text())
            )
        else:
            revisions.append(status.revision)
    return min(revisions, default=0), failed_answers


def _fetch_member_hash(runner: Runner, access: ClientAccess, member: Member, revision: int) -> HashResponse:
    url = member.client_urls[0]
    try:
        result = runner.run(make_endpoint_hashkv_command(access, revision, [url]), timeout=REQUEST_TIMEOUT)
        hashes = etcdctl_output.parse_endpoint_hashes(result.stdout_text()) if result.ok else ()
    except EtcdTuiError as exc:
        return HashResponse(member.label, error=exc.message)
    if not hashes:
        return HashResponse(
            member.label,
            error=_describe_etcdctl_error(result.stderr_text()),
            revision_was_compacted="compacted" in result.stderr_text(),
        )
    return HashResponse(member.label, hashes[0].hash, hashes[0].compacted)


def _describe_etcdctl_error(stderr: str) -> str:
    if "compacted" in stderr:
        return "it has already compacted that revision"
    if "future revision" in stderr:
        return "it has not reached that revision yet"
    problem = stderr_causes.find_cause(stderr)
    if problem:
        return problem.message
    return sanitize(stderr_causes.find_last_error_line(stderr), 200) or "it did not respond"
