"""Sorting in compressed runs."""

import random

import pytest

from etcdtui.etcd.snapshot import compact_sort


@pytest.mark.parametrize("count", [0, 1, 50, 100, 333])
def test_records_are_yielded_in_order_across_runs_and_blocks(monkeypatch, count):
    monkeypatch.setattr(compact_sort, "RECORDS_PER_RUN", 50)
    monkeypatch.setattr(compact_sort, "RECORDS_PER_BLOCK", 7)
    rng, sorter = random.Random(count), compact_sort.CompactSorter()
    records = [(rng.randrange(3), f"ü/{rng.random()}", (number, None)) for number in range(count)]
    for record in records:
        sorter.add(record)
    assert list(sorter) == sorted(records)
