"""Benchmarks, run by hand with ``python -m tests.bench``. Nothing in here is a test.

Every goal is a ratio, or a time measured next to a baseline in the same run: the two sides alternate, and
their medians are compared. Machines differ, so nothing is asserted. A missed goal is printed like the others.
"""
