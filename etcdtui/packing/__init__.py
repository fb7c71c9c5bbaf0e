"""Reads compressed data and archives as streams, within limits.

Alone, tarfile takes a cut or damaged archive for a complete one, and lets a header claim gigabytes.
"""
