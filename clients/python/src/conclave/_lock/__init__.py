"""Mutexes, read-write locks and semaphores in `lock`, and several mutexes at once in `locks`.

They wait and release through `_lease.tenure`, as elections and barriers do.
"""
