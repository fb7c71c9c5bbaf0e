"""Assertions on the order of steps or writes, which any others may come between."""


def assert_in_order(items, *expected):
    """Check that all of ``expected`` occur in this order."""
    remaining = iter(items)
    for item in expected:
        assert item in remaining, f"{item} is missing or too early in {items}"
