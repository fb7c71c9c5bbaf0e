"""Reads compressed data and archives as streams, within limits."""
