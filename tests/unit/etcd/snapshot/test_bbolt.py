"""The bbolt structure check finds and names each kind of damage, even if the digest is valid."""

import struct
from pathlib import Path

import pytest

from etcdtui.etcd.snapshot.bbolt import (
    BRANCH,
    FREELIST,
    HEADER_BYTES,
    LEAF,
    NO_FREELIST,
    DamagedDatabase,
    PagedFile,
    PageHeader,
    fnv64a,
    read_meta_pages,
)
from etcdtui.etcd.snapshot.bbolt_check import StructureReport, check_structure, list_leaf_pages
from etcdtui.etcd.snapshot.bbolt_pages import parse_joined_leaves, parse_leaf, parse_varint
from etcdtui.etcd.snapshot.revisions import LiveKeyCounter, flag_live_entries, parse_revision, parse_user_keys
from tests.support.backups.snapshot_files import (
    PAGE_SIZE,
    REAL_SNAPSHOTS,
    append_digest,
    read_page_header,
    with_meta,
    with_page,
    write_snapshot_file,
)
from tests.support.recorded_output import RECORDED_VERSIONS

INTACT_SNAPSHOT = REAL_SNAPSHOTS[RECORDED_VERSIONS[-1]]


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return write_snapshot_file(tmp_path, INTACT_SNAPSHOT)


def check_file_structure(path: Path, data: bytes = INTACT_SNAPSHOT) -> StructureReport:
    path.write_bytes(data)
    with PagedFile(path) as file:
        metas, problems = read_meta_pages(file)
        assert metas, problems
        return check_structure(file, metas[0], {}, lambda pages: None)


def get_first_problem(path: Path, data: bytes) -> str:
    report = check_file_structure(path, data)
    assert report.problem_count and len(report.problems) <= report.problem_count
    return report.problems[0]


def classify_pages(path: Path) -> dict[str, list[int]]:
    """Return the page numbers by role: the key bucket's branch and leaves, the free pages, and the root."""
    with PagedFile(path) as file:
        meta = read_meta_pages(file)[0][0]
        structure = check_structure(file, meta, {}, lambda pages: None)
        keys = structure.buckets[b"key"]
        used = {0, 1, keys.root, *keys.leaves, *list_leaf_pages(file, meta, meta.root)}
        for bucket in structure.buckets.values():
            used |= {*bucket.leaves, bucket.root}
        free = sorted(set(range(2, meta.high_water)) - used)
        return {"branch": [keys.root], "leaves": list(keys.leaves), "free": free, "root": [meta.root]}


def test_intact_file_has_no_problems_and_every_page_is_accounted_for(path):
    report = check_file_structure(path)
    assert not report.problems and report.reached_pages + report.free_pages == report.pages
    assert {b"key", b"meta", b"members"} <= report.buckets.keys()
    assert read_page_header(INTACT_SNAPSHOT, classify_pages(path)["branch"][0])[1] == BRANCH


@pytest.mark.parametrize(
    ("number", "expected"),
    [
        (812, "Page {0} says it is page 812: zeroed or overwritten."),
        (0, "Page {0} says it is page 0: zeroed or overwritten."),
    ],
)
def test_page_with_the_wrong_page_number_is_reported_as_overwritten(path, number, expected):
    page = classify_pages(path)["leaves"][1]
    assert get_first_problem(
        path, with_page(INTACT_SNAPSHOT, page, struct.pack("<Q", number))
    ) == expected.format(page)


def test_page_of_a_wrong_or_unknown_type_is_reported(path):
    page = classify_pages(path)["leaves"][0]
    problem = get_first_problem(path, with_page(INTACT_SNAPSHOT, page, struct.pack("<H", FREELIST), 8))
    assert problem.startswith(f"Page {page} is a free list") and "a branch page or a leaf page" in problem
    problem = get_first_problem(path, with_page(INTACT_SNAPSHOT, page, struct.pack("<H", 0x77), 8))
    assert "of the unknown type 0x77" in problem


def test_invalid_element_counts_overflows_and_offsets_are_reported(path):
    page = classify_pages(path)["leaves"][0]
    assert "claims 65535 elements" in get_first_problem(
        path, with_page(INTACT_SNAPSHOT, page, b"\xff\xff", 10)
    )
    assert "is an empty leaf" in get_first_problem(path, with_page(INTACT_SNAPSHOT, page, b"\0\0", 10))
    assert "4294967295 overflow pages" in get_first_problem(
        path, with_page(INTACT_SNAPSHOT, page, b"\xff" * 4, 12)
    )
    neighbour = min(
        number for number in classify_pages(path)["leaves"] if number + 1 in classify_pages(path)["leaves"]
    )
    problems = check_file_structure(
        path, with_page(INTACT_SNAPSHOT, neighbour, struct.pack("<I", 1), 12)
    ).problems
    assert any("to something else" in problem for problem in problems)
    problem = get_first_problem(
        path, with_page(INTACT_SNAPSHOT, page, struct.pack("<I", 5000), HEADER_BYTES + 4)
    )
    assert problem == f"Element 0 of page {page} lies outside the page."
    problem = get_first_problem(path, with_page(INTACT_SNAPSHOT, page, b"\xff" * 4, HEADER_BYTES + 12))
    assert problem == f"Element 0 of page {page} lies outside the page."
    assert "contains a nested bucket" in get_first_problem(
        path, with_page(INTACT_SNAPSHOT, page, b"\x01", HEADER_BYTES)
    )


def test_keys_out_of_order_are_reported(path):
    page = classify_pages(path)["leaves"][1]
    count = read_page_header(INTACT_SNAPSHOT, page)[2]
    start = page * PAGE_SIZE + HEADER_BYTES
    second = start + HEADER_BYTES
    offset = second - page * PAGE_SIZE + struct.unpack_from("<I", INTACT_SNAPSHOT, second + 4)[0]
    assert (
        get_first_problem(path, with_page(INTACT_SNAPSHOT, page, bytes(17), offset))
        == f"Element 1 of page {page} is out of order."
    )
    first = start - page * PAGE_SIZE + struct.unpack_from("<I", INTACT_SNAPSHOT, start + 4)[0]
    problem = get_first_problem(path, with_page(INTACT_SNAPSHOT, page, bytes(17), first))
    assert problem == f"Page {page} holds keys outside the range that its parent page allows."
    assert count > 1


def test_branch_with_duplicate_invalid_or_no_children_is_reported(path):
    pages = classify_pages(path)
    (page,), leaf_pages = pages["branch"], pages["leaves"]
    offset = HEADER_BYTES + HEADER_BYTES + 8  # the second child
    problem = get_first_problem(
        path, with_page(INTACT_SNAPSHOT, page, struct.pack("<Q", leaf_pages[0]), offset)
    )
    assert problem == f"Page {leaf_pages[0]} is reached twice, the second time from page {page}."
    problem = get_first_problem(path, with_page(INTACT_SNAPSHOT, page, struct.pack("<Q", page), offset))
    assert "is reached twice" in problem
    problem = get_first_problem(path, with_page(INTACT_SNAPSHOT, page, struct.pack("<Q", 1 << 63), offset))
    assert f"page {page} points to page {1 << 63}, but the database has pages 2 to 11." in problem.replace(
        "Page", "page"
    )
    assert "without children" in get_first_problem(path, with_page(INTACT_SNAPSHOT, page, b"\0\0", 10))


def test_damaged_meta_pages_are_rejected(path):
    path.write_bytes(with_page(INTACT_SNAPSHOT, 0, b"\0", HEADER_BYTES + 48))
    with PagedFile(path) as file:
        metas, problems = read_meta_pages(file)
    assert [meta.page for meta in metas] == [1]
    assert problems == ["Meta page 0 does not match its checksum, so it has been modified."]
    path.write_bytes(with_page(with_page(INTACT_SNAPSHOT, 0, bytes(PAGE_SIZE)), 1, b"\0" * 8, HEADER_BYTES))
    with PagedFile(path) as file:
        metas, problems = read_meta_pages(file)
    assert not metas
    assert problems == ["Meta page 0 is all zeros.", "Meta page 1 does not start like a bbolt database."]
    for field, value in (("root", 99), ("page_size", 4097), ("freelist", 99), ("high_water", 0)):
        path.write_bytes(with_meta(INTACT_SNAPSHOT, **{field: value}))
        with PagedFile(path) as file:
            assert not read_meta_pages(file)[0], field
    assert fnv64a(b"a") == 0xAF63DC4C8601EC8C


def test_huge_high_water_mark_does_not_exhaust_memory(path):
    report = check_file_structure(path, with_meta(INTACT_SNAPSHOT, high_water=1 << 60))
    assert report.pages == 1 << 60 and not report.problems


def with_freelist(
    pages: list[int], listed_pages: list[int] | None = None, long_format: bool = False
) -> bytes:
    """Return a snapshot that stores its free list in the first of its free pages."""
    list_page, free = pages[0], listed_pages if listed_pages is not None else pages[1:]
    numbers = [len(free), *free] if long_format else free
    page = struct.pack(
        f"<QHHI{len(numbers)}Q", list_page, FREELIST, 0xFFFF if long_format else len(free), 0, *numbers
    )
    return with_page(with_meta(INTACT_SNAPSHOT, freelist=list_page), list_page, page)


def test_stored_free_list_is_checked_against_the_pages_in_use(path):
    pages = classify_pages(path)
    free, used = pages["free"], pages["leaves"][0]
    assert len(free) > 2
    assert INTACT_SNAPSHOT[HEADER_BYTES + 32 : HEADER_BYTES + 40] == struct.pack("<Q", NO_FREELIST)
    report = check_file_structure(path, with_freelist(free))
    assert report.has_freelist and not report.problems and report.free_pages == len(free) - 1
    assert not check_file_structure(path, with_freelist(free, long_format=True)).problems
    problem = get_first_problem(path, with_freelist(free, sorted([*free[1:], used])))
    assert problem == f"The free list includes pages that are in use: {used}."
    problem = get_first_problem(path, with_freelist(free, free[2:]))
    assert problem == f"1 page neither in use nor free, starting with page {free[1]}."
    assert "names a page twice" in get_first_problem(path, with_freelist(free, [free[1], free[1]]))
    assert "do not exist" in get_first_problem(path, with_freelist(free, [*free[1:], 1 << 40]))
    leaf_as_list = with_meta(INTACT_SNAPSHOT, freelist=free[0])
    assert "free list" in get_first_problem(
        path, with_page(leaf_as_list, free[0], struct.pack("<QH", free[0], LEAF))
    )


def make_large_leaf(value: bytes, overflow: int, key: bytes = b"/a/large/key") -> bytes:
    """Return a leaf with a single entry that spans many pages."""
    name = struct.pack(">Q", 7) + b"_" + bytes(8)
    stored = b"\x0a" + bytes([len(key)]) + key + value
    element = struct.pack("<IIII", 0, HEADER_BYTES, len(name), len(stored))
    return struct.pack("<QHHI", 2, LEAF, 1, overflow) + element + name + stored


def test_only_the_start_of_a_very_large_leaf_is_read(path):
    page = make_large_leaf(bytes(200_000), 49)
    path.write_bytes(bytes(2 * PAGE_SIZE) + page.ljust(50 * PAGE_SIZE, b"\0"))
    with PagedFile(path) as file:
        head, data = file.read_page(2)
        assert len(data) == PAGE_SIZE
        leaf = parse_leaf(file, head, data, 2)
    assert not leaf.whole and parse_user_keys(leaf) == [b"/a/large/key"]
    assert leaf.value_sizes[0] == 200_000 + 14 and len(leaf.data) < 1000


def test_leaf_pages_give_the_same_keys_whether_parsed_together_or_separately(path):
    numbers = classify_pages(path)["leaves"]
    with PagedFile(path) as file:
        separate = [parse_leaf(file, *file.read_page(number), number) for number in numbers]
        pages = [file.read_page(number) for number in numbers]
    joined = parse_joined_leaves([(head.elements, data) for head, data in pages], PAGE_SIZE)
    assert joined is not None
    assert joined.keys == [key for leaf in separate for key in leaf.keys]
    assert parse_user_keys(joined) == [key for leaf in separate for key in parse_user_keys(leaf)]
    assert joined.edges[-1] == len(joined.keys) and len(joined.edges) == len(numbers)
    broken = pages[0][1][: HEADER_BYTES + 4] + b"\xff" + pages[0][1][HEADER_BYTES + 5 :]
    assert (
        parse_joined_leaves([(pages[0][0].elements, broken), (pages[1][0].elements, pages[1][1])], PAGE_SIZE)
        is None
    )


def test_counting_live_keys_in_shards_matches_a_single_pass(path):
    numbers = classify_pages(path)["leaves"]
    with PagedFile(path) as file:
        leaves = [parse_leaf(file, *file.read_page(number), number) for number in numbers]
    unsharded, first_shard = LiveKeyCounter(), LiveKeyCounter(limit=10)
    for page in leaves:
        unsharded.count_page(page)
        first_shard.count_page(page)
    assert first_shard.shard_count > 1
    total = first_shard.live_keys
    for shard in range(1, first_shard.shard_count):
        counter = LiveKeyCounter(shard, first_shard.shard_count)
        for page in leaves:
            counter.count_page(page)
        total += counter.live_keys
    assert total == unsharded.live_keys == 74
    count = sum(len(page.keys) for page in leaves)
    marks = [flag_live_entries(lambda: reversed(leaves), count, limit) for limit in (1000, 10)]
    assert marks[0] == marks[1] and sum(marks[0]) == 74


def test_page_that_points_to_itself_is_reported_instead_of_looping(path):
    page = struct.pack("<QHHIIIQ", 2, BRANCH, 1, 0, HEADER_BYTES, 1, 2) + b"a"
    path.write_bytes(
        with_meta(
            append_digest(INTACT_SNAPSHOT[: 2 * PAGE_SIZE] + page.ljust(PAGE_SIZE, b"\0")),
            root=2,
            high_water=3,
        )
    )
    with PagedFile(path) as file:
        meta = read_meta_pages(file)[0][0]
        assert check_structure(file, meta, {}, lambda pages: None).problems
        with pytest.raises(DamagedDatabase, match="reached twice"):
            list_leaf_pages(file, meta, 2)


def test_varints_and_revisions_are_parsed_and_malformed_input_is_rejected():
    assert parse_varint(b"\xac\x02", 0) == (300, 2)
    for bad in (b"", b"\x80", b"\xff" * 11):
        with pytest.raises(DamagedDatabase):
            parse_varint(bad, 0)
    assert parse_revision(struct.pack(">Q", 7) + b"_" + struct.pack(">Q", 3) + b"t") == (7, 3)
    for name in (b"", b"x" * 17, struct.pack(">Q", 7) + b"_" + bytes(8) + b"x"):
        with pytest.raises(DamagedDatabase):
            parse_revision(name)
    assert PageHeader(3, 9, 0, 0).kind == "of the unknown type 0x9"
