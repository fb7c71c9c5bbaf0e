"""Benchmarks, run by hand with ``python -m tests.bench``. Nothing in here is a test.

Machines differ, so every goal is a ratio to a reference from the same run, except the time to notice a
failure. Nothing is asserted: a missed goal is printed like the others.
"""
