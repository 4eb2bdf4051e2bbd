"""Partition groups: the membership in `partitions`, and the partitions of one member in `share`."""
