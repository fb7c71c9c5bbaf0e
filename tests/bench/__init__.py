"""Benchmarks, run by hand with ``python -m tests.bench``. Nothing in here is a test.

Each produces a published figure. Nothing is asserted: a missed goal is printed like the others.
"""
