"""RunningDigest hashes a file and checks its SHA-256 trailer, for any chunk boundaries."""

import hashlib
from itertools import pairwise

from hypothesis import given
from hypothesis import strategies as st

from etcdtui.stores.digests import RunningDigest


def append_trailer(body: bytes) -> bytes:
    return body + hashlib.sha256(body).digest()


def digest_in_chunks(content: bytes, cuts: list[int], start: int = 0) -> RunningDigest:
    digest = RunningDigest(hashlib.sha256(content[:start]), start, len(content))
    edges = [start, *sorted(start + cut % (len(content) - start + 1) for cut in cuts), len(content)]
    for chunk_start, chunk_end in pairwise(edges):
        digest.update(content[chunk_start:chunk_end])
    return digest


@given(st.binary(max_size=200), st.lists(st.integers(0, 300), max_size=6), st.integers(0, 200))
def test_valid_trailer_is_detected_for_any_chunk_boundaries(body, cuts, resumed):
    content = append_trailer(body)
    digest = digest_in_chunks(content, cuts, min(resumed, len(body)))
    assert digest.has_valid_trailer
    assert digest.hexdigest() == hashlib.sha256(content).hexdigest()


@given(st.binary(min_size=1, max_size=200), st.lists(st.integers(0, 300), max_size=6), st.data())
def test_any_changed_byte_invalidates_the_trailer(body, cuts, data):
    content = bytearray(append_trailer(body))
    content[data.draw(st.integers(0, len(content) - 1))] ^= 1
    digest = digest_in_chunks(bytes(content), cuts)
    assert not digest.has_valid_trailer
    assert digest.hexdigest() == hashlib.sha256(content).hexdigest()


@given(st.binary(max_size=100), st.lists(st.integers(0, 300), max_size=6))
def test_ordinary_file_has_no_valid_trailer(content, cuts):
    digest = digest_in_chunks(content, cuts)
    assert not digest.has_valid_trailer
    assert digest.hexdigest() == hashlib.sha256(content).hexdigest()


def test_sha256_trailer_is_not_verified_if_hashing_starts_in_the_middle_of_it():
    content = append_trailer(b"etcd")
    assert not digest_in_chunks(content, [], start=len(content) - 3).has_valid_trailer
