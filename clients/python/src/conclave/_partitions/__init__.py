"""Partition groups."""
